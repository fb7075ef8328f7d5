package cluster

import (
	"errors"

	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/cluster/archiver"
	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// archiveSet holds the archivers for audit events and rollout history, which keep the events that the state has evicted. Both are nil
// without a data directory.
type archiveSet struct {
	node            *Node
	audit, rollouts *archiver.Archiver
}

// AuditArchive returns this node's audit event archive, or nil if the node has no data directory.
func (n *Node) AuditArchive() *archive.Archive { return archiveOf(n.archives.audit) }

// Rollouts returns this node's rollout history archive, or nil if the node has no data directory.
func (n *Node) Rollouts() *archive.Archive { return archiveOf(n.archives.rollouts) }

func archiveOf(a *archiver.Archiver) *archive.Archive {
	if a == nil {
		return nil
	}
	return a.Archive
}

// open opens both archives. It is called again after a corrupt data directory is quarantined.
func (as *archiveSet) open() error {
	n := as.node
	if n.cfg.DataDir == "" {
		return nil
	}
	var err error
	for _, a := range []*archiver.Archiver{as.audit, as.rollouts} {
		if a != nil {
			err = errors.Join(err, a.Abandon())
		}
	}
	var errs [2]error
	as.audit, errs[0] = archiver.OpenAudit(n.ctx, as.config(kindAudit))
	as.rollouts, errs[1] = archiver.OpenRollouts(n.ctx, as.config(kindRollouts))
	return errors.Join(err, errs[0], errs[1])
}

// config returns the configuration of one archiver. kind is the request type used to fetch missing events from peers.
func (as *archiveSet) config(kind byte) archiver.Config {
	n := as.node
	return archiver.Config{
		DataDir:     n.cfg.DataDir,
		Store:       n.cfg.Store,
		Log:         n.log,
		Peers:       n.peers.otherServers,
		SendRequest: n.peers.requester(kind),
		Retention:   n.cfg.ArchiveRetention,
		Now:         n.cfg.Hooks.Wall,
	}
}

// run starts both archivers in the background. They stop when the node closes.
func (as *archiveSet) run() {
	for kind, a := range map[byte]*archiver.Archiver{kindAudit: as.audit, kindRollouts: as.rollouts} {
		if a != nil {
			as.node.runBackground(func() {
				if err := a.Run(); err != nil {
					as.node.failf(storage.ExitDisk,
						"cannot read %s: %v; check the disk of the data directory, then start again", archiveName(kind), err)
				}
			})
		}
	}
}

// flush makes the archives durable up to state before a snapshot is written. Startup does not replay entries that a snapshot covers, so
// events in neither the state nor an archive would be lost. A stalled archive does not block the snapshot, because a full disk needs one to
// free space.
func (as *archiveSet) flush(state *fsm.State) error {
	for _, a := range []*archiver.Archiver{as.audit, as.rollouts} {
		if a == nil {
			continue
		}
		if err := a.WaitDurable(state); err != nil && as.node.ctx.Err() != nil {
			return err
		} else if err != nil {
			as.node.log.Warn("taking a snapshot before all older events are archived; a crash now would lose them on this server",
				"error", err)
		}
	}
	return nil
}

// close writes pending events and closes both archives.
func (as *archiveSet) close() (err error) {
	for _, a := range []*archiver.Archiver{as.audit, as.rollouts} {
		if a != nil {
			err = errors.Join(err, a.Close())
		}
	}
	return err
}

// handleFetch returns the archived events that a peer requested.
func (as *archiveSet) handleFetch(kind byte, request []byte) []byte {
	// The state holds rollout history without its records, so peers can only be served from the archive.
	kept, newest := as.rollouts, (func(uint64, int) []model.Written)(nil)
	if kind == kindAudit {
		kept, newest = as.audit, as.node.cfg.Store.State().Written
	}
	rows, err := kept.Respond(newest, request, peer.MaxFrame-64)
	if err != nil {
		as.node.log.Error(archiveName(kind)+" requested by a peer cannot be read", "error", err)
	}
	return rows
}

// archiveName returns the name of an archive for use in messages.
func archiveName(kind byte) string {
	if kind == kindRollouts {
		return "the rollout history archive"
	}
	return "the audit archive"
}
