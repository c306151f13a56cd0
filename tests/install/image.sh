#!/bin/sh
# The container image, read by skopeo and umoci, and run as its configuration says: image.sh FOLDER-OF-PACKAGES
set -eu
# shellcheck source=tests/install/support.sh
. "$(dirname "$0")/support.sh"
need skopeo umoci
"$here/in_root.sh" / / true || skip "no mount namespace can be made here"

skopeo copy "oci-archive:$(echo "$1"/*.oci.tar)" oci:layout:test # verifies the digests
setting() {
  skopeo inspect --config --format "{{$1}}" oci:layout:test
}
program=$(setting 'index .Config.Entrypoint 0')
VORTEX_TEST_USER=$(setting .Config.User | cut -d : -f 1)
export VORTEX_TEST_USER
[ "$VORTEX_TEST_USER" -gt 0 ] || fail "the image runs as root"

rootless=
[ "$(id -u)" = 0 ] || rootless=--rootless
umoci unpack $rootless --image layout:test bundle
root=$work/bundle/rootfs
examples=/usr/local/share/vortex-lua/examples

# Its user can write to its working directory.
expect 0 '^VALID' "$here/in_root.sh" "$root" "$(setting .Config.WorkingDir)" "$program" test --seed 1 --report run.html $examples/echo.lua
has_files "$root/data/run.html"
"$here/main_job.sh" "$program" $examples "$root"
