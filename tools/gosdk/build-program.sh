#!/usr/bin/env bash
# Builds a program of this repository against bin/hoist-go: build-program.sh SOURCE OUTPUT [MODULE@VERSION...]. The modules are added to the
# package's minimum requirements. HOIST_PACKAGE_GO selects another toolchain for the program, such as go1.24.13.
set -euo pipefail
[ $# -ge 2 ] || { echo "usage: tools/gosdk/build-program.sh SOURCE OUTPUT [MODULE@VERSION...]" >&2; exit 2; }
cd "$(dirname "$0")/../.."
root=$PWD program=$(mktemp -d)
trap 'rm -rf "$program"' EXIT
go run -C tools ./gosdk program "$root/$1" "$program"
cd "$program"
export GOWORK=off GOTOOLCHAIN=${HOIST_PACKAGE_GO:-$(go env GOTOOLCHAIN)}
go mod init example.com/program
go mod edit -require github.com/hoistflags/hoist-go@v0.0.0 -replace "github.com/hoistflags/hoist-go=$root/bin/hoist-go"
[ $# = 2 ] || go get "${@:3}"
go mod tidy
go build -buildvcs=false -o "$root/$2" .
