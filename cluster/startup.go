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
func (s startup) open() error {
	if err := s.openLocal(); err != nil {
		return err
	}
	if err := s.stores.RemoveUnfinishedSnapshots(); err != nil {
		s.log.Warn("cannot remove an unfinished snapshot; it only takes space", "error", err)
	}
	if err := s.keyring.open(); err != nil {
		return err
	}
	if err := s.openNetwork(); err != nil {
		return err
	}
	if err := s.runner.startRaft(); err != nil {
		return err
	}
	if err := s.registerMetrics(s.cfg.Registerer); err != nil {
		return err
	}
	// This reads the list of servers from raft, so raft must be running.
	if s.ready.othersMayBeAhead() {
		s.ready.markBehind(time.Now())
	}
	s.runBackground(s.runner.watchRaft)
	if s.timings.monitored {
		s.runBackground(s.failover.run)
	}
	s.runBackground(s.ready.runCatchUpLoop)
	s.runBackground(s.progress.runSaveLoop)
	s.runBackground(s.progress.runSnapshotLoop)
	s.archives.run()
	s.runBackground(s.diskMonitor.watch)
	s.runBackground(s.watchFiles)
	s.runBackground(s.logFaults)
	return s.joining.start()
}

// openLocal opens the data directory and loads its state. Corrupt data is quarantined, and the node then starts as a new server.
func (s startup) openLocal() error {
	if err := s.joining.resumeQuarantine(); err != nil {
		return err
	}
	attempt := func() error {
		if err := s.openStores(); err != nil {
			return err
		}
		return s.loadState()
	}
	err := attempt()
	var corrupt *storage.CorruptError
	if !errors.As(err, &corrupt) || s.cfg.DataDir == "" || s.cfg.Hooks.Stores != nil {
		return err
	}
	err = nil
	if s.stores != nil {
		err = s.stores.Close()
		s.stores, s.disk, s.machine = nil, nil, nil
	}
	if err := errors.Join(err, s.joining.quarantine(corrupt), emptyStore(s.cfg.Store)); err != nil {
		return err
	}
	s.joining.rejoining = true
	s.joining.member.Store(false) // replay may have set it, but for the old server id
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
func (s startup) openStores() (err error) {
	var log storage.LogKind
	switch {
	case s.cfg.Hooks.Stores != nil:
		s.stores = s.cfg.Hooks.Stores
	case s.cfg.DataDir == "":
		s.stores = storage.MemoryStores()
	default:
		s.stores, log, err = storage.Open(s.cfg.DataDir, s.cfg.LogStore, s.raftLog)
		if err != nil {
			var other *storage.OtherLogError
			if errors.As(err, &other) {
				return fmt.Errorf("%w: %w", ErrConfig, err)
			}
			return err
		}
	}
	if err := s.archives.open(); err != nil {
		return err
	}
	// Create the identity after the log: a directory with an identity but no log is treated as corrupt.
	id, err := storage.LoadIdentity(s.stores.Files, log)
	if err != nil {
		return err
	}
	s.identity.Store(&id)
	s.disk = &storage.GuardedLog{
		LogStore:  s.stores.Log,
		Stable:    s.stores.Stable,
		Duration:  s.metrics.fsync,
		Fail:      s.fail,
		Isolate:   s.isolate,
		FreeSpace: s.diskMonitor.outOfSpace,
		Absent: func() {
			s.appends.recordBlocked()
			s.terms.endTerm()
			s.changed.raise()
		},
		End:     runtime.Goexit,
		Covered: s.stores.Covered,
	}
	observed := observedLog{s.disk, &s.appends}
	// Followers that keep up get their entries from this cache, not from the disk.
	s.logs, err = raft.NewLogCache(128, observed) // two AppendEntries batches; after a large write, each entry holds 64 KiB
	return err
}

// loadState restores the state that this node had when it stopped, and its age.
//
// Two files record the applied index. applied.json is synced but up to a second old; applied.mark is current but may be lost in a power
// failure. The higher index is used, because all entries up to it are committed.
func (s startup) loadState() error {
	s.machine = offlineMachine()
	s.machine.store, s.machine.fail, s.machine.duration = s.cfg.Store, s.fail, s.metrics.apply
	s.machine.log, s.machine.restoreFailed, s.machine.verifier.claimMemory = s.log, s.setAsideReceivedSnapshot, s.cfg.ClaimMemory
	p, err := storage.LoadProgress(s.stores.Files)
	if err != nil {
		return err
	}
	s.progress.saved = p.Index
	s.freshness.start(time.Now(), s.timings.maxSilence())
	if p.Current > 0 {
		s.freshness.prove(s.freshness.startedAt.Add(-max(time.Since(time.UnixMilli(p.Current)), 0)))
	}
	s.progress.savedAge = p.Current
	s.machine.flushArchives, s.keyring.wasAlone = s.archives.flush, false
	s.machine.configuration = func(index uint64, c raft.Configuration) {
		s.keyring.wasAlone = len(c.Servers) == 1 && includes(c.Servers, s.id())
		s.onConfiguration(index, c)
	}
	s.machine.beforeRestore, s.machine.afterRestore = s.quota.warnBeforeLoad, s.quota.warnAfterLoad
	if err := s.quota.loadRaised(); err != nil {
		return err
	}
	start := time.Now()
	measured := s.quota.warnBeforeLoad()
	skipped, err := replay(s.stores, s.machine, max(p.Index, s.stores.Marked))
	if err != nil {
		return err
	}
	s.quota.warnAfterLoad(measured) // the log may have grown the state
	if err := s.setAsideUnloadable(skipped.unloadable); err != nil {
		return err
	}
	aside, err := s.stores.SetSnapshotsAside(s.cfg.DataDir, skipped.corrupt)
	if err != nil {
		return err
	}
	if aside != "" {
		s.log.Error("corrupt snapshots were quarantined; nothing is lost, because an older snapshot and the log hold the same data",
			"snapshots", skipped.corrupt, "directory", aside)
	}
	if i := s.cfg.Store.State().Index(); i > 0 {
		s.log.Info("serving the data of the last run", "revision", i, "took", time.Since(start))
	}
	if err := s.progress.recordRelease(p); err != nil {
		return err
	}
	s.machine.configuration = s.onConfiguration
	// Install these hooks only now: the replayed entries were marked before they were first served.
	s.machine.mark, s.machine.applied = s.stores.Mark, func(index, term uint64) {
		s.terms.announcer.recordApplied(index, term)
		s.freshness.observeApplied(index)
	}
	return s.progress.syncIdentityLocked()
}

// openNetwork opens the peer port and gossip. A standalone node has neither.
func (s startup) openNetwork() error {
	if s.cfg.standalone() {
		// Raft needs a transport even without other servers.
		_, inner := raft.NewInmemTransport(raft.ServerAddress(s.id()))
		s.transport = peer.NewTransport(inner, s.ready.onLeaderMessage)
		return nil
	}
	// Heard is a closure because n.transport is created below.
	cfg := peer.Config{
		Cluster:       s.cfg.ClusterName,
		ClusterID:     s.clusterID,
		ServerID:      s.id(),
		Advertise:     s.cfg.PeerAdvertise,
		Address:       s.peers.addressOf,
		Name:          s.membership.nameOf,
		Heard:         func(id string) { s.transport.RecordContact(id) },
		HandleRequest: s.peers.handleRequest,
		Log:           s.log,
	}
	hooks := s.cfg.Hooks.Network
	if hooks != nil {
		cfg.Listener, cfg.Dial = hooks.Listener, hooks.Dial
	} else {
		var err error
		cfg.Listener, cfg.Dial, err = peer.Listen(s.cfg.PeerAddr, s.keyring.peers, s.cfg.DialVia)
		if err != nil {
			return err
		}
	}
	s.network = peer.NewPort(s.ctx, cfg)
	var inner peer.RaftTransport
	if hooks != nil && hooks.Raft != nil {
		inner = hooks.Raft(s.network)
	} else {
		inner = s.network.RaftTransport(s.raftLog)
	}
	s.transport = peer.NewTransport(inner, s.ready.onLeaderMessage)
	// LongestPause is half of the normal silence, so that a returning server hears from the leader before it starts an election.
	s.transport.Behind, s.transport.Followed, s.transport.LongestPause =
		s.terms.announcer.recheck, s.ready.onFollowerResponse, s.timings.maxSilence()/2
	if s.timings.monitored {
		s.transport.LeaderDown = s.failover.leaderDown
	}
	return openGossip(s.Node)
}
