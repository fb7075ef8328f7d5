#!/usr/bin/env bash
# Prints the GOTOOLCHAIN that selects the oldest supported Go release. Any patch release of it will do, if that is the current toolchain.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=/dev/null
. tools/versions.env
current=$(go env GOVERSION)
if [[ $current =~ ^${OLDEST_GO%.*}\.[0-9]+ ]]; then echo "${BASH_REMATCH[0]}"; else echo "$OLDEST_GO"; fi
