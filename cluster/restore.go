package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/restore"
)

// restorer replaces the data of the whole cluster with a backup.
type restorer struct {
	node        *Node
	maintenance atomic.Bool                // a restore is running, so writes are rejected
	writing     atomic.Int64               // writes in progress on this leader
	restore     atomic.Pointer[restoreRun] // the latest restore
}

// Restored is the result of a restore.
type Restored struct {
	Manifest Manifest
	Epoch    string   // the new epoch of the cluster
	Revision uint64   // the first revision of that epoch
	Verified []string // names of the servers whose domain hash matches the restored state
	Missing  []string // names of the servers that did not confirm in time; they catch up when they return
}

// Restore replaces the data of the whole cluster with a backup, under a new epoch. It fails with NOT_LEADER on a follower. New and
// in-flight writes fail with RESTORED. It returns once every server holds the backup's data, or shortly before the deadline of ctx.
//
// The data is installed as a Raft snapshot, so followers replace their state as they do after a long outage.
func (n *Node) Restore(ctx context.Context, file []byte) (Restored, error) {
	return n.RestoreWith(ctx, file, RestoreOptions{})
}

// RestoreOptions select what a restore adds to the backup. The additions are part of the installed state, so no server ever serves or acts
// on the backup without them.
type RestoreOptions struct {
	KeepKills bool // flags that are killed stay killed, and rollouts that were aborted or rolled back since the backup are aborted
	Freeze    bool // the cluster is frozen until an operator unfreezes it
	// KeepMitigations includes KeepKills. It also keeps disables, cuts, reverts, holds, pauses, cancellations of scheduled change
	// requests, freezes and token revocations.
	KeepMitigations bool
	DiscardCuts     bool // with KeepMitigations, still restore the flags and segments from which an edit has taken a feature since
}

// RestoreWith is Restore with options.
func (n *Node) RestoreWith(ctx context.Context, file []byte, options RestoreOptions) (Restored, error) {
	return n.restoreFile(ctx, sectionOf(file), options)
}

// RestoreFrom is RestoreWith for a backup that is not in memory. receive writes the whole file and returns the options. After an error from
// receive, nothing has changed.
func (n *Node) RestoreFrom(ctx context.Context, receive func(file io.Writer) (RestoreOptions, error)) (r Restored, err error) {
	s := n.newSpool()
	defer func() { err = errors.Join(err, s.Close()) }()
	var options RestoreOptions
	file, err := writeSection(s, 0, func(w io.Writer) (err error) {
		options, err = receive(w)
		return err
	})
	if err != nil {
		return Restored{}, err
	}
	return n.restoreFile(ctx, file, options)
}

// readForRestore loads the state of a backup, unless it is too large for the servers.
func (n *Node) readForRestore(b backupParts) (*fsm.State, error) {
	// Releases estimate sizes differently, so the manifest decides only if it leaves a wide margin.
	stated := b.manifest.StateSize
	if q := n.StateQuota(); q.Bytes > 0 && (stated == 0 || q.IsExceededBy(2*stated)) {
		size, err := b.measure()
		if err != nil {
			return nil, err
		}
		if err := q.CheckRestore(n.cfg.Store.State().Size(), size); err != nil {
			return nil, err
		}
	}
	return b.load()
}

