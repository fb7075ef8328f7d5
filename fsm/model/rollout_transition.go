package model

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// TransitionContext is the context of a transition: the time, the actor, and any freeze or budget burn. It derives from one log entry and
// the preceding state, so it is the same on every server.
type TransitionContext struct {
	Now         int64   // leader time, unix ms
	Version     int     // state version, which selects the rules
	Actor       Actor   // who requested the transition
	Frozen      *Frozen // the freeze that covers the flag, or nil
	FrozenSince int64   // when a freeze stopped the timers of the flag's rollouts; 0 if they run
	Burn        *Burn   // status of the environment's error budget, if it is burning
	IsForecast  bool    // a promote stands for the regular end of one step

	Facts        GateFacts // used only at a gate step
	RolloutRules           // used only by the actions that need it
}

// RolloutRules are the checks on a rollout that need access to the whole state.
type RolloutRules interface {
	// MayApprove reports whether an approver still has permission to approve.
	MayApprove(by Actor) bool
	// Fits checks that the plan can start on the current flag, and returns the stable variant.
	Fits(p *Plan) (stable string, err error)
	// Free returns an error if another override controls the rollout's part of the flag.
	Free(r *Rollout) error
	// Completable returns an error if the flag or rule that the candidate would be written to no longer exists.
	Completable(r *Rollout) error
}

// ActionRequest is an action requested by an operator or the controller.
type ActionRequest struct {
	Action RolloutAction
	Pause  Reason // the pause reason, for RolloutActionHold
	Rule   string // the controller's decision rule
	Reason string // human-readable reason
}

// Transition computes the next state of a rollout. It works on a copy, so a rejected action has no effect, and the caller stores the
// result.
//
// BeginTransition or BeginRollout creates the transition, Make executes the action, and Noted returns the event for the rollout's history.
type Transition struct {
	Old       *Rollout // nil for a new rollout
	Rollout   *Rollout // private copy of Old
	Event     Event    // the event to record
	Earlier   []Event  // events to record before Event
	Completes bool     // the candidate must be written into the flag's definition

	context TransitionContext
}

// BeginTransition prepares a transition of an existing rollout. Make executes the action.
func BeginTransition(in TransitionContext, c ActionRequest, old *Rollout) *Transition {
	r := *old
	r.Runs = cloneRuns(old.Runs)
	if in.Version >= stateversion.Waits {
		r.Waits = slices.Clone(old.waits())
		if old.Reason == ReasonNoData { // the step's timer runs while data is missing
			r.PausedAt = 0
		}
	}
	return &Transition{
		context: in,
		Old:     old,
		Rollout: &r,
		Event:   Event{Kind: string(c.Action), Action: c.Action, Rule: c.Rule, Why: c.Reason},
	}
}

// BeginRollout starts a new rollout, which the caller has initialised. If atOnce is not empty, the candidate is known to be good, and the
// rollout completes immediately with atOnce as the reason.
func BeginRollout(in TransitionContext, r *Rollout, atOnce string) (*Transition, error) {
	r.Attempt = 1
	m := &Transition{context: in, Rollout: r, Event: Event{Action: RolloutActionStart, Kind: EventStep, Why: atOnce}}
	if atOnce == "" {
		m.restart()
		return m, nil
	}
	r.Phase = PhaseProgressing
	return m, m.complete()
}

