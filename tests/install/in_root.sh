#!/bin/sh
# Becomes a command that sees only the files of a root, and /dev and /proc: in_root.sh ROOT FOLDER COMMAND...
# FOLDER is its working directory there. If root calls this, the command runs with the user id in VORTEX_TEST_USER.
set -eu
rights=--map-root-user
user=
if [ "$(id -u)" = 0 ]; then
  rights=
  user=${VORTEX_TEST_USER:-}
fi
mkdir -p "$1/dev" "$1/proc"
# shellcheck disable=SC2016 # for the inner shell
exec unshare $rights --mount sh -ec '
  root=$1 folder=$2
  shift 2
  mount --rbind /dev "$root/dev"
  mount --rbind /proc "$root/proc"
  exec env -u TMPDIR unshare --root="$root" --wd="$folder" ${0:+--setuid=$0 --setgid=$0} "$@"' "$user" "$@"
