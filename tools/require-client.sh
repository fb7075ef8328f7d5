#!/usr/bin/env bash
# Makes the Go OpenFeature provider require the client of a release: tools/require-client.sh TAG|COMMIT. `go get` ignores the replace
# directive that the checkout uses.
set -eu
cd "$(dirname "$0")/.."
[ $# = 1 ] || { echo "usage: tools/require-client.sh TAG|COMMIT" >&2; exit 2; }
commit=$(git rev-parse -q --verify "$1^{commit}") || { echo "$1 not found: tag the root module first" >&2; exit 1; }
version=$(git tag --points-at "$commit" --sort=-version:refname 'v[0-9]*' | head -n 1)
if [ -n "$version" ]; then
	go -C conformance mod edit -require "github.com/hoistflags/hoist@$version" # it must not require less than the provider, which it imports
else
	version=$(TZ=UTC git log -1 --abbrev=12 --date=format-local:%Y%m%d%H%M%S --format=v0.0.0-%cd-%h "$commit")
fi
go -C transport/openfeature mod edit -require "github.com/hoistflags/hoist@$version"
