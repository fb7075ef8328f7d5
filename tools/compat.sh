#!/usr/bin/env bash
# Checks that the programs of the previous release, and the data of every release, work with this checkout: make compat.
# docs/operations/upgrade.md defines what is stable.
set -eu
cd "$(dirname "$0")/.."
failed=0 commit=$(tools/previous-release.sh)

check() { # check WHAT COMMAND...: a failure does not stop the remaining checks
	local from=$SECONDS
	if "${@:2}"; then echo "ok   $1 ($((SECONDS - from)) s)"; else echo "FAIL $1 ($((SECONDS - from)) s)"; failed=1; fi
}

# shellcheck disable=SC2329 # check calls it
test_interfaces() (
	cd conformance && ../tools/gotest.sh -count=1 -timeout 30m -run '^Test(GoAPI|Interface)_' ./released
)

# The test that builds the release from its commit skips without it.
git cat-file -e "$commit^{commit}" 2>/dev/null || git fetch -q --unshallow 2>/dev/null ||
	echo "skip rolling upgrade: $commit is not in the history of this checkout, and it could not be fetched"

export GOGC=400 # the compiler needs less CPU time
check "protobuf API" npx --yes @bufbuild/buf@1.76.0 breaking transport/proto --against "conformance/released/$commit/api.binpb"
HOIST_BINARY=$PWD/bin/hoist check "Go API, commands, settings, routes, metrics" test_interfaces
check "data of releases" tools/gotest.sh -count=1 -timeout 30m -run EveryRelease ./cmd/hoist
HOIST_BINARY=$PWD/bin/hoist HOIST_RELEASES=1 check "rolling upgrade from $commit" \
	tools/gotest.sh -count=1 -timeout 60m -run '^TestReleases_' ./chaos
exit $failed
