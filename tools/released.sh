#!/usr/bin/env bash
# Prints the path of a released hoist binary: tools/released.sh COMMIT. The first call builds it from the history of this checkout.
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# = 1 ] || { echo "usage: tools/released.sh COMMIT" >&2; exit 2; }
commit=$(git rev-parse -q --verify "$1^{commit}") || { echo "commit \"$1\" not found; fetch it with: git fetch --unshallow" >&2; exit 1; }
folder=bin/releases/${commit:0:7}
tools/cached.sh "$folder" release "$commit"
echo "$PWD/$folder/hoist"
