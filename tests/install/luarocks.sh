#!/bin/sh
# LuaRocks installs the last commit from the URL of a clone, and removes it again: luarocks.sh [ROCKSPEC]
set -eu
# shellcheck source=tests/install/support.sh
. "$(dirname "$0")/support.sh"
need luarocks git

rocks() {
  luarocks --lua-version 5.4 --tree "$work/tree" "$@"
}

rockspec=${1:-$("$top/scripts/rockspec" "file://$top" dev "$work")}
rocks lint "$rockspec"
rocks install "$rockspec"
PATH=$(rocks path --lr-bin):$PATH
[ "$(command -v vortex-lua)" = "$work/tree/bin/vortex-lua" ] || fail "the program is not on the tree's path"
has_files tree/share/lua/5.4/vortex/_meta.lua tree/share/lua/5.4/vortex/init.lua
"$here/main_job.sh" vortex-lua "$(rocks show --rock-dir vortex-lua)/share/vortex-lua/examples"

rocks remove vortex-lua
[ -z "$(find tree -path '*vortex*')" ] || fail "files are left: $(find tree -path '*vortex*')"
