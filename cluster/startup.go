package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
)

// startup wraps a Node during Open. Its methods write fields without locking, and the separate type keeps them from being called on a
// running node.
type startup struct{ *Node }

// open loads the data, starts the network and Raft, and finally joins the cluster.
func (n startup) open() error {
	if err := n.openLocal(); err != nil {
		return err
	}
	if err := n.stores.RemoveUnfinishedSnapshots(); err != nil {
		n.log.Warn("cannot remove an unfinished snapshot; it only takes space", "error", err)
	}
	if err := n.keyring.open(); err != nil {
		return err
	}
	if err := n.openNetwork(); err != nil {
		return err
	}
	if err := n.runner.startRaft(); err != nil {
		return err
	}
	if err := n.registerMetrics(n.cfg.Registerer); err != nil {
		return err
	}
	// This reads the list of servers from raft, so raft must be running.
	if n.ready.othersMayBeAhead() {
		n.ready.markBehind(time.Now())
	}
	n.runBackground(n.runner.watchRaft)
	n.runBackground(n.ready.runCatchUpLoop)
	n.runBackground(n.progress.runSaveLoop)
	n.runBackground(n.progress.runSnapshotLoop)
	n.archives.run()
	n.runBackground(n.diskMonitor.watch)
	n.runBackground(n.watchFiles)
	return n.joining.start()
}

// openLocal opens the data directory and loads its state. Corrupt data is quarantined, and the node then starts as a new server.
func (n startup) openLocal() error {
	if err := n.joining.resumeQuarantine(); err != nil {
		return err
	}
	attempt := func() error {
		if err := n.openStores(); err != nil {
			return err
		}
		return n.loadState()
	}
	err := attempt()
	var corrupt *storage.CorruptError
	if !errors.As(err, &corrupt) || n.cfg.DataDir == "" || n.cfg.Hooks.Stores != nil {
		return err
	}
	err = nil
	if n.stores != nil {
		err = n.stores.Close()
		n.stores, n.disk, n.machine = nil, nil, nil
	}
	if err := errors.Join(err, n.joining.quarantine(corrupt), emptyStore(n.cfg.Store)); err != nil {
		return err
	}
	n.joining.rejoining = true
	n.joining.member.Store(false) // replay may have set it, but for the old server id
	return attempt()
}

// emptyStore discards the state that was loaded before corruption was detected.
func emptyStore(store *fsm.Store) error {
	var empty bytes.Buffer
	if err := fsm.NewStore().State().Save(&empty); err != nil {
		return err
	}
	return store.Load(&empty)
}

// openStores opens the persistent stores. Raft accesses the log through GuardedLog, which fails the node when the disk fails.
func (n startup) openStores() (err error) {
	var log storage.LogKind
	switch {
	case n.cfg.Hooks.Stores != nil:
		n.stores = n.cfg.Hooks.Stores
	case n.cfg.DataDir == "":
		n.stores = storage.MemoryStores()
	default:
		if n.stores, log, err = storage.Open(n.cfg.DataDir, n.cfg.LogStore, n.raftLog); err != nil {
			var other *storage.OtherLogError
			if errors.As(err, &other) {
				return fmt.Errorf("%w: %w", ErrConfig, err)
			}
			return err
		}
	}
	if err := n.archives.open(); err != nil {
		return err
	}
	// Create the identity after the log: a directory with an identity but no log is treated as corrupt.
	id, err := storage.LoadIdentity(n.stores.Files, log)
	if err != nil {
		return err
	}
	n.identity.Store(&id)
	n.disk = &storage.GuardedLog{LogStore: n.stores.Log, Stable: n.stores.Stable, Duration: n.metrics.fsync, Fail: n.fail, Isolate: n.isolate,
		MakeRoom: n.diskMonitor.outOfSpace, Absent: func() { n.terms.endTerm(); n.changed.raise() }, End: runtime.Goexit, Covered: n.stores.Covered}
	// Followers that keep up get their entries from this cache, not from the disk.
	n.logs, err = raft.NewLogCache(128, n.disk) // two AppendEntries batches; after a large write, each entry holds 64 KiB
	return err
}

