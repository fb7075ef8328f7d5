#!/usr/bin/env bash
# Checks that programs, scripts and data of every release still work with this checkout (docs/reference/compatibility.md): make compat.
# With the argument "newest", it checks the interfaces and the data of every release, but builds and runs only the newest release.
set -eu
cd "$(dirname "$0")/.."
failed=0 releases=${1:-all}
[[ $releases =~ ^(all|newest)$ ]] || { echo "invalid RELEASES \"$releases\": expected all or newest" >&2; exit 2; }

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

cluster_tests='^TestReleases_' omitted_tests=
if [ "$releases" = newest ]; then
	omitted_tests='^TestGoInstall_|^TestGoGet_ResolvesTaggedRelease$|^TestGoGet_KeepsKubernetes/compiles'
	if newest=$(tools/newest-release.sh); then
		cluster_tests=^TestReleases_RollingUpgradeLosesNoWrite/$newest
	else
		cluster_tests= # the loop above has reported the skip
	fi
fi

# shellcheck disable=SC2329 # check calls it
test_interfaces() (
	export HOIST_BINARY=$PWD/bin/hoist
	cd conformance && ../tools/gotest.sh -count=1 -timeout 30m -skip "$omitted_tests" ./released
)

export GOGC=400 # the compiler needs less CPU time
check "Go API, commands, settings, routes, metrics, go get" test_interfaces
check "data of releases" tools/gotest.sh -count=1 -timeout 30m -run EveryRelease ./cmd/hoist
if [ "$cluster_tests" ]; then
	check "clusters of two releases: $releases" \
		env HOIST_BINARY="$PWD/bin/hoist" HOIST_RELEASES=1 tools/gotest.sh -count=1 -timeout 60m -run "$cluster_tests" ./chaos
fi
exit $failed
