#!/usr/bin/env bash
# Checks what the changes since a commit can break, or the given Go packages: tools/check.sh COMMIT [PACKAGE...]. See `make check`.
set -euo pipefail
cd "$(dirname "$0")/.."
export GOGC=400 # faster, with more memory
base=$(git merge-base "${1:-HEAD}" HEAD) linter=$PWD/bin/golangci-lint failed=0
go_files=() checks=() results=()
declare -A packages=() # by the folder of their module

# find_above PATH GLOB prints the nearest folder, from the path upwards, that has a matching file.
find_above() {
	local folder=$1
	until [ "$folder" = . ] || compgen -G "$folder/$2" >/dev/null; do folder=$(dirname "$folder"); done
	echo "$folder"
}

add_package() {
	local module package
	module=$(find_above "$1" go.mod)
	package=./$(realpath -m --relative-to="$module" "$1")
	[[ "${packages[$module]-} " == *" $package "* ]] || packages[$module]+=" $package"
}

# has_own_tests FOLDER reports whether tests are at least a tenth of the package.
has_own_tests() { awk 'FILENAME ~ /_test\.go$/ { tests++ } END { exit tests * 10 < NR }' "$1"/*.go; }

# list_test_packages PACKAGE... prints the packages and, for those without tests of their own, the nearest importers with tests.
list_test_packages() {
	local imports package module pending=("$@")
	local -A seen=()
	module=$(GOWORK=off go list -m) && imports=$(go list -e -f '{{.ImportPath}} {{.Imports}} {{.TestImports}} {{.XTestImports}}' ./...) || return
	imports=$(tr '[]' '  ' <<<"$imports" | sed "s|$module |./. |g; s|$module/|./|g")
	while [ ${#pending[@]} != 0 ]; do
		package=${pending[0]} pending=("${pending[@]:1}")
		[ ! "${seen[$package]-}" ] || continue
		seen[$package]=1
		echo "$package"
		if [[ $package == *... ]] || has_own_tests "$package"; then continue; fi
		mapfile -t -O ${#pending[@]} pending < <(grep -F " $package " <<<"$imports" | cut -d ' ' -f 1)
	done
}

# record_result NAME COMMAND... runs the command, and adds its result to the summary.
record_result() { if "${@:2}"; then results+=("ok   $1"); else results+=("FAIL $1") failed=1; fi; }

if [ $# -gt 1 ]; then
	for package in "${@:2}"; do add_package "$package"; done
else
	while IFS= read -rd '' file; do
		if [[ $file == *.go && -f $file ]]; then go_files+=("$file"); fi
		# Test data and embedded files belong to the package above them.
		folder=$(find_above "${file%%/testdata/*}" '*.go')
		case $file in
		sdk/contract/*) checks+=(contract) ;; # a plain go test skips these suites
		sdk/frameworks/*) checks+=(frameworks) ;;
		*/testdata/*) ;;
		*.md | web/app/*) continue ;;
		esac
		[ "$folder" = . ] || add_package "$folder"
	done < <(git diff -z --name-only --no-renames "$base" && git ls-files -z -o --exclude-standard)
	affected=$(.ci/run --affected="$base")
	for name in $affected; do checks+=("$name"); done
fi
if [ ${#packages[@]} = 0 ] && [ ${#checks[@]} = 0 ]; then
	echo "nothing was checked: no file that has a check differs from ${1:-HEAD}; name an older commit, as in: make check BASE=main"
	exit
fi

[ ${#packages[@]} = 0 ] || make -s bin/golangci-lint
[ ${#go_files[@]} = 0 ] || "$linter" fmt "${go_files[@]}"
for module in "${!packages[@]}"; do
	read -ra changed <<<"${packages[$module]}"
	tested=$(cd "$module" && list_test_packages "${changed[@]}")
	echo "testing in $module: ${tested//$'\n'/ }"
	(cd "$module" && "$linter" run "${changed[@]}") & # go vet is among its linters; it works while the tests wait
	# shellcheck disable=SC2086 # a list of packages
	record_result "go test in $module" go -C "$module" test -vet=off -tags collector,disable_pgv -short -parallel 6 -timeout 20m $tested
	record_result "golangci-lint in $module" wait $!
done
[ ${#checks[@]} = 0 ] || record_result ".ci/run ${checks[*]}" .ci/run "${checks[@]}"
printf '%s\n' '' "${results[@]}"
exit $failed
