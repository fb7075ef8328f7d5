package client

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// assembly reassembles the frames of a stream and applies them to a snapshot. It has no connection or goroutine, so tests can feed it
// frames. Its state may be older than the served state: after a gap it restarts from a snapshot, possibly from a lagging server, and the
// Replica publishes the result only once it has caught up.
type assembly struct {
	snapshot *evaluator.Snapshot
	epoch    string // epoch of snapshot; if empty, the next stream begins with a snapshot
	revision uint64 // snapshot reflects all changes up to this revision

	records []*hoistv1.Record // buffered until the last part of a snapshot or difference arrives
	parts   int32             // number of snapshot parts received

	unread []string // see Replica.Unreadable

	reset      bool // the server sent a Reset; cleared when the result is published
	unverified bool // the next snapshot may not continue the previous one, so it starts a new branch

	hasOwnSnapshot bool // the server sent a snapshot; cleared when the result is published
}

// catchUp continues from the served state, which the other stream may have advanced, so that a change is compiled only once. It keeps a
// snapshot that is not served yet, because that may have to replace the served state, such as a cache file of another token.
func (a *assembly) catchUp(served *statusVersion) {
	if a.unverified || a.hasOwnSnapshot || a.snapshot.HasOwners() != served.snapshot.HasOwners() {
		return
	}
	if a.epoch == served.Epoch && a.revision <= served.Revision {
		a.snapshot, a.revision, a.unread = served.snapshot, served.Revision, served.unreadable
	}
}

// gapError reports a frame that does not continue the subscriber's state. Recovery requires a snapshot.
type gapError struct{ own, from, to uint64 }

func (e *gapError) Error() string {
	return fmt.Sprintf("a difference from revision %d to %d does not continue revision %d", e.from, e.to, e.own)
}

// discardParts drops the buffered parts of a snapshot or difference.
func (a *assembly) discardParts() { a.records, a.parts = nil, 0 }

// applyReset discards the position, because the next snapshot may be from another history.
func (a *assembly) applyReset() {
	a.epoch, a.revision, a.reset, a.unverified = "", 0, true, true
}

// addSnapshotPart buffers one part of a snapshot, and applies the snapshot after the last part.
func (a *assembly) addSnapshotPart(p *hoistv1.SnapshotPart) error {
	if p.GetIndex() != a.parts {
		return fmt.Errorf("received snapshot part %d, expected part %d", p.GetIndex(), a.parts)
	}
	a.parts++
	a.records = append(a.records, p.GetRecords()...)
	if !p.GetLast() {
		return nil
	}
	d, err := decodeRecords(a.records)
	a.discardParts()
	if err != nil {
		return err
	}
	a.retainUnreadable(&d)
	parts := evaluator.Parts{
		Epoch: p.GetEpoch(), Revision: p.GetRevision(), ChangedAt: p.GetChangedAt(), Floor: p.GetRevision(),
		ScopeRevision: p.GetScopeRevision(), ClientRevision: p.GetClientRevision(), SegmentRevision: p.GetSegmentRevision(),
		WithoutOwners: !p.GetOwners(),
	}
	parts.Branch = a.snapshot.Branch()
	if a.reset || a.unverified && (parts.Revision != a.snapshot.Revision() || parts.ChangedAt != a.snapshot.ChangedAt()) {
		parts.Branch++
	}
	a.unverified, a.hasOwnSnapshot = false, true
	for _, f := range d.flags {
		parts.Flags, parts.FlagRevisions = append(parts.Flags, f.item), append(parts.FlagRevisions, f.revision)
	}
	for _, s := range d.segments {
		parts.Segments, parts.SegmentRevisions = append(parts.Segments, s.item), append(parts.SegmentRevisions, s.revision)
	}
	a.snapshot, a.epoch, a.revision = evaluator.RestoreSnapshot(parts), p.GetEpoch(), p.GetRevision()
	a.unread = d.unreadNames()
	return nil
}

// addDifference buffers one part of a difference, and applies the difference after the last part.
func (a *assembly) addDifference(d *hoistv1.Difference) error {
	// An overlap is harmless, because records and edits are idempotent. A gap would lose its changes permanently.
	if d.GetEpoch() != a.epoch || d.GetFrom() > a.revision {
		return &gapError{own: a.revision, from: d.GetFrom(), to: d.GetTo()}
	}
	a.records = append(a.records, d.GetUpserts()...)
	if d.GetMore() {
		return nil
	}
	defer a.discardParts()
	if d.GetTo() <= a.revision { // already applied
		return nil
	}
	changes, err := decodeRecords(a.records)
	if err != nil {
		return err
	}
	changes.members, err = a.memberEdits(d)
	if err != nil {
		return err
	}
	a.snapshot = applyDifference(a.snapshot, d, changes)
	a.unread = changes.stillUnread(a.unread, d.GetRemovals())
	a.revision = d.GetTo()
	return nil
}

