package contract

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

// sdk describes how to run a test service, in the directory into which install.sh has installed it.
type sdk struct {
	name    string // as in ClientInfo.sdk
	command []string
	remote  bool // a server evaluates its flags
}

// nodeCommand compiles on the main thread. Otherwise Node can deadlock at its exit, while a background compiler waits for a garbage
// collection: https://github.com/nodejs/node/issues/54918.
var nodeCommand = []string{"node", "--single-threaded", "service.js"}

var sdks = []sdk{
	{name: "go", command: []string{"./service"}},
	{name: "node", command: nodeCommand},
	{name: "python", command: []string{"venv/bin/python", "service.py"}},
	{name: "java", command: []string{
		cmp.Or(os.Getenv("JAVA"), "java"), "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData",
		"-Djava.util.logging.SimpleFormatter.format=%5$s%n", // the JDK's default format has two lines
		"-cp", "lib/*:classes", "com.github.hoistflags.contract.ContractService",
	}},
	{name: "browser", command: nodeCommand, remote: true},
}

// installDir is a directory outside the checkout, with a subdirectory for each SDK.
var installDir string

func (s sdk) directory() string { return filepath.Join(installDir, s.name) }

func (s sdk) install() error {
	if err := os.Mkdir(s.directory(), 0o700); err != nil {
		return err
	}
	if out, err := exec.Command("./install.sh", s.name, s.directory()).CombinedOutput(); err != nil {
		return fmt.Errorf("installing the %s SDK: %w\n%s", s.name, err, out)
	}
	return nil
}

const (
	repoRoot = "../.."
	// waitTimeout limits every wait. Only a failing test waits this long.
	waitTimeout = 3 * time.Minute
)

// selectedSDKs holds the SDKs that HOIST_CONTRACT_SDKS names.
var selectedSDKs []sdk

func TestMain(m *testing.M) {
	for _, name := range strings.FieldsFunc(os.Getenv("HOIST_CONTRACT_SDKS"), func(r rune) bool { return r == ',' || r == ' ' }) {
		i := slices.IndexFunc(sdks, func(s sdk) bool { return s.name == name })
		if i < 0 {
			fmt.Fprintf(os.Stderr, "SDK %q not found: add it to sdks in sdks_test.go\n", name)
			os.Exit(2)
		}
		selectedSDKs = append(selectedSDKs, sdks[i])
	}
	if err := installAndRun(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func installAndRun(m *testing.M) (err error) {
	if installDir, err = os.MkdirTemp("", "hoist-sdks-"); err != nil {
		return err
	}
	defer os.RemoveAll(installDir)
	needed := selectedSDKs
	if local := inProcessSDKs(); len(local) == 1 && local[0].name != sdks[0].name {
		needed = append(sdks[:1:1], selectedSDKs...) // for TestCache_FileOfAnotherSDK
	}
	var group errgroup.Group
	for _, s := range needed {
		group.Go(s.install)
	}
	if err := group.Wait(); err != nil {
		return err
	}
	defer stopSharedServer()
	m.Run() // its result is the exit status when TestMain returns
	return nil
}

// inProcessSDKs returns the selected SDKs that evaluate in process.
func inProcessSDKs() []sdk {
	return slices.DeleteFunc(slices.Clone(selectedSDKs), func(s sdk) bool { return s.remote })
}

func remoteSDKs() []sdk {
	return slices.DeleteFunc(slices.Clone(selectedSDKs), func(s sdk) bool { return !s.remote })
}

// forEachSDK runs a test for each of the SDKs, in parallel with all other tests.
func forEachSDK(t *testing.T, sdks []sdk, test func(*testing.T, sdk)) {
	if len(sdks) == 0 {
		t.Skip("no selected SDK has this scenario; run it with: make contract")
	}
	t.Parallel()
	for _, s := range sdks {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			test(t, s)
		})
	}
}

// onSharedServer gives a scenario its own environment of a shared server.
func onSharedServer(test func(*scenario)) func(*testing.T, sdk) {
	return func(t *testing.T, s sdk) { test(newScenario(t, s, sharedServer(t))) }
}

// onOwnServer gives a scenario its own server, which it may stop or restore.
func onOwnServer(test func(*scenario)) func(*testing.T, sdk) {
	return func(t *testing.T, s sdk) {
		server := startServer(t, t.TempDir())
		t.Cleanup(server.kill)
		test(newScenario(t, s, server))
	}
}

// forEachInProcessSDK runs a scenario for the SDKs that evaluate in process, forEachRemoteSDK for the others, and forEachSelectedSDK for
// both.
func forEachInProcessSDK(t *testing.T, test func(*scenario)) {
	forEachSDK(t, inProcessSDKs(), onSharedServer(test))
}
func forEachRemoteSDK(t *testing.T, test func(*scenario)) {
	forEachSDK(t, remoteSDKs(), onSharedServer(test))
}
func forEachSelectedSDK(t *testing.T, test func(*scenario)) {
	forEachSDK(t, selectedSDKs, onSharedServer(test))
}

// forEachInProcessSDKOnOwnServer is like forEachInProcessSDK for scenarios that stop or restore their server.
func forEachInProcessSDKOnOwnServer(t *testing.T, test func(*scenario)) {
	forEachSDK(t, inProcessSDKs(), onOwnServer(test))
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
	deadline := time.Now().Add(waitTimeout)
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
	return filepath.Join(repoRoot, "bin", "hoist")
}
