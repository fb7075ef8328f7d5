// Package processes starts hoist servers as child processes on loopback, for the demo, benchmarks and tests.
package processes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/cluster/freeport"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/certificate"
	"github.com/hoistflags/hoist/transport/client"
)

// Server is one server process. It keeps its ports and data across restarts, and may be queried concurrently while it restarts.
type Server struct {
	Name               string
	HTTP, peer, gossip string
	Join               []string     // gossip addresses of the initial cluster
	Dir                string       // contains the data and the output file "log"
	Log                string       // --log-store for a new server
	Variables          []string     // additional environment variables, as NAME=value
	Cgroup             string       // directory of the cgroup in which the process starts; empty for that of this process
	Node               *remote.Node // API client
	NeedsTokens        bool         // the API requires tokens; most benchmarks run without
	EvaluationToken    string       // empty if the API requires no tokens

	Lives   atomic.Int64  // number of starts; distinguishes responses of successive processes
	Highest atomic.Uint64 // highest revision in an evaluation response of the current process
	Serves  atomic.Bool   // started, and not killed or stopped by this package since

	mu      sync.Mutex // guards the fields below
	Process *exec.Cmd
	stdin   io.Closer     // the child exits when this is closed or this process exits
	exited  chan struct{} // closed when the process has exited
}

// New prepares count servers with free ports and directories under dir, but does not start them. Each joins all the others, so they form a
// cluster in any start order.
func New(dir string, count int) ([]*Server, error) {
	addresses, err := freeport.Addresses(3 * count)
	if err != nil {
		return nil, err
	}
	var all []*Server
	for i := range count {
		c := &Server{Name: fmt.Sprintf("node-%d", i+1), HTTP: addresses[3*i], peer: addresses[3*i+1], gossip: addresses[3*i+2]}
		c.Dir = filepath.Join(dir, c.Name)
		if err := os.MkdirAll(c.Dir, 0o700); err != nil {
			return nil, fmt.Errorf("creating the directory of %s: %w", c.Name, err)
		}
		if c.Node, err = remote.Dial(remote.Target{Addr: c.HTTP, Tenant: remote.DefaultTenant, Environment: remote.DefaultEnvironment}); err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	for _, c := range all {
		for _, other := range all {
			c.Join = append(c.Join, other.gossip)
		}
	}
	return all, nil
}

// UseTLS makes the server's API require TLS from its next start, and its client use it.
func (c *Server) UseTLS(files certificate.Files, trust client.TLSFiles) (err error) {
	c.Variables = append(c.Variables, "HOIST_SERVER__TLS_CERT_FILE="+files.Cert, "HOIST_SERVER__TLS_KEY_FILE="+files.Key)
	target := c.Node.Target
	target.Addr, target.Trust = "https://"+c.HTTP, trust
	c.Node, err = remote.Dial(target)
	return err
}

// Start runs the server process.
func (c *Server) Start() error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locating the hoist executable: %w", err)
	}
	output, err := os.OpenFile(filepath.Join(c.Dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("opening the log of %s: %w", c.Name, err)
	}
	defer func() { _ = output.Close() }() // the child has its own descriptor
	process := exec.Command(self, "server", "--stop-with-stdin", "--http", c.HTTP, "--peer", c.peer, "--gossip", c.gossip,
		"--node-name", c.Name, "--cluster-name", "hoist-demo", "--data-dir", filepath.Join(c.Dir, "data"), "--log-store", c.Log,
		"--bootstrap-expect", fmt.Sprint(len(c.Join)), "--join", strings.Join(c.Join, ","))
	if !c.NeedsTokens {
		process.Args = append(process.Args, "--insecure-no-auth")
	}
	if c.Cgroup != "" { // join it first, because the server reads its limits at startup
		process = exec.Command("sh", append([]string{"-c", `echo $$ > "$0/cgroup.procs" && exec "$@"`, c.Cgroup}, process.Args...)...)
	}
	process.Env = append(Environment(), c.Variables...)
	process.Stdout, process.Stderr = output, output
	ownGroup(process)
	stdin, err := process.StdinPipe()
	if err != nil {
		return fmt.Errorf("starting %s: %w", c.Name, err)
	}
	if err := process.Start(); err != nil {
		return fmt.Errorf("starting %s: %w", c.Name, err)
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = process.Wait() // the exit status of a killed child is irrelevant
	}()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Process, c.stdin, c.exited = process, stdin, exited
	c.Highest.Store(0)
	c.Lives.Add(1)
	c.Serves.Store(true)
	return nil
}

// Environment returns this process's environment without HOIST_* variables, which would misconfigure a child.
func Environment() []string {
	var kept []string
	for _, pair := range os.Environ() {
		if !strings.HasPrefix(pair, "HOIST_") {
			kept = append(kept, pair)
		}
	}
	return kept
}

// Kill sends SIGKILL, so that the server can neither transfer leadership nor flush, and waits for it to exit.
func (c *Server) Kill() error {
	c.mu.Lock()
	process, exited := c.Process, c.exited
	c.mu.Unlock()
	c.Serves.Store(false)
	if err := process.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("killing %s: %w", c.Name, err)
	}
	<-exited
	return nil
}

// Stop shuts the process down gracefully, and kills it after 10 seconds.
func (c *Server) Stop() error {
	c.mu.Lock()
	stdin, exited := c.stdin, c.exited
	c.mu.Unlock()
	if stdin == nil {
		return nil // never started
	}
	c.Serves.Store(false)
	_ = stdin.Close() // a broken pipe means that it has already exited
	select {
	case <-exited:
		return nil
	case <-time.After(10 * time.Second):
		return c.Kill()
	}
}

// Alive returns nil if the process is running, and otherwise an error with the last lines of its log.
func (c *Server) Alive() error {
	c.mu.Lock()
	exited := c.exited
	c.mu.Unlock()
	select {
	case <-exited:
		return failure.New("", "%s exited unexpectedly; end of its log:\n%s", c.Name, lastLines(filepath.Join(c.Dir, "log"), 5))
	default:
		return nil
	}
}

func lastLines(path string, count int) string {
	data, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(data)), "\n")
	return strings.Join(lines[max(0, len(lines)-count):], "\n")
}

// statusTimeout must be well above one second, which is how long a healthy server waits for a frozen peer before it reports its status.
const statusTimeout = 3 * time.Second

// Status returns the server's cluster status.
func (c *Server) Status(ctx context.Context) (*hoistv1.ClusterStatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return c.Node.Cluster.Status(ctx, &hoistv1.ClusterStatusRequest{})
}
