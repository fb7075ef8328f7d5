package cluster

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"sync/atomic"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/internal/admission/quota"
)

// raisedQuotaFile holds the bytes to which a loaded state has raised the quota. Without it, each restart of a full server would raise the
// quota again, until the memory runs out.
const raisedQuotaFile = "quota.raised"

// quotaMonitor tracks the quota of the cluster, and warns if the state exceeds that of this server.
type quotaMonitor struct {
	node     *Node
	gate     quota.Gate
	raised   atomic.Pointer[quota.Quota] // replaces Config.StateQuota once a state was loaded; see [quota.Quota.Accommodating]
	smallest atomic.Pointer[quota.Quota] // among the other servers; nil before the first poll

	wasRaised bool // an earlier run has raised the quota, so it stays; set at startup
}

// StateQuota returns the smallest quota among this server and the last reports of the other members. It never blocks.
func (n *Node) StateQuota() quota.Quota {
	own := n.quota.own()
	own.Server = n.cfg.NodeName
	if other := n.quota.smallest.Load(); other != nil {
		return own.Smaller(*other)
	}
	return own
}

// own returns the quota of this server.
func (m *quotaMonitor) own() quota.Quota {
	if raised := m.raised.Load(); raised != nil {
		return *raised
	}
	return m.node.cfg.StateQuota
}

// update reads the quotas from the last polls. A member that is down keeps its quota, because it must load the state when it returns.
func (m *quotaMonitor) update() {
	var smallest quota.Quota
	for _, s := range m.node.servers() {
		reported := m.node.peers.reports.get(string(s.ID)).state.Quota
		reported.Server = m.node.membership.nameOrID(string(s.ID))
		smallest = smallest.Smaller(reported)
	}
	m.smallest.Store(&smallest)
}

// loadRaised restores the quota that an earlier run has raised.
func (m *quotaMonitor) loadRaised() error {
	own := m.node.cfg.StateQuota
	if own.Source != quota.FromMachine {
		return nil
	}
	stored, err := storage.ReadOptional(m.node.stores.Files, raisedQuotaFile)
	if err != nil || stored == nil {
		return err
	}
	bytes, err := strconv.ParseInt(string(stored), 10, 64)
	if err != nil {
		return fmt.Errorf("%s in the data directory is damaged; delete it: %w", raisedQuotaFile, err)
	}
	own.Bytes, m.wasRaised = max(own.Bytes, bytes), true
	m.raised.Store(&own)
	return nil
}

// accommodate raises a quota that yields to a loaded state of the given size.
func (m *quotaMonitor) accommodate(size int64) {
	raised := m.own().Accommodating(size)
	if m.wasRaised || raised == m.own() {
		return
	}
	m.raised.Store(&raised)
	if err := m.node.stores.Files.WriteFile(raisedQuotaFile, strconv.AppendInt(nil, raised.Bytes, 10)); err != nil {
		m.node.log.Warn("cannot store the raised state quota, so the next start may raise it again", "error", err)
	}
}

// warnBeforeLoad logs a warning if the newest stored snapshot exceeds this server's quota, and returns the size of its state, or 0. If
// the load then exhausts the memory, the kernel ends the process, which cannot log the cause any more. The measurement reads the whole
// snapshot, so it is skipped for a quota that yields to the state.
func (m *quotaMonitor) warnBeforeLoad() int64 {
	if q := m.node.cfg.StateQuota; q.Bytes == 0 || q.Source == quota.FromMachine {
		return 0
	}
	list, err := m.node.stores.Snapshots.List()
	if err != nil || len(list) == 0 { // the load reports each error in this function
		return 0
	}
	_, content, err := m.node.stores.Snapshots.Open(list[0].ID)
	if err != nil {
		return 0
	}
	summary, err := summarizeCompressed(content, math.MaxUint64, reserveWithoutLimit)
	if errors.Join(err, content.Close()) != nil {
		return 0
	}
	m.warnIfExceeded(summary.Size)
	return summary.Size
}

// warnAfterLoad checks a state that has been loaded, unless warnBeforeLoad has measured as much.
func (m *quotaMonitor) warnAfterLoad(measured int64) {
	if size := m.node.cfg.Store.State().Size(); size > measured {
		m.warnIfExceeded(size)
	}
}

// warnIfExceeded is called with the size of each state that the server loads. It first raises a quota that yields to the state.
func (m *quotaMonitor) warnIfExceeded(size int64) {
	m.accommodate(size)
	own := m.own()
	if !own.IsExceededBy(size) {
		return
	}
	m.node.log.Warn("the state exceeds this server's quota: writes that grow it are rejected, and the server may run out of memory",
		"size", quota.FormatSize(size), "quota", quota.FormatSize(own.Bytes), "fix", own.Remedy(size))
}
