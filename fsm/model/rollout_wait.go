package model

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// Wait is one reason for which a rollout is paused. A rollout can have several, and each ends independently: a manual pause on resume,
// missing data when data arrives, and an approval when it is given.
type Wait struct {
	Reason Reason `json:"reason"`
	Since  int64  `json:"since"`
	By     Actor  `json:"by,omitzero"` // the operator who paused, or the controller
	Why    string `json:"why,omitempty"`
	Stop   uint64 `json:"stop,omitzero"` // revision of the stop, if the pause is a hold; since state version 13
}

// Waiting returns all reasons for which the rollout is paused, including that of the current step.
func (r *Rollout) Waiting() []Wait {
	if r.Phase != PhasePaused {
		return nil
	}
	out := slices.Clone(r.waits())
	switch reason := r.stepWait(); {
	case reason != "" && len(r.Gates) > 0:
		out = append(out, Wait{Reason: reason, Since: r.Since, Why: r.Gates.String()})
	case reason == ReasonHold:
		out = append(out, Wait{Reason: ReasonHold, Since: r.Since, Why: recordf("the step lasts until an operator promotes")})
	case reason == ReasonApproval:
		out = append(out, Wait{
			Reason: ReasonApproval,
			Since:  r.Since,
			Why:    recordf("%d of %d approvals are given", len(r.Approvals), r.Current().Approval.Needed()),
		})
	}
	return out
}

// waits returns the pause reasons that do not come from the current step. A rollout from state version 1 has at most one, whose actor is
// recovered from the events.
func (r *Rollout) waits() []Wait {
	if len(r.Waits) > 0 || r.Phase != PhasePaused || r.Reason == ReasonHold || r.Reason == ReasonApproval || r.Reason == ReasonGate {
		return r.Waits
	}
	w := Wait{Reason: r.Reason, Since: r.PausedAt}
	for _, e := range slices.Backward(r.events) {
		if e.Kind == EventPaused && e.Pause == r.Reason {
			w.By, w.Why = e.Actor, e.Why
			break
		}
	}
	return []Wait{w}
}

// WaitsFor reports whether reason is among the rollout's pause reasons.
func (r *Rollout) WaitsFor(reason Reason) bool {
	return r.Phase == PhasePaused &&
		(r.stepWait() == reason && reason != "" || slices.ContainsFunc(r.waits(), func(w Wait) bool { return w.Reason == reason }))
}

// stepWait returns the pause reason of the current step, or "" if the step waits for neither an operator nor a gate.
func (r *Rollout) stepWait() Reason {
	switch s := r.Current(); {
	case s == nil:
	case s.Hold != nil && s.Hold.Forever():
		return ReasonHold
	case s.Approval != nil && len(r.Approvals) < s.Approval.Needed():
		return ReasonApproval
	case s.Gates != nil:
		return r.Gates.pauseReason()
	}
	return ""
}

// MetricsWithoutData returns the metrics of open runs, except dry runs, whose latest measurement had no data.
func (r *Rollout) MetricsWithoutData() (names []string) {
	for _, run := range r.OpenRuns() {
		for i := range run.Metrics {
			if last := run.Metrics[i].Newest(); last != nil && !run.Metrics[i].DryRun && last.Verdict == VerdictNoData {
				names = append(names, run.Metrics[i].Name)
			}
		}
	}
	return names
}

// allowsMultipleWaits reports whether the state version allows several pause reasons at once.
func (t *Transition) allowsMultipleWaits() bool { return t.context.Version >= stateversion.Waits }

// resumable reports whether an operator can end the wait. ReasonUnseen ends only when a user can be served the candidate.
func (w Wait) resumable() bool { return w.Reason != ReasonUnseen }

// addWait adds or updates a pause reason. Each operator has a separate manual pause.
func (t *Transition) addWait(reason Reason, why string) {
	t.Event.Kind, t.Event.Added = EventPaused, reason
	w := Wait{Reason: reason, Since: t.context.Now, By: t.context.Actor, Why: why}
	t.Rollout.Waits = slices.DeleteFunc(t.Rollout.Waits, func(old Wait) bool {
		same := old.Reason == reason && (reason != ReasonManual || SameApprover(old.By, w.By))
		if same {
			w.Since = old.Since
		}
		return same
	})
	t.Rollout.Waits = append(t.Rollout.Waits, w)
	// the run without data has ended, and the new reason replaces its wait
	if reason != ReasonNoData && reason.Evidence() && len(t.Rollout.MetricsWithoutData()) == 0 {
		t.removeWait(ReasonNoData)
	}
	t.syncPhase()
}

func (t *Transition) removeWait(reason Reason) {
	t.Rollout.Waits = slices.DeleteFunc(t.Rollout.Waits, func(w Wait) bool { return w.Reason == reason })
}