func (n *Node) restoreFile(ctx context.Context, file *io.SectionReader, options RestoreOptions) (Restored, error) {
	if n.leadership.Load() == nil {
		return Restored{}, &model.Error{
			Kind:   model.KindNotLeader,
			Op:     "restore",
			Detail: "only the leader restores a backup: `hoist cluster status` names it",
		}
	}
	backup, err := splitBackup(file)
	if err != nil {
		return Restored{}, err
	}
	m := backup.manifest
	state, err := n.readForRestore(backup)
	if err != nil {
		return Restored{}, err
	}
	if made, inForce := state.ClusterVersion(), n.cfg.Store.State().ClusterVersion(); made > inForce {
		return Restored{}, &model.Error{Kind: model.KindIllegal, Op: "restore", Detail: fmt.Sprintf(
			"the backup was made under cluster version %d, but version %d is active until every server runs a release that supports the newer one: finish the upgrade, then repeat the restore",
			made,
			inForce,
		)}
	}
	if !n.restores.maintenance.CompareAndSwap(false, true) {
		return Restored{}, &model.Error{Kind: model.KindIllegal, Op: "restore", Detail: "a restore is already in progress"}
	}
	defer n.restores.maintenance.Store(false)
	r := Restored{Manifest: m, Epoch: uuid.NewString()}
	if err := n.archives.stage(backup.archives, r.Epoch); err != nil {
		return Restored{}, &model.Error{Kind: model.KindIllegal, Op: "restore", Err: err,
			Detail: fmt.Sprintf("nothing was restored, because the archives of the backup cannot be unpacked on %s: %v",
				n.cfg.NodeName, err)}
	}
	if state, err = n.restores.amend(ctx, m, state.WithNewEpoch(r.Epoch, n.clusterID()), options); err != nil {
		return Restored{}, &model.Error{Kind: model.KindIllegal, Op: "restore", Err: err,
			Detail: fmt.Sprintf("nothing was restored, because the kills or the freeze cannot be added to the backup: %v", err)}
	}
	hashes := &domainHashes{trail: n.cfg.Store.Trail(), epoch: r.Epoch, installed: state.DomainHash(), byIndex: map[uint64]string{}}
	n.log.Warn("the cluster is being restored from a backup; writes are rejected until all reachable servers have it",
		"made_at", m.At, "backup_revision", m.Revision, "revision", n.cfg.Store.State().Index())
	begun := &restoreRun{done: make(chan struct{})}
	// Store this before Raft aborts the in-flight writes, each of which then checks whether the restore was committed.
	n.restores.restore.Store(begun)
	begun.err = n.restores.replaceState(ctx, state)
	close(begun.done)
	hashes.collect()
	if begun.err != nil {
		return Restored{}, begun.err
	}
	r.Revision = n.cfg.Store.State().Index()
	n.changed.raise()
	r.Verified, r.Missing, err = n.restores.verifyRestore(ctx, r, hashes)
	return r, err
}

// amend records the restore in the state of a backup, applies the options, and adds the resulting events to its staged archives. New writes
// must already be rejected.
func (rs *restorer) amend(ctx context.Context, m Manifest, backup *fsm.State, options RestoreOptions) (*fsm.State, error) {
	// A kill in flight may still be acknowledged.
	for options != (RestoreOptions{}) && (rs.writing.Load() > 0 || !rs.node.proposer.appends.idle()) {
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	state, err := restore.Amend(backup, rs.node.cfg.Store.State(), restore.FromBackup(m.At, m.AgeMS), restore.Options(options),
		rs.node.Now().UnixMilli())
	if err != nil {
		return nil, err
	}
	return state, rs.node.archives.stageNewEvents(state)
}

// replaceState installs state as a Raft snapshot and begins the epoch with a LeaderEstablished entry.
func (rs *restorer) replaceState(ctx context.Context, state *fsm.State) (err error) {
	s := rs.node.newSpool()
	defer func() { err = errors.Join(err, s.Close()) }()
	index, now := state.Index(), state.Now() // read first, so that state can be garbage collected before it is verified and loaded
	content, err := writeSection(s, 0, func(w io.Writer) error { return compressState(state, w) })
	if err == nil { // the definitions were compiled when the backup was read
		err = verifyCompressed(fromStart(content), index, reserveWithoutLimit)
	}
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	meta := raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Index: index, Size: content.Size()}
	err = rs.node.raft().Restore(&meta, content, restoreTimeout(ctx))
	if err == nil {
		command := fsm.LeaderEstablished{
			Term:          rs.node.raft().CurrentTerm(),
			ServerID:      rs.node.id(),
			OldestVersion: fsm.OldestStateVersion,
			NewestVersion: fsm.StateVersion,
		}
		// The backup's time may be ahead of the leader's, and log time must never decrease.
		err = rs.node.proposeSystem(ctx, command, max(now, rs.node.Now().UnixMilli()))
	}
	if err != nil {
		return &model.Error{
			Kind:   model.KindUnknownOutcome,
			Op:     "restore",
			Detail: "the restore did not finish: `hoist cluster status` shows whether it happened (the epoch is a new one then); if not, repeat it",
			Err:    err,
		}
	}
	return nil
}

// restoreRun tracks one call of Restore.
type restoreRun struct {
	done chan struct{}
	err  error // non-nil if the restore may not be committed; valid after done is closed
}

// restoreCommitted reports whether the restore that aborted an in-flight write is committed. Until a quorum has it, the other servers can
// elect a leader with the old log, which may contain that write.
func (rs *restorer) restoreCommitted(ctx context.Context) bool {
	r := rs.restore.Load()
	select {
	case <-r.done:
		return r.err == nil
	case <-ctx.Done():
		return false
	}
}

// divergenceGrace is how long a member may report a different epoch. A member that merely missed a restore catches up much sooner.
const divergenceGrace = 10 * time.Second

