package operations

import (
	"cmp"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/coverage"
)

// This file shows readers and editors whether the approvals of a request still cover its effect. The leader enforces that.

// effect returns the effect of the request, or nil unless the view has the request as it is now and its effects are compared.
func (v *ChangeView) effect() *coverage.Effect {
	if c, ok := v.Environment.Change(v.Change.ID); v.current == nil && ok && c.Shown != nil && c.Revision == v.Change.Revision &&
		!v.receipt.GetReplayed() {
		v.current = coverage.Of(v.State, v.Environment, v.Change, cmp.Or(v.listedAt, time.Now()))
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