// memberEdits returns the edits of d that are not applied yet, sorted by revision. An edit that does not match its segment is a gapError.
func (a *assembly) memberEdits(d *hoistv1.Difference) (edits []revised[evaluator.MemberEdit], err error) {
	for _, m := range d.GetMemberEdits() {
		e := evaluator.MemberEdit{Segment: m.GetSegment(), Remove: m.GetRemove(), Append: m.GetAppend()}
		have, revision, ok := a.snapshot.Segment(e.Segment)
		if ok && revision >= m.GetRevision() {
			continue
		}
		unread := slices.Contains(a.unread, unreadName(hoistv1.RecordKind_RECORD_KIND_SEGMENT, e.Segment))
		if !ok || unread || !have.CanApplyIncrementally(e) || have.IncludedAfter(e) != int(m.GetIncluded()) {
			return nil, fmt.Errorf("an edit does not fit segment %q: %w", e.Segment,
				&gapError{own: a.revision, from: d.GetFrom(), to: d.GetTo()})
		}
		edits = append(edits, revised[evaluator.MemberEdit]{e, m.GetRevision()})
	}
	slices.SortFunc(edits, byRevision)
	return edits, nil
}

// applyProgress records that nothing else changed up to the mark's revision.
func (a *assembly) applyProgress(p *hoistv1.Progress) error {
	if p.GetEpoch() != a.epoch {
		return &gapError{own: a.revision, to: p.GetRevision()}
	}
	if a.snapshot.HasOwners() && !p.GetOwners() { // such an upstream passes a change of an owner with a mark alone
		a.snapshot = a.snapshot.With(evaluator.Changes{Origin: &evaluator.Origin{WithoutOwners: true}})
	}
	a.revision = max(a.revision, p.GetRevision())
	return nil
}

// applyDifference applies each record at the revision of its own change, so that watch results and event positions match the server's. The
// intermediate snapshots are never published.
func applyDifference(s *evaluator.Snapshot, d *hoistv1.Difference, changes decodedRecords) *evaluator.Snapshot {
	// A record does not tell when its owner changed, so that counts as happening at the end.
	var owners []*evaluator.Compiled
	if d.GetOwners() {
		changes.flags = slices.DeleteFunc(slices.Clone(changes.flags), func(f revised[*evaluator.Compiled]) bool {
			if f.revision < d.GetTo() {
				owners = append(owners, f.item)
			}
			have, revision, ok := s.Flag(f.item.Key())
			return ok && revision == f.revision && bytes.Equal(have.Record(), f.item.Record())
		})
	}
	steps := []uint64{d.GetTo()} // removals are applied at this revision
	for _, f := range changes.flags {
		steps = append(steps, f.revision)
	}
	for _, g := range changes.segments {
		steps = append(steps, g.revision)
	}
	for _, e := range changes.members {
		steps = append(steps, e.revision)
	}
	slices.Sort(steps)
	for _, at := range slices.Compact(steps) {
		c := evaluator.Changes{Revision: at, At: d.GetChangedAt(),
			Flags: itemsAtRevision(changes.flags, at), Segments: itemsAtRevision(changes.segments,
				at), Members: itemsAtRevision(changes.members, at)}
		if at == d.GetTo() {
			c.RemovedFlags, c.RemovedSegments = splitRemovals(d.GetRemovals())
			c.Owners = owners
			c.Origin = &evaluator.Origin{
				ScopeRevision: d.GetScopeRevision(), ClientRevision: d.GetClientRevision(), SegmentRevision: d.GetSegmentRevision(),
				WithoutOwners: !d.GetOwners(),
			}
		}
		// Two steps are needed because a snapshot ignores a put that leaves a record unchanged.
		s = s.With(removeUnchanged(s, c)).With(c)
	}
	return s
}

// removeUnchanged returns changes that remove the records that c would put with identical content. Such a record was deleted and recreated
// between two frames, and would otherwise keep its old revision.
func removeUnchanged(s *evaluator.Snapshot, c evaluator.Changes) evaluator.Changes {
	out := evaluator.Changes{Revision: c.Revision, At: c.At}
	for _, f := range c.Flags {
		if have, revision, ok := s.Flag(f.Key()); ok && revision < c.Revision && bytes.Equal(have.Record(), f.Record()) {
			out.RemovedFlags = append(out.RemovedFlags, f.Key())
		}
	}
	for _, g := range c.Segments {
		if have, revision, ok := s.Segment(g.Key()); ok && revision < c.Revision && bytes.Equal(have.Record(), g.Record()) {
			out.RemovedSegments = append(out.RemovedSegments, g.Key())
		}
	}
	return out
}

func splitRemovals(list []*hoistv1.Removal) (flags, segments []string) {
	for _, r := range list {
		if r.GetKind() == hoistv1.RecordKind_RECORD_KIND_SEGMENT {
			segments = append(segments, r.GetKey())
		} else {
			flags = append(flags, r.GetKey())
		}
	}
	return flags, segments
}

// revised is a decoded record and the revision of its last change.
type revised[T any] struct {
	item     T
	revision uint64
}

func byRevision[T any](a, b revised[T]) int { return cmp.Compare(a.revision, b.revision) }

// itemsAtRevision returns the items that changed at revision. list must be sorted by revision.
func itemsAtRevision[T any](list []revised[T], revision uint64) []T {
	at, _ := slices.BinarySearchFunc(list, revised[T]{revision: revision}, byRevision)
	var out []T
	for ; at < len(list) && list[at].revision == revision; at++ {
		out = append(out, list[at].item)
	}
	return out
}