// Execute executes the action, or returns why it is not allowed. The rules of state version 1 remain next to those guarded by
// allowsMultipleWaits, because old log entries are replayed.
func (t *Transition) Execute(c ActionRequest) error {
	switch c.Action {
	case RolloutActionAdvance:
		return t.advance(c)
	case RolloutActionPromote, RolloutActionSkip:
		return t.promote(c)
	case RolloutActionApprove:
		return t.approve(c)
	case RolloutActionPromoteFull:
		return t.promoteFull(c)
	case RolloutActionComplete:
		if t.Rollout.Step < len(t.Rollout.plan.steps)-1 {
			return t.Rollout.Illegal(c.Action, "its last step is not done")
		}
		if err := t.checkStepDone(c); err != nil {
			return err
		}
		return t.complete()
	case RolloutActionPause:
		if t.allowsMultipleWaits() {
			t.addWait(ReasonManual, c.Reason)
			return nil
		}
		t.pauseV1(ReasonManual)
	case RolloutActionHold:
		if c.Pause.Rank() < ReasonNoData.Rank() {
			return t.Rollout.illegalActionError(c.Action, textf("invalid pause reason %q", c.Pause))
		}
		if t.allowsMultipleWaits() {
			return t.pauseForEvidence(c)
		}
		if t.Rollout.Phase == PhasePaused && c.Pause.Rank() <= t.Rollout.Reason.Rank() {
			return t.Rollout.Illegal(c.Action, "it is paused for that already, or for a more serious reason")
		}
		t.pauseV1(c.Pause)
	case RolloutActionContinue:
		if t.allowsMultipleWaits() {
			t.endNoDataWait()
			return nil
		}
		t.resumeV1()
	case RolloutActionResume:
		if t.allowsMultipleWaits() {
			t.resume()
			return nil
		}
		t.resumeV1()
	case RolloutActionAbort:
		t.stop(PhaseAborted, RunCancelled, c.Reason)
		t.Event.Kind = EventAborted
	case RolloutActionRollback:
		t.stop(PhaseRolledBack, RunCancelled, c.Reason)
		t.Event.Kind = EventRolledBack
	case RolloutActionSupersede:
		t.stop(PhaseSuperseded, RunCancelled, c.Reason)
		t.Event.Kind = EventSuperseded
	case RolloutActionDismiss:
		t.DropPreview()
		t.Event.Kind = EventDismissed
	case RolloutActionHidden:
		t.addWait(ReasonUnseen, c.Reason)
	case RolloutActionSeen:
		t.endUnreachableWait()
	case RolloutActionStall:
		t.Rollout.Stalled, t.Event.Kind = true, EventStalled
	case RolloutActionWarn:
		t.Event.Kind = EventWarning
	case RolloutActionAlarm:
		t.Event.Kind = EventAlarm
	case RolloutActionRetry:
		return t.retry()
	}
	return nil
}

// cloneRuns copies the runs with their metric states, which a transition modifies.
func cloneRuns(runs []Run) []Run {
	out := slices.Clone(runs)
	for i := range out {
		out[i].Metrics = slices.Clone(out[i].Metrics)
	}
	return out
}

// DropPreview removes the candidate from the preview audience.
func (t *Transition) DropPreview() { t.Rollout.Previewed, t.Rollout.Rings = false, nil }

// advance enters the next step for the controller, provided that checkStepDone passes.
func (t *Transition) advance(c ActionRequest) error {
	if t.Rollout.Step >= len(t.Rollout.plan.steps)-1 {
		return t.Rollout.Illegal(c.Action, "it is the last step; after it the rollout completes")
	}
	if err := t.checkStepDone(c); err != nil {
		return err
	}
	t.enterStep(t.Rollout.Step + 1)
	return nil
}

// checkStepDone returns an error if the step is unfinished, or if a wait has elapsed without enough successful measurements.
func (t *Transition) checkStepDone(c ActionRequest) error {
	if !t.Rollout.StepDone(t.context.Now) && !t.Rollout.CanPromoteEarly() {
		return t.Rollout.Illegal(c.Action, "the step is not done")
	}
	// Evaluate the gates again: their inputs may have changed without changing this rollout's revision.
	if gates := EvaluateGates(t.Rollout, t.context.Facts, nil); !gates.Open() {
		return t.Rollout.Illegal(c.Action, gates.String())
	}
	if s := t.Rollout.Current(); s != nil && s.Hold != nil {
		if missing := t.Rollout.EvidenceMissing(); len(missing) > 0 {
			return t.Rollout.illegalActionError(c.Action, textf("%v has not succeeded since the last raise", missing))
		}
		if withErrors := t.Rollout.MetricsWithErrors(); t.allowsMultipleWaits() && len(withErrors) > 0 {
			return t.Rollout.illegalActionError(c.Action, textf("%v had more errors than successes", withErrors))
		}
	}
	return nil
}

