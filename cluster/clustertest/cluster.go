// Package clustertest runs real nodes in one process, in the virtual time of a testing/synctest bubble, with fault injection for the
// network and the disks.
//
// Raft, gossip, the peer protocol and the state machine are the production code; only sockets, disks and time are simulated. Everything
// that a Cluster starts runs inside the bubble that called Start and stops when the test ends. Crash keeps exactly the data that was
// synced.
//
//	synctest.Test(t, func(t *testing.T) {
//		c := clustertest.Start(t, clustertest.Options{Nodes: 3, Seed: 1})
//		leader := c.WaitLeader()
//		c.Isolate(leader)
//		_, err := c.Member(2).Node().Propose(t.Context(), proposal)
//	})
package clustertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/fsm"
)

// Options configures a test cluster. The zero value is a healthy cluster of three nodes on the LAN profile.
type Options struct {
	Nodes             int
	Expect            int // voters that create the cluster together; default Nodes
	Seed              uint64
	Name              string // cluster name; default "hoist"
	Profile           cluster.Profile
	CommitTimeout     time.Duration // default is Raft's 50 ms
	SnapshotThreshold uint64        // default 100
	TrailingLogs      uint64        // default 1,000
	PromoteAfter      time.Duration // default 2 s
	Logger            *slog.Logger
	Streams           bool               // run Raft over the production transport on simulated streams
	Tape              *Tape              // records what every node applies; may be nil
	Raft              func(*raft.Config) // modifies the final Raft configuration; may be nil

	// Around, if set, is called for every entry at every Point on every member, on the goroutine that handles the entry. It may Crash that
	// member.
	Around func(*Member, Point, *raft.Log)
}

// Cluster is a set of nodes that share a Network.
type Cluster struct {
	Network *Network
	t       testing.TB
	options Options

	mu      sync.Mutex
	members []*Member
	closing []chan struct{} // one per crash, closed when the old process has exited
}

// Member is a simulated machine. Its name and disk persist across process restarts.
type Member struct {
	Name string
	Disk *Disk
	Wall func() time.Time // wall clock; if nil, the bubble's clock adjusted by Skew

	Advertise string // overrides the advertised peer address

	skew    atomic.Pointer[skew]
	process atomic.Pointer[process]
	port    *port
	host    string // network host name, initially Name
	address int    // number of address changes
	number  int    // the last byte of its gossip address
}

// skew is the error of a wall clock.
type skew struct {
	offset time.Duration // offset at the time since
	drift  float64       // seconds that it gains per second
	since  time.Time
}

// Skew shifts the member's wall clock by an offset that grows by drift seconds per second. It may be called while the member is running.
func (m *Member) Skew(offset time.Duration, drift float64) {
	m.skew.Store(&skew{offset, drift, time.Now()})
}

func (m *Member) wall() time.Time {
	if m.Wall != nil {
		return m.Wall()
	}
	now := time.Now()
	if s := m.skew.Load(); s != nil {
		now = now.Add(s.offset + time.Duration(s.drift*float64(now.Sub(s.since))))
	}
	return now
}

// process is one run of a node, from start to stop or crash.
type process struct {
	node  *cluster.Node
	store *fsm.Store
}

// Node returns the running node, or nil while the member is down.
func (m *Member) Node() *cluster.Node {
	if p := m.process.Load(); p != nil {
		return p.node
	}
	return nil
}

// Running returns the running node and its store, or nil while the member is down.
func (m *Member) Running() (*cluster.Node, *fsm.Store) {
	if p := m.process.Load(); p != nil {
		return p.node, p.store
	}
	return nil, nil
}

// State returns the state of the running node.
func (m *Member) State() *fsm.State { return m.process.Load().store.State() }

// Store returns the store of the running node.
func (m *Member) Store() *fsm.Store { return m.process.Load().store }

// Start runs a cluster inside the calling bubble and ends it with the test. It does not wait for a leader.
func Start(t testing.TB, o Options) *Cluster {
	if o.Nodes == 0 {
		o.Nodes = 3
	}
	if o.SnapshotThreshold == 0 {
		o.SnapshotThreshold = 100
	}
	if o.TrailingLogs == 0 {
		o.TrailingLogs = 1000
	}
	if o.PromoteAfter == 0 {
		o.PromoteAfter = 2 * time.Second
	}
	c := &Cluster{Network: NewNetwork(o.Seed), t: t, options: o}
	t.Cleanup(c.close)
	for range o.Nodes {
		c.start(c.Add(), cmp.Or(o.Expect, o.Nodes))
	}
	return c
}

