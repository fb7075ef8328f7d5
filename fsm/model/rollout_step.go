package model

import (
	"slices"
	"strings"
)

// enter begins a step and carries it out. A hold begins in an entry of its own, after the weight is live, so it is
// always served in full.
func (m *Transition) enter(step int) {
	r, now := m.Rollout, m.in.Now
	r.Step, r.Since, r.ClockFrom, r.HoldEnd, r.Approvals, r.Stalled = step, now, now, 0, nil, false
	r.Phase, r.Gates, m.Event.Kind = PhaseProgressing, nil, EventStep
	raised := false
	if s := r.Current(); s != nil {
		switch {
		case s.SetWeight != nil:
			raised = *s.SetWeight > r.Weight
			r.Weight = *s.SetWeight
			r.beginRound(r.Weight, now)
		case s.SetRing != "":
			raised = !slices.Contains(r.Rings, s.SetRing)
			if raised {
				r.Rings = append(slices.Clip(r.Rings), s.SetRing)
			}
		case s.Analysis != nil:
			m.open(RunInline, s.Analysis.Metrics)
		case s.Gates != nil:
			if m.judgeGates(nil) {
				m.Event.Kind, m.Event.Why = EventPaused, strings.TrimPrefix(m.Event.Why+"; "+r.Gates.String(), "; ")
			}
		default:
			m.wait(now)
		}
	}
	if raised {
		r.RaisedAt = now
		for i := range r.Runs {
			r.Runs[i].forgetEvidence()
		}
	}
	m.watch(raised)
	if m.beside() {
		m.stand()
	}
}

// wait puts the rollout into the phase of a step that waits.
func (m *Transition) wait(now int64) {
	r, s := m.Rollout, m.Rollout.Current()
	switch {
	case s.Hold != nil && s.Hold.Forever():
		m.rest(ReasonHold, now)
	case s.Approval != nil:
		m.rest(ReasonApproval, now)
	case s.Hold.FromRaise:
		// An analysis since the raise has used up a part of the time, or all of it.
		r.HoldEnd = max(now, r.RaisedAt+int64(s.Hold.For))
		r.Phase, m.Event.Kind = PhaseHolding, EventHolding
	default:
		r.HoldEnd = now + int64(s.Hold.For)
		r.Phase, m.Event.Kind = PhaseHolding, EventHolding
	}
}

// rest pauses the rollout for what the step itself asks of a person.
func (m *Transition) rest(why Reason, now int64) {
	m.Rollout.Phase, m.Rollout.Reason, m.Rollout.PausedAt, m.Event.Kind = PhasePaused, why, now, EventPaused
}

// watch keeps exactly one background run going, from the step the plan names. One that ended starts again at a raise.
func (m *Transition) watch(raised bool) {
	r, b := m.Rollout, m.Rollout.plan.plan.Analysis.Background
	if b == nil || r.Current() == nil || r.Step < b.StartingStep || r.openRun(RunBackground) != nil {
		return
	}
	if len(r.Gates) > 0 && r.RaisedAt == 0 { // nobody has the candidate yet, and the wait for data about it would never end
		return
	}
	last := r.lastRun(RunBackground, -1)
	if last == nil || last.Phase == RunOverridden || raised && r.plan.plan.Repeats() {
		m.open(RunBackground, b.Metrics)
	}
}

// pause stops the rollout where it is. Its hold clock stands still unless it waits for data.
// Only state version 1 comes here. Later ones keep several reasons beside each other; see await.
func (m *Transition) pause(why Reason) {
	m.Event.Kind = EventPaused
	if m.Rollout.Phase != PhasePaused || m.Rollout.Reason == ReasonNoData { // until now its clock ran, unless a freeze had stopped it
		m.Rollout.PausedAt = m.in.Now
		if since := m.in.FrozenSince; since > 0 {
			m.Rollout.PausedAt = max(since, m.Rollout.ClockFrom)
		}
	}
	m.Rollout.Phase, m.Rollout.Reason = PhasePaused, why
}

// resume goes on where the rollout was. After a pause by evidence it is measured anew.
// Only state version 1 comes here; see resumeBeside.
func (m *Transition) resume() {
	r, now, was := m.Rollout, m.in.Now, m.Rollout.Reason
	if r.HoldEnd > 0 && was != ReasonNoData {
		r.HoldEnd += now - r.PausedAt
	}
	if was != ReasonNoData {
		r.ClockFrom = now
	}
	r.Phase, r.Reason, r.PausedAt, r.Stalled = PhaseProgressing, "", 0, false
	m.Event.Kind = EventResumed
	s := r.Current()
	switch {
	case s == nil:
	case s.Hold != nil && s.Hold.Forever():
		m.rest(ReasonHold, now)
	case s.Approval != nil:
		m.rest(ReasonApproval, now)
	case s.Hold != nil:
		r.Phase = PhaseHolding
	}
	m.Event.Kind = EventResumed
	if was.Evidence() && was != ReasonNoData {
		m.measureAnew()
	}
}

// measureAnew replaces the runs that stopped the rollout by new ones, whose counters begin at zero.
func (m *Transition) measureAnew() {
	r := m.Rollout
	if s := r.Current(); s != nil && s.Analysis != nil && r.openRun(RunInline) == nil {
		m.open(RunInline, s.Analysis.Metrics)
	}
	b := r.plan.plan.Analysis.Background
	if last := r.lastRun(RunBackground, -1); b != nil && last != nil && !last.Phase.open() && last.Phase != RunSuccessful {
		m.open(RunBackground, b.Metrics)
	}
}

// open begins a run of the rollout.
func (m *Transition) open(kind RunKind, metrics []Metric) {
	r, now := m.Rollout, m.in.Now
	r.RunCount++
	run := Run{ID: r.RunCount, Kind: kind, Step: r.Step, Attempt: r.Attempt, Started: now, Phase: RunPending}
	for i := range metrics {
		run.Metrics = append(run.Metrics, MetricState{Name: metrics[i].Name, Index: i, Phase: RunPending,
			DryRun: r.plan.plan.DryRun(metrics[i].Name)})
	}
	// Copied, because other forms of the rollout share the list.
	r.Runs = append(slices.Clone(r.Runs[max(0, len(r.Runs)-maxRuns+1):]), run)
}
