#!/usr/bin/env bash
# Runs go test with these arguments. It prints each package as soon as it finishes, and the failed tests at the end. With
# HOIST_LIST_SKIPS=1, which .ci/run sets, it also lists the skipped tests instead of only counting them.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
MAKEFLAGS='' make -s --no-print-directory -C "$root" bin/gotestsum
hidden=skipped
[ -z "${HOIST_LIST_SKIPS-}" ] || hidden=none
# go vet is a part of `make lint` and `make check`; here it would go through every dependency once more.
exec "$root/bin/gotestsum" --format-icons text --format-hide-empty-pkg --hide-summary $hidden --raw-command -- "${GO:-go}" test -json -vet=off "$@"
