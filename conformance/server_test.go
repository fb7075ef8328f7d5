package conformance

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// suiteFilePath returns the path of a file of the OpenFeature suite, and skips the test where the data is absent.
func suiteFilePath(t *testing.T, name string) string {
	t.Helper()
	path := filepath.Join("..", "..", "shared", "data", "conformance", "openfeature", name)
	if _, err := os.Stat(path); err != nil {
		t.Skipf("the OpenFeature conformance data is not here: %v", err)
	}
	return path
}

// skipUnlessInstalled skips a test unless these third-party programs are installed. With -short only Go is used, and nothing is installed.
func skipUnlessInstalled(t *testing.T, programs ...string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("needs %s; run it with: make conformance", programs[0])
	}
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil {
			t.Skip(name + " is not on the PATH; CONTRIBUTING.md says how to get it")
		}
	}
}

// hoistBinary is the hoist under test: HOIST_BINARY, or one built once for all tests of the process.
var hoistBinary = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("HOIST_BINARY"); path != "" {
		return path, nil
	}
	dir, err := os.MkdirTemp("", "hoist-conformance-")
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "hoist")
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", path, "./cmd/hoist")
	build.Dir = ".."
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	out, err := build.CombinedOutput()
	if err != nil {
		return "", &buildError{string(out)}
	}
	return path, nil
})

type buildError struct{ output string }

func (e *buildError) Error() string { return "hoist does not build:\n" + e.output }

func TestMain(m *testing.M) {
	// Closing any httptest.Server closes the connections of http.DefaultTransport, which can fail the request of a parallel test.
	http.DefaultClient.Transport = &http.Transport{}
	code := m.Run()
	if path, err := hoistBinary(); err == nil && os.Getenv("HOIST_BINARY") == "" {
		_ = os.RemoveAll(filepath.Dir(path)) // a leftover temporary folder is harmless
	}
	os.Exit(code)
}

// server is a running `hoist dev`.
type server struct {
	url                                  string
	pid                                  int
	adminToken, serverToken, clientToken string // its tokens
}

// startDevServer runs `hoist dev` with the flags of a manifest file until the test ends.
func startDevServer(t *testing.T, manifest string) server {
	t.Helper()
	running, _ := startStoppableDevServer(t, manifest)
	return running
}

// startStoppableDevServer runs `hoist dev` until stop is called, or the test ends.
func startStoppableDevServer(t *testing.T, manifest string, options ...string) (running server, stop func()) {
	t.Helper()
	path, err := hoistBinary()
	require.NoError(t, err)
	process := exec.Command(path,
		append(append([]string{"dev", "--http", freeAddresses(t, 1)[0], "--stop-with-stdin"}, options...), manifest)...)
	stdin, err := process.StdinPipe()
	require.NoError(t, err)
	stdout, err := process.StdoutPipe()
	require.NoError(t, err)
	var stderr strings.Builder
	process.Stderr = &stderr
	require.NoError(t, process.Start())
	var once sync.Once
	stop = func() {
		once.Do(func() {
			require.NoError(t, stdin.Close())
			_, err := io.Copy(io.Discard, stdout)
			require.NoError(t, err)
			require.NoError(t, process.Wait(), "hoist dev: %s", &stderr)
		})
	}
	t.Cleanup(stop)
	lines := bufio.NewScanner(stdout)
	require.True(t, lines.Scan(), "hoist dev printed no address")
	running = server{url: lines.Text(), pid: process.Process.Pid}
	for _, token := range []*string{&running.adminToken, &running.serverToken, &running.clientToken} {
		require.True(t, lines.Scan(), "hoist dev printed no token")
		*token = lines.Text()
	}
	return running, stop
}

// runCLI runs a command against the server and returns what it printed.
func (s server) runCLI(t *testing.T, args ...string) string {
	t.Helper()
	path, err := hoistBinary()
	require.NoError(t, err)
	command := exec.Command(path, append(args, "--addr", s.url)...)
	command.Env = append(os.Environ(), "HOIST_TOKEN="+s.adminToken)
	var stderr strings.Builder
	command.Stderr = &stderr
	out, err := command.Output()
	require.NoError(t, err, "hoist %s: %s", strings.Join(args, " "), &stderr)
	return strings.TrimSpace(string(out))
}
