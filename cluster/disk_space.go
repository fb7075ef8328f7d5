package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
)

const (
	lowDiskPercent       = 10  // free percentage below which a warning is logged
	fullDiskPercent      = 5   // free percentage below which ordinary writes are rejected, as they are below the reserve
	reserveDivisor       = 4   // the reserve is at most 1/4 of the disk, so that small disks stay usable
	ballastDivisor       = 16  // the ballast file is at most 1/16 of the disk
	fullDiskTrailingLogs = 256 // log entries kept when the log is compacted because the disk is full

	defaultReserve    = 256 << 20
	defaultBallast    = 64 << 20
	diskCheckInterval = time.Second // interval between checks of the data directory
)

// diskMonitor watches the free space of the data directory. A full disk is not fatal: the node rejects writes by their priority,
// transfers leadership, and resumes when space is available.
type diskMonitor struct {
	node        *Node
	handingOver sync.Mutex // held during a leadership transfer to a server with free space
	free, size  atomic.Uint64
	full        atomic.Bool   // ordinary writes are rejected and another server should lead
	exhausted   atomic.Bool   // half of the reserve is used too, so only urgent writes are accepted
	low         bool          // owned by watch
	compacted   bool          // the log has been compacted since the disk became full; owned by watch
	writeFailed chan struct{} // capacity 1; signaled when a write fails with ENOSPC
}

// diskLimits returns the warning threshold, the write threshold and the ballast size, in bytes, for a disk of the given size.
//
// With the defaults, a 100 GiB disk warns below 10 GiB and rejects writes below 5 GiB. On a 1 GiB disk, both thresholds are 256 MiB.
func (c *Config) diskLimits(size uint64) (low, full, ballast uint64) {
	full = max(size/100*fullDiskPercent, min(uint64(c.DiskReserve), size/reserveDivisor))
	return max(size/100*lowDiskPercent, full), full, min(uint64(c.DiskBallast), size/ballastDivisor)
}

// DiskReserve returns the free space, in bytes, with which the node accepts ordinary writes on a disk of the given size, even after it has
// rejected some.
func (n *Node) DiskReserve(size uint64) uint64 {
	_, full, _ := n.cfg.diskLimits(size)
	return full + full/10
}

// watch checks the disk once a second, and immediately after a write fails for lack of space.
func (m *diskMonitor) watch() {
	if m.node.stores.DiskSpace == nil {
		return
	}
	tick := time.NewTicker(diskCheckInterval)
	defer tick.Stop()
	for {
		if err := m.check(); err != nil {
			m.node.log.Warn("cannot read the free disk space; a full disk is detected only when a write fails", "error", err)
		}
		select {
		case <-tick.C:
		case <-m.writeFailed:
		case <-m.node.ctx.Done():
			return
		}
	}
}

// check compares the free space with the thresholds and acts on the result. The ballast counts as used even while the file is deleted,
// because that space is for recovery and not for new writes.
func (m *diskMonitor) check() error {
	free, size, err := m.node.stores.DiskSpace.Space()
	if err != nil {
		return err
	}
	m.free.Store(free)
	m.size.Store(size)
	low, full, ballast := m.node.cfg.diskLimits(size)
	missing := ballast - min(ballast, uint64(m.node.stores.DiskSpace.Ballast()))
	usable := free - min(free, missing)
	switch was := m.full.Load(); {
	case !was && usable < full:
		m.node.log.Error("the disk is almost full: this server rejects ordinary writes and transfers leadership until space is free again",
			"free_bytes", free, "needed_bytes", full,
			"fix", "free space on the disk of the data directory, or make it larger; no restart is needed")
		m.full.Store(true)
	// Resume only at 10 % above the threshold, so that small files do not make the state flap.
	case was && usable >= full+full/10:
		m.node.log.Info("the disk has space again: this server accepts writes", "free_bytes", free)
		m.full.Store(false)
		m.node.changed.raise()
	}
	m.checkReserve(usable, full/2)
	if isLow := usable < low; isLow != m.low {
		m.low = isLow
		if isLow {
			m.node.log.Warn("the disk is filling up", "free_bytes", free, "size_bytes", size, "no_writes_below_bytes", full)
		}
	}
	if m.full.Load() { // set above or by outOfSpace
		if !m.compacted {
			m.compacted = m.node.spawn(func() { m.compactLog(fullDiskTrailingLogs) })
		}
		m.node.spawn(m.yieldLeadership)
		return nil
	}
	m.compacted = false
	if missing > 0 && usable >= full+full/10 {
		return m.node.stores.DiskSpace.SetBallast(int64(ballast))
	}
	return nil
}

