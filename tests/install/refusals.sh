#!/bin/sh
# What the scripts that make packages say to wrong input.
set -eu
# shellcheck source=tests/install/support.sh
. "$(dirname "$0")/support.sh"

git clone -q "$top" clone
cd clone
version=$(sed -n 's/^project(vortex-lua VERSION \([0-9.]*\) .*/\1/p' CMakeLists.txt)
export VORTEX_NO_SETUP=1

for script in deb tarball image rockspec release; do
  expect 0 "scripts/$script " scripts/$script --help
  expect 2 "scripts/$script " scripts/$script --force
  expect 2 "scripts/$script " scripts/$script one two three four
done

expect 1 'missing.tar.gz' scripts/image missing.tar.gz
tar -czf ../other.tar.gz examples
expect 1 'is not from scripts/tarball' scripts/image ../other.tar.gz

expect 1 'neither a folder nor a URL' scripts/rockspec nowhere
expect 1 "not 'newest'" scripts/rockspec . newest
expect 0 '^git\+file:///a "b\\ &.v1\.2\.3$' lua5.4 -e "dofile '$(scripts/rockspec 'file:///a "b\ &' 1.2.3)' print(source.url, source.tag)"

expect 1 "has the version $version, not 0.0.0" scripts/release 0.0.0
expect 1 'is not from a release' scripts/release "$version" examples
git tag -f "v$version"
printf '## [Unreleased]\n\n## [0.0.0]\n\nOld news.\n' >CHANGELOG.md
expect 1 'not committed' scripts/release "$version"
git -c user.name=test -c user.email=test@localhost commit -qam 'Empty the changelog'
expect 1 'is at another commit' scripts/release "$version"
git tag -f "v$version"
expect 1 'CHANGELOG.md has nothing' scripts/release "v$version"