// resyncDiverged repairs a member that restored a backup as leader and was deposed before replicating it. That member's log begins with the
// backup, so the cluster's entries never match. Compacting the leader's log forces Raft to send a snapshot.
func (rs *restorer) resyncDiverged(l *leadership, servers []raft.Server, now time.Time) {
	epoch := rs.node.cfg.Store.State().Epoch()
	diverged := slices.IndexFunc(servers, func(s raft.Server) bool {
		r := rs.node.peers.reports.get(string(s.ID))
		return r.healthy(now) && r.state.Epoch != "" && r.state.Epoch != epoch
	})
	switch {
	case diverged < 0:
		l.divergedAt = time.Time{}
	case l.divergedAt.IsZero():
		l.divergedAt = now
	case now.Sub(l.divergedAt) >= divergenceGrace:
		l.divergedAt = now
		rs.node.log.Warn("a server holds the data of a restore that failed; it gets a snapshot of the cluster's data",
			"server", servers[diverged].ID)
		rs.node.spawn(func() { rs.node.diskMonitor.compactLog(0) })
	}
}

// restoreTimeout returns the time until the deadline of ctx, or one minute if it has none.
func restoreTimeout(ctx context.Context) time.Duration {
	if d, ok := ctx.Deadline(); ok {
		return max(time.Until(d), time.Millisecond)
	}
	return time.Minute
}

// domainHashes collects the leader's domain hashes in the epoch of a restore. The hash changes as soon as a freeze of the backup expires or
// overdue work runs, so servers are compared at equal revisions.
type domainHashes struct {
	trail     *fsm.Trail
	epoch     string
	installed string // of the state that the restore installed
	byIndex   map[uint64]string
}

// collect notes the hashes of the states that were published since the last call. Until then, the trail keeps the replaced state in memory.
func (h *domainHashes) collect() {
	for state, ok := h.trail.Advance(); ok; state, ok = h.trail.Advance() {
		if state.Epoch() == h.epoch {
			h.byIndex[state.Index()] = state.DomainHash()
		}
	}
}

// compare reports whether the leader has had a domain hash, and whether it had another one at the same revision. Both are false if the
// leader never published that revision.
func (h *domainHashes) compare(index uint64, hash string) (matches, differs bool) {
	h.collect()
	if own, ok := h.byIndex[index]; ok {
		return own == hash, own != hash
	}
	return hash == h.installed || slices.Contains(slices.Collect(maps.Values(h.byIndex)), hash), false
}

// verifyRestore waits until all servers hold the backup's state and archives, or until ctx ends. A domain hash that differs from the
// leader's at the same revision is an error.
func (rs *restorer) verifyRestore(ctx context.Context, r Restored, hashes *domainHashes) (verified, missing []string, err error) {
	if deadline, ok := ctx.Deadline(); ok { // return before the caller's deadline, or the restore would appear to have failed
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*4/5)
		defer cancel()
	}
	for {
		verified, missing = []string{rs.node.cfg.NodeName}, nil
		withArchives := r.Manifest.ArchiveSize > 0
		if withArchives && rs.node.archives.catchingUp(r.Epoch) {
			verified, missing = nil, verified
		}
		for _, s := range rs.node.servers() {
			id := string(s.ID)
			if id == rs.node.id() {
				continue
			}
			report := rs.node.peers.reports.get(id)
			matches, differs := hashes.compare(report.state.Applied, report.state.Domain)
			switch name := rs.node.membership.nameOf(id); {
			case !report.healthy(time.Now()) || report.state.Epoch != r.Epoch || report.state.Applied < r.Revision ||
				withArchives && report.state.Archiving:
				missing = append(missing, name)
			case differs:
				return verified, missing, &model.Error{Kind: model.KindInternal, Op: "restore", Target: name,
					Detail: fmt.Sprintf("%s shows the domain hash %s after the restore, the leader has %s", name,
						report.state.Domain, hashes.byIndex[report.state.Applied])}
			case !matches:
				missing = append(missing, name)
			default:
				verified = append(verified, name)
			}
		}
		if len(missing) == 0 {
			return verified, nil, nil
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return verified, missing, nil
		}
	}
}

// checkNotRestoring returns an error while a restore is running.
func (rs *restorer) checkNotRestoring() error {
	if !rs.maintenance.Load() {
		return nil
	}
	return &model.Error{
		Kind:   model.KindRestored,
		Op:     "propose",
		Detail: "the cluster is being restored from a backup and the write did not happen: wait a moment, then read the current state before retrying",
	}
}
