#!/usr/bin/env bash
# Prints the commit of the newest recorded release, as it is named in conformance/released. Fails if this clone has no such commit.
set -euo pipefail
cd "$(dirname "$0")/.."
for image in conformance/released/*/api.binpb; do
	commit=$(basename "$(dirname "$image")")
	if ancestors=$(git rev-list --count "$commit" -- 2>/dev/null); then echo "$ancestors $commit"; fi
done | sort -n | tail -n 1 | cut -d ' ' -f 2 | grep .
