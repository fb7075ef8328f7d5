package contract

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

// sdk describes how to run a test service, from the root of the repository. The Makefile target contract-service-NAME builds it.
type sdk struct {
	name    string // as in ClientInfo.sdk
	command []string
	env     []string
}

var sdks = []sdk{
	{name: "go", command: []string{"bin/contract-go"}},
	{name: "node", command: []string{"node", "sdk/node/dist/test/contract-service.js"}},
	{name: "python", command: []string{"bin/contract-python/bin/python", "sdk/python/tests/contract_service.py"}, env: []string{"PYTHONPATH=sdk/python/src"}},
	{name: "java", command: []string{
		"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData",
		"-Djava.util.logging.SimpleFormatter.format=%5$s%n", // the JDK's default format has two lines
		"-cp", "sdk/java/target/hoistflags-0.1.0.jar:sdk/java/target/test-classes", "com.github.hoistflags.contract.ContractService",
	}},
}

const (
	root = "../.."
	// patience limits every wait. Only a failing test waits this long.
	patience = 3 * time.Minute
)

// selected holds the SDKs that HOIST_CONTRACT_SDKS names.
var selected []sdk

func TestMain(m *testing.M) {
	for _, name := range strings.FieldsFunc(os.Getenv("HOIST_CONTRACT_SDKS"), func(r rune) bool { return r == ',' || r == ' ' }) {
		i := slices.IndexFunc(sdks, func(s sdk) bool { return s.name == name })
		if i < 0 {
			fmt.Fprintf(os.Stderr, "SDK %q not found: add it to sdks in sdks_test.go\n", name)
			os.Exit(2)
		}
		selected = append(selected, sdks[i])
	}
	code := m.Run()
	stopSharedServer()
	os.Exit(code)
}

// eachSDK runs a test for every selected SDK, in parallel with all other tests.
func eachSDK(t *testing.T, test func(*testing.T, sdk)) {
	if len(selected) == 0 {
		t.Skip("needs the test services of the SDKs; run it with: make contract")
	}
	t.Parallel()
	for _, s := range selected {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			test(t, s)
		})
	}
}

// run runs a scenario for every selected SDK, each in its own environment of a shared server.
func run(t *testing.T, test func(*scenario)) {
	eachSDK(t, func(t *testing.T, s sdk) { test(newScenario(t, s, sharedServer(t))) })
}

// runAlone is like run for scenarios that stop or restore their server.
func runAlone(t *testing.T, test func(*scenario)) {
	eachSDK(t, func(t *testing.T, s sdk) {
		server := startServer(t, t.TempDir())
		t.Cleanup(server.kill)
		test(newScenario(t, s, server))
	})
}

var cpuSlots = make(chan struct{}, runtime.GOMAXPROCS(0))

// acquireCPU limits how many processes start or exit at once, so that the harness's own load does not trigger the timeouts of an SDK.
func acquireCPU() (release func()) {
	cpuSlots <- struct{}{}
	return func() { <-cpuSlots }
}

// waitFor polls a condition in the test's goroutine, so the condition may fail the test.
func waitFor(t testing.TB, what string, condition func() bool) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for pause := 5 * time.Millisecond; !condition(); pause = min(2*pause, 250*time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
		time.Sleep(pause)
	}
}

func hoistBinary() string {
	if path := os.Getenv("HOIST_BINARY"); path != "" {
		return path
	}
	return filepath.Join(root, "bin", "hoist")
}
