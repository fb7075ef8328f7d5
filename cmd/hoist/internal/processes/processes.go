// Package processes runs a cluster of this executable on loopback, with an API client for each server, for the demo, benchmarks and tests.
package processes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/system/certificate"
	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/internal/system/launcher"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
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

	process atomic.Pointer[launcher.Process] // the latest process; nil before the first start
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
		target := remote.Target{Addr: c.HTTP, Tenant: remote.DefaultTenant, Environment: remote.DefaultEnvironment}
		c.Node, err = remote.Dial(target)
		if err != nil {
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
func (s *Server) UseTLS(files certificate.Files, trust client.TLSFiles) (err error) {
	s.Variables = append(s.Variables, "HOIST_SERVER__TLS_CERT_FILE="+files.Cert, "HOIST_SERVER__TLS_KEY_FILE="+files.Key)
	target := s.Node.Target
	target.Addr, target.Trust = "https://"+s.HTTP, trust
	s.Node, err = remote.Dial(target)
	return err
}

// Start runs the server process.
func (s *Server) Start() error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locating the hoist executable: %w", err)
	}
	args := launcher.Server{Name: s.Name, Cluster: "hoist-demo", HTTP: s.HTTP, Peer: s.peer, Gossip: s.gossip,
		DataDir: filepath.Join(s.Dir, "data"), Join: s.Join, BootstrapExpect: len(s.Join), NoAuth: !s.NeedsTokens}.Args()
	cmd := exec.Command(self, append(args, "--log-store", s.Log)...)
	if s.Cgroup != "" { // join it first, because the server reads its limits at startup
		cmd = exec.Command("sh", append([]string{"-c", `echo $$ > "$0/cgroup.procs" && exec "$@"`, s.Cgroup}, cmd.Args...)...)
	}
	cmd.Env = append([]string{"XDG_CONFIG_HOME=" + filepath.Dir(s.Dir)}, s.Variables...) // the servers share their gossip key there
	process, err := launcher.Start(cmd, s.logPath())
	if err != nil {
		return fmt.Errorf("starting %s: %w", s.Name, err)
	}
	s.process.Store(process)
	s.Highest.Store(0)
	s.Lives.Add(1)
	s.Serves.Store(true)
	return nil
}

func (s *Server) logPath() string { return filepath.Join(s.Dir, "log") }

// Process returns the server's latest process, or nil before the first start.
func (s *Server) Process() *launcher.Process { return s.process.Load() }

// Kill sends SIGKILL and waits for the process to exit.
func (s *Server) Kill() error {
	s.Serves.Store(false)
	if err := s.Process().Kill(); err != nil {
		return fmt.Errorf("killing %s: %w", s.Name, err)
	}
	return nil
}

// Stop shuts the process down gracefully, and kills it after 10 seconds.
func (s *Server) Stop() error {
	process := s.Process()
	if process == nil {
		return nil
	}
	s.Serves.Store(false)
	if err := process.Stop(10 * time.Second); err != nil {
		return fmt.Errorf("stopping %s: %w", s.Name, err)
	}
	return nil
}

// Alive returns an error with the last lines of the log if the process has exited.
func (s *Server) Alive() error {
	if process := s.Process(); process != nil && process.Exited() {
		return failure.New("", "%s exited unexpectedly; end of its log:\n%s", s.Name, launcher.LogTail(s.logPath(), 5))
	}
	return nil
}

// statusTimeout must be well above one second, which is how long a healthy server waits for a frozen peer before it reports its status.
const statusTimeout = 3 * time.Second

// Status returns the server's cluster status.
func (s *Server) Status(ctx context.Context) (*hoistv1.ClusterStatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return s.Node.Cluster.Status(ctx, &hoistv1.ClusterStatusRequest{})
}
