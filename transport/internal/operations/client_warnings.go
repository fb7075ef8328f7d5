package operations

import (
	"context"
	"reflect"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
	"github.com/hoistflags/hoist/internal/effect"
	"github.com/hoistflags/hoist/internal/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/impact"
)

// checkedWrite collects what the checks against clients need, while a write passes through its stages. It does not keep the command, which
// may be large.
type checkedWrite struct {
	actor        model.Actor
	urgent       []string // the warnings of an urgent write, which is not checked against clients
	target       model.Target
	editedChange string     // ID of the change request that the write is added to
	before       *fsm.State // nil if the write is not checked
	simulated    *fsm.State // the result of a dry run
	preview      changePreview

	setsPolicy       bool
	isUrgent         bool // an emergency write, whose caller must not wait for any check
	changesOnlyItems bool // see the function of that name
}

// environmentBefore returns the environment of a checked write as it was when the command was built.
func (w *checkedWrite) environmentBefore() (*fsm.Environment, bool) {
	if w.before == nil {
		return nil, false
	}
	return w.before.Environment(w.target.Tenant, w.target.Environment)
}

// changeRequest returns the change request or promotion that the write opened or acted on.
func (w *checkedWrite) changeRequest(after *fsm.Environment, receipt *hoistv1.Receipt) (*fsm.Change, bool) {
	if w.editedChange != "" {
		return after.Change(w.editedChange)
	}
	if c, ok := after.Change(w.target.Key); ok && w.target.Object == model.ObjectChange {
		return c, true
	}
	return after.Opened(receipt.GetRevision())
}

// begin is called with the command of a write and the state that it was built from.
func (w *checkedWrite) begin(state *fsm.State, cmd fsm.Command, dryRun bool) {
	w.target, w.changesOnlyItems = fsm.TargetOf(cmd), changesOnlyItems(cmd)
	_, w.setsPolicy = cmd.(fsm.SetPolicy)
	_, draft := cmd.(fsm.OpenPromotion) // a promotion is checked when it is validated
	if w.isUrgent = priority.Of(state, cmd) == priority.Emergency; !w.isUrgent && (dryRun || !draft) {
		w.before = state
	} else if t := w.target; t.Object == model.ObjectFlag {
		if env, ok := state.Environment(t.Tenant, t.Environment); ok {
			w.urgent = impact.TeamWarning(state, env, w.actor, t.Object, t.Key)
		}
	}
}

// writeCheck is the method Review or Written of an impact.Checker.
type writeCheck func(context.Context, *fsm.State, impact.Write) []string

// yieldToDelivery delays the checks and the response of a very large write, for at most a twentieth of the caller's remaining time. They
// would compete for the CPU with the delivery of the write to subscribers, behind which any kill waits.
func yieldToDelivery(ctx context.Context, items int) {
	const largeWrite, perItem = 16_384, 5 * time.Microsecond
	if items < largeWrite {
		return
	}
	pause := time.Duration(items) * perItem
	if deadline, ok := ctx.Deadline(); ok {
		pause = min(pause, time.Until(deadline)/20)
	}
	select {
	case <-time.After(pause):
	case <-ctx.Done():
	}
}

// clientWarnings checks a successful write or dry run against what clients report. If the write leaves a change request or promotion open,
// the content of that is checked instead.
func (wr *writer) clientWarnings(ctx context.Context, w *checkedWrite, receipt *hoistv1.Receipt) []string {
	if receipt.GetReplayed() || !receipt.GetChanged() {
		return nil
	}
	if w.before == nil {
		return w.urgent
	}
	state, check := w.simulated, withKillWarnings(wr.checker.Review)
	if state == nil {
		state, check = wr.store.State(), withKillWarnings(wr.checker.Written)
	}
	before, existed := w.environmentBefore()
	after, exists := state.Environment(w.target.Tenant, w.target.Environment)
	if !existed || !exists {
		return nil
	}
	c, ok := w.changeRequest(after, receipt)
	if ok && isPending(c) {
		return slices.Concat(duplicateWarnings(after, c, receipt), wr.shipWarnings(state, after, c),
			w.preview.of(state, after, c).warnings(ctx, check, state))
	}
	authors := []model.Actor{w.actor}
	var shipped []string
	if ok {
		if authors = c.Authors(); c.Executed > 0 && c.Executed == c.Revision { // this write applied it
			shipped = wr.shipWarnings(state, after, c)
		}
	}
	return append(shipped,
		check(ctx, state, impact.Write{Before: before, After: after, Revision: receipt.GetRevision(), Authors: authors})...)
}

// duplicateWarnings names an open change request with the same diff as the one that the write opened, as a repeated job leaves it.
// Requests for different times are no duplicates.
func duplicateWarnings(env *fsm.Environment, opened *fsm.Change, receipt *hoistv1.Receipt) []string {
	if opened.Created != receipt.GetRevision() || opened.Kind != fsm.ChangeEdit || opened.Oversized() {
		return nil
	}
	for _, c := range env.Changes() {
		if c.ID != opened.ID && isPending(c) && !c.Oversized() && reflect.DeepEqual(c.Commands(), opened.Commands()) &&
			(c.StartTime() == opened.StartTime() || c.StartTime() == 0 || opened.StartTime() == 0) {
			return []string{"duplicate: the open change request " + c.ID + " has the same diff; cancel one of them"}
		}
	}
	return nil
}

// isPending reports whether a change request or promotion has content that can still be applied.
func isPending(c *fsm.Change) bool { return c.Open() && c.Kind != fsm.ChangeReview }

// Review returns the effect of a change request or promotion, and the warnings that applying it would cause now.
func (changes Changes) Review(ctx context.Context, v *ChangeView) (_ *hoistv1.Effect, warnings []string) {
	state, env, c := v.State, v.Environment, v.Change
	preview := new(changePreview).of(state, env, c)
	if !isPending(c) {
		return preview.effect(effect.Options{}), nil
	}
	if !c.Oversized() {
		apply := fsm.TransitionChange{
			Scope: model.Scope{Tenant: env.Tenant(), Environment: env.Key()},
			ID:    c.ID,
			Move:  fsm.ChangeActionApply,
		}
		warnings = append(undoWarnings(state.UndoRisksOf(apply)), scheduleNotesOf(state, apply).resumed...)
	}
	return preview.effect(effect.Options{}), slices.Concat(warnings, changes.shipWarnings(state, env, c),
		preview.warnings(ctx, withKillWarnings(changes.checker.Review), state))
}

// warnings checks a pending request against clients.
func (p *changePreview) warnings(ctx context.Context, check writeCheck, state *fsm.State) []string {
	if p.change.Oversized() {
		return []string{phrase.PartialData + "the change request is too large to check against clients before it is applied"}
	}
	if p.after == nil {
		return nil
	}
	return append(p.after.OutdatedChanges(state.Index()+1), impact.WithoutFindings(check(ctx, state, impact.Write{
		Before:   p.before,
		After:    p.after,
		Revision: state.Index() + 1,
		Authors:  p.change.Authors(),
	}), p.change)...)
}
