#!/usr/bin/env bash
# Lints the package, and tests the wheel of `make package-python` outside the checkout: make sdk-python.
set -euo pipefail
tools=${1:?usage: check.sh FOLDER, the absolute path of a virtual environment with requirements-dev.txt}/bin
cd "$(dirname "$0")"
package=$PWD

"$tools/ruff" format --check -q
"$tools/ruff" check -q
"$tools/mypy" --no-error-summary src tests ../../examples/python-service/server.py

outside=$(mktemp -d)
trap 'rm -rf "$outside"' EXIT
cd "$outside"
"$tools/pip" install -q --disable-pip-version-check --target site --constraint "$package/requirements-dev.txt" "$package"/dist/*.whl
test -f site/hoistflags/py.typed
version=$("$package/../../tools/version.sh" | sed -E 's/^v//; s/-dev$/.dev0/; s/-dev\.([0-9]+).*/.dev\1/; s/-rc\./rc/')
test -f "site/hoistflags-$version.dist-info/licenses/LICENSE" || { echo "the wheel lacks the version $version, or its license" >&2; exit 1; }
grep -qF "\"$version\"" site/hoistflags/_version.py
export PYTHONPATH=$outside/site
# With -S it has nothing but the dependencies that it names.
"$tools/python" -S -c 'from hoistflags.hoisttest import Flags; assert Flags().set("f", True).boolean("f", False)'
"$tools/pytest" -q "$package/tests"
