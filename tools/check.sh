#!/usr/bin/env bash
# Checks the Go packages that differ from a commit, for daily use: make check [BASE=main]. `make test` and `make lint` check everything.
set -eu
cd "$(dirname "$0")/.."
export GOGC=400 # faster, with more memory
base=$(git merge-base "${1:-HEAD}" HEAD)

mapfile -t files < <({ git diff --name-only --diff-filter=d "$base"; git ls-files -o --exclude-standard; } | grep '\.go$' | sort -u)
if [ ${#files[@]} = 0 ]; then
	echo "no Go file differs from ${1:-the last commit}; name an older one: make check BASE=main"
	exit
fi
[ -x bin/golangci-lint ] || go build -C tools -o "$PWD/bin/golangci-lint" github.com/golangci/golangci-lint/v2/cmd/golangci-lint
linter=$PWD/bin/golangci-lint failed=0
"$linter" fmt "${files[@]}"

module() { # module FOLDER: the folder of the go.mod it belongs to
	local folder=$1
	while [ ! -f "$folder/go.mod" ]; do folder=$(dirname "$folder"); done
	echo "$folder"
}
declare -A packages=()
for folder in $(printf '%s\n' "${files[@]}" | grep -v '/testdata/' | xargs -r -n1 dirname | sort -u); do
	root=$(module "$folder")
	packages[$root]+=" ./$(realpath --relative-to="$root" "$folder")"
done
for root in "${!packages[@]}"; do
	read -ra changed <<<"${packages[$root]}"
	(cd "$root" && "$linter" run "${changed[@]}") & # go vet is among its linters; it works while the tests wait
	go -C "$root" test -vet=off -short -parallel 6 "${changed[@]}" || failed=1
	wait $! || failed=1
done
exit $failed
