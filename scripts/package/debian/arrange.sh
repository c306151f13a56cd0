#!/bin/sh
# Arranges installed files as Debian's policy wants them: arrange.sh ROOT VERSION MAINTAINER
set -eu
here=$(cd "$(dirname "$0")" && pwd)
cd "$1/usr/share"

gzip -9n man/man1/*.1
mv zsh/site-functions zsh/vendor-completions

{
  cat doc/vortex-lua/LICENSE
  printf '\nThe Apache License is in /usr/share/common-licenses/Apache-2.0.\n\n'
  cat doc/vortex-lua/LICENSE-MIT
  printf '\nThe folder third-party has the licences of the libraries in the program.\n'
} >doc/vortex-lua/copyright
rm doc/vortex-lua/LICENSE*
"$here/../licences.sh" doc/vortex-lua/third-party

gzip -9n >doc/vortex-lua/changelog.gz <<END
vortex-lua ($2) unstable; urgency=medium

  * The changes are listed in CHANGELOG.md.

 -- $3  $(date -uR -d "@${SOURCE_DATE_EPOCH:-$(date +%s)}")
END

chmod -R u=rwX,go=rX "$1"
