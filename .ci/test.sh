#!/usr/bin/env bash
# Tests .ci/run, tools/check.sh and tools/cached.sh in a small repository that has its own table of checks, and no remote.
set -euo pipefail
cd "$(dirname "$0")/.."
repository=$(mktemp -d)
export GOTEST=$PWD/tools/gotest.sh
trap 'rm -rf "$repository"' EXIT
tar -c .ci tools/{cached.sh,check.sh,previous-release.sh,test-packages.sh} | tar -x -C "$repository"
cd "$repository"
mkdir bin chart inner middle outer skipped
echo /bin/ >.gitignore
cat >bin/golangci-lint <<'LINTER'
#!/bin/sh
[ "$FAILING $1" != "linter run" ]
LINTER
chmod +x bin/golangci-lint
mkfifo bin/pipe
cat >.ci/checks.sh <<'TABLE'
check build  first   - -               step build
check lint   first   low -            step lint
check writer always  a -               timeout 60 sh -c 'echo >bin/pipe'
check reader always  b -               timeout 60 cat bin/pipe
check sdk    always  b hoist           step sdk
check absent always  b no-such-program step absent
check chart  changed - -               step chart
check slow   release - -               step slow
check skips  named   - -               "$GOTEST" ./skipped
check plain  named   - -               go test -vet=off -v ./skipped
paths chart chart
step() {
	echo "skip a part of $1"
	echo "$1 has the niceness $(nice)"
	[ "${KILLED-}" != "$1" ] || kill -KILL 0
	[ "${INTERRUPTED-}" != "$1" ] || { kill -TERM $$ && read -rt 60 <>bin/pipe; } # it must not pass before the run has stopped it
	[ "${FAILING-}" != "$1" ]
}
free_disk_space() { :; }
compile_dependencies() { :; }
TABLE
printf 'module example.com/m\ngo 1.27\n' >go.mod
echo 'package inner; const N = 1' >inner/inner.go
echo 'package middle; import "example.com/m/inner"; const N = inner.N' >middle/middle.go
echo 'package outer; import ("testing"; "example.com/m/middle")
func TestN(t *testing.T) { if middle.N != 1 { t.Fail() } }' >outer/n_test.go
cat >skipped/skipped_test.go <<'GO'
package skipped
import "testing"
func TestA_Long(t *testing.T) { t.Log("started"); t.Skip("no data") }
func TestB_Long(t *testing.T) { t.Skip("no data") }
GO
git init -q

commit() { git add -A && git -c user.name=test -c user.email=test@localhost commit -q --no-gpg-sign -m files; }

record_release() {
	local folder
	folder=conformance/released/$(git rev-parse --short=7 HEAD)
	rm -rf conformance/released && mkdir -p "$folder" && touch "$folder/api.binpb" && commit
}

# expect CODE PATTERN COMMAND... requires the exit code, and a line of output that matches.
expect() {
	local code=0 output
	output=$("${@:3}" 2>&1) || code=$?
	if [ $code = "$1" ] && grep -qE "$2" <<<"$output"; then return; fi
	printf '%s: expected exit code %s and "%s", got %s:\n%s\n' "${*:3}" "$1" "$2" $code "$output"
	exit 1
}

commit
expect 0 '^ok   chart' .ci/run # no release to compare with
record_release
expect 0 '^not run without --release: chart slow$' .ci/run
expect 0 '^lint +first +ok +\([0-9]+ s, CPU.*\)$' .ci/run --list
expect 0 '^lint has the niceness 19$' .ci/run
expect 0 "^sdk has the niceness $(nice)$" .ci/run
expect 2 'not found' .ci/run lnt
expect 2 '^commit "nosuch" of --affected not found$' .ci/run --affected=nosuch
INTERRUPTED=slow expect 130 'continue with: .ci/run --resume sdk slow$' .ci/run sdk slow
INTERRUPTED=slow expect 130 'continue with: .ci/run --resume sdk slow$' .ci/run sdk --resume slow
expect 0 '^checks: build sdk slow$' .ci/run slow sdk
expect 1 '^FAIL absent' .ci/run absent
expect 1 '^ok   slow' .ci/run --release
FAILING=lint expect 1 '^not finished: writer reader sdk absent$' .ci/run
FAILING=lint expect 1 '^ok   sdk' .ci/run --keep-going
FAILING=build expect 1 '^not finished: sdk$' .ci/run sdk
KILLED=sdk expect 1 '^not finished: sdk absent$' .ci/run
FAILING=sdk expect 1 '^FAIL sdk .*, log: bin/ci/sdk.log$' .ci/run sdk
FAILING=sdk expect 1 '^4 passed, 1 failed$' .ci/run
expect 0 '^checks: build sdk absent$' .ci/run --resume
expect 0 '^skip a part of lint$' .ci/run --resume
expect 0 '^skip TestA_Long and 1 more in skips: no data$' .ci/run skips
expect 0 '^skip TestA_Long and 1 more in plain: no data$' .ci/run plain
expect 0 '^./outer ./skipped$' echo "$(tools/test-packages.sh short) $(tools/test-packages.sh long)"
expect 0 '^nothing was checked' tools/check.sh

touch chart/values.yaml
expect 0 '^lint +first +ok .*, files have changed since$' .ci/run --list
expect 0 '^checks: build lint writer reader sdk absent chart$' .ci/run --resume
expect 0 '^not run without --release: chart slow$' .ci/run
FAILING=chart expect 1 '^FAIL chart' tools/check.sh
expect 0 '^ok   chart' .ci/run
touch chart/Chart.yaml
commit && record_release
expect 0 '^not run without --release: chart slow$' .ci/run

FAILING=linter expect 1 '^FAIL golangci-lint in .$' tools/check.sh HEAD ./outer
expect 0 '^ok   go test in .$' tools/check.sh HEAD ./outer
echo 'package inner; const N = 2' >inner/inner.go
expect 1 '^FAIL go test in .$' tools/check.sh
expect 1 'FAIL: TestN' tools/check.sh
expect 1 'FAIL: outer TestN' "$GOTEST" ./outer
expect 1 'FAIL: TestN' tools/check.sh HEAD ./inner
expect 1 '^testing in .: ./outer/...$' tools/check.sh HEAD ./outer/...

export HOIST_TOOLS_CACHE=$PWD/bin/cache PATH=$PWD/bin:$PATH
cat >bin/micromamba <<'INSTALLER'
#!/bin/sh
mkdir "$5" && cp "$8" "$5/version" && [ "$FAILING" != installer ]
INSTALLER
chmod +x bin/micromamba
install_version() { echo "$1" >versions.txt && tools/cached.sh bin/tool conda versions.txt && cat bin/tool/version; }
FAILING=installer expect 1 '^installing' install_version 1
expect 0 '^$' ls bin/cache
mkdir bin/tool
expect 0 '^1$' install_version 1
expect 0 '^2$' install_version 2
FAILING=installer expect 0 '^1$' install_version 1
rm -r bin/cache
expect 0 '^installing' install_version 1
echo "ok   .ci/run, tools/check.sh and tools/cached.sh"
