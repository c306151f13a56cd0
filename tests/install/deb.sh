#!/bin/sh
# The Debian package, unpacked: deb.sh FOLDER-OF-PACKAGES. clean_root.sh installs it with apt.
set -eu
# shellcheck source=tests/install/support.sh
. "$(dirname "$0")/support.sh"
need lintian

lintian --allow-root --fail-on error "$1"/*.deb
for library in libc6 libuv1 libssl3 libmicrohttpd12; do
  expect 0 $library dpkg-deb --field "$1"/*.deb Depends
done

dpkg-deb --extract "$1"/*.deb root
expect 0 '^ExecStart=/usr/bin/vortex-lua ' cat root/usr/lib/systemd/system/vortex-lua@.service
cd root/usr/share
has_files vortex-lua/lua/vortex/_meta.lua man/man1/vortex-lua.1.gz doc/vortex-lua/copyright doc/vortex-lua/docs/api.md \
  doc/vortex-lua/examples/echo.lua bash-completion/completions/vortex-lua zsh/vendor-completions/_vortex-lua \
  fish/vendor_completions.d/vortex-lua.fish doc/vortex-lua/docs/grafana.json

PATH=$work/root/usr/bin:$PATH
expect 0 init_ok vortex-lua/examples/echo.lua <<'END'
{"src":"c1","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}
END
"$here/main_job.sh" "$work/root/usr/bin/vortex-lua" "$PWD/vortex-lua/examples"
