package operations

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/impact"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// writeCheck is the method Review or Written of an impact.Checker.
type writeCheck func(context.Context, *fsm.State, impact.Write) problem.List

const (
	// maxFlagWarnings limits the warnings of one kind, because REST returns each in a header.
	maxFlagWarnings = 10
	// maxTargetingChecks is the number of items above which the definitions of a write are not decoded for warnings.
	maxTargetingChecks = 1000

	moreUniformFlags = "%d more flags serve one variant to all users"
)

// withFlagWarnings returns a check that first reports how the write interacts with kills, and targeting that has no effect.
func withFlagWarnings(check writeCheck) writeCheck {
	return func(ctx context.Context, state *fsm.State, w impact.Write) problem.List {
		var kills, targeting problem.List
		nodes := fsm.EffectBetween(w.Before, w.After).WrittenNodes()
		for _, node := range nodes {
			key, isFlag := strings.CutPrefix(node, string(model.ObjectFlag)+"/")
			if !isFlag {
				continue
			}
			kills = append(kills, killWarnings(w.Before, w.After, key)...)
			if len(nodes) <= maxTargetingChecks {
				targeting = append(targeting, targetingWarning(w.Before, w.After, key)...)
				targeting = append(targeting, fullSplitWarning(w.Before, w.After, key)...)
				targeting = append(targeting, flagClauseWarnings(w.Before, w.After, key)...)
				targeting = append(targeting, lostLaunchWarning(w.Before, w.After, key, w.StartTime)...)
			}
		}
		return slices.Concat(kills.Limit(maxFlagWarnings, "%d more warnings about killed flags"),
			targeting.Limit(maxFlagWarnings, moreUniformFlags), check(ctx, state, w))
	}
}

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
func (wr *writer) clientWarnings(ctx context.Context, w *checkedWrite) problem.List {
	if !w.receipt.GetChanged() {
		return nil
	}
	if w.before == nil {
		return w.urgentWarnings
	}
	check := withFlagWarnings(wr.checker.Written)
	if w.simulated != nil {
		check = withFlagWarnings(wr.checker.Review)
	}
	before, existed := w.environmentBefore()
	after, exists := w.environmentIn(w.after)
	if !existed || !exists {
		return nil
	}
	c, ok := w.changeRequest(after, w.receipt)
	intent := writeIntent{
		isFromFiles: w.request.isFromFiles || ok && c.Files,
		isReviewed:  w.restores || ok && c.Kind == fsm.ChangeEdit && w.target.Key == c.ID,
	}
	if ok && isPending(c) {
		return slices.Concat(duplicateWarnings(after, c, w.receipt), wr.shipWarnings(w.after, after, c),
			markInformational(w.preview.of(w.after, after, c).warnings(ctx, check, w.after), after, intent))
	}
	authors := []model.Actor{w.request.Caller.Actor}
	var shipped problem.List
	if ok {
		if authors = c.Authors(); c.Executed > 0 && c.Executed == c.Revision { // this write applied it
			shipped = wr.shipWarnings(w.after, after, c)
		}
	}
	found := check(ctx, w.after, impact.Write{Before: before, After: after, Revision: w.receipt.GetRevision(), Authors: authors})
	return append(shipped, markInformational(found, after, intent)...)
}

// duplicateWarnings names an open change request with the same diff as the one that the write opened, as a repeated job leaves it.
// Requests for different times are no duplicates.
func duplicateWarnings(env *fsm.Environment, opened *fsm.Change, receipt *hoistv1.Receipt) problem.List {
	if opened.Created != receipt.GetRevision() || opened.Kind != fsm.ChangeEdit || opened.Oversized() {
		return nil
	}
	for _, c := range env.Changes() {
		if c.ID != opened.ID && isPending(c) && !c.Oversized() && reflect.DeepEqual(c.Commands(), opened.Commands()) &&
			(c.StartTime() == opened.StartTime() || c.StartTime() == 0 || opened.StartTime() == 0) {
			warning := problem.New(problem.Duplicate, "the open change request %s has the same diff", c.ID)
			return problem.List{warning.About(model.ObjectChange, c.ID).WithRemedy("cancel one of them")}
		}
	}
	return nil
}

// isPending reports whether a change request or promotion has content that can still be applied.
func isPending(c *fsm.Change) bool { return c.Open() && c.Kind != fsm.ChangeReview }

// Review returns the effect of a change request or promotion, and the warnings that applying it would cause now.
func (changes Changes) Review(ctx context.Context, v *ChangeView) (_ *hoistv1.Effect, warnings problem.List) {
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
	warnings = append(preview.driftWarnings(maxReviewedDrift), warnings...)
	return preview.effect(effect.Options{}), slices.Concat(preview.failureWarnings(), warnings, changes.shipWarnings(state, env, c),
		markInformational(preview.warnings(ctx, withFlagWarnings(changes.checker.Review), state), env, writeIntent{isFromFiles: c.Files}),
		undoneWriteWarnings(state, env, c, false).Limit(maxReviewedDrift, moreUndoneWrites))
}

// warnings checks a pending request against clients.
func (p *changePreview) warnings(ctx context.Context, check writeCheck, state *fsm.State) problem.List {
	if p.change.Oversized() {
		return problem.List{
			problem.New(problem.PartialData, "the change request is too large to check against clients before it is applied"),
		}
	}
	if p.after == nil {
		return nil
	}
	warnings := impact.WithoutFindings(check(ctx, state, impact.Write{
		Before:    p.before,
		After:     p.after,
		Revision:  state.Index() + 1,
		Authors:   p.change.Authors(),
		StartTime: p.change.StartTime(),
	}), p.change)
	if before, after, ok := plannedStart(state, p.before, p.change); ok {
		warnings = withTargetingAtStart(warnings, before, after, p.change)
		ofValues := replacedValueWarnings(after, p.change)
		if len(ofValues) > 0 && state.CertainConflict(p.before, p.change) == nil {
			warnings = append(warnings, ofValues...)
		}
	}
	return append(applyWarnings(ctx, state, p.before, p.change), warnings...)
}
