#!/bin/sh
# The static tarball, in a root that has nothing else: tarball.sh FOLDER-OF-PACKAGES
set -eu
# shellcheck source=tests/install/support.sh
. "$(dirname "$0")/support.sh"
"$here/in_root.sh" / / true || skip "no mount namespace can be made here"

mkdir -p root/opt root/tmp
tar -xzf "$1"/*-linux-*.tar.gz -C root/opt --strip-components=1
has_files root/opt/share/doc/vortex-lua/third-party/libmicrohttpd-dev.txt
"$here/main_job.sh" /opt/bin/vortex-lua /opt/share/vortex-lua/examples "$work/root"

vortex() {
  "$here/in_root.sh" "$work/root" /tmp /opt/bin/vortex-lua "$@" </dev/null
}

touch root/tmp/native.so
echo 'require "native"' >root/tmp/module.lua
expect 1 'linked statically and cannot load modules in C' vortex module.lua

# Names resolve, even if the machine's configuration asks for shared libraries alone.
mkdir root/etc
echo 'hosts: myhostname resolve' >root/etc/nsswitch.conf
echo '127.0.0.9 member' >root/etc/hosts
echo 'print(require("luv").getaddrinfo("member", nil, { family = "inet" })[1].addr)' >root/tmp/resolve.lua
expect 0 '127\.0\.0\.9' vortex resolve.lua
