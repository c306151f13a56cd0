# shellcheck shell=sh
# What the scripts that make packages share. The same input gives the same bytes: no clock, user, locale or umask shows in a package.
top=$(cd "$(dirname "$0")/.." && pwd)
build=${VORTEX_BUILD:-$top/build/release}
# shellcheck disable=SC2034 # for the scripts
version=$(sed -n 's/^project(vortex-lua VERSION \([0-9.]*\) .*/\1/p' "$top/CMakeLists.txt")

umask 022
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$top" log -1 --format=%ct 2>/dev/null || date -r "$top/CMakeLists.txt" +%s)}
export SOURCE_DATE_EPOCH LC_ALL=C TZ=UTC

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM

fail() {
  echo "$(basename "$0"): $*" >&2
  exit 1
}

# The comment at the top of the script.
usage() {
  sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0"
}

# check_arguments MIN MAX ARGUMENT...: ends the script at --help, at any other option, and at a wrong number of arguments.
check_arguments() {
  wrong=$(($# - 2 < $1 || $# - 2 > $2))
  for argument; do
    case $argument in
      -h | --help) usage && exit 0 ;;
      -*) wrong=1 ;;
    esac
  done
  if [ "$wrong" = 1 ]; then
    usage >&2
    exit 2
  fi
}

# quietly COMMAND...: shows its output only if it fails.
quietly() {
  if ! "$@" >"$work/log" 2>&1; then
    cat "$work/log" >&2
    fail "failed: $*"
  fi
}

# build_targets TARGET...: in build/release, or in the configured folder that VORTEX_BUILD names.
build_targets() {
  if [ -z "${VORTEX_BUILD:-}" ]; then
    "$top/scripts/setup" build package
    quietly cmake -S "$top" --preset release
  fi
  quietly cmake --build "$build" --target "$@"
}

# archive TAR-ARGUMENTS...
archive() {
  tar --format=gnu --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner "$@"
}

# deliver FILE FOLDER: moves the file there, with FILE.sha256 beside it, and prints its path.
deliver() {
  mkdir -p "$2"
  mv "$1" "$2/"
  (cd "$2" && sha256sum "${1##*/}" >"${1##*/}.sha256" && echo "$PWD/${1##*/}")
}
