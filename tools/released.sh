#!/usr/bin/env bash
# Prints the path of a released hoist binary: tools/released.sh COMMIT. The first call builds it from the history of this checkout into
# bin/releases, where all tests of releases share it.
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# = 1 ] || { echo "usage: tools/released.sh COMMIT" >&2; exit 2; }
folder=$PWD/bin/releases/$1

if [ ! -x "$folder/hoist" ]; then
	source=$(mktemp -d) partial=$folder/hoist.$$
	trap 'rm -rf "$source" "$partial"' EXIT
	git archive "$1" | tar -x -C "$source"
	mkdir -p "$folder"
	toolchain=$(tools/oldest-go.sh) # the releases up to state version 5 do not compile with Go 1.27
	GOTOOLCHAIN=$toolchain CGO_ENABLED=0 GOGC=400 go build -C "$source" -trimpath -ldflags '-s -w' -o "$partial" ./cmd/hoist >&2
	mv "$partial" "$folder/hoist" # an interrupted or concurrent build never leaves half a binary
fi
echo "$folder/hoist"
