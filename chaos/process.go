package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/internal/system/launcher"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// Processes is a World of real server processes on this machine. It injects faults with SIGKILL, SIGSTOP, and a proxy for each direction
// between two servers. It has no disk or clock faults, which need tools that not every machine has.
type Processes struct {
	config  ProcessConfig
	history *History
	lines   *linkTable   // faults between machines
	http    *http.Client // for all requests to the APIs

	mu    sync.Mutex
	nodes []*machine
	ended bool           // set by Close; prevents further starts
	final *Dump          // after Finish
	wg    sync.WaitGroup // supervisors
}

// ProcessConfig configures StartProcesses.
type ProcessConfig struct {
	Binary   string                     // the hoist binary
	Dir      string                     // parent of the data directories and logs
	Nodes    int                        // default 3
	Args     []string                   // additional options for every server
	Run      func(node string) []string // optional command prefix, such as a tracer
	Data     func(node string) string   // optional data directory of a node
	Binaries func(node string) string   // optional binary of a node, instead of Binary
}

// machine is a node whose ports and directory persist across process restarts.
type machine struct {
	name               string
	http, peer, gossip string   // addresses HOST:PORT
	data, log          string   // paths of its data directory and its log
	proxies            []*proxy // carry its outgoing traffic
	via                []string // address-to-proxy mappings for --dial-via
	bootstraps         bool     // bootstraps the cluster instead of joining it

	process         *launcher.Process // the latest process
	paused          bool              // stopped by SIGSTOP
	shouldRun       bool              // the supervisor restarts the process if it exits
	removed         bool              // removed from the cluster
	lifecycleEvents int               // counts starts, exits, pauses and resumes
}

// StartProcesses starts a cluster and waits until it accepts writes.
func StartProcesses(ctx context.Context, h *History, c ProcessConfig) (*Processes, error) {
	if c.Nodes == 0 {
		c.Nodes = 3
	}
	w := &Processes{
		config:  c,
		history: h,
		lines:   newLinkTable(),
		http:    &http.Client{Transport: &actorTransport{&http.Transport{MaxIdleConnsPerHost: 16}}},
	}
	for range c.Nodes {
		if err := w.add(true); err != nil {
			return nil, errors.Join(err, w.Close())
		}
	}
	if err := w.connectAll(); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	for _, m := range w.nodes {
		if err := w.start(m); err != nil {
			return nil, errors.Join(err, w.Close())
		}
	}
	for w.Leader() == "" || !w.acceptsWrites(ctx) {
		if !pause(ctx, 50*time.Millisecond) {
			return nil, errors.Join(fmt.Errorf("the cluster accepts no writes: %w\n%s", ctx.Err(), w.Logs()), w.Close())
		}
	}
	return w, nil
}

func (ps *Processes) acceptsWrites(ctx context.Context) bool {
	op := Op{Request: "first", Input: Input{Kind: Put, Environment: Registers, Key: "alive", Value: "first"}}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	ps.Client(ps.nodes[0].name).Do(ctx, &op)
	return op.Outcome == OK
}

// actorTransport sets the actor on every request, by which the checkers find the request in the log.
type actorTransport struct{ next http.RoundTripper }

func (t *actorTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("X-User-Id", Input{}.Actor().ID)
	return t.next.RoundTrip(r)
}

// add creates a machine with free ports. Its process is not started.
func (ps *Processes) add(founder bool) error {
	addresses, err := freeport.Addresses(3)
	if err != nil {
		return err
	}
	name := fmt.Sprintf("n%d", len(ps.nodes)+1)
	m := &machine{name: name, http: addresses[0], peer: addresses[1], gossip: addresses[2], bootstraps: founder,
		data: filepath.Join(ps.config.Dir, name, "data"), log: filepath.Join(ps.config.Dir, name, "log")}
	if ps.config.Data != nil && ps.config.Data(name) != "" {
		m.data = ps.config.Data(name)
	}
	ps.nodes = append(ps.nodes, m)
	return os.MkdirAll(filepath.Dir(m.log), 0o700)
}

// connectAll creates the missing proxies, one pair for each direction between two machines.
func (ps *Processes) connectAll() error {
	for _, a := range ps.nodes {
		for _, b := range ps.nodes {
			if a == b || slices.ContainsFunc(a.proxies, func(p *proxy) bool { return p.to == b.name }) {
				continue
			}
			peer, err := openProxy(ps.lines, a.name, b.name, clustertest.Raft, b.peer, false)
			if err != nil {
				return err
			}
			gossip, err := openProxy(ps.lines, a.name, b.name, clustertest.Gossip, b.gossip, true)
			if err != nil {
				return errors.Join(err, peer.Close())
			}
			a.proxies = append(a.proxies, peer, gossip)
			a.via = append(a.via, b.peer+"="+peer.address, b.gossip+"="+gossip.address)
		}
	}
	return nil
}

// machine returns the named machine, or nil.
func (ps *Processes) machine(node string) *machine {
	i := slices.IndexFunc(ps.nodes, func(m *machine) bool { return m.name == node })
	if i < 0 {
		return nil
	}
	return ps.nodes[i]
}

