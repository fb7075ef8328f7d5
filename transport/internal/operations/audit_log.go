package operations

import (
	"context"
	"math"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// AuditLog reads recent audit events from the state and older ones from the ledger. The two overlap and the ledger can lag, so a query
// first determines the ledger's head and takes everything after it from the state. If that leaves a gap, it waits for the ledger.
type AuditLog struct {
	ledger    Ledger    // nil: only the events in the state
	rollouts  Ledger    // rollout events; may be nil
	verifying Semaphore // one verification at a time
	replays   Semaphore // limits concurrent reconstructions of the past
}

// Limits on how much one forward query scans.
const (
	minScannedEvents = 256 // of one read from the ledger
	maxScannedEvents = 20_000
	maxScannedBytes  = 8 << 20
)

// NewestEvents returns up to limit matching events, newest first, without their records.
func (l *AuditLog) NewestEvents(
	ctx context.Context, state *fsm.State, filter model.AuditFilter, before uint64, limit int,
) ([]model.Written, error) {
	kept := l.ledgerHead(state)
	var out []model.Written
	if before == 0 {
		before = math.MaxUint64
	}
	for _, row := range slices.Backward(state.Audit(kept, math.MaxInt)) {
		if len(out) == limit {
			return out, nil
		}
		if row.Seq < before && filter.Matches(&row) {
			out = append(out, model.Written{Audit: row})
		}
	}
	// Continue in the ledger, below the events taken from the state.
	next := min(before-1, max(kept, lastDroppedEvent(state)))
	if l.ledger == nil || next == 0 || len(out) == limit {
		return out, nil
	}
	if err := l.awaitArchived(ctx, next); err != nil {
		return nil, err
	}
	filter.Bare = true
	older, err := l.ledger.Find(filter, next+1, limit-len(out))
	return append(out, older...), err
}

// NewestEventsExcept is NewestEvents without the omitted events, which do not count towards the limit.
func (l *AuditLog) NewestEventsExcept(
	ctx context.Context, state *fsm.State, filter model.AuditFilter, before uint64, limit int, omitted func(model.Audit) bool,
) (out []model.Written, err error) {
	for size := limit; ctx.Err() == nil; size = min(2*size, maxScannedEvents) {
		page, err := l.NewestEvents(ctx, state, filter, before, size)
		for _, row := range page {
			if before = row.Seq; len(out) < limit && !omitted(row.Audit) {
				out = append(out, row)
			}
		}
		if err != nil || len(page) < size || len(out) == limit {
			return out, err
		}
	}
	return nil, ctx.Err()
}

// EncodeAuditEvent encodes an audit event together with the request that made its write.
func EncodeAuditEvent(state *fsm.State, row model.Audit) *hoistv1.AuditRow {
	m := wire.EncodeAudit(row)
	m.Origin = wire.EncodeOrigin(state.OriginOf(&row))
	return m
}

// ledgerHead returns the sequence number up to which both the ledger and the state are complete, or 0 if there is no ledger.
func (l *AuditLog) ledgerHead(state *fsm.State) uint64 {
	if l.ledger == nil {
		return 0
	}
	seq, _ := l.ledger.Head()
	head, _ := state.AuditHead()
	return min(seq, head)
}

// EventsAfter returns up to limit matching events, oldest first. scanned is the last sequence number examined, which can be beyond the last
// match. The caller continues from there.
func (l *AuditLog) EventsAfter(
	ctx context.Context, state *fsm.State, matches func(*model.Audit) bool, after uint64, limit int,
) (out []model.Audit, scanned uint64, err error) {
	if dropped := lastDroppedEvent(state); l.ledger != nil && after < dropped {
		if err := l.awaitArchived(ctx, dropped); err != nil {
			return nil, 0, err
		}
	}
	scanned = after
	take := func(row *model.Audit) bool {
		if len(out) == limit {
			return false
		}
		if scanned = row.Seq; matches(row) {
			out = append(out, *row)
		}
		return true
	}
	kept, scannedBytes := l.ledgerHead(state), 0
	for scanned < kept {
		if len(out) == limit || scanned-after >= maxScannedEvents || scannedBytes >= maxScannedBytes {
			return out, scanned, nil
		}
		count := max(limit, minScannedEvents)
		rows, err := l.ledger.AuditEvents(scanned, count, maxScannedBytes-scannedBytes)
		if err != nil {
			return nil, 0, err
		}
		for i := range rows {
			if !take(&rows[i].Audit) {
				return out, scanned, nil
			}
			scannedBytes += len(rows[i].Record)
		}
		if len(rows) < count && scanned < kept { // the ledger has reached its limit of bytes
			return out, scanned, nil
		}
	}
	rows := state.Audit(scanned, maxScannedEvents)
	for i := range rows {
		if !take(&rows[i]) {
			break
		}
	}
	return out, scanned, nil
}

// Verify checks the hash chains of the ledger, the state and the rollout ledger, and that the ledger and the state agree. It reads
// every file and any viewer can request it, so only one verification runs at a time.
func (l *AuditLog) Verify(ctx context.Context, state *fsm.State) (model.AuditReport, error) {
	var report model.AuditReport
	if err := l.verifying.acquire(ctx); err != nil {
		return report, err
	}
	defer l.verifying.release()
	if l.ledger != nil {
		// A ledger that stalls is verified anyway, and its gap becomes a finding.
		if !awaitLedger(ctx, l.ledger, lastDroppedEvent(state)) && ctx.Err() != nil {
			return report, ctx.Err()
		}
		var err error
		// Start with the ledger, which has the oldest events.
		if report, err = l.ledger.Verify(); err != nil {
			return report, err
		}
	}
	// Verify the events in the state, starting from the hash that precedes them.
	held := state.Audit(0, math.MaxInt)
	if err := model.VerifyAudit(state.AuditBefore(), held); err != nil {
		first := uint64(0)
		if len(held) > 0 {
			first = held[0].Seq
		}
		report.Findings = append(report.Findings, model.AuditFinding{Seq: first, Where: "state", Why: err.Error()})
	}
	// There must be no gap between the ledger and the state, and their overlap must match.
	if l.ledger != nil && len(held) > 0 {
		report.Complete(held[0].Seq, "files")
	}
	for _, row := range held {
		switch {
		case row.Seq == report.Last && row.Hash != report.Hash:
			report.Findings = append(report.Findings, model.AuditFinding{
				Seq:   row.Seq,
				Where: "state",
				Why:   "this server's audit files have a different event with this sequence number",
			})
		case row.Seq > report.Last:
			if report.First == 0 {
				report.First = row.Seq
			}
			report.Events, report.Last, report.Hash = report.Events+1, row.Seq, row.Hash
		}
	}
	// Rollout events have a separate log and hash chain.
	if l.rollouts == nil {
		return report, nil
	}
	kept := state.RolloutLog().Audit(0, 1)
	if len(kept) > 0 && !awaitLedger(ctx, l.rollouts, kept[0].Seq-1) && ctx.Err() != nil {
		return report, ctx.Err()
	}
	rollouts, err := l.rollouts.Verify()
	if len(kept) > 0 {
		rollouts.Complete(kept[0].Seq, "files of rollouts")
	}
	report.Findings = append(report.Findings, rollouts.Findings...)
	return report, err
}

// Versions returns the versions of an item, newest first, from the state and then from the ledger. If before is not 0, only older revisions
// are returned.
func (l *AuditLog) Versions(env *fsm.Environment, object model.ObjectKind, key string, before uint64, limit int) ([]fsm.Version, error) {
	var out []fsm.Version
	oldest := before
	for _, v := range env.History(object, key) {
		if before > 0 && v.Revision >= before {
			continue
		}
		if len(out) == limit {
			return out, nil
		}
		out, oldest = append(out, v), v.Revision
	}
	if l.ledger == nil {
		return out, nil
	}
	filter := model.AuditFilter{Tenant: env.Tenant(), Environment: env.Key(), Target: string(object) + "/" + key, Below: oldest}
	together := min(limit, 8)
	if object == model.ObjectSegment { // one version can be many megabytes
		together = 1
	}
	// Events that only change an override are not versions, so one page of events may not be enough.
	for page := uint64(0); len(out) < limit && !ExceedsVersionBytes(out); {
		rows, err := l.ledger.Find(filter, page, together)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			if row.Index < env.Created() { // belongs to a deleted environment with the same key
				return out, nil
			}
			if page = row.Seq; row.Before == row.After || len(out) == limit { // the definition did not change
				continue
			}
			record, err := fsm.WholeRecord(row, func(rows int) ([]model.Written, error) { return l.ledger.Find(filter, row.Seq, rows) })
			if err != nil {
				return nil, err
			}
			out = append(out, fsm.Version{Revision: row.Index, At: row.At, Actor: row.Actor, Verb: row.Verb, Record: record})
		}
		if len(rows) < together {
			break
		}
	}
	return out, nil
}

// maxVersionBytes is the total record size at which a list of versions is cut short.
const maxVersionBytes = 32 << 20

func ExceedsVersionBytes(versions []fsm.Version) bool {
	bytes := 0
	for _, v := range versions {
		bytes += len(v.Record)
	}
	return bytes >= maxVersionBytes
}

// version returns one version of an item from the state or the ledger.
func (l *AuditLog) version(env *fsm.Environment, object model.ObjectKind, key string, revision uint64) (fsm.Version, error) {
	found, err := l.Versions(env, object, key, revision+1, 1)
	if err == nil && (len(found) == 0 || found[0].Revision != revision) {
		err = &model.Error{Kind: model.KindNotFound, Op: "read version", Target: source.FormatRevision(revision),
			Detail: key + " has no such version on this server; version numbers are the revisions in its history"}
	}
	if err != nil {
		return fsm.Version{}, err
	}
	return found[0], nil
}
