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
	"golang.org/x/sync/semaphore"

	"github.com/hoistflags/hoist/cluster/journal"
	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
)

// Node is one server of a cluster. It owns the lifecycle of its components. Each component has one responsibility, keeps its own state, and
// reaches the others through the node.
type Node struct {
	cfg      Config
	log      *slog.Logger
	raftLog  *raftLogger
	timings  timings                          // from cfg.Profile, unless Hooks.Raft changed them
	identity atomic.Pointer[storage.Identity] // node.json; replaced as a whole when the cluster id or the state version changes
	fatal    chan error                       // capacity 1; only the first error is kept

	stores   *storage.Stores
	disk     *storage.GuardedLog // wraps the log and stable store of stores for Raft
	logs     raft.LogStore       // disk with a cache of recent entries
	machine  *stateMachine       // applies the log to cfg.Store
	hadState bool                // the data directory was not empty at start

	transport *peer.Transport
	network   *peer.Port // nil on a standalone node
	gossip    *gossip    // nil on a standalone node

	leadership atomic.Pointer[leadership] // nil while this node does not lead
	changed    signal                     // raised when leadership, or the known leader, changes
	freshness  freshness                  // tracks the age of the local state

	runner      raftRunner      // starts Raft, and restarts it after log divergence
	failover    failoverMonitor // starts elections under ProfileAuto
	terms       termRunner      // the leader's duties
	proposer    proposer        // Propose
	precompute  precomputer     // prepares large segment writes beside the log
	reads       readBatch       // ReadIndex
	ready       readiness       // Behind and CaughtUp
	joining     joiner          // bootstrapping and joining
	membership  membership      // Remove, Transfer, and admission of new members
	peers       peerMonitor     // polls peers and handles their requests
	links       linkMonitor     // handles servers that cannot be dialed
	appends     appendHealth    // AppendError
	restores    restorer        // Restore
	quota       quotaMonitor    // limits the size of the state
	diskMonitor diskMonitor     // handles a full disk
	progress    progressTracker // persists the applied index and triggers snapshots
	keyring     keyring         // the shared encryption keys
	archives    archiveSet      // Ledger and Rollouts
	queries     queryRouter     // QueryServers

	events atomic.Pointer[journal.Journal] // nil until OpenEvents is called

	metrics    *metrics
	collectors []prometheus.Collector // collectors registered with cfg.Registerer

	ctx       context.Context // canceled by Close after the leadership transfer; stops all background work
	cancel    context.CancelFunc
	wg        sync.WaitGroup // goroutines started by background
	spawning  sync.Mutex     // held while spawn starts a goroutine, and while Close cancels ctx
	closing   atomic.Bool    // Close has begun: writes are rejected and Raft is not restarted
	failed    atomic.Bool    // fail was called, so Close skips the leadership transfer
	closeOnce sync.Once
	closeErr  error
}

// Open starts a node. It returns when the data on disk is loaded and served, and does not wait for a leader.
//
// The node uses only the values of ctx: it runs until Close, even if ctx ends earlier.
func Open(ctx context.Context, cfg Config) (*Node, error) {
	if err := cfg.applyDefaults(); err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, fatal: make(chan error, 1), metrics: newMetrics()}
	n.runner = raftRunner{node: n, notify: make(chan bool, 10), observations: make(chan raft.Observation, 16)}
	n.terms, n.proposer, n.reads, n.ready = termRunner{node: n}, proposer{node: n}, readBatch{node: n}, readiness{node: n}
	n.terms.transfer.running = make(chan struct{}, 1)
	n.joining, n.membership, n.peers = joiner{node: n, contacted: make(chan struct{})}, membership{node: n}, peerMonitor{node: n}
	n.restores, n.diskMonitor = restorer{node: n}, diskMonitor{node: n, writeFailed: make(chan struct{}, 1)}
	n.archives, n.keyring, n.failover = archiveSet{node: n}, keyring{node: n}, failoverMonitor{node: n}
	n.links, n.appends = linkMonitor{node: n}, appendHealth{node: n}
	n.progress = progressTracker{node: n, identityLock: make(chan struct{}, 1)}
	n.quota.node = n
	n.precompute = precomputer{node: n, slots: semaphore.NewWeighted(fsm.MaxLightSegmentWrites)}
	n.timings, _ = cfg.Profile.timings() // validated by applyDefaults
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
		go func() { _ = n.transport.Close() }() // the process is about to exit, and the cause is already logged
	}
	if n.network != nil { // the others need not wait for a timeout once the port refuses connections
		_ = n.network.StopListening() // Close returns this error
		n.network.HangUp()
	}
}

