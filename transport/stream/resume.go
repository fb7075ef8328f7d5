package stream

import (
	"context"
	"math"
	"time"

	"github.com/hoistflags/hoist/evaluator"
)

// HeadRevision is the revision with which a subscriber requests nothing but a Reset frame, to learn the cluster's newest revision.
const HeadRevision = math.MaxUint64

// Change identifies one change of an environment across histories; see evaluator.Snapshot.LastChangeAt.
type Change struct {
	Epoch     string
	Revision  uint64
	ChangedAt int64
}

// resumption is how a stream begins.
type resumption struct {
	from  Position // zero if the stream starts with a snapshot
	reset bool     // the subscriber's state is not known to be from this node's history, and must be replaced even if it is ahead
	head  uint64   // the cluster's newest revision, if the subscriber is ahead of it
}

// resume decides whether a subscriber's state can be continued with differences. It fails with ErrBehind if the subscriber may be
// ahead only because this node lags.
func (h *Hub) resume(ctx context.Context, p feedKey, live *evaluator.Live, r Request) (resumption, error) {
	epoch := r.At.Epoch
	if r.LastChange != nil {
		epoch = r.LastChange.Epoch
		if r.Filtered != nil {
			r.LastChange = &Change{epoch, r.LastChange.Revision, leaderTime(r.LastChange.ChangedAt)}
		}
	}
	if epoch != live.Snapshot().Epoch() {
		return resumption{}, nil // revisions of another epoch mean nothing here
	}
	head, err := h.awaitRevision(ctx, p, r.At.Revision)
	switch {
	case err != nil:
		return resumption{}, err
	case head < r.At.Revision:
		return resumption{reset: true, head: head}, nil
	case r.LastChange != nil && !h.inHistory(p.tenant, live.Snapshot(), *r.LastChange, r.At.Revision):
		return resumption{reset: true}, nil
	case r.At.Epoch != epoch:
		return resumption{}, nil // the subscriber requests a snapshot
	case r.mayHoldOtherScope():
		return resumption{}, nil
	}
	return resumption{from: r.At}, nil
}

// awaitRevision waits until this node has applied a revision, and returns it. If the cluster confirms that the revision does not
// exist, awaitRevision returns the cluster's newest revision instead.
func (h *Hub) awaitRevision(ctx context.Context, p feedKey, revision uint64) (uint64, error) {
	if h.cfg.Applied(p.tenant, p.environment) >= revision {
		return revision, nil
	}
	bounded, cancel := context.WithTimeout(ctx, behindWait)
	defer cancel()
	await := func(limit time.Duration) bool {
		ctx, cancel := context.WithTimeout(bounded, limit)
		defer cancel()
		return h.cfg.Await(ctx, p.tenant, p.environment, revision) == nil
	}
	if revision != HeadRevision && await(lagWait) {
		return revision, nil
	}
	if h.cfg.Head != nil {
		// An error proves nothing: without a leader, this node may simply lag.
		if head, err := h.cfg.Head(bounded, p.tenant, p.environment); err == nil && head < revision {
			return head, nil
		}
	}
	if await(behindWait) {
		return revision, nil
	}
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	return 0, ErrBehind
}

// inHistory reports whether last was the environment's most recent change at a revision, in the history of s.
func (h *Hub) inHistory(tenant string, s *evaluator.Snapshot, last Change, revision uint64) bool {
	if changed, changedAt, ok := s.LastChangeAt(revision); ok {
		return changed == last.Revision && changedAt == last.ChangedAt
	}
	// The snapshot does not remember, typically after a restart. The change must be in the log, and no other change may lie between it
	// and the subscriber's revision.
	if !h.isLogged(tenant, last) {
		return false
	}
	sinceChange, ok := s.Since(last.Revision)
	if !ok || last.Revision == revision {
		return ok
	}
	sinceRevision, ok := s.Since(revision)
	return ok && size(sinceChange) == size(sinceRevision)
}

func (h *Hub) isLogged(tenant string, c Change) bool {
	if h.cfg.LoggedFor != nil {
		return h.cfg.LoggedFor(tenant, c.Revision, c.ChangedAt)
	}
	return h.cfg.Logged != nil && h.cfg.Logged(c.Revision, c.ChangedAt)
}

// size returns the number of records and removals in a difference.
func size(d evaluator.Difference) int {
	return len(d.Flags) + len(d.Segments) + len(d.RemovedFlags) + len(d.RemovedSegments)
}