// goToStep enters a step, or completes the rollout if the step is past the last one.
func (t *Transition) goToStep(step int) error {
	t.releaseWaits()
	t.Rollout.Reason, t.Rollout.PausedAt = "", 0
	if step >= len(t.Rollout.plan.steps) {
		return t.complete()
	}
	t.enterStep(step)
	return nil
}

// promote ends the current step at an operator's request. RolloutActionSkip also omits the next step.
func (t *Transition) promote(c ActionRequest) error {
	by := t.context.Actor
	if run := t.Rollout.openRun(RunInline); run != nil {
		run.end(t.context.Now, RunOverridden)
		run.By, t.Event.Override = &by, true
	}
	if t.Rollout.Reason.Evidence() {
		t.overrideFailedRuns(by)
		if t.allowsMultipleWaits() {
			t.overrideRunsWithErrors()
		}
	}
	if t.Rollout.PromoteShortensHold() || len(t.Rollout.Gates) > 0 || c.Action == RolloutActionSkip {
		t.Event.Override = true
	}
	if c.Action == RolloutActionSkip { // omit the next step
		return t.goToStep(t.Rollout.Step + 2)
	}
	if t.context.IsForecast {
		return t.goToStep(t.Rollout.Step + 1)
	}
	return t.goToStep(t.Rollout.StepAfterPromote())
}

// overrideFailedRuns marks the runs that paused the rollout as overridden, so that new runs start.
func (t *Transition) overrideFailedRuns(by Actor) {
	t.Event.Override = true
	for i := range t.Rollout.Runs {
		run := &t.Rollout.Runs[i]
		if run.Attempt == t.Rollout.Attempt && run.Phase.severity() >= RunInconclusive.severity() {
			run.Phase, run.By = RunOverridden, &by
		}
	}
}

// approve records an approval. Approvers must be distinct, have the permission, and not have started or retried the rollout.
func (t *Transition) approve(c ActionRequest) error {
	by := t.context.Actor
	same := func(a Actor) bool { return SameApproverIn(t.context.Version, a, by) }
	retried := func(e Event) bool {
		return e.Action == RolloutActionRetry && e.Attempt == t.Rollout.Attempt && same(e.Actor)
	}
	if same(t.Rollout.By) || t.Rollout.RetriedBy != (Actor{}) && same(t.Rollout.RetriedBy) ||
		slices.ContainsFunc(t.Rollout.events, retried) {
		return withDetail(&Error{Kind: KindDenied},
			"you cannot approve a rollout that you started; ask another approver, or promote it, which is recorded as a promotion")
	}
	// Earlier approvers may have lost the permission.
	t.Rollout.Approvals = slices.DeleteFunc(slices.Clone(t.Rollout.Approvals), func(a Actor) bool { return !t.context.MayApprove(a) })
	if slices.ContainsFunc(t.Rollout.Approvals, same) {
		return t.Rollout.Illegal(c.Action, "you have approved it already")
	}
	t.Rollout.Approvals = append(t.Rollout.Approvals, by)
	t.Event.Kind = EventApproved
	if len(t.Rollout.Gates) > 0 {
		return t.approveGates()
	}
	if len(t.Rollout.Approvals) < t.Rollout.Current().Approval.Needed() {
		return nil
	}
	if len(t.Rollout.Waits) > 0 { // the step is done, but other pause reasons remain
		t.syncPhase()
		return nil
	}
	return t.goToStep(t.Rollout.Step + 1)
}

// promoteFull completes at once, whatever was still planned, and is recorded as an override.
func (t *Transition) promoteFull(c ActionRequest) error {
	by := t.context.Actor
	if !t.Rollout.Phase.Live() { // the flag may have been killed or recreated since the rollout ended
		if _, err := t.context.Fits(t.Rollout.plan.plan); err != nil {
			return err
		}
		if err := t.context.Free(t.Rollout); err != nil { // its preview may still control that part of the flag
			return err
		}
	}
	t.Event.Override = true
	for i := range t.Rollout.Runs {
		if run := &t.Rollout.Runs[i]; run.Phase.isOpen() {
			run.end(t.context.Now, RunOverridden)
			run.By = &by
		}
	}
	return t.complete()
}

