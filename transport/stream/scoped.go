package stream

import "github.com/hoistflags/hoist/evaluator"

// A scoped subscriber follows a filtered evaluator.Live, with one feed per scope. Its positions look like those of the whole environment,
// so it can wait for the revision of a write and confirm it. An SDK may also start from a cache file that was written under another key.
// Three rules keep such a state from being continued with differences:
//
//   - A scoped subscriber gets a snapshot, unless it states that its flags were received with the same token.
//   - The leader times in scoped frames are shifted, so the last change of a scoped state is never in the history of an unscoped stream.
//   - A subscriber that sends no last change gets a snapshot if the environment has scoped keys.

// ScopedTime returns the changed_at of a scoped frame for a leader time. It is earlier, because the times that an edge remembers for
// coalesced changes are later than the true ones.
func ScopedTime(changedAt int64) int64 { return max(changedAt-1, 0) }

// leaderTime is the inverse of ScopedTime.
func leaderTime(scoped int64) int64 {
	if scoped == 0 {
		return 0 // the environment has never changed
	}
	return scoped + 1
}

// mayHoldOtherScope reports whether the subscriber's state may have other flags than this stream had at its position.
func (r Request) mayHoldOtherScope() bool {
	if r.Filtered == nil {
		return r.LastChange == nil && r.ScopedKeysExist
	}
	if !r.SameToken || r.LastChange == nil {
		return true
	}
	changed, _, ok := r.Filtered.Snapshot().LastChangeAt(r.At.Revision)
	return !ok || changed != r.LastChange.Revision // see evaluator.Live.Filter
}

// sendsOwners reports whether the frames for s carry the owners of flags.
func (f *feed) sendsOwners(s *evaluator.Snapshot) bool { return f.key.owners && s.HasOwners() }

// difference returns the changes after a revision that the feed's subscribers need.
func (f *feed) difference(s *evaluator.Snapshot, from uint64) (evaluator.Difference, bool) {
	if f.sendsOwners(s) {
		return s.SinceWithOwners(from)
	}
	return s.Since(from)
}

// view returns s as the feed's subscribers see it.
func (f *feed) view(s *evaluator.Snapshot) *view {
	v := newView(s, f.key.schemaVersion)
	v.scoped, v.owners = f.key.filtered != nil, f.sendsOwners(s)
	return v
}

// frameTime returns the changed_at of the view's frames.
func (v *view) frameTime() int64 {
	if v.scoped {
		return ScopedTime(v.ChangedAt())
	}
	return v.ChangedAt()
}
