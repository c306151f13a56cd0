#!/bin/sh
# Completion in real bash, zsh and fish: completion.sh BUILD
set -eu
# shellcheck source=tests/install/support.sh
. "$(dirname "$0")/support.sh"
need bash zsh fish
build=$1

mkdir bin store
touch service.lua story.txt
printf '#!/bin/sh\necho "got: $*;"\n' >bin/vortex-lua
chmod +x bin/vortex-lua

# What is typed | what Tab adds.
cat >cases <<'END'
clu|ster
servi|ce.lua
--log-j|son
--log-level wa|rn
test --nemesis-i|nterval
test -w txn-l|ist-append
test --workload=broad|cast
test --nemesis kill,dup|licate
test --replay story|.txt
test --seed story|
test --seed 1 serv|ice.lua
serve --data sto|re
serve --neme|
cluster tra|nsfer
cluster --tls-k|ey
END
tr -d '|' <cases >expected
for shell in bash zsh fish; do
  cut -d '|' -f 1 cases | HOME=$work PATH=$work/bin:$PATH xargs -d '\n' timeout 120 zsh -f "$here/press_tab.zsh" $shell "$build/completion" |
    sed 's/[=,]$//' | diff expected - || fail "$shell completes otherwise"
done

# No option that begins a line of a help is lost.
for command in '' $("$build/vortex-lua" --help | sed -n '/^$/q; s/.* vortex-lua \([a-z]\{1,\}\).*/\1/p'); do
  HOME=$work fish --no-config -c "source '$build/completion/vortex-lua.fish'; complete -C 'vortex-lua $command --'" | cut -f 1 >offered
  "$build/vortex-lua" ${command:+"$command"} --help | sed -nE '/^Example/q; s/^ {2,6}(-., )?(--[a-z-]+).*/\2/p' >listed
  if grep -vxFf offered listed; then
    fail "these options of 'vortex-lua $command' are not completed"
  fi
done