// complete ends the rollout. In the same log entry, the caller writes the candidate into the flag's definition and removes the override.
func (t *Transition) complete() error {
	if err := t.context.Completable(t.Rollout); err != nil {
		return err
	}
	for i := range t.Rollout.Runs {
		if run := &t.Rollout.Runs[i]; run.Phase.isOpen() {
			run.finish(t.context.Now)
		}
	}
	// Record two events: the step to 100%, then the completion.
	last := t.PendingEvent()
	last.Kind, last.Weight, last.Phase = EventStep, All, PhaseProgressing
	t.Earlier = append(t.Earlier, last)
	t.Rollout.Phase, t.Rollout.Reason, t.Rollout.Waits, t.Rollout.PausedAt, t.Rollout.HoldEnd, t.Rollout.EndedAt =
		PhaseCompleted, "", nil, 0, 0, t.context.Now
	t.Rollout.Step, t.Rollout.Weight, t.Rollout.Rings, t.Rollout.Previewed, t.Rollout.Cause = len(t.Rollout.plan.steps), All, nil, false, ""
	t.Rollout.Gates, t.Event.Kind, t.Completes = nil, EventCompleted, true
	return nil
}

// stop ends the rollout without completing it. The flag's definition, which is the last known good state, takes effect again.
func (t *Transition) stop(phase Phase, runs RunPhase, cause string) {
	for i := range t.Rollout.Runs {
		if run := &t.Rollout.Runs[i]; run.Phase.isOpen() {
			run.end(t.context.Now, runs)
		}
	}
	// A blue-green plan may keep serving the candidate to its preview audience, unless another rollout supersedes it.
	keep := t.Rollout.plan.plan.KeepsPreview() && slices.Contains(t.Rollout.Rings, RingPreview) && phase != PhaseSuperseded
	t.Rollout.Phase, t.Rollout.Reason, t.Rollout.Waits, t.Rollout.PausedAt, t.Rollout.HoldEnd, t.Rollout.EndedAt =
		phase, "", nil, 0, 0, t.context.Now
	t.Rollout.Weight, t.Rollout.Rings, t.Rollout.Previewed, t.Rollout.Cause, t.Rollout.Gates = 0, nil, keep, cause, nil
	if keep {
		t.Rollout.Rings = []string{RingPreview}
	}
}

// retry starts a new attempt at step 0. It keeps the salt, so the same users come first, unless the plan sets resalt.
func (t *Transition) retry() error {
	stable, err := t.context.Fits(t.Rollout.plan.plan)
	if err != nil {
		return err
	}
	if err := t.context.Free(t.Rollout); err != nil {
		return err
	}
	// The stable variant may have changed since the rollout started.
	t.Rollout.Stable = stable
	t.Rollout.Attempt++
	t.Rollout.Series, t.Rollout.References, t.Rollout.Floor = nil, nil, 0
	if t.context.Version >= stateversion.RetriedBy {
		t.Rollout.RetriedBy = t.context.Actor
	}
	t.restart()
	return nil
}

// PendingEvent returns the event for the transition so far. The caller adds the actor, time and revision.
func (t *Transition) PendingEvent() Event {
	e, r := t.Event, t.Rollout
	e.Attempt, e.Step, e.Weight, e.Phase, e.Pause = r.Attempt, r.Step, r.Weight, r.Phase, r.Reason
	if e.Added == e.Pause {
		e.Added = ""
	}
	if t.Old != nil {
		e.From = t.Old.Step
		e.Previous, e.Evidence = newPreviousState(t.Old, &t.context), evidenceOf(t.Old)
	}
	return e
}

// restart sets an attempt to its first step.
func (t *Transition) restart() {
	t.Rollout.Cause, t.Rollout.Reason, t.Rollout.Stalled, t.Rollout.Previewed, t.Rollout.EndedAt, t.Rollout.PausedAt =
		"", "", false, false, 0, 0
	t.Rollout.Weight = t.Rollout.MinWeight()
	t.Rollout.Rings, t.Rollout.Phase, t.Rollout.RaisedAt, t.Rollout.Waits = nil, PhaseProgressing, 0, nil
	t.Rollout.resetCounts()
	t.enterStep(0)
}