// onConfiguration is called when a membership change is committed, and at startup for the latest one. It runs on Raft's state machine
// goroutine.
func (n *Node) onConfiguration(_ uint64, c raft.Configuration) {
	if includes(c.Servers, n.id()) {
		n.joining.member.Store(true)
	}
	// A sole voter's data is always current. With a second voter, freshness must be proven by the followers' responses.
	if l := n.leadership.Load(); l != nil && l.onlyVoter.Load() && n.membership.countVoters() > 1 {
		n.freshness.prove(time.Now())
		l.onlyVoter.Store(false)
	}
	n.changed.raise()
}

// runBackground runs f in a goroutine that Close waits for. f must return when n.ctx is done.
func (n *Node) runBackground(f func()) {
	n.wg.Add(1)
	go func() {
		defer n.wg.Done()
		f()
	}()
}

// spawn is runBackground for work that starts after Open. It returns false without running f once the node is closing.
func (n *Node) spawn(f func()) bool {
	n.spawning.Lock()
	defer n.spawning.Unlock()
	if n.ctx.Err() != nil {
		return false
	}
	n.runBackground(f)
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
	drainTimeout      = 5 * time.Second  // for in-flight writes
	closeTimeout      = 15 * time.Second // for all of Close
	fatalCloseTimeout = 2 * time.Second  // for Close after a fatal error, when a supervisor is waiting to restart the process
)

// Close stops the node. It rejects new writes, transfers leadership, waits up to 5 s for in-flight writes, and releases the data directory.
// The node remains a member and rejoins when it is reopened.
//
// A hung disk could block Close forever, so it returns an error after 15 s. The process should then exit.
func (n *Node) Close() error {
	n.closeOnce.Do(func() {
		done := make(chan error, 1)
		go func() { done <- n.close() }()
		timeout := closeTimeout
		if n.failed.Load() {
			timeout = fatalCloseTimeout
		}
		limit := time.NewTimer(timeout)
		defer limit.Stop()
		select {
		case n.closeErr = <-done:
		case <-limit.C:
			n.closeErr = fmt.Errorf("the server did not stop within %s; the disk may hang: end the process", timeout)
		}
	})
	return n.closeErr
}

// close stops the components in dependency order. The leadership transfer and the draining of writes need the network. Connections are
// closed next, because Raft's shutdown waits for its RPCs. The stores are closed last, when nothing writes to them any more.
func (n *Node) close() error {
	n.runner.restarting.Lock() // wait for a Raft restart that is in progress
	n.closing.Store(true)      // raft is not restarted after this
	n.runner.restarting.Unlock()
	n.changed.raise()
	if n.transport != nil {
		n.transport.Leave()
	}
	var errs []error
	if n.raft() != nil && !n.failed.Load() {
		n.terms.handOver()
		n.proposer.drain()
	}
	n.raftLog.mute()  // Raft would log errors about everything that is closed below
	n.spawning.Lock() // spawn starts nothing after this
	n.cancel()
	n.spawning.Unlock()
	n.unregisterMetrics(n.cfg.Registerer)
	errs = append(errs, n.disconnect())
	if n.raft() != nil {
		errs = append(errs, n.runner.instance.Load().stop())
	}
	n.wg.Wait()
	if n.network != nil {
		errs = append(errs, n.gossip.Close(), n.network.Close())
	}
	errs = append(errs, n.archives.close())
	if n.raft() != nil { // a failed replay must not lower the saved index
		errs = append(errs, n.progress.saveProgress())
	}
	if n.disk != nil {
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

// disconnect announces the shutdown by gossip and aborts all RPCs to peers.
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
