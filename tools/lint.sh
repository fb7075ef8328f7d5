#!/usr/bin/env bash
# Runs the linters over all code, tests too: make lint. One that cannot be installed here is skipped.
set -u
cd "$(dirname "$0")/.." || exit 1
export GOGC=400 # the compiler and golangci-lint are a third faster, with 1.7 GB of memory
failed=0

lint() { # lint COMMAND...: a finding does not stop the remaining linters
	echo "${*//$PWD\//}" | cut -c 1-100
	"$@" || failed=1
}

skip() { echo "skip the linters of $1: $2"; }

# The other modules use the root's packages, so a new dependency there changes their go.sum too.
for module in $(git ls-files go.mod '*/go.mod'); do lint go -C "$(dirname "$module")" mod tidy -diff; done

golangci=$PWD/bin/golangci-lint
if ! make -s bin/golangci-lint; then
	skip Go "they could not be built"
	for module in $(git ls-files go.mod '*/go.mod'); do lint go vet -C "$(dirname "$module")" ./...; done
else
	for module in $(git ls-files go.mod '*/go.mod' | grep -v '^tools/'); do
		cd "$(dirname "$module")" || exit 1
		echo "golangci-lint run of $module"
		"$golangci" run ./... || failed=1
		cd "$OLDPWD" || exit 1
	done
fi

python=$PWD/bin/lint
if ! command -v python3 >/dev/null; then
	skip "shell scripts and Python" "there is no Python here"
elif ! make -s bin/lint; then
	skip "shell scripts and Python" "they could not be installed with pip"
else
	mapfile -t scripts < <(git ls-files .ci/run '*.sh')
	mapfile -t programs < <(git ls-files '*.py')
	lint "$python/bin/shellcheck" "${scripts[@]}"
	lint "$python/bin/ruff" check -q --no-cache "${programs[@]}"
	lint "$python/bin/mypy" --no-error-summary --cache-dir bin/mypy --check-untyped-defs --ignore-missing-imports "${programs[@]}"
fi

packages() { # packages FOLDER...: what their package-lock.json names
	local folder
	for folder; do
		[ "$folder/node_modules/.package-lock.json" -nt "$folder/package-lock.json" ] ||
			npm ci --prefix "$folder" --no-audit --no-fund --prefer-offline --ignore-scripts --loglevel error >/dev/null || return 1
	done
}
if ! command -v npm >/dev/null; then
	skip JavaScript "there is no Node here"
elif ! packages tools conformance/node examples/node-service; then
	skip JavaScript "they could not be installed with npm"
else
	mapfile -t programs < <(git ls-files '*.js' '*.mjs' '*.jsx' ':!web/dist')
	lint tools/node_modules/.bin/eslint -c tools/eslint.config.mjs "${programs[@]}"
	lint tools/node_modules/.bin/tsc -p tools
	lint tools/node_modules/.bin/prettier --check --log-level warn web/app
fi

exit $failed
