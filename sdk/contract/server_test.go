package contract

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/freeport"
)

// server is one hoist process.
type server struct {
	dir        string
	addresses  []string // API, Raft and gossip
	adminToken string   // the bootstrap token
	caFile     string   // empty: the API has no TLS
	process    *exec.Cmd
}

func startServer(t *testing.T, dir string) *server {
	addresses, err := freeport.Addresses(3)
	require.NoError(t, err)
	s := &server{dir: dir, addresses: addresses}
	s.start(t)
	s.adminToken = s.runCLI(t, "token", "bootstrap")
	return s
}

func (s *server) url() string {
	if s.caFile != "" {
		return "https://" + s.addresses[0]
	}
	return "http://" + s.addresses[0]
}

// launch runs the process with further options, and returns its log.
func (s *server) launch(t *testing.T, options ...string) *syncBuffer {
	var log syncBuffer
	s.process = exec.Command(hoistBinary(), "server", "--disk-ballast=0", "--stop-with-stdin", "--data-dir", s.dir,
		"--http", s.addresses[0], "--peer", s.addresses[1], "--gossip", s.addresses[2],
		"--insecure") // the servers have separate homes, and so would generate separate keys
	s.process.Args = append(s.process.Args, options...)
	s.process.Env, s.process.Stderr = []string{"HOME=" + s.dir}, &log
	_, err := s.process.StdinPipe() // stops the process if the harness dies
	require.NoError(t, err)
	require.NoError(t, s.process.Start())
	return &log
}

// start runs a cluster of one server on the existing data directory, and waits until it accepts writes.
func (s *server) start(t *testing.T) {
	log := s.launch(t, "--bootstrap-expect=1")
	defer func() {
		if t.Failed() {
			t.Logf("log of the server:\n%s", log)
		}
	}()
	waitFor(t, "the server to lead", func() bool { return strings.Contains(log.String(), "leads the cluster") })
	waitForReadyz(t, s.url())
}

func waitForReadyz(t *testing.T, url string) {
	waitFor(t, url+" to be ready", func() bool {
		response, err := (&http.Client{Transport: upstreamTransport}).Get(url + "/readyz")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
}

// startEdge runs an edge for the scenario's environment, and returns its URL.
func (s *scenario) startEdge() string { return s.startEdgeOf(s.server.url()) }

func (s *scenario) startEdgeOf(upstream string) string {
	addresses, err := freeport.Addresses(1)
	require.NoError(s, err)
	dir := s.TempDir()
	edge := exec.Command(hoistBinary(), "edge", "--stop-with-stdin", "--upstream", upstream,
		"--env", s.environment, "--data-dir", dir,
		"--http", addresses[0])
	edge.Env = []string{"HOME=" + dir, "HOIST_TOKEN=" + s.createToken("edg")}
	_, err = edge.StdinPipe()
	require.NoError(s, err)
	require.NoError(s, edge.Start())
	s.Cleanup(func() {
		edge.Process.Kill()
		edge.Wait()
	})
	waitForReadyz(s.T, "http://"+addresses[0])
	return "http://" + addresses[0]
}

// kill ends the process without a graceful shutdown.
func (s *server) kill() {
	s.process.Process.Kill()
	s.process.Wait()
}

// runCLI runs a command as an administrator, and returns its output.
func (s *server) runCLI(t *testing.T, args ...string) string {
	t.Helper()
	out, err := s.tryCLI(args...)
	require.NoError(t, err)
	return out
}

func (s *server) tryCLI(args ...string) (string, error) {
	command := exec.Command(hoistBinary(), append(args, "--timeout", waitTimeout.String())...)
	var stderr strings.Builder
	command.Env = []string{"HOME=" + s.dir, "HOIST_ADDR=" + s.url(), "HOIST_TOKEN=" + s.adminToken, "HOIST_CA_FILE=" + s.caFile}
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("hoist %s: %w: %s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

var sharedServerState struct {
	sync.Mutex
	server *server
}

// sharedServer returns the server of all scenarios that do not need their own. The first call starts it.
func sharedServer(t *testing.T) *server {
	sharedServerState.Lock()
	defer sharedServerState.Unlock()
	if sharedServerState.server == nil {
		dir, err := os.MkdirTemp("", "hoist-contract-")
		require.NoError(t, err)
		sharedServerState.server = startServer(t, dir)
	}
	return sharedServerState.server
}

func stopSharedServer() {
	if s := sharedServerState.server; s != nil {
		s.kill()
		os.RemoveAll(s.dir)
	}
}

// syncBuffer collects the output of a process while tests read it.
type syncBuffer struct {
	mu     sync.Mutex
	buffer bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buffer.String()
}
