package operations

import (
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/coverage"
)

// This file shows readers and editors whether the approvals of a request still cover its effect. The leader enforces that.

// effect returns the effect of the request, or nil unless the view has the request as it is now and its effects are compared.
func (v *ChangeView) effect() *coverage.Effect {
	if c, ok := v.Environment.Change(v.Change.ID); v.current == nil && ok && c.Shown != nil && c.Revision == v.Change.Revision &&
		!v.receipt.GetReplayed() {
		v.current = coverage.Of(v.State, v.Environment, v.Change, time.Now())
	}
	return v.current
}

// ReviewHash returns the hash with which a reader approves the diff and the effect that the view has.
func (v *ChangeView) ReviewHash() string {
	if e := v.effect(); e != nil {
		return e.ReviewHash()
	}
	return v.Change.Hash
}

// uncoveredBlocker returns the blocker of a request whose effect has grown, until the controller has cleared its approvals. It returns nil
// for any other request.
func (v *ChangeView) uncoveredBlocker() *model.Error {
	e := v.effect()
	if e == nil || v.Change.Required == 0 || !e.MayBeUncovered() || e.Uncovered() == "" {
		return nil
	}
	blocker := &model.Error{Kind: model.KindState, Detail: e.Uncovered() + "; it needs approval again"}
	if v.Change.Kind == fsm.ChangePromotion {
		blocker.Kind = model.KindStale
	}
	return blocker
}

// HasUncoveredApprovals reports whether the request is about to lose its approvals.
func (v *ChangeView) HasUncoveredApprovals() bool { return v.uncoveredBlocker() != nil }

// growthCheck finds out what a write does to the effects of the open requests that it concerns.
type growthCheck struct {
	stateBefore, stateAfter *fsm.State
	before, after           *fsm.Environment // before is nil if the caller must not wait for a comparison
	deadline                time.Time
}

// of reports whether the write makes the effect of a request grow, and whether the request loses approvals. After the deadline it assumes
// only the first.
func (g growthCheck) of(id string) (grows, losesApprovals bool) {
	if g.before == nil {
		return false, false
	}
	c, ok := g.before.Change(id)
	now := time.Now()
	if !ok || now.After(g.deadline) {
		return ok, false
	}
	after := coverage.Of(g.stateAfter, g.after, c, now)
	if len(c.Approvals) > 0 {
		losesApprovals = after.Uncovered() != ""
		return losesApprovals, losesApprovals
	}
	return after.HasGrownSince(coverage.Of(g.stateBefore, g.before, c, now)), false
}