// Add creates one more machine, without a process.
func (c *Cluster) Add() *Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := fmt.Sprintf("n%d", len(c.members)+1)
	m := &Member{Name: name, Disk: NewDisk(), host: name, number: len(c.members) + 1}
	c.members = append(c.members, m)
	return m
}

// Join adds a member and starts it, so that it joins the cluster.
func (c *Cluster) Join() *Member {
	m := c.Add()
	c.start(m, 0)
	return m
}

// Member returns the member with the given index.
func (c *Cluster) Member(i int) *Member { return c.Members()[i] }

// Members returns all members, including those that are down.
func (c *Cluster) Members() []*Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.members)
}

// Names returns the names of all members.
func (c *Cluster) Names() []string {
	var names []string
	for _, m := range c.Members() {
		names = append(names, m.Name)
	}
	return names
}

// Up lists the running members.
func (c *Cluster) Up() []*Member {
	var up []*Member
	for _, m := range c.Members() {
		if m.Node() != nil {
			up = append(up, m)
		}
	}
	return up
}

func (m *Member) peerAddress() string { return fmt.Sprintf("%s.%d:7701", m.host, m.address) }
func (m *Member) gossipIP() net.IP    { return net.IPv4(10, byte(m.address), 0, byte(m.number)) }

const gossipPort = 7702

// Seeds returns the gossip addresses of all members.
func (c *Cluster) Seeds() []string {
	var seeds []string
	for _, m := range c.Members() {
		seeds = append(seeds, fmt.Sprintf("%s:%d", m.gossipIP(), gossipPort))
	}
	return seeds
}

func (c *Cluster) start(m *Member, expect int) {
	if err := c.TryStart(m, expect, c.Seeds()); err != nil {
		c.t.Fatalf("start %s: %v", m.Name, err)
	}
}

// TryStart starts a process on a member's machine, with the given bootstrap-expect and seeds.
func (c *Cluster) TryStart(m *Member, expect int, seeds []string) error {
	m.port = c.Network.open(m.Name, m.peerAddress())
	store, stores, around := fsm.NewStore(), m.Disk.stores(), func(Point, *raft.Log) {}
	if c.options.Around != nil {
		around = func(p Point, l *raft.Log) { c.options.Around(m, p, l) }
		stores.Log = aroundLog{stores.Log, around}
	}
	node, err := cluster.Open(context.Background(), cluster.Config{
		ClusterName: c.options.Name, NodeName: m.Name, Store: store, Profile: cmp.Or(c.options.Profile, cluster.ProfileLAN),
		PeerAdvertise: m.Advertise, BootstrapExpect: expect, Join: seeds, Logger: c.options.Logger, PromoteAfter: c.options.PromoteAfter,
		SnapshotThreshold: c.options.SnapshotThreshold, TrailingLogs: c.options.TrailingLogs,
		Hooks: cluster.Hooks{
			Wall: m.wall, Stores: stores,
			Network: &cluster.Network{
				Listener: m.port,
				Dial:     m.port.dial,
				Raft:     c.raftTransport(m),
				Gossip:   m.port.gossip(m.gossipIP(), gossipPort),
			},
			Raft: func(r *raft.Config) {
				if c.options.CommitTimeout > 0 {
					r.CommitTimeout = c.options.CommitTimeout
				}
				r.SnapshotInterval = 5 * time.Second
				if c.options.Raft != nil {
					c.options.Raft(r)
				}
			},
			Machine: func(f raft.FSM) raft.FSM {
				return &recordingFSM{inner: f, cluster: c, name: m.Name, store: store, around: around}
			},
		},
	})
	if err != nil {
		return errors.Join(err, m.port.Close())
	}
	m.process.Store(&process{node, store})
	return nil
}

// Restart starts a stopped or crashed member again.
func (c *Cluster) Restart(m *Member) { c.start(m, 0) }

