package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hoistflags/hoist/cluster/journal"
	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/cluster/storage"
)

// Node is one server of a cluster. It opens and closes what makes it up; each part below has one job, keeps its own state, and
// reaches the others through the node.
type Node struct {
	cfg      Config
	log      *slog.Logger
	raftLog  *raftLogger
	timings  timings                          // of cfg.Profile; a test may have changed them
	identity atomic.Pointer[storage.Identity] // node.json; replaced as a whole when the cluster id or the state version changes
	fatal    chan error                       // capacity 1: only the first reason counts

	stores   *storage.Stores
	disk     *storage.GuardedLog // the log, terms and votes in stores, as raft uses them
	logs     raft.LogStore       // disk with a cache of recent entries
	machine  *machine            // applies the log to cfg.Store
	hadState bool                // the data directory was not empty at start

	transport *peer.Transport
	network   *peer.Port // nil for a lone node
	gossip    *gossip    // likewise

	lead    atomic.Pointer[leadership] // nil while this node does not lead
	changed signal                     // raised when leadership, or the known leader, changes
	fresh   freshness                  // how old the local state is

	runner     raftRunner // starts raft, and restarts it when its log is wrong
	terms      terms      // what this node does while it leads
	writes     writes     // Propose
	reads      readBatch  // ReadIndex
	ready      readiness  // Behind, CaughtUp: whether callers should ask another server
	joining    joining    // how this node becomes a member
	membership membership // Remove, Transfer, and new members
	peers      peers      // how the other servers are, and answers to their questions
	restores   restores   // Restore
	space      space      // what happens when the disk fills up
	progress   progress   // what the next start finds
	keyring    keyring    // the keys that the servers share
	archives   archives   // Ledger, Rollouts: what is too old for the state

	events atomic.Pointer[journal.Journal] // of OpenEvents; nil before

	metrics    *metrics
	collectors []prometheus.Collector // what register added to cfg.Registerer

	ctx       context.Context // ends when Close has handed over leadership; all background work ends with it
	cancel    context.CancelFunc
	wg        sync.WaitGroup // goroutines started by background
	spawning  sync.Mutex     // held while spawn starts a goroutine, and while Close cancels ctx
	closing   atomic.Bool    // Close has begun: no new writes, and raft is not restarted
	dying     atomic.Bool    // fail was called: Close does not hand over leadership
	closeOnce sync.Once
	closeErr  error
}

// Open starts a node. It returns when the data on disk is loaded and served, and does not wait for a leader.
//
// The node uses only the values of ctx: it runs until Close, even if ctx ends earlier.
func Open(ctx context.Context, cfg Config) (*Node, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, fatal: make(chan error, 1), metrics: newMetrics()}
	n.runner = raftRunner{node: n, notify: make(chan bool, 10), seen: make(chan raft.Observation, 16)}
	n.terms, n.writes, n.reads, n.ready = terms{node: n}, writes{node: n}, readBatch{node: n}, readiness{node: n}
	n.joining, n.membership, n.peers = joining{node: n, contacted: make(chan struct{})}, membership{node: n}, peers{node: n}
	n.restores, n.space = restores{node: n}, space{node: n, hit: make(chan struct{}, 1)}
	n.archives, n.keyring = archives{node: n}, keyring{node: n}
	n.progress = progress{node: n, learning: make(chan struct{}, 1)}
	n.timings, _ = cfg.Profile.timings() // complete has checked it
	n.ctx, n.cancel = context.WithCancel(context.WithoutCancel(ctx))
	n.log = cfg.Logger.With("node", cfg.NodeName)
	n.raftLog = newRaftLogger(n.log)
	if err := (startup{n}).open(); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// isolate closes the connections to the other servers, so that they elect another leader.
func (n *Node) isolate() {
	if n.transport != nil {
		go func() { _ = n.transport.Close() }() // the process is about to end, and why was logged already
	}
}

