#!/usr/bin/env bash
# Runs go test with these arguments. It prints each package as soon as it finishes, and the skipped and failed tests at the end.
set -euo pipefail
gotestsum=$(CGO_ENABLED=0 GOGC=400 "${GO:-go}" -C "$(dirname "$0")" tool -n gotestsum)
# go vet is a part of `make lint` and `make check`; here it would go through every dependency once more.
exec "$gotestsum" --format-icons text --format-hide-empty-pkg --raw-command -- "${GO:-go}" test -json -vet=off "$@"
