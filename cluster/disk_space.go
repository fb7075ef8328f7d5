package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/fsm"
)

const (
	lowShare     = 10  // percent of the disk that is free: below it, a warning
	fullShare    = 5   // likewise: below it, or below the reserve, writes are refused
	reserveShare = 4   // the reserve is at most a quarter of the disk, or a small one could not be used at all
	ballastShare = 16  // and the ballast file a 16th
	shortTrail   = 256 // entries that stay in the log when it is shortened because the disk is full

	defaultReserve = 256 << 20
	defaultBallast = 64 << 20
	lookEvery      = time.Second // between two looks at the free space
)

// space watches the disk of the data directory. A full disk is no reason to stop: the node refuses writes, lets another server
// lead, and goes on when there is space again.
type space struct {
	node        *Node
	handingOver sync.Mutex // held while leadership is handed to a server with free space
	free, size  atomic.Uint64
	full        atomic.Bool   // writes are refused, and another server should lead
	low         bool          // owned by watch
	shortened   bool          // the log was compacted since the disk is full; owned by watch
	hit         chan struct{} // capacity 1: a write found no space
}

// limits are the thresholds in bytes for a disk of this size.
//
// With the default settings, a disk of 100 GiB gives a warning below 10 GiB and refuses writes below 5 GiB. On one of 1 GiB, both
// happen below 256 MiB.
func (c *Config) limits(size uint64) (low, full, ballast uint64) {
	full = max(size/100*fullShare, min(uint64(c.DiskReserve), size/reserveShare))
	return max(size/100*lowShare, full), full, min(uint64(c.DiskBallast), size/ballastShare)
}

// watch checks the disk once a second, and at once when a write found no space.
func (sp *space) watch() {
	if sp.node.stores.Room == nil {
		return
	}
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		if err := sp.check(); err != nil {
			sp.node.log.Warn("the free space of the disk cannot be read; a full disk is noticed only when a write fails", "error", err)
		}
		select {
		case <-tick.C:
		case <-sp.hit:
		case <-sp.node.ctx.Done():
			return
		}
	}
}

// check compares the free space with the thresholds and acts on it. The ballast file counts as used even while it is deleted:
// the space that it gave back is not for new writes.
func (sp *space) check() error {
	free, size, err := sp.node.stores.Room.Space()
	if err != nil {
		return err
	}
	sp.free.Store(free)
	sp.size.Store(size)
	low, full, ballast := sp.node.cfg.limits(size)
	missing := ballast - min(ballast, uint64(sp.node.stores.Room.Ballast()))
	usable := free - min(free, missing)
	switch was := sp.full.Load(); {
	case !was && usable < full:
		sp.node.log.Error("the disk is almost full: this server refuses writes and hands leadership to another until space is free again",
			"free_bytes", free, "needed_bytes", full, "fix", "free space on the disk of the data directory, or make it larger; no restart is needed")
		sp.full.Store(true)
	// A tenth above the limit, or the state would change with every small file.
	case was && usable >= full+full/10:
		sp.node.log.Info("the disk has space again: this server accepts writes", "free_bytes", free)
		sp.full.Store(false)
		sp.node.changed.raise()
	}
	if isLow := usable < low; isLow != sp.low {
		sp.low = isLow
		if isLow {
			sp.node.log.Warn("the disk is filling up", "free_bytes", free, "size_bytes", size, "no_writes_below_bytes", full)
		}
	}
	if sp.full.Load() { // seen here, or by a write that found no space
		if !sp.shortened {
			sp.shortened = sp.node.spawn(func() { sp.compactLog(shortTrail) })
		}
		sp.node.spawn(sp.yield)
		return nil
	}
	sp.shortened = false
	if missing > 0 && usable >= full+full/10 {
		return sp.node.stores.Room.SetBallast(int64(ballast))
	}
	return nil
}

// outOfSpace is called when a write found the disk full. It returns true if deleting the ballast file made room.
func (sp *space) outOfSpace() bool {
	select {
	case sp.hit <- struct{}{}:
	default:
	}
	if sp.node.stores.Room == nil {
		return false
	}
	if !sp.full.Swap(true) {
		sp.node.log.Error("the disk is full: this server refuses writes and hands leadership to another until space is free again",
			"fix", "free space on the disk of the data directory, or make it larger; no restart is needed")
	}
	if sp.node.stores.Room.Ballast() == 0 {
		return false
	}
	if err := sp.node.stores.Room.SetBallast(0); err != nil {
		sp.node.log.Error("the reserve file \"ballast\" could not be deleted, so the disk stays full", "error", err)
		return false
	}
	sp.node.log.Warn("the reserve file \"ballast\" was deleted so that the disk has room to recover")
	return true
}

// compactLog writes a snapshot and deletes the log up to it, except for the given number of entries. The log's file does not
// shrink, but its pages are used again.
func (sp *space) compactLog(rest uint64) {
	trail := func(logs uint64) error {
		c := sp.node.raft().ReloadableConfig()
		c.TrailingLogs = logs
		return sp.node.raft().ReloadConfig(c)
	}
	err := trail(min(sp.node.cfg.TrailingLogs, rest))
	if err == nil {
		_, err = sp.node.Snapshot(sp.node.ctx)
		err = errors.Join(err, trail(sp.node.cfg.TrailingLogs)) // not raft's own value, which may be that of another call at the same time
	}
	if err != nil && sp.node.ctx.Err() == nil {
		sp.node.log.Warn("the log could not be shortened to save disk space; it is tried again", "error", err)
	}
}

// successor is the voter that should lead instead of this node: healthy, its disk not full, its log the longest.
func (sp *space) successor() (best raft.Server, ok bool) {
	if sp.node.network == nil {
		return best, false
	}
	var last uint64
	for _, s := range sp.node.servers() {
		r := sp.node.peers.reports.get(string(s.ID))
		if s.Suffrage != raft.Voter || string(s.ID) == sp.node.id() || !r.healthy(time.Now()) || r.state.DiskFull {
			continue
		}
		if !ok || r.state.Last > last {
			best, last, ok = s, r.state.Last, true
		}
	}
	return best, ok
}

// yield hands leadership to a server with free space, if this node leads and there is such a server.
func (sp *space) yield() {
	if sp.node.raft().State() != raft.Leader || !sp.handingOver.TryLock() {
		return
	}
	defer sp.handingOver.Unlock()
	if to, ok := sp.successor(); ok {
		ctx, cancel := context.WithTimeout(sp.node.ctx, orderTime)
		defer cancel()
		if err := sp.node.await(ctx, sp.node.raft().LeadershipTransferToServer(to.ID, to.Address)); err != nil {
			sp.node.log.Warn("leadership could not be handed to a server with free disk space; it is tried again", "server", to.ID, "error", err)
		}
	}
}

// writable tells whether this leader's disk can take one more write. While another server could take over, the write waits for
// that.
func (sp *space) writable() (a attempt, ok bool) {
	if !sp.full.Load() {
		return attempt{}, true
	}
	if _, ok := sp.successor(); ok {
		return attempt{verdict: notLogged, err: errDiskFull}, false
	}
	return attempt{err: &fsm.Error{Kind: fsm.KindReadOnlyDisk, Op: "propose", Detail: fmt.Sprintf(
		"the disk of the leader (%s) is almost full and no other voter has space, so writes are refused; evaluations keep working: free disk space on %[1]s, no restart is needed", sp.node.cfg.NodeName)}}, false
}

var errDiskFull = errors.New("the leader's disk is full; another server is taking over")
