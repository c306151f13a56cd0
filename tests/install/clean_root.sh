#!/bin/sh
# Installation, upgrade and removal by apt in a new, minimal Debian: clean_root.sh FOLDER-OF-PACKAGES SUITE
# Needs root. The mirror is the one that this machine's apt uses.
set -eu
# shellcheck source=tests/install/support.sh
. "$(dirname "$0")/support.sh"
need mmdebstrap

# shellcheck disable=SC2016 # apt's notation
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
[ -n "$mirror" ] || fail "apt knows no mirror of Debian: apt-get update"
chmod 755 "$work"
unshare --mount mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io "$2" root "deb $mirror $2 main"
cp /etc/hosts root/etc/

inside() {
  "$here/in_root.sh" "$work/root" /tmp env DEBIAN_FRONTEND=noninteractive LC_ALL=C "$@"
}

apt_get() {
  inside apt-get -qq -o Dpkg::Use-Pty=0 --no-install-recommends "$@" >/dev/null
}

purge() {
  apt_get purge vortex-lua
  left=$(find root -path '*vortex*' -not -path 'root/var/lib/vortex-lua*')
  [ -z "$left" ] || fail "files are left: $left"
}

examples=/usr/share/vortex-lua/examples
cp "$1"/*.deb root/tmp/new.deb
apt_get update
apt_get install ./new.deb
"$here/main_job.sh" vortex-lua $examples "$work/root"
purge

# ask_member BODY: starts a cluster of one, and stops it after the reply.
ask_member() {
  # shellcheck disable=SC2016 # for the inner shell
  retry inside sh -c '
    vortex-lua serve --id n1 --cluster n1=127.0.0.2:7401 --client 127.0.0.2:7402 --data /var/lib/vortex-lua/n1 "$0" &
    vortex-lua call --timeout 30 127.0.0.2:7402 "$1"
    answered=$?
    kill $! && wait $! && exit $answered' $examples/lin_kv.lua "$1"
}

# The older package has the program of the first version, and a file that the new one has not.
dpkg-deb --raw-extract root/tmp/new.deb old
cp "$("$top/scripts/released")" old/usr/bin/vortex-lua
touch old$examples/obsolete.lua
sed -i 's/^Version: .*/&~old/' old/DEBIAN/control
dpkg-deb -Znone --build old root/tmp/old.deb
apt_get install ./old.deb
mkdir -p root/var/lib/vortex-lua
expect 0 write_ok ask_member '{"type":"write","key":1,"value":42}'

apt_get install ./new.deb
[ -z "$(inside dpkg --verify vortex-lua)" ] || fail "the files are not those of the new package"
[ ! -e root$examples/obsolete.lua ] || fail "a file of the old package is left"
expect 0 '"value":42' ask_member '{"type":"read","key":1}'

apt_get install systemd
inside systemd-analyze verify --man=no vortex-lua@n1.service
inside systemctl enable vortex-lua@n1
apt_get remove vortex-lua
[ ! -e root/usr/bin/vortex-lua ] || fail "the program is left"
purge
[ -n "$(ls root/var/lib/vortex-lua/n1)" ] || fail "the member's data is gone"
echo "$2: installed, upgraded and removed"
