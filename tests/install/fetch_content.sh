#!/bin/sh
# Another project builds the last commit with CMake's FetchContent, and gets neither our tests nor our install rules.
set -eu
# shellcheck source=tests/install/support.sh
. "$(dirname "$0")/support.sh"

cp -R "$here/consumer" .
cmake -G Ninja -S consumer -B build -DCMAKE_BUILD_TYPE= -DURL="file://$top" -DCOMMIT="$(git -C "$top" rev-parse HEAD)"
expect 0 ' -O3 ' ninja -C build -t commands vortex-lua
cmake build -DCMAKE_BUILD_TYPE=None # builds sooner
cmake --build build
expect 0 ' 0 tests failed out of 1$' ctest --test-dir build --output-on-failure
cmake --install build --prefix installed
[ ! -e installed ] || fail "the other project installs our files"
"$here/main_job.sh" "$work/build/_deps/vortex-lua-build/vortex-lua" "$work/build/_deps/vortex-lua-src/examples"
