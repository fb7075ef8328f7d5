package cluster

import (
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/cluster/storage"
)

// appendHealth detects that this server misses committed entries because it cannot store them.
type appendHealth struct {
	node        *Node
	failedIndex atomic.Uint64 // the first entry that could not be stored; 0 after a successful append
	committed   atomic.Uint64 // the highest commit index that a leader has reported
	installedAt atomic.Uint64 // the last index after the previous attempt to install a snapshot, plus one; 0 before the first
}

// observedLog reports the outcome of each append to an appendHealth.
type observedLog struct {
	*storage.GuardedLog
	health *appendHealth
}

func (l observedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l observedLog) StoreLogs(entries []*raft.Log) error {
	err := l.GuardedLog.StoreLogs(entries)
	if err == nil {
		l.health.failedIndex.Store(0)
	} else if len(entries) > 0 {
		l.health.failedIndex.Store(entries[0].Index)
	}
	return err
}

// recordBlocked records that a full disk keeps Raft from even attempting to append the next entry.
func (h *appendHealth) recordBlocked() {
	if r := h.node.raft(); r != nil {
		h.failedIndex.Store(r.LastIndex() + 1)
	}
}

// observeInstall is called after each attempt to install a leader's snapshot. Raft does not expose why an attempt failed, so a repeated
// attempt without progress on a full disk counts as a failed append.
func (h *appendHealth) observeInstall() {
	if r := h.node.raft(); r != nil && h.installedAt.Swap(r.LastIndex()+1) == r.LastIndex()+1 && h.node.diskMonitor.full.Load() {
		h.recordBlocked()
	}
}

// observeCommit records a commit index that a leader has reported.
func (h *appendHealth) observeCommit(index uint64) {
	for old := h.committed.Load(); index > old && !h.committed.CompareAndSwap(old, index); old = h.committed.Load() {
	}
}

var errAppendsFail = errors.New("this server cannot append to its log, so it misses writes that the other servers commit: check its disk")

// AppendError returns an error while the other servers have committed an entry that this server has failed to store. Such a server misses
// kills, so it is not ready. A server that only lags has no such error, and neither has one without a leader, because no other server may
// be left to serve its clients.
func (n *Node) AppendError() error {
	failed := n.appends.failedIndex.Load()
	if failed == 0 || n.appends.committed.Load() < failed || n.cfg.Store.State().Index() >= failed || !n.ready.inContactWithLeader() {
		return nil
	}
	return errAppendsFail
}