// Nodes implements World.
func (ps *Processes) Nodes() (names []string) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, m := range ps.nodes {
		if !m.removed {
			names = append(names, m.name)
		}
	}
	return names
}

// Up implements World.
func (ps *Processes) Up(node string) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	m := ps.machine(node)
	return m != nil && m.shouldRun && !m.removed
}

// Address implements World.
func (ps *Processes) Address(node string) string {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return "http://" + ps.machine(node).http
}

// HTTP implements World.
func (ps *Processes) HTTP(int) connect.HTTPClient { return ps.http }

// status returns a node's status, or nil if it does not respond. A healthy node takes a second while one of its peers is paused.
func (ps *Processes) status(node string) *hoistv1.ClusterStatusResponse {
	ctx, cancel := context.WithTimeout(context.Background(), 1500*time.Millisecond)
	defer cancel()
	s, err := hoistv1connect.NewClusterServiceClient(ps.http, ps.Address(node)).Status(ctx, &hoistv1.ClusterStatusRequest{})
	if err != nil {
		return nil
	}
	return s
}

// Leader implements World.
func (ps *Processes) Leader() string {
	leader, term := "", uint64(0)
	for _, node := range ps.Nodes() {
		if !ps.Up(node) || ps.isPaused(node) {
			continue
		}
		if s := ps.status(node); s.GetRole() == "leader" && s.GetTerm() > term {
			leader, term = node, s.GetTerm()
		}
	}
	return leader
}

func (ps *Processes) isPaused(node string) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.machine(node).paused
}

// lifecycleEvents returns the number of lifecycle events of a node, or -1 while it is down or paused.
func (ps *Processes) lifecycleEvents(node string) int {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	m := ps.machine(node)
	if !m.shouldRun || m.paused {
		return -1
	}
	return m.lifecycleEvents
}

// Line implements World.
func (ps *Processes) Line(from, to string, l Line) error {
	ps.lines.set(from, to, l)
	return ps.updateProxies()
}

// updateProxies makes the proxies accept or refuse connections, after a link has changed.
func (ps *Processes) updateProxies() error {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	var errs []error
	for _, m := range ps.nodes {
		for _, p := range m.proxies {
			errs = append(errs, p.mirrorTarget())
		}
	}
	return errors.Join(errs...)
}

// Disk implements World. It is unsupported: disk faults need a tracer or a small file system, and have their own tests.
func (ps *Processes) Disk(string, Disk) error { return errors.ErrUnsupported }

// Clock implements World; processes share the machine's clock.
func (ps *Processes) Clock(string, time.Duration, float64) error { return errors.ErrUnsupported }

// Metrics implements World.
func (ps *Processes) Metrics(Metric) error { return errors.ErrUnsupported }

// Join implements World. Existing nodes dial the new node directly, because they were started without proxies for it.
func (ps *Processes) Join(context.Context) (string, error) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if err := ps.add(false); err != nil {
		return "", err
	}
	m := ps.nodes[len(ps.nodes)-1]
	if err := ps.connectAll(); err != nil {
		return "", err
	}
	return m.name, ps.start(m)
}

// Remove implements World.
func (ps *Processes) Remove(ctx context.Context, node string) error {
	for _, other := range ps.Nodes() {
		if other == node || !ps.Up(other) {
			continue
		}
		c := hoistv1connect.NewClusterServiceClient(ps.http, ps.Address(other))
		if _, err := c.Remove(ctx, &hoistv1.RemoveRequest{Id: node}); err != nil {
			return fmt.Errorf("remove %s: %w", node, err)
		}
		ps.mu.Lock()
		ps.machine(node).removed = true
		ps.mu.Unlock()
		return nil
	}
	return errors.New("no other node is running")
}

// Heal implements World.
func (ps *Processes) Heal() {
	ps.lines.heal()
	if err := ps.updateProxies(); err != nil {
		ps.history.Mark("failed", "", err.Error())
	}
	for _, node := range ps.Nodes() {
		if err := errors.Join(ps.Resume(node), ps.Restart(node)); err != nil {
			ps.history.Mark("failed", node, err.Error())
		}
	}
}

// Client implements World.
func (ps *Processes) Client(node string) Client { return processClient{ps, node} }

// Logs returns the last lines of every node's log.
func (ps *Processes) Logs() string {
	var b strings.Builder
	for _, m := range ps.nodes {
		fmt.Fprintf(&b, "%s:\n%s\n", m.name, launcher.LogTail(m.log, 10))
	}
	return b.String()
}

// Close stops all processes and proxies.
func (ps *Processes) Close() error {
	ps.mu.Lock()
	ps.ended = true
	var errs []error
	for _, m := range ps.nodes {
		if m.process != nil && m.shouldRun {
			m.shouldRun = false
			errs = append(errs, m.process.Signal(syscall.SIGKILL))
		}
	}
	ps.mu.Unlock()
	ps.wg.Wait()
	for _, m := range ps.nodes {
		for _, p := range m.proxies {
			errs = append(errs, p.Close())
		}
	}
	ps.http.CloseIdleConnections()
	return errors.Join(errs...)
}