// onConfiguration is called when a change of the servers is committed, and at the start for the newest one. It runs on the
// goroutine of raft's state machine.
func (n *Node) onConfiguration(_ uint64, c raft.Configuration) {
	if includes(c.Servers, n.id()) {
		n.joining.member.Store(true)
	}
	// The data of an only voter is always current. With a second voter, that needs a proof: the answers of the others.
	if l := n.lead.Load(); l != nil && l.alone.Load() && n.membership.voters() > 1 {
		n.fresh.prove(time.Now())
		l.alone.Store(false)
	}
	n.changed.raise()
}

// background runs f, which has to return when n.ctx ends. Close waits for it.
func (n *Node) background(f func()) {
	n.wg.Add(1)
	go func() {
		defer n.wg.Done()
		f()
	}()
}

// spawn is background for work that comes up later: it refuses once the node is being closed.
func (n *Node) spawn(f func()) bool {
	n.spawning.Lock()
	defer n.spawning.Unlock()
	if n.ctx.Err() != nil {
		return false
	}
	n.background(f)
	return true
}

func (n *Node) id() string { return n.identity.Load().ServerID }

func (n *Node) clusterID() string {
	if id := n.cfg.Store.State().ClusterID(); id != "" {
		return id
	}
	return n.identity.Load().ClusterID
}

const (
	drainFor = 5 * time.Second  // for writes in flight
	closeFor = 15 * time.Second // for all of Close
	dieFor   = 2 * time.Second  // after fail: a supervisor waits to start the process again
)

// Close stops the node: it refuses new writes, hands over leadership, waits up to 5 s for writes in flight, and releases the
// data directory. The node stays a member and takes part again when it is opened.
//
// A disk that hangs could block it for ever, so after 15 s it gives up with an error. The process should end then.
func (n *Node) Close() error {
	n.closeOnce.Do(func() {
		done := make(chan error, 1)
		go func() { done <- n.close() }()
		patience := closeFor
		if n.dying.Load() {
			patience = dieFor
		}
		limit := time.NewTimer(patience)
		defer limit.Stop()
		select {
		case n.closeErr = <-done:
		case <-limit.C:
			n.closeErr = fmt.Errorf("the server did not stop within %s; the disk may hang: end the process", patience)
		}
	})
	return n.closeErr
}

// close stops the parts in the order in which they need each other. Leadership is handed over and writes end while the network still
// works. Then the connections are closed, because raft waits for its calls. The stores come last, when nothing writes any more.
func (n *Node) close() error {
	n.runner.restarting.Lock() // a restart of raft that is under way ends first
	n.closing.Store(true)      // raft is not restarted after this
	n.runner.restarting.Unlock()
	n.changed.raise()
	if n.transport != nil {
		n.transport.Leave()
	}
	var errs []error
	if n.raft() != nil && !n.dying.Load() {
		n.terms.handOver()
		n.writes.drain()
	}
	n.raftLog.hush()  // raft reports errors about everything that is closed below
	n.spawning.Lock() // spawn starts nothing after this
	n.cancel()
	n.spawning.Unlock()
	n.unregister(n.cfg.Registerer)
	errs = append(errs, n.disconnect())
	if n.raft() != nil {
		errs = append(errs, n.runner.engine.Load().stop())
	}
	n.wg.Wait()
	if n.network != nil {
		errs = append(errs, n.gossip.Close(), n.network.Close())
	}
	errs = append(errs, n.archives.close())
	if n.disk != nil && n.machine != nil {
		errs = append(errs, n.progress.saveProgress())
		n.disk.Close()
	}
	if n.stores != nil && n.stores.Close != nil {
		errs = append(errs, n.stores.Close())
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("close: %w", err)
	}
	return nil
}

// disconnect tells the others that this node stops, and ends the calls to them.
func (n *Node) disconnect() (err error) {
	n.gossip.leave()
	if n.transport != nil {
		err = n.transport.Close()
	}
	if n.network != nil {
		n.network.HangUp()
	}
	return err
}
