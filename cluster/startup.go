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

// startup is a node while Open puts it together. Its methods write fields without a lock, so a running node must not have them.
type startup struct{ *Node }

// open opens the data first, then the network and raft, and joins the cluster at last.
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
	if err := n.register(n.cfg.Registerer); err != nil {
		return err
	}
	// This reads the list of servers from raft, so raft must be running.
	if n.ready.othersMayBeAhead() {
		n.ready.begin(time.Now())
	}
	n.background(n.runner.watchRaft)
	n.background(n.ready.keepCurrent)
	n.background(n.progress.keepProgress)
	n.background(n.progress.boundTail)
	n.archives.run()
	n.background(n.space.watch)
	n.background(n.watchFiles)
	return n.joining.begin()
}

// openLocal opens the data directory and serves what it holds. Damaged data is set aside, and the node starts as a new server.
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

// emptyStore removes what was loaded before the rest turned out to be damaged.
func emptyStore(store *fsm.Store) error {
	var empty bytes.Buffer
	if err := fsm.NewStore().State().Save(&empty); err != nil {
		return err
	}
	return store.Load(&empty)
}

// openStores opens what survives a restart. Raft gets the log through GuardedLog, which ends the process when the disk fails.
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
	// After the log was created: a directory with an identity and no log counts as damaged.
	id, err := storage.LoadIdentity(n.stores.Files, log)
	if err != nil {
		return err
	}
	n.identity.Store(&id)
	n.disk = &storage.GuardedLog{LogStore: n.stores.Log, Stable: n.stores.Stable, Duration: n.metrics.fsync, Fail: n.fail, Isolate: n.isolate,
		MakeRoom: n.space.outOfSpace, Absent: func() { n.terms.endTerm(); n.changed.raise() }, End: runtime.Goexit, Covered: n.stores.Covered}
	// Followers that keep up get their entries from this cache, not from the disk.
	n.logs, err = raft.NewLogCache(128, n.disk) // two messages to a follower; after a large write each entry holds 64 KiB
	return err
}

// loadState serves the data that this node had when it stopped, and how old it is.
//
// Two files say how far the log was applied. applied.json is synced to disk but up to a second old; applied.mark is newer, but a
// power failure may take it. The higher index counts, since everything up to it is committed.
func (n startup) loadState() error {
	n.machine = offlineMachine()
	n.machine.store, n.machine.fail, n.machine.duration = n.cfg.Store, n.fail, n.metrics.apply
	p, err := storage.LoadProgress(n.stores.Files)
	if err != nil {
		return err
	}
	n.progress.saved = p.Index
	n.fresh.start(time.Now(), n.timings.heartbeat)
	if p.Current > 0 {
		n.fresh.prove(n.fresh.began.Add(-max(time.Since(time.UnixMilli(p.Current)), 0)))
	}
	n.progress.savedAge = p.Current
	n.machine.configuration, n.machine.secure = n.onConfiguration, n.archives.secure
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
		n.log.Error("damaged snapshots were put aside; nothing is lost, since an older snapshot and the log hold the same", "snapshots", broken, "directory", aside)
	}
	if i := n.cfg.Store.State().Index(); i > 0 {
		n.log.Info("serving the data of the last run", "revision", i, "took", time.Since(start))
	}
	if err := n.progress.noteRelease(p); err != nil {
		return err
	}
	// Only from here on: replayed entries were marked before they were first served.
	n.machine.mark, n.machine.applied = n.stores.Mark, func(index, term uint64) {
		n.terms.announcer.note(index, term)
		n.fresh.reached(index)
	}
	return n.progress.learn()
}

// openNetwork opens the peer port and gossip. A single node without a network has neither.
func (n startup) openNetwork() error {
	if n.cfg.lone() {
		// Raft needs a transport even without other servers.
		_, inner := raft.NewInmemTransport(raft.ServerAddress(n.id()))
		n.transport = peer.NewTransport(inner, n.ready.onLeaderMessage)
		return nil
	}
	// Heard is a closure, because the transport that it tells is made further below.
	cfg := peer.Config{Cluster: n.cfg.ClusterName, ClusterID: n.clusterID, ServerID: n.id(), Advertise: n.cfg.PeerAdvertise, Address: n.peers.addressOf,
		Heard: func(id string) { n.transport.Heard(id) }, Answer: n.peers.answer, Log: n.log}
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
	var inner RaftTransport
	if hooks != nil && hooks.Raft != nil {
		inner = hooks.Raft(n.network)
	} else {
		inner = n.network.RaftTransport(n.raftLog)
	}
	n.transport = peer.NewTransport(inner, n.ready.onLeaderMessage)
	// LongestPause is half a heartbeat timeout, so that a server that is back hears its leader before it starts an election.
	n.transport.Behind, n.transport.Followed, n.transport.LongestPause = n.terms.announcer.again, n.ready.onFollowed, n.timings.heartbeat/2
	return openGossip(n.Node)
}
