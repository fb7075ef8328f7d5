package warnings

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/leader/coverage"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file names the requests that lose their approvals or are weakened after a write. It decides nothing: it runs the controller's
// checks on a copy of the state, and reports the events that they record.

// The events that a write or the controller adds to another request.
const (
	eventReset  fsm.ChangeAction = "reset-approvals"
	eventWeaken fsm.ChangeAction = "weaken"
)

// outdatedWarnings names those requests for a write or a dry run. The caller of a kill does not wait for that.
func (*Checker) outdatedWarnings(ctx context.Context, w *Write) problem.List {
	env, ok := w.readableEnvironment()
	if !ok || !w.Receipt.GetChanged() || w.kills {
		return nil
	}
	f := recheckForecast{before: w.Before, after: w.After, revision: w.Receipt.GetRevision(), subject: "this write", wait: EffectWait}
	f.env, ok = w.environmentIn(w.Before)
	if !ok {
		return nil
	}
	if w.IsUrgent {
		f.wait = UrgentEffectWait
	}
	scheduled := env.ScheduledChanges()
	f.unreached = map[string]bool{}
	for _, c := range scheduled {
		f.unreached[c.ID] = true
	}
	for _, c := range w.reachedChanges(env, scheduled) {
		delete(f.unreached, c.ID)
	}
	return f.warnings(ctx)
}

// applyWarnings names those requests for the apply of an approved request. Before its approval they are not known, because they depend on
// who approves it.
func applyWarnings(ctx context.Context, state *fsm.State, env *fsm.Environment, c *fsm.Change) problem.List {
	if c.Status != fsm.ChangeApproved ||
		!slices.ContainsFunc(env.WatchedChanges(), func(other *fsm.Change) bool { return other.ID != c.ID }) {
		return nil
	}
	apply := fsm.TransitionChange{Scope: model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, ID: c.ID, Action: fsm.ChangeActionApply}
	after, receipt, err := changecheck.SimulateAction(ctx, state, apply, time.Now())
	if err != nil {
		return nil // its blockers report why
	}
	f := recheckForecast{
		before:   state,
		after:    after,
		env:      env,
		revision: receipt.Revision,
		subject:  "applying this request",
		wait:     EffectWait,
	}
	if applied, ok := after.Environment(env.Tenant(), env.Key()); ok {
		f.unreached = unreachedByRequest(after, applied, applied.EffectAt(receipt.Revision), c)
	}
	return f.warnings(ctx)
}

// unreachedByRequest returns the IDs of the scheduled requests that the write of the request c cannot affect. env is the result of that
// write.
func unreachedByRequest(state *fsm.State, env *fsm.Environment, write *fsm.WriteEffect, c *fsm.Change) map[string]bool {
	scheduled := env.ScheduledChanges()
	if len(scheduled) == 0 || !isPlainRequest(c) {
		return nil
	}
	reached, unreached := effect.ReachedRequests(state, write), map[string]bool{}
	for _, other := range scheduled {
		unreached[other.ID] = !reached[other.ID] && !state.Stale(env, other)
	}
	return unreached
}

// emptiedStepWarnings names the planned steps that would lose their effect if a request that awaits approval were applied now. after is
// the request's preview.
func emptiedStepWarnings(ctx context.Context, state *fsm.State, before, after *fsm.Environment, c *fsm.Change) (warnings problem.List) {
	if c.Status != fsm.ChangePending || c.StartTime() != 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, EffectWait)
	defer cancel()
	unreached := unreachedByRequest(state, after, fsm.EffectBetween(before, after), c)
	state, now := state.SharingForks(), time.Now()
	for _, other := range after.ScheduledChanges() {
		if unreached[other.ID] {
			continue
		}
		if ctx.Err() != nil {
			return append(
				warnings,
				problem.New(problem.PartialData, "not all scheduled requests were checked, so some may lose their effect"),
			)
		}
		planned := coverage.Of(state, after, other, now)
		if other.Notice == "" && planned.Inputs() != state.EffectInputs(before, other) && planned.HasLostEffect() {
			warnings = append(
				warnings,
				problem.New(problem.Weakened, "once this request is applied, %s no longer changes what any user gets",
					changereview.Name(other)).About(model.ObjectChange, other.ID),
			)
		}
	}
	for _, x := range after.SchedulesAffectedSince(before) {
		if notice := after.ScheduleNotice(x); notice != "" && before.ScheduleNotice(x) == "" {
			warnings = append(warnings, problem.New(problem.Weakened, "applying this request changes the effect of schedule %s: %s",
				x.Schedule.ID, notice).About(objectSchedule, x.Schedule.ID))
		}
	}
	return warnings
}

// recheckForecast is a write whose consequences for other requests are reported.
type recheckForecast struct {
	before, after *fsm.State
	env           *fsm.Environment // before the write
	revision      uint64
	subject       string // names the write in a sentence
	wait          time.Duration
	unreached     map[string]bool // IDs of the requests that no reference connects with the write
}

func (f recheckForecast) warnings(ctx context.Context) (warnings problem.List) {
	ctx, cancel := context.WithTimeout(ctx, f.wait)
	defer cancel()
	selects := func(c *fsm.Change) bool { return !f.unreached[c.ID] }
	scope := model.Scope{Tenant: f.env.Tenant(), Environment: f.env.Key()}
	env, err := changecheck.AfterRechecks(ctx, f.before, f.after, scope, selects, time.Now())
	for _, c := range slices.Backward(env.Changes()) {
		if c.Open() && c.Revision >= f.revision {
			warnings = append(warnings, f.warningAbout(env, c)...)
		}
	}
	if err != nil && slices.ContainsFunc(env.WatchedChanges(), selects) {
		warnings = append(warnings, problem.New(problem.PartialData, "not all open requests were checked, so more may need approval again").
			WithCommand("to see their status", "hoist change list --open"))
	}
	return warnings
}

// warningAbout words the last event of a request, unless an earlier write has caused it.
func (f recheckForecast) warningAbout(env *fsm.Environment, c *fsm.Change) problem.List {
	old, existed := f.env.Change(c.ID)
	if !existed {
		return nil
	}
	event, earlier := c.Events[len(c.Events)-1], coverage.Of(f.before, f.env, old, time.Now())
	name := changereview.Name(c) + " by " + cmp.Or(c.Author.ID, c.Author.Email, c.Author.Kind)
	stillRuns := c.Status == fsm.ChangeApproved || c.Status == fsm.ChangeScheduled // the policy requires no approval
	switch {
	case event.Action == eventWeaken && event.Comment == c.Notice:
		if c.Notice != old.Notice && !changereview.HasConflict(f.after, env, c.ID) { // a conflict has its own warning
			return problem.List{problem.New(problem.Weakened, "%s changes the effect of %s: %s", f.subject, name, c.Notice).
				About(model.ObjectChange, c.ID)}
		}
	case event.Action == eventWeaken:
		if known := earlier.Weakening(); known == nil || known.Rows != c.Shown.Weakened {
			warning := problem.New(problem.Weakened, "%s changes the effect of %s: %s", f.subject, name, event.Comment)
			return problem.List{warning.About(model.ObjectChange, c.ID)}
		}
	case event.Action == eventReset && !stillRuns && earlier.Uncovered() == "":
		warning := problem.New(problem.OpenRequest, "%s changes the effect of %s, which must then be approved again", f.subject, name)
		return problem.List{warning.About(model.ObjectChange, c.ID)}
	}
	return nil
}
