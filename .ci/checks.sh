# shellcheck shell=bash
# The checks of .ci/run, in the order in which they start: check NAME TIER QUEUE NEEDS COMMAND...
#
# TIER   first    runs always, and a failure ends the run
#        always   runs always
#        changed  runs for a release, or if one of its paths has changed since the previous release and since it last passed
#        release  runs for a release
#        named    is a part of another check, and runs only if it is named
# QUEUE  Checks of one queue run in order, beside those of the other queues. A check with "-" runs alone, after all checks above it.
#        Checks that build an SDK or use its build belong in the queue "sdk". Queues that start with "low" get only the CPU time that the
#        others leave, so their checks must not depend on real time.
# NEEDS  Programs without which the check is skipped, and what .ci/install.sh provides. "hoist" selects the check "build" too.

# hoist's dependencies are compiled during the checks above "build".
check gofmt           first   -    -                                   check_format
check web             first   -    npm                                 check_web_dist
check checkgenerate   first   -    npx                                 make_target checkgenerate
check docs            first   -    npm,micromamba                      make_target docs
check build           first   -    -                                   make --no-print-directory build

# The linters use the time in which both suites wait. The check "conformance" includes the tests that "test" omits here.
check lint            first   low  -                                   make_slow_target lint
check compat-build    first   low2 -                                   build_previous_release
check test            first   go   hoist,servers                       make_slow_target test SUITES='units openfeature'
check test-long       first   go   hoist,servers                       make_target test-long
check manual          named   -    hoist                               go_test -run '^Test(Manual|Glossary|ShellExamples)_' ./docs ./cmd/hoist/internal/program

check chaos           always  -    hoist,servers                       make_target chaos DURATION=40s

# The queue "sdk" is the longer one, and only its last check uses the build of the Python SDK.
check tools           always  go   -                                   test_tools
check sdk-python      always  go   hoist,python3                       make_target sdk-python
check rest            changed go   hoist,python3                       make_target rest
check conformance     always  go   hoist,servers                       make_target conformance
check terraform       changed go   hoist,servers,tofu                  make_target terraform
check chart           changed go   servers,helm,python3                make_slow_target chart
check compat          always  go   hoist,npx                           make_target compat-server
check importers       changed go   npm,python3                         make_target importers
check packages        changed go   debian,root                         check_packages

# The contract tests have the tightest time limits, so they come last, when the queue "go" has usually finished.
check sdk-go          always  sdk  hoist                               make_target sdk-go
check sdk-java        always  sdk  hoist,mvn                           make_target sdk-java
check sdk-node        always  sdk  hoist,npm                           make_target sdk-node -o sdk-nextjs
check sdk-browser     always  sdk  hoist,debian,npm,chromium           make_target sdk-browser
check same-answers    always  sdk  npm,python3                         make_target same-answers
check sdk-nextjs      changed sdk  hoist,npm                           make_target sdk-nextjs
check page-nextjs     changed sdk  hoist,debian,npm,chromium           make_target page-nextjs
check sdk-releases    always  sdk  hoist,npm,python3                   make_target sdk-releases
check frameworks      changed sdk  hoist,npm,python3,mvn               make_target frameworks
check checkweb        always  sdk  hoist,servers,npm,python3,chromium  make_slow_target checkweb -o web
check contract        always  sdk  hoist,debian,oldest,npm,python3     run_contract_tests

check sim             always  low  -                                   make_slow_target sim SEEDS=16
check race-build      changed low  cc                                  make_slow_target race-build PKG=./cluster/...
check sim-experiments release low2 -                                   simulate ./internal/experiment/sequential 1000
check sim-requests    release low3 -                                   simulate ./internal/leader/requesthealth 500
check sim-pages       release low3 -                                   simulate ./rollout 500
check page-rollouts   release -    hoist,debian,npm,chromium           make_target page-rollouts

check race-cluster    changed -    cc                                  make_target race PKG=./cluster/...
check race-transport  release -    servers,cc                          make_slow_target race PKG=./transport/...
check race-rollout    release -    servers,cc                          make_target race PKG=./rollout/...
check race-server     release -    servers,cc                          make_target race PKG='./chaos ./cmd/hoist/internal/server ./cmd/hoist/internal/backup'
check go-get          release -    -                                   make_slow_target go-get
check next-version    release -    hoist                               make_slow_target next-version
check demo            release -    hoist                               timeout 120 bin/hoist demo --chaos --duration 20s --rate 500 -o json
check contract-newest release -    hoist,debian,npm,python3            make_target contract
check contract-go     release -    hoist,debian                        make_target contract-go-package
check contract-go1.24 release -    hoist,debian                        make_target contract-go-package-oldest
check frameworks-go   release -    -                                   make_target frameworks-go-package
check same-answers-go release -    -                                   make_target same-answers-go
check spring-boot-3.3 release -    mvn                                 make_target frameworks SDK=java SPRING_BOOT_3=3.3.13
check spring-boot-3.5 release -    mvn                                 make_target frameworks SDK=java SPRING_BOOT_3=3.5.16
check bench-kills     release -    hoist,debian,haproxy,npm,python3    make_slow_target bench-kills
check bench-reports   release -    hoist                               make_target bench-reports
check bench-width     release -    hoist                               make_slow_target bench-width
check quota           release -    -                                   make_slow_target quota
check sim-bugs        release -    -                                   make_target sim-bugs
check growthbook      release -    python3                             go -C bench test -vet=off -v -count=1 -run '^TestStatistics_' .

