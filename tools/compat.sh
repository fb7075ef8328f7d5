#!/usr/bin/env bash
# Checks that programs, scripts and data of every release still work with this checkout (docs/reference/compatibility.md): make compat.
set -eu
cd "$(dirname "$0")/.."
failed=0

check() { # check WHAT COMMAND...: a failure does not stop the remaining checks
	local from=$SECONDS
	if "${@:2}"; then echo "ok   $1 ($((SECONDS - from)) s)"; else echo "FAIL $1 ($((SECONDS - from)) s)"; failed=1; fi
}

for image in conformance/released/*/api.binpb; do
	commit=$(basename "$(dirname "$image")")
	# Tests that build a release from its commit skip without it.
	git cat-file -e "$commit^{commit}" 2>/dev/null || git fetch -q --unshallow 2>/dev/null ||
		echo "skip clusters of two releases, go get: $commit is not in the history of this checkout, and it could not be fetched"
	check "protobuf API of $commit" npx --yes @bufbuild/buf@1.75.0 breaking transport/proto --against "$image"
done
check "Go API, commands, settings, routes, metrics, go get" env HOIST_BINARY="$PWD/bin/hoist" go -C conformance test -vet=off -count=1 -timeout 30m ./released
check "data of releases" go test -vet=off -count=1 -timeout 30m -run EveryRelease ./cmd/hoist
check "clusters of two releases" env HOIST_BINARY="$PWD/bin/hoist" HOIST_RELEASES=1 go test -vet=off -count=1 -timeout 30m -run '^TestReleases_' ./chaos
check "SDKs with every released server and edge" make --no-print-directory sdk-releases
exit $failed