// releaseWaits ends every resumable wait, except that the wait for data remains while a metric has none. If the action is not a resume, the
// event is marked as an override.
func (t *Transition) releaseWaits() {
	t.Event.Override = t.Event.Override || t.Event.Action != RolloutActionResume && len(t.Rollout.Waits) > 0
	lacksData := len(t.Rollout.MetricsWithoutData()) > 0
	t.Rollout.Waits = slices.DeleteFunc(t.Rollout.Waits, func(w Wait) bool {
		return w.resumable() && !(lacksData && w.Reason == ReasonNoData)
	})
}

// syncPhase derives the phase and reason from the waits, and stops or restarts the step's timer. The timer keeps running if missing data is
// the only reason: such gaps are brief, and the step cannot end without measurements anyway.
func (t *Transition) syncPhase() {
	r, now := t.Rollout, t.context.Now
	r.Reason = r.mostSeriousReason()
	switch hasOtherReason := r.Reason != "" && r.Reason != ReasonNoData; {
	case hasOtherReason && r.PausedAt == 0:
		r.PausedAt = now
		if since := t.context.FrozenSince; since > 0 { // a freeze had already stopped the timer
			r.PausedAt = max(since, r.ClockFrom)
		}
	case !hasOtherReason && r.PausedAt > 0:
		if r.HoldEnd > 0 {
			r.HoldEnd += now - r.PausedAt
		}
		r.ClockFrom, r.PausedAt = now, 0
	}
	switch s := r.Current(); {
	case r.Reason != "":
		r.Phase = PhasePaused
	case s != nil && s.Hold != nil:
		r.Phase = PhaseHolding
	default:
		r.Phase = PhaseProgressing
	}
}

// mostSeriousReason returns the highest-ranked pause reason, except that any other reason takes precedence over ReasonNoData.
func (r *Rollout) mostSeriousReason() Reason {
	mostSerious := r.stepWait()
	for _, w := range r.Waits {
		if mostSerious == "" || mostSerious == ReasonNoData || w.Reason != ReasonNoData && w.Reason.Rank() > mostSerious.Rank() {
			mostSerious = w.Reason
		}
	}
	return mostSerious
}

// setEventKind sets the event's kind after a wait ended automatically: resumed, or paused if other reasons remain.
func (t *Transition) setEventKind() {
	t.Event.Kind = EventResumed
	if t.Rollout.Phase == PhasePaused {
		t.Event.Kind = EventPaused
	}
}

// pauseForEvidence pauses the rollout because of measurements.
func (t *Transition) pauseForEvidence(c ActionRequest) error {
	if t.Rollout.WaitsFor(c.Pause) {
		return t.Rollout.Illegal(c.Action, "it is already paused for that reason")
	}
	t.addWait(c.Pause, c.Reason)
	return nil
}

// endNoDataWait ends the wait for data. Other pause reasons remain.
func (t *Transition) endNoDataWait() {
	t.removeWait(ReasonNoData)
	if t.context.FrozenSince == 0 { // restart the progress deadline; during a freeze, the unfreeze adjusts the timers instead
		t.Rollout.ClockFrom = t.context.Now
	}
	t.syncPhase()
	t.setEventKind()
}

// resume resumes the rollout at an operator's request. After a pause caused by measurements, it starts new runs.
func (t *Transition) resume() {
	measured := slices.ContainsFunc(t.Rollout.Waits, func(w Wait) bool { return w.Reason.Evidence() && w.Reason != ReasonNoData })
	t.releaseWaits()
	t.Rollout.Stalled, t.Event.Kind = false, EventResumed
	t.syncPhase()
	if measured {
		t.overrideRunsWithErrors()
		t.restartRuns()
	}
}

// overrideRunsWithErrors ends the runs that had more errors than successes, so that new runs start.
func (t *Transition) overrideRunsWithErrors() {
	by := t.context.Actor
	for i := range t.Rollout.Runs {
		if run := &t.Rollout.Runs[i]; run.Attempt == t.Rollout.Attempt && len(run.metricsWithErrors()) > 0 {
			run.end(t.context.Now, RunOverridden)
			run.By = &by
		}
	}
}

// MetricsWithErrors returns the metrics of the background run that had more errors than successes, in the whole run or since the last
// raise. Their measurements are too sparse to advance on.
func (r *Rollout) MetricsWithErrors() []string {
	if run := r.lastRun(RunBackground, -1); run != nil {
		return run.metricsWithErrors()
	}
	return nil
}

// endUnreachableWait ends the wait for a reachable candidate. The time spent waiting does not count towards noDataTimeout.
func (t *Transition) endUnreachableWait() {
	hidden := t.context.Now - t.Old.HiddenSince().Since
	for i := range t.Rollout.Runs {
		for j := range t.Rollout.Runs[i].Metrics {
			if x := &t.Rollout.Runs[i].Metrics[j]; x.NoDataSince > 0 {
				x.NoDataSince += hidden
			}
		}
	}
	t.removeWait(ReasonUnseen)
	t.syncPhase()
	t.setEventKind()
}

// HiddenSince returns the wait with ReasonUnseen, or nil if there is none.
func (r *Rollout) HiddenSince() *Wait {
	for _, w := range r.waits() {
		if w.Reason == ReasonUnseen {
			return &w
		}
	}
	return nil
}
