#!/usr/bin/env bash
# Builds the packages of one SDK with the version of this checkout, and copies them into a directory: sdk.sh NAME DIRECTORY.
# The sources carry a placeholder version. The make targets package-NAME and dist run this script.
set -euo pipefail
[ $# = 2 ] || { echo "usage: tools/package/sdk.sh go|node|browser|python|java DIRECTORY" >&2; exit 2; }
mkdir -p "$2"
out=$(cd "$2" && pwd)
cd "$(dirname "$0")/../.."
root=$PWD stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

case $1 in
go)
	go run -C tools ./gosdk module "$root" "$(tools/version.sh)" "$stage/hoist-go"
	rm -rf "$out/hoist-go"
	mv "$stage/hoist-go" "$out"
	;;
node | browser)
	version=$(tools/version.sh)
	make -s "sdk/$1/node_modules/.package-lock.json"
	cd "sdk/$1"
	rm -rf dist
	npm run -s prepack
	cp -R package.json README.md LICENSE dist "$stage"
	cd "$stage"
	node "$root/tools/package/set-npm-version.mjs" "${version#v}"
	npm pack --loglevel error --pack-destination "$out"
	;;
python)
	python=${PYTHON:-python3}
	tools=bin/package/$(basename "$python")
	make -s "$tools" PYTHON="$python"
	"$tools/bin/python" -m build --quiet --no-isolation --outdir "$out" sdk/python # the wheel is built from the sdist
	;;
java)
	# A repository of its own, because Maven does not lock the user's against a concurrent build.
	repository=$root/bin/package/maven version=$(tools/version.sh maven)
	sdk/java/mvn.sh -Dmaven.repo.local="$repository" -Prelease -Dmaven.test.skip -Dhoist.target="$stage" install
	for name in hoistflags hoistflags-spring-boot-starter; do
		cp "$repository/io/github/hoistflags/$name/$version/$name-$version"{.jar,.pom,-sources.jar,-javadoc.jar} "$out"
	done
	;;
*)
	echo "invalid SDK \"$1\": expected go, node, browser, python or java" >&2
	exit 2
	;;
esac
