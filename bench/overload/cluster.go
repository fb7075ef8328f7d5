package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/bench/internal/harness"
	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/internal/system/launcher"
)

// The flag that the benchmarks kill.
const (
	probeFlag        = "checkout"
	probeEnvironment = "staging"
)

// cluster is a set of server processes with default settings.
type cluster struct {
	binary, dir string
	token       string // of the administrator
	servers     []*server
	killed      bool // the state that toggleKill requested last
}

type server struct {
	launcher.Server
	process *launcher.Process
}

// withCluster starts a cluster that has probeFlag, runs work, and removes the cluster.
func withCluster(binary string, size int, work func(*cluster) error) (err error) {
	c := &cluster{binary: binary}
	c.dir, err = os.MkdirTemp("", "hoist-overload-")
	if err != nil {
		return err
	}
	defer func() {
		for _, s := range c.servers {
			err = errors.Join(err, s.process.Kill())
		}
		err = errors.Join(err, os.RemoveAll(c.dir))
	}()
	addresses, err := freeport.Addresses(3 * size)
	if err != nil {
		return err
	}
	for i := range size {
		name := fmt.Sprint("node-", i+1)
		s := &server{Server: launcher.Server{Name: name, Cluster: "overload", DataDir: filepath.Join(c.dir, name), BootstrapExpect: size,
			Gossip: addresses[i], Peer: addresses[size+i], HTTP: addresses[2*size+i], Join: addresses[:size]}}
		if err := c.start(s); err != nil {
			return err
		}
		c.servers = append(c.servers, s)
	}
	if _, err := c.awaitLeader(); err != nil {
		return err
	}
	c.token, err = c.run("token", "bootstrap")
	if err != nil {
		return err
	}
	if _, err := c.run("flag", "create", probeFlag, "--default", "on", "--enabled", "-e", probeEnvironment); err != nil {
		return err
	}
	return work(c)
}

// withClusters runs work with three servers of each binary.
func (b *benchmark) withClusters(work func([2]*cluster) error) error {
	return withCluster(b.binaries[0], 3, func(checkout *cluster) error {
		return withCluster(b.binaries[1], 3, func(baseline *cluster) error { return work([2]*cluster{checkout, baseline}) })
	})
}

func (c *cluster) start(s *server) error {
	process, err := launcher.Start(exec.Command(c.binary, s.Args()...), s.DataDir+".log")
	if err == nil {
		s.process = process
	}
	return err
}

// run runs a command of the CLI as the administrator, on the first server unless args has --addr.
func (c *cluster) run(args ...string) (string, error) {
	cmd := exec.Command(c.binary, args...)
	cmd.Env = []string{"HOME=" + c.dir, "HOIST_ADDR=" + c.servers[0].HTTP, "HOIST_TOKEN=" + c.token}
	return harness.Output(cmd)
}

// awaitLeader waits until all servers are current and know a leader, and returns the index of the leader.
func (c *cluster) awaitLeader() (int, error) {
	var last error
	for start := time.Now(); time.Since(start) < 30*time.Second; time.Sleep(50 * time.Millisecond) {
		leaders, ready := []int{}, 0
		for i, s := range c.servers {
			var m map[string]float64
			if m, last = c.metrics(s); m["hoist_raft_has_leader"] == 1 && m["hoist_state_age_seconds"] < 0.3 {
				ready++
			}
			if m["hoist_raft_is_leader"] == 1 {
				leaders = append(leaders, i)
			}
		}
		if ready == len(c.servers) && len(leaders) == 1 {
			return leaders[0], nil
		}
	}
	return 0, errors.Join(fmt.Errorf("no stable leader:\n%s", launcher.LogTail(c.servers[0].DataDir+".log", 5)), last)
}

// metrics returns the metrics of a server by name.
func (c *cluster) metrics(s *server) (map[string]float64, error) {
	text, err := c.request(10*time.Second, http.MethodGet, s, "/metrics", "")
	values := map[string]float64{}
	for line := range strings.Lines(text) {
		name, number, _ := strings.Cut(strings.TrimSpace(line), " ")
		if value, err := strconv.ParseFloat(number, 64); err == nil {
			values[name] = value
		}
	}
	return values, err
}

// toggleKill kills or unkills probeFlag through the API. Starting the CLI would take longer than the write.
func (c *cluster) toggleKill(timeout time.Duration, s *server) error {
	method, fields := "Kill", `,"reason":"benchmark"`
	if c.killed {
		method, fields = "Unkill", ""
	}
	body := fmt.Sprintf(`{"environment":%q,"key":%q%s}`, probeEnvironment, probeFlag, fields)
	_, err := c.request(timeout, http.MethodPost, s, "/hoist.v1.FlagService/"+method, body)
	if err == nil {
		c.killed = !c.killed
	}
	return err
}

func (c *cluster) request(timeout time.Duration, method string, s *server, path, body string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return harness.Request(ctx, method, "http://"+s.HTTP+path, c.token, body)
}