// checkReserve tracks whether the free space is below the part of the reserve that is kept for urgent writes.
func (m *diskMonitor) checkReserve(usable, kept uint64) {
	switch was := m.exhausted.Load(); {
	case !was && usable < kept:
		m.node.log.Error("half of the disk reserve is used: as the leader, this server accepts only urgent writes, such as kills",
			"free_bytes", usable, "needed_bytes", kept, "fix", "free space on the disk of the data directory, or make it larger")
		m.exhausted.Store(true)
	case was && usable >= kept+kept/10:
		m.exhausted.Store(false)
	}
}

// outOfSpace is called when a write fails because the disk is full. It reports whether it freed space by deleting the ballast file.
func (m *diskMonitor) outOfSpace() bool {
	select {
	case m.writeFailed <- struct{}{}:
	default:
	}
	if m.node.stores.DiskSpace == nil {
		return false
	}
	if !m.full.Swap(true) {
		m.node.log.Error("the disk is full: this server rejects ordinary writes and transfers leadership until space is free again",
			"fix", "free space on the disk of the data directory, or make it larger; no restart is needed")
	}
	if m.node.stores.DiskSpace.Ballast() == 0 {
		return false
	}
	if err := m.node.stores.DiskSpace.SetBallast(0); err != nil {
		m.node.log.Error("the reserve file \"ballast\" could not be deleted, so the disk stays full", "error", err)
		return false
	}
	m.node.log.Warn("the reserve file \"ballast\" was deleted to free space for recovery")
	return true
}

// compactLog takes a snapshot and truncates the log, keeping the given number of trailing entries. The log file does not shrink, but its
// pages are reused.
func (m *diskMonitor) compactLog(rest uint64) {
	trail := func(logs uint64) error {
		return m.node.runner.reload(func(c *raft.ReloadableConfig) { c.TrailingLogs = logs })
	}
	err := trail(min(m.node.cfg.TrailingLogs, rest))
	if err == nil {
		_, err = m.node.Snapshot(m.node.ctx)
		// restore the configured value: Raft's may have been changed by a concurrent call
		err = errors.Join(err, trail(m.node.cfg.TrailingLogs))
	}
	if err != nil && m.node.ctx.Err() == nil {
		m.node.log.Warn("cannot compact the log to save disk space; retrying", "error", err)
	}
}

// pickSuccessor returns the healthy voter with the longest log whose disk is not full. If this disk is full too, a voter with more than
// twice its free space will do, so that the leader is not the first server that cannot append.
func (m *diskMonitor) pickSuccessor() (raft.Server, bool) {
	return m.node.terms.pickSuccessor(func(r peerReport) bool { return m.hasMoreSpace(r.state) })
}

func (m *diskMonitor) hasMoreSpace(other peerState) bool {
	return !other.DiskFull || m.full.Load() && other.DiskFree > 2*m.free.Load()
}

// yieldLeadership transfers leadership to a server with free space, if this node leads and such a server exists.
func (m *diskMonitor) yieldLeadership() {
	if m.node.raft().State() != raft.Leader || !m.handingOver.TryLock() {
		return
	}
	defer m.handingOver.Unlock()
	if to, ok := m.pickSuccessor(); ok {
		ctx, cancel := context.WithTimeout(m.node.ctx, adminTimeout)
		defer cancel()
		if err := m.node.terms.transferTo(ctx, to); err != nil {
			m.node.log.Warn("cannot transfer leadership to a server with free disk space; retrying", "server", to.ID, "error", err)
		}
	}
}

// writable reports whether this leader's disk can take a write of the given priority. If not, the returned attempt is retryable while
// another voter could take over, and a final error otherwise.
func (m *diskMonitor) writable(level func() priority.Level) (a attempt, ok bool) {
	if !m.full.Load() {
		return attempt{}, true
	}
	if level() >= priority.Stopping || level() == priority.Supporting && !m.exhausted.Load() {
		return attempt{}, true
	}
	if _, ok := m.pickSuccessor(); ok {
		return attempt{status: notLogged, err: errDiskFull}, false
	}
	return attempt{err: &model.Error{Kind: model.KindReadOnlyDisk, Op: "propose", Detail: fmt.Sprintf(
		"the disk of the leader (%s) is almost full and no other voter has space, so this write is rejected; "+
			"kills, disables, aborts, reductions of exposure, stops of scheduled work and evaluations keep working: "+
			"free disk space on %[1]s, no restart is needed",
		m.node.cfg.NodeName,
	)}}, false
}

var errDiskFull = errors.New("the leader's disk is full; another server is taking over")
