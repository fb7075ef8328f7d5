package model

import (
	"slices"
	"strings"
)

// enterStep starts a step and applies it. A wait starts in its own log entry, after the weight is live, so it always lasts its full
// duration.
func (t *Transition) enterStep(step int) {
	r, now := t.Rollout, t.context.Now
	for r.OmitsStep(step) {
		step++
	}
	r.Step, r.Since, r.ClockFrom, r.HoldEnd, r.Approvals, r.Stalled = step, now, now, 0, nil, false
	r.Phase, r.Gates, t.Event.Kind = PhaseProgressing, nil, EventStep
	raised := false
	if s := r.Current(); s != nil {
		switch {
		case s.SetWeight != nil:
			// A step within the continued split adds no users, but needs its own evidence like any other.
			raised = *s.SetWeight > r.Weight || r.Weight > 0 && r.Weight == r.MinWeight()
			r.Weight = max(*s.SetWeight, r.MinWeight())
			r.beginRound(r.Weight, now)
		case s.SetRing != "":
			raised = !slices.Contains(r.Rings, s.SetRing)
			if raised {
				r.Rings = append(slices.Clip(r.Rings), s.SetRing)
			}
		case s.Analysis != nil:
			t.startRun(RunInline, s.Analysis.Metrics)
		case s.Gates != nil:
			if t.updateGates(nil) {
				t.Event.Kind, t.Event.Why = EventPaused, strings.TrimPrefix(t.Event.Why+"; "+r.Gates.String(), "; ")
			}
		default:
			t.beginWait(now)
		}
	}
	if raised {
		r.RaisedAt = now
		for i := range r.Runs {
			r.Runs[i].resetEvidence()
		}
	}
	t.ensureBackgroundRun(raised)
	if t.allowsMultipleWaits() {
		t.syncPhase()
	}
}

// beginWait sets the phase for a `hold` or `approval` step.
func (t *Transition) beginWait(now int64) {
	r, s := t.Rollout, t.Rollout.Current()
	switch {
	case s.Hold != nil && s.Hold.Forever():
		t.pauseForStep(ReasonHold, now)
	case s.Approval != nil:
		t.pauseForStep(ReasonApproval, now)
	case s.Hold.FromRaise:
		// An analysis since the raise may have used some or all of the time.
		r.HoldEnd = max(now, r.RaisedAt+int64(s.Hold.For))
		r.Phase, t.Event.Kind = PhaseHolding, EventHolding
	default:
		r.HoldEnd = now + int64(s.Hold.For)
		r.Phase, t.Event.Kind = PhaseHolding, EventHolding
	}
}

// pauseForStep pauses the rollout for a step that needs an operator.
func (t *Transition) pauseForStep(why Reason, now int64) {
	t.Rollout.Phase, t.Rollout.Reason, t.Rollout.PausedAt, t.Event.Kind = PhasePaused, why, now, EventPaused
}

// ensureBackgroundRun starts a background run if the plan requires one and none is open. An ended run restarts at a raise.
func (t *Transition) ensureBackgroundRun(raised bool) {
	r, b := t.Rollout, t.Rollout.plan.plan.Analysis.Background
	if b == nil || r.Current() == nil || r.Step < b.StartingStep || r.openRun(RunBackground) != nil {
		return
	}
	if len(r.Gates) > 0 && r.RaisedAt == 0 { // no users have the candidate yet, so the run would wait for data forever
		return
	}
	last := r.lastRun(RunBackground, -1)
	if last == nil || last.Phase == RunOverridden || raised && r.plan.plan.Repeats() {
		t.startRun(RunBackground, b.Metrics)
	}
}

// pauseV1 pauses the rollout under state version 1, which has a single pause reason. The step's timer stops unless the reason is missing
// data. Later versions use addWait.
func (t *Transition) pauseV1(why Reason) {
	t.Event.Kind = EventPaused
	if t.Rollout.Phase != PhasePaused || t.Rollout.Reason == ReasonNoData { // the timer was running, unless a freeze had stopped it
		t.Rollout.PausedAt = t.context.Now
		if since := t.context.FrozenSince; since > 0 {
			t.Rollout.PausedAt = max(since, t.Rollout.ClockFrom)
		}
	}
	t.Rollout.Phase, t.Rollout.Reason = PhasePaused, why
}

// resumeV1 resumes the rollout under state version 1. After a pause caused by measurements, it starts new runs. Later versions use resume.
func (t *Transition) resumeV1() {
	r, now, previous := t.Rollout, t.context.Now, t.Rollout.Reason
	if r.HoldEnd > 0 && previous != ReasonNoData {
		r.HoldEnd += now - r.PausedAt
	}
	if previous != ReasonNoData {
		r.ClockFrom = now
	}
	r.Phase, r.Reason, r.PausedAt, r.Stalled = PhaseProgressing, "", 0, false
	t.Event.Kind = EventResumed
	s := r.Current()
	switch {
	case s == nil:
	case s.Hold != nil && s.Hold.Forever():
		t.pauseForStep(ReasonHold, now)
	case s.Approval != nil:
		t.pauseForStep(ReasonApproval, now)
	case s.Hold != nil:
		r.Phase = PhaseHolding
	}
	t.Event.Kind = EventResumed
	if previous.Evidence() && previous != ReasonNoData {
		t.restartRuns()
	}
}

// restartRuns replaces the runs that paused the rollout with new ones, whose counts start at zero.
func (t *Transition) restartRuns() {
	r := t.Rollout
	if s := r.Current(); s != nil && s.Analysis != nil && r.openRun(RunInline) == nil {
		t.startRun(RunInline, s.Analysis.Metrics)
	}
	b := r.plan.plan.Analysis.Background
	if last := r.lastRun(RunBackground, -1); b != nil && last != nil && !last.Phase.isOpen() && last.Phase != RunSuccessful {
		t.startRun(RunBackground, b.Metrics)
	}
}

// startRun starts an analysis run.
func (t *Transition) startRun(kind RunKind, metrics []Metric) {
	r, now := t.Rollout, t.context.Now
	r.RunCount++
	run := Run{ID: r.RunCount, Kind: kind, Step: r.Step, Attempt: r.Attempt, Started: now, Phase: RunPending}
	for i := range metrics {
		run.Metrics = append(run.Metrics, MetricState{Name: metrics[i].Name, Index: i, Phase: RunPending,
			DryRun: r.plan.plan.DryRun(metrics[i].Name)})
	}
	// Copy the slice, because earlier versions of the rollout share it.
	r.Runs = append(slices.Clone(r.Runs[max(0, len(r.Runs)-maxRuns+1):]), run)
}

// ExpectedAnalysisTime returns the duration of an inline analysis in milliseconds, assuming instant responses.
func ExpectedAnalysisTime(metrics []Metric) (longest int64) {
	for i := range metrics {
		m := &metrics[i]
		longest = max(longest, int64(m.InitialDelay)+int64(max(m.Count-1, 0))*int64(m.Interval))
	}
	return longest
}
