#!/usr/bin/env bash
# Prints the packages that have long tests, whose names end in _Long, or those that have others: tools/test-packages.sh long|short.
# go test would compile and link the tests of the remaining packages, only to run none of them.
set -euo pipefail
[[ ${1-} =~ ^(long|short)$ ]] || { echo "usage: tools/test-packages.sh long|short" >&2; exit 2; }
module=$("${GO:-go}" list -m) files='{{$.ImportPath}}/{{println .}}'
# shellcheck disable=SC2016 # a program of awk
"${GO:-go}" list -f "{{range .TestGoFiles}}$files{{end}}{{range .XTestGoFiles}}$files{{end}}" ./... | sed "s|^$module|.|" |
	xargs awk -v kind="$1" '/^func (Test|Fuzz|Example)/ && !/^func TestMain\(/ && ($2 ~ /_Long\(/) == (kind == "long") { print FILENAME }' |
	sed 's|/[^/]*$||' | sort -u
