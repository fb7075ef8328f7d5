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
)

// Server is one server process. It keeps its ports and its data when it is killed and started again, and may be asked from many goroutines
// meanwhile.
type Server struct {
	Name               string
	HTTP, peer, gossip string
	Join               []string     // gossip addresses of the cluster it starts with
	Dir                string       // holds its data, and what it prints in the file log
	Log                string       // the --log-store of a new node
	Variables          []string     // NAME=value, beside those of this process
	Node               *remote.Node // connection to it
	NeedsTokens        bool         // its API demands tokens; most benchmarks do without
	EvaluationToken    string       // empty when the API demands none

	Lives   atomic.Int64  // how often it was started; tells answers of one process from those of the next
	Highest atomic.Uint64 // highest revision that an evaluation answer of this process carried
	Serves  atomic.Bool   // started, and neither killed nor stopped by this program since

	mu      sync.Mutex // guards what follows
	Process *exec.Cmd
	stdin   io.Closer     // its standard input; closing it, or the end of this process, ends the child
	exited  chan struct{} // closed when the process has gone
}

// New prepares count servers with free ports and folders below dir. It starts none. All of them are told of all others, so they form a
// cluster in whatever order they start.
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
			return nil, fmt.Errorf("making a place for %s: %w", c.Name, err)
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

// Start runs the server process.
func (c *Server) Start() error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("finding this program: %w", err)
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
		_ = process.Wait() // how a killed child ends says nothing
	}()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Process, c.stdin, c.exited = process, stdin, exited
	c.Highest.Store(0)
	c.Lives.Add(1)
	c.Serves.Store(true)
	return nil
}

// Environment is that of this process without HOIST_* variables, which are meant for another server or command.
func Environment() []string {
	var kept []string
	for _, pair := range os.Environ() {
		if !strings.HasPrefix(pair, "HOIST_") {
			kept = append(kept, pair)
		}
	}
	return kept
}

// Kill ends the process with SIGKILL, so that it can neither hand over leadership nor flush anything, and waits until it is gone.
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

// Stop ends the process gracefully, and by force when that takes too long.
func (c *Server) Stop() error {
	c.mu.Lock()
	stdin, exited := c.stdin, c.exited
	c.mu.Unlock()
	if stdin == nil {
		return nil // never started
	}
	c.Serves.Store(false)
	_ = stdin.Close() // a broken pipe means that it has gone already
	select {
	case <-exited:
		return nil
	case <-time.After(10 * time.Second):
		return c.Kill()
	}
}

// Alive says whether the process runs; with the last lines of its log when it does not.
func (c *Server) Alive() error {
	c.mu.Lock()
	exited := c.exited
	c.mu.Unlock()
	select {
	case <-exited:
		return failure.New("", "%s has ended by itself; the end of its log:\n%s", c.Name, lastLines(filepath.Join(c.Dir, "log"), 5))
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

// Status asks the node what it knows; an error when it does not answer within a second.
func (c *Server) Status(ctx context.Context) (*hoistv1.ClusterStatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return c.Node.Cluster.Status(ctx, &hoistv1.ClusterStatusRequest{})
}
