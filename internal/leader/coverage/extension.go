package coverage

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// IsFullyApproved reports whether the effect is complete, and its approvers were shown all of it. Unlike Uncovered, it excuses nothing.
func (e *Effect) IsFullyApproved() bool {
	if e.request.Shown == nil || len(e.request.Shown.Approved) == 0 {
		return false
	}
	_, complete := e.plan()
	return complete && e.exceedsApprovals() == ""
}

// CanRun reports whether nothing but a freeze blocks the request. Only then do the effects of other requests show its results.
func (e *Effect) CanRun() bool {
	blockers := e.state.Blockers(e.env, e.request, e.request.Author)
	return !slices.ContainsFunc(blockers, func(blocker *model.Error) bool { return blocker.Kind != model.KindFrozen })
}

// AddedSince returns the rows that the effect has gained since an earlier effect of the same request. It returns "" if there are none, if
// either effect is partial, or if the earlier effect was not fully approved.
func (e *Effect) AddedSince(earlier *Effect) string {
	plan, complete := e.plan()
	if !complete || !earlier.IsFullyApproved() {
		return ""
	}
	r, err := decodeRecord(earlier.request.Shown.Approved[0].Rows)
	if err != nil {
		return ""
	}
	l, now := r.newLists(), e.now.UnixMilli()
	earlierPlan, _ := earlier.plan()
	changedBefore, shownBefore := rowsOf(l, earlierPlan, true)
	changed, shown := rowsOf(l, plan, true)
	added := l.subtract(shown, shownBefore, now)
	added = append(added, l.subtract(changed, slices.Concat(changedBefore, added), now)...)
	text, err := l.encode(added, l.subtract(e.removals(l, plan), earlier.removals(l, earlierPlan), 0))
	if len(added) == 0 || err != nil || l.HasFailed {
		return ""
	}
	return text
}

// StaysWithin reports whether the effect is known to have no result that an earlier effect of the same request lacks.
func (e *Effect) StaysWithin(earlier *Effect) bool {
	c := e.compare(earlier.Rows())
	return c.isKnown && len(c.uncovered) == 0
}
