# shellcheck shell=sh disable=SC2034
# What the tests of installations share. They run in $work, which is outside of the checkout.
here=$(cd "$(dirname "$0")" && pwd)
top=$(cd "$here/../.." && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
cd "$work" || exit 1
umask 022

fail() {
  echo "FAILED: $*" >&2
  exit 1
}

skip() {
  echo "$*: skipped"
  exit 77
}

need() {
  for tool; do
    command -v "$tool" >/dev/null || skip "$tool is not installed (scripts/setup install)"
  done
}

has_files() {
  for file; do
    [ -s "$file" ] || fail "$file is missing or empty"
  done
}

# retry COMMAND...: requests fail while members start or elect a leader.
retry() {
  deadline=$(($(date +%s) + 60))
  until "$@"; do
    [ "$(date +%s)" -lt $deadline ] || return 1
    sleep 0.2
  done
}

# expect STATUS PATTERN COMMAND...: the command ends with this status, and a line of its output matches (grep -E).
expect() {
  wanted=$1
  pattern=$2
  shift 2
  status=0
  "$@" >"$work/output" 2>&1 || status=$?
  if [ "$status" != "$wanted" ] || ! grep -qE -e "$pattern" "$work/output"; then
    cat "$work/output" >&2
    fail "$*: expected status $wanted and /$pattern/, got status $status"
  fi
}