# paths NAME PATHSPEC... lists the files that select a check: in the tier "changed", and in `make check` unless they are Go files.
paths web           web/app web/dist
paths checkweb      web/app web/dist
paths checkgenerate transport/proto
paths docs          docs tools/docs
paths manual        '*.md' examples
paths lint          '*.sh' .ci .golangci.yml tools 'bench/*.py' 'bench/*.mjs' ':!tools/docs'
paths test          go.mod go.sum Makefile
paths tools         .ci tools/{cached,check,previous-release,test-packages}.sh
paths rest          conformance/rest examples/shop transport/{apierror,rest,routes.go} transport/internal/{problem,restapi} \
	internal/format/schema transport/proto ':!transport/proto/hoist/v1/sync.proto'
paths conformance   conformance/{java,node,python} examples/{proxies,react-page} README.md docs/getting-started.md \
	docs/guides/{api,event-export,triggers}.md docs/operations/install.md
paths terraform     deploy/terraform
paths chart         deploy/helm tools/package/chart.sh
paths sdk-go        tools/gosdk docs/guides/sdk-go.md
paths sdk-java      sdk/java sdk/spec examples/spring-service
paths sdk-node      sdk/node sdk/spec examples/node-service
paths sdk-python    sdk/python sdk/spec examples/python-service
paths sdk-browser   sdk/browser
paths importers     conformance/engines internal/importer
paths sdk-nextjs    examples/nextjs-app sdk/node/test/nextjs.ts
paths page-nextjs   examples/nextjs-app/package.json sdk/browser/src/{caught-errors,errors,react}.ts 'sdk/browser/test/*nextjs*'
paths frameworks    sdk/frameworks docs/guides/sdk-{go,java,node,python}.md transport/client/{context,grpc_status,middleware,requests}.go \
	'sdk/node/src/'{middleware,request}'*' 'sdk/python/src/hoistflags/_'{asgi,middleware,request,uwsgi,wsgi}'*' \
	'sdk/java/src/main/*/'{HoistFilter,Request}'*' sdk/java/spring-boot-starter
paths contract      sdk/contract examples/cluster/haproxy.cfg
paths race-build    'cluster/*.go'
paths race-cluster  'cluster/*.go'
paths packages      tools/package cmd/hoist/internal/dist

# make_target TARGET [ARGUMENT...] reuses the bin/hoist and the SDK packages that this run has built. A target that hangs fails after
# 25 minutes, so that the run still ends with its summary.
make_target() {
	local sdk built=(-o build)
	for sdk in go java node python browser; do
		if has_passed "sdk-$sdk"; then built+=(-o "package-$sdk"); fi
	done
	timeout --foreground --verbose "${time_limit:-25m}" make --no-print-directory "${built[@]}" "$@"
}

make_slow_target() { time_limit=90m make_target "$@"; }

go_test() { HOIST_BINARY=$PWD/bin/hoist tools/gotest.sh -count=1 "$@"; }

# simulate PACKAGE RUNS
simulate() { GOGC=400 go test -vet=off -v -count=1 -timeout 3h "$1" -run '^TestSimulation' -runs "$2"; }

# In a shallow clone there is nothing to build yet; the check "compat" fetches the history.
build_previous_release() {
	local commit
	commit=$(tools/previous-release.sh)
	if git cat-file -e "$commit^{commit}" 2>/dev/null; then tools/released.sh "$commit"; fi
}

check_format() {
	local files
	files=$(git ls-files -co --exclude-standard '*.go' | while read -r f; do [ -f "$f" ] && echo "$f"; done | xargs gofmt -l) || return
	[ -z "$files" ] || { echo "run 'make fmt', gofmt would change:"; echo "$files"; return 1; }
}

check_web_dist() {
	local before
	before=$(hash_files) && make_target web || return
	git diff --stat --exit-code "$before" "$(hash_files)" -- web/dist ||
		{ echo "web/dist was out of date and has been rebuilt; add it with: git add web/dist"; return 1; }
}

test_tools() { .ci/test.sh && go -C bench test -vet=off ./tables ./overload ./width; }

run_contract_tests() {
	if [ -d bin/runtimes/oldest ]; then make_target contract-oldest; else make_target contract; fi
}

# The checks of the other SDKs build their packages with the same script; only Go's and Java's have additional steps in a release.
check_packages() { make_target dist PLATFORMS=linux/amd64 SDKS="go $(have mvn && echo java)" && tools/package/try.sh; }
