#!/bin/sh
# Prints the version of this checkout: tools/version.sh [maven]. The file VERSION holds the number. Only an unmodified checkout of the tag
# with that number is a release. Any other is a development build, whose version sorts before the release and by the time of its commit.
# sdk/python/hatch_build.py applies the same rule, because pip must not need a shell.
set -eu
cd "$(dirname "$0")/.."
case ${1:-} in '' | maven) ;; *) echo "usage: tools/version.sh [maven]" >&2 && exit 2 ;; esac
read -r number <VERSION
suffix=-dev # a source archive has no commit
if commit=$(TZ=UTC git log -1 --no-show-signature --abbrev=8 --date=format-local:%Y%m%d%H%M%S --format=%cd.g%h 2>/dev/null); then
	suffix=-dev.$commit
	if [ -n "$(git --no-optional-locks status --porcelain --untracked-files=no)" ]; then
		suffix=$suffix.dirty
	elif [ -n "$(git tag --points-at HEAD "v$number")" ]; then
		suffix=''
	fi
fi
if [ $# = 0 ]; then echo "v$number$suffix"; else echo "$number${suffix:+-SNAPSHOT}"; fi
