#!/usr/bin/env bash
# Records a release for the compatibility checks (docs/reference/compatibility.md): make release COMMIT=abc1234. Commit what it writes.
set -eu
cd "$(dirname "$0")/.."
[ $# = 1 ] || { echo "usage: tools/release.sh COMMIT"; exit 2; }
top=$PWD commit=$(git rev-parse --short=7 "$1^{commit}") source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
export CGO_ENABLED=0 GOFLAGS='-trimpath -gcflags=all=-dwarf=false -tags=disable_pgv'

git archive "$commit" | tar -x -C "$source"
binary=$(tools/released.sh "$commit")
cp "$binary" "$source/hoist"
scripts=(cmd/hoist/testdata/*/make.sh) # they are alike: any of them makes the data of a new release
mkdir -p "conformance/released/$commit" "cmd/hoist/testdata/$commit"

echo "Go API, protobuf API"
(cd conformance && HOIST_SOURCE=$source go test -count=1 -run '^TestGoAPI_' ./released -update)
(cd "$source/transport/proto" && npx --yes @bufbuild/buf@1.75.0 build --exclude-source-info -o "$top/conformance/released/$commit/api.binpb")
echo "commands, options, settings, routes, JSON fields, metrics"
(cd conformance && HOIST_BINARY=$source/hoist go test -count=1 -run '^TestInterface_KeepsReleasedItems$' ./released -update)
echo "data: a data directory, a backup, the files of an edge and an SDK, an audit export"
[ -f "cmd/hoist/testdata/$commit/make.sh" ] || cp "${scripts[0]}" "cmd/hoist/testdata/$commit/make.sh"
"cmd/hoist/testdata/$commit/make.sh" "$source"
echo "the client that go get gives to users of the OpenFeature provider"
tools/require-client.sh "$commit"
git status --short conformance cmd/hoist/testdata transport/openfeature