// Move gives a stopped member new addresses.
func (c *Cluster) Move(m *Member) { m.address++ }

// Swap exchanges the addresses of two stopped members, as DHCP might.
func (c *Cluster) Swap(a, b *Member) {
	a.host, b.host = b.host, a.host
	a.address, b.address = b.address, a.address
	a.number, b.number = b.number, a.number
}

// Stop ends a member's process gracefully.
func (c *Cluster) Stop(m *Member) {
	if err := m.Node().Close(); err != nil {
		c.t.Errorf("stop %s: %v", m.Name, err)
	}
	if err := m.port.Close(); err != nil {
		c.t.Error(err)
	}
	m.process.Store(nil)
}

// Crash kills a member's process abruptly. Nothing that it does afterwards reaches the disk or the network.
func (c *Cluster) Crash(m *Member) {
	// Cut the network first. Writes that the crash discards appear to succeed, and no peer may see them acknowledged: an unstored vote
	// could be cast twice in one term.
	if err := m.port.Close(); err != nil {
		c.t.Error(err)
	}
	m.Disk.Crash()
	node, done := m.Node(), make(chan struct{})
	m.process.Store(nil)
	c.mu.Lock()
	c.closing = append(c.closing, done)
	c.mu.Unlock()
	go func() { // the goroutines of the old process must end inside the bubble
		defer close(done)
		_ = node.Close() // errors are irrelevant: the process is dead to its peers
	}()
}

// Isolate cuts a member off from all others.
func (c *Cluster) Isolate(m *Member) {
	var rest []string
	for _, name := range c.Names() {
		if name != m.Name {
			rest = append(rest, name)
		}
	}
	c.Network.Partition(c.Names(), rest)
}

// Leader returns the member that leads an established term, or nil. During a partition it returns the one with the highest term.
func (c *Cluster) Leader() *Member {
	var leader *Member
	var term uint64
	for _, m := range c.Up() {
		node, _ := m.Running()
		if node == nil {
			continue // it stopped meanwhile
		}
		if t, leads := node.Leading(); leads && t > term && node.Status().Role == "leader" {
			leader, term = m, t
		}
	}
	return leader
}

// Wait polls until ok returns true, and fails the test after limit in virtual time.
func (c *Cluster) Wait(what string, limit time.Duration, ok func() bool) {
	c.t.Helper()
	for start := time.Now(); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Since(start) > limit {
			for _, m := range c.Up() {
				c.t.Logf("%s: %+v", m.Name, m.Node().Status())
			}
			c.t.Fatalf("timed out after %s waiting for: %s", limit, what)
		}
	}
}

// WaitLeader waits until there is a leader and returns it.
func (c *Cluster) WaitLeader() *Member {
	c.t.Helper()
	c.Wait("a leader", 30*time.Second, func() bool { return c.Leader() != nil })
	return c.Leader()
}

// WaitQuiet waits until there is a leader and all running members have applied the same index.
func (c *Cluster) WaitQuiet() {
	c.t.Helper()
	c.Wait("all members at one revision", 60*time.Second, func() bool {
		leader := c.Leader()
		if leader == nil {
			return false
		}
		for _, m := range c.Up() {
			if m.State().Index() != leader.State().Index() {
				return false
			}
		}
		return true
	})
}

// close ends all processes inside the bubble, which must not leave a goroutine behind. Disks are released first, or a hanging write
// would keep its node from closing.
func (c *Cluster) close() {
	c.Network.Heal()
	for _, m := range c.Up() {
		m.Disk.Release()
		c.Stop(m)
	}
	c.mu.Lock()
	closing := c.closing
	c.mu.Unlock()
	for _, done := range closing {
		<-done
	}
	time.Sleep(lingerTime)
}

// lingerTime lets memberlist's probes and Raft's backoffs expire. They outlive Shutdown by design, and a bubble's clock stops once its test
// function returns.
const lingerTime = time.Minute

// raftTransport returns a FaultTransport factory, or nil to use the production transport.
func (c *Cluster) raftTransport(m *Member) func(raft.ServerAddressProvider) peer.RaftTransport {
	if c.options.Streams {
		return nil
	}
	return m.port.transport
}