// loadState restores the state that this node had when it stopped, and its age.
//
// Two files record the applied index. applied.json is synced but up to a second old; applied.mark is current but may be lost in a power
// failure. The higher index is used, because all entries up to it are committed.
func (n startup) loadState() error {
	n.machine = offlineMachine()
	n.machine.store, n.machine.fail, n.machine.duration = n.cfg.Store, n.fail, n.metrics.apply
	p, err := storage.LoadProgress(n.stores.Files)
	if err != nil {
		return err
	}
	n.progress.saved = p.Index
	n.freshness.start(time.Now(), n.timings.heartbeat)
	if p.Current > 0 {
		n.freshness.prove(n.freshness.startedAt.Add(-max(time.Since(time.UnixMilli(p.Current)), 0)))
	}
	n.progress.savedAge = p.Current
	n.machine.configuration, n.machine.flushArchives = n.onConfiguration, n.archives.flush
	start := time.Now()
	broken, err := replay(n.stores, n.machine, max(p.Index, n.stores.Marked))
	if err != nil {
		return err
	}
	aside, err := n.stores.SetSnapshotsAside(n.cfg.DataDir, broken)
	if err != nil {
		return err
	}
	if aside != "" {
		n.log.Error("corrupt snapshots were quarantined; nothing is lost, because an older snapshot and the log hold the same data", "snapshots", broken, "directory", aside)
	}
	if i := n.cfg.Store.State().Index(); i > 0 {
		n.log.Info("serving the data of the last run", "revision", i, "took", time.Since(start))
	}
	if err := n.progress.recordRelease(p); err != nil {
		return err
	}
	// Install these hooks only now: the replayed entries were marked before they were first served.
	n.machine.mark, n.machine.applied = n.stores.Mark, func(index, term uint64) {
		n.terms.announcer.recordApplied(index, term)
		n.freshness.observeApplied(index)
	}
	return n.progress.syncIdentityLocked()
}

// openNetwork opens the peer port and gossip. A standalone node has neither.
func (n startup) openNetwork() error {
	if n.cfg.standalone() {
		// Raft needs a transport even without other servers.
		_, inner := raft.NewInmemTransport(raft.ServerAddress(n.id()))
		n.transport = peer.NewTransport(inner, n.ready.onLeaderMessage)
		return nil
	}
	// Heard is a closure because n.transport is created below.
	cfg := peer.Config{Cluster: n.cfg.ClusterName, ClusterID: n.clusterID, ServerID: n.id(), Advertise: n.cfg.PeerAdvertise, Address: n.peers.addressOf,
		Heard: func(id string) { n.transport.RecordContact(id) }, Answer: n.peers.handleRequest, Log: n.log}
	hooks := n.cfg.Hooks.Network
	if hooks != nil {
		cfg.Listener, cfg.Dial = hooks.Listener, hooks.Dial
	} else {
		var err error
		if cfg.Listener, cfg.Dial, err = peer.Listen(n.cfg.PeerAddr, n.keyring.peers, n.cfg.DialVia); err != nil {
			return err
		}
	}
	n.network = peer.NewPort(n.ctx, cfg)
	var inner peer.RaftTransport
	if hooks != nil && hooks.Raft != nil {
		inner = hooks.Raft(n.network)
	} else {
		inner = n.network.RaftTransport(n.raftLog)
	}
	n.transport = peer.NewTransport(inner, n.ready.onLeaderMessage)
	// LongestPause is half a heartbeat timeout, so that a returning server hears from the leader before it starts an election.
	n.transport.Behind, n.transport.Followed, n.transport.LongestPause = n.terms.announcer.recheck, n.ready.onFollowerResponse, n.timings.heartbeat/2
	return openGossip(n.Node)
}
