#!/usr/bin/env bash
# Prints the commit of the previous release, which is the one that conformance/released records.
set -euo pipefail
cd "$(dirname "$0")/.."
for image in conformance/released/*/api.binpb; do
	[ -f "$image" ] && basename "$(dirname "$image")"
done
