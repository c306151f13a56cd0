#!/bin/sh
# Collects the licences and versions of what is linked into the program: licences.sh FOLDER [PACKAGE...]
# The packages are Debian's, beyond those that are in every build.
set -eu
folder=$1
shift
set -- liblua5.4-dev lua-cjson-dev lua-luv-dev libjs-dygraphs "$@"
mkdir -p "$folder"
for package; do
  cp "/usr/share/doc/$package/copyright" "$folder/$package.txt"
done
{
  echo "The program contains these packages of Debian, unchanged. The commands fetch their sources."
  dpkg-query -W -f '  ${Package}: apt-get source ${source:Package}=${source:Version}\n' "$@"
} >"$folder/README"
