#!/usr/bin/env bash
# Records a release for the compatibility checks (docs/operations/upgrade.md): make release COMMIT=abc1234. Commit what it writes.
set -eu
cd "$(dirname "$0")/.."
[ $# = 1 ] || { echo "usage: tools/release.sh COMMIT"; exit 2; }
top=$PWD commit=$(git rev-parse --short=7 "$1^{commit}") source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
export CGO_ENABLED=0 GOFLAGS='-trimpath -gcflags=all=-dwarf=false -tags=disable_pgv'

git archive "$commit" | tar -x -C "$source"
binary=$(tools/released.sh "$commit")
rm -r "conformance/released/$(tools/previous-release.sh)"
mkdir "conformance/released/$commit"

echo "Go API, protobuf API"
(cd conformance && HOIST_SOURCE=$source go test -count=1 -run '^TestGoAPI_' ./released -update)
(cd "$source/transport/proto" && npx --yes @bufbuild/buf@1.76.0 build --exclude-source-info -o "$top/conformance/released/$commit/api.binpb")
echo "commands, options, settings, routes, JSON fields, metrics"
(cd conformance && HOIST_BINARY=$binary go test -count=1 -run '^TestInterface_KeepsReleasedItems$' ./released -update)
echo "data: a data directory, a backup, the files of an edge and an SDK, an audit export"
cmd/hoist/testdata/record.sh "$commit" "$source"
echo "the client that go get gives to users of the OpenFeature provider"
tools/require-client.sh "$commit"
git status --short conformance cmd/hoist/testdata transport/openfeature
