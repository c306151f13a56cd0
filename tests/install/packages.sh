#!/bin/sh
# Makes the packages of a build for the other tests: packages.sh BUILD FOLDER
set -eu
# shellcheck source=tests/install/support.sh
. "$(dirname "$0")/support.sh"

export VORTEX_BUILD="$1"
rm -rf "$2"
"$top/scripts/deb" "$2"
tarball=$("$top/scripts/tarball" "$2")
"$top/scripts/image" "$tarball"
cd "$2"
sha256sum --check ./*.deb.sha256 ./*.tar.gz.sha256 ./*.oci.tar.sha256
