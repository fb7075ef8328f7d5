package service

import (
	"context"
	"math"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/source"
)

// Ledger is where a node keeps the rows of the change log that its state does not hold any more, with what each wrote.
type Ledger interface {
	// Head is the number and hash of the newest row kept; a row may come to the state a little earlier.
	Head() (seq uint64, hash string)
	// Find returns rows that are wanted, newest first; before 0: from the newest on.
	Find(want fsm.AuditFilter, before uint64, limit int) ([]fsm.Written, error)
	// Rows returns rows after seq in order, about so many bytes of them.
	Rows(after uint64, limit, bytes int) ([]fsm.Written, error)
	// Verify reads everything and follows the chain.
	Verify() (fsm.AuditReport, error)
}

// changeLog reads what has happened: the newest rows from the state, older ones from the ledger. The two overlap, and the ledger
// may lag a little behind. So each method asks first up to which row the ledger has everything, and takes the rest from the state.
type changeLog struct {
	ledger    Ledger        // nil: the newest rows only
	rollouts  Ledger        // of the steps of rollouts; nil: none are kept
	verifying chan struct{} // semaphore: one verification at a time
}

// scanRows bounds how many rows one answer looks at when it goes through them in order.
const (
	scanRows  = 20_000
	scanBytes = 8 << 20
)

// newestRows finds up to limit rows that are wanted, newest first: those that only the state has, then those of the ledger.
// They come without records.
func (s *changeLog) newestRows(state *fsm.State, want fsm.AuditFilter, before uint64, limit int) ([]fsm.Written, error) {
	kept := s.keptRows(state)
	var out []fsm.Written
	if before == 0 {
		before = math.MaxUint64
	}
	for _, row := range slices.Backward(state.Audit(kept, math.MaxInt)) {
		if len(out) == limit {
			return out, nil
		}
		if row.Seq < before && want.Matches(&row) {
			out = append(out, fsm.Written{Audit: row})
		}
	}
	if kept == 0 || len(out) == limit {
		return out, nil
	}
	// The ledger goes on where the rows of the state ended.
	want.Bare = true
	older, err := s.ledger.Find(want, min(before, kept+1), limit-len(out))
	return append(out, older...), err
}

// keptRows is up to where the ledger has every row; 0 without one.
func (s *changeLog) keptRows(state *fsm.State) uint64 {
	if s.ledger == nil {
		return 0
	}
	seq, _ := s.ledger.Head()
	head, _ := state.AuditHead()
	return min(seq, head)
}

// rowsAfter finds up to limit rows that are wanted, oldest first, and says how far it looked: with a narrow filter that is further
// than the last row found, and the caller goes on from there.
func (s *changeLog) rowsAfter(state *fsm.State, want fsm.AuditFilter, after uint64, limit int) (out []fsm.Audit, scanned uint64, err error) {
	scanned = after
	take := func(row *fsm.Audit) bool {
		if len(out) == limit {
			return false
		}
		if scanned = row.Seq; want.Matches(row) {
			out = append(out, *row)
		}
		return true
	}
	if kept := s.keptRows(state); scanned < kept {
		rows, err := s.ledger.Rows(scanned, scanRows, scanBytes)
		if err != nil {
			return nil, 0, err
		}
		for i := range rows {
			if !take(&rows[i].Audit) {
				return out, scanned, nil
			}
		}
		if scanned < kept {
			return out, scanned, nil
		}
	}
	rows := state.Audit(scanned, scanRows)
	for i := range rows {
		if !take(&rows[i]) {
			break
		}
	}
	return out, scanned, nil
}

// verifyRows judges what this node keeps: the files, the state, and that they say the same; and the files of rollouts. It reads
// all of them, for whoever may read the log, so it does that once at a time.
func (s *changeLog) verifyRows(ctx context.Context, state *fsm.State) (fsm.AuditReport, error) {
	var report fsm.AuditReport
	select {
	case s.verifying <- struct{}{}:
		defer func() { <-s.verifying }()
	case <-ctx.Done():
		return report, ctx.Err()
	}
	if s.ledger != nil {
		var err error
		// First the files, which reach back furthest.
		if report, err = s.ledger.Verify(); err != nil {
			return report, err
		}
	}
	// Then the rows of the state, by the hash of the row before them.
	held := state.Audit(0, math.MaxInt)
	if err := fsm.VerifyAudit(state.AuditBefore(), held); err != nil {
		first := uint64(0)
		if len(held) > 0 {
			first = held[0].Seq
		}
		report.Findings = append(report.Findings, fsm.AuditFinding{Seq: first, Where: "state", Why: err.Error()})
	}
	// Between the two nothing may be missing, and where they overlap they must agree.
	if s.ledger != nil && len(held) > 0 {
		report.Complete(held[0].Seq, "files")
	}
	for _, row := range held {
		switch {
		case row.Seq == report.Last && row.Hash != report.Hash:
			report.Findings = append(report.Findings, fsm.AuditFinding{Seq: row.Seq, Where: "state", Why: "the files of this server hold another row with this number"})
		case row.Seq > report.Last:
			if report.First == 0 {
				report.First = row.Seq
			}
			report.Rows, report.Last, report.Hash = report.Rows+1, row.Seq, row.Hash
		}
	}
	// The steps of rollouts have a log and a chain of their own.
	if s.rollouts == nil {
		return report, nil
	}
	rollouts, err := s.rollouts.Verify()
	if kept := state.RolloutLog().Audit(0, 1); len(kept) > 0 {
		rollouts.Complete(kept[0].Seq, "files of rollouts")
	}
	report.Findings = append(report.Findings, rollouts.Findings...)
	return report, err
}

// versions lists versions of an item, newest first: those that the state holds, then those of the ledger. before, unless it
// is 0, leaves out that revision and newer ones.
func (s *changeLog) versions(env *fsm.Environment, object fsm.ObjectKind, key string, before uint64, limit int) ([]fsm.Version, error) {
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
	if s.ledger == nil {
		return out, nil
	}
	want := fsm.AuditFilter{Tenant: env.Tenant(), Environment: env.Key(), Target: string(object) + "/" + key, Below: oldest}
	together := min(limit, 8)
	if object == fsm.ObjectSegment { // one may have many megabytes
		together = 1
	}
	// Some rows only switched something beside the item. They are no versions, so one page of rows may not be enough.
	for page := uint64(0); len(out) < limit && !tooLong(out); {
		rows, err := s.ledger.Find(want, page, together)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			if row.Index < env.Created() { // of a deleted environment with the same key
				return out, nil
			}
			if page = row.Seq; row.Before == row.After || len(out) == limit { // a switch beside the item
				continue
			}
			record, err := fsm.WholeRecord(row, func(rows int) ([]fsm.Written, error) { return s.ledger.Find(want, row.Seq, rows) })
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

// versionBytes end a list of versions before its limit.
const versionBytes = 32 << 20

func tooLong(versions []fsm.Version) bool {
	bytes := 0
	for _, v := range versions {
		bytes += len(v.Record)
	}
	return bytes >= versionBytes
}

// version finds one version of an item, wherever it is.
func (s *changeLog) version(env *fsm.Environment, object fsm.ObjectKind, key string, revision uint64) (fsm.Version, error) {
	found, err := s.versions(env, object, key, revision+1, 1)
	if err == nil && (len(found) == 0 || found[0].Revision != revision) {
		err = &fsm.Error{Kind: fsm.KindNotFound, Op: "read version", Target: source.FormatRevision(revision),
			Detail: key + " has no such version here; its versions are listed by their revisions"}
	}
	if err != nil {
		return fsm.Version{}, err
	}
	return found[0], nil
}
