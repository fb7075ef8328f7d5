package model

import (
	"fmt"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// PreviousState is the state of a rollout before a transition. With the event and its evidence, it holds every input of the decision.
type PreviousState struct {
	Phase    Phase    `json:"phase"`
	Reason   Reason   `json:"reason,omitempty"`
	Weight   Percent  `json:"weight"`
	Rings    []string `json:"rings,omitempty"`
	Since    int64    `json:"since"`
	HoldEnd  int64    `json:"holdEnd,omitzero"`
	RaisedAt int64    `json:"raisedAt,omitzero"`
	Stalled  bool     `json:"stalled,omitzero"`
	// state version, if the decision depends on the rules of version 2 or later; the next three fields are set with it
	Version   int     `json:"version,omitzero"`
	Waits     []Wait  `json:"waits,omitempty"`
	Approvals []Actor `json:"approvals,omitempty"`
	ClockFrom int64   `json:"clockFrom,omitzero"`
	Frozen    *Frozen `json:"frozen,omitzero"` // the freeze that covered the flag
	Burn      *Burn   `json:"burn,omitzero"`   // status of the error budget, if it was burning

	Gates GateVerdicts `json:"gates,omitempty"` // verdicts of the step, if it was a gate step
}

// Evidence is the state of one metric at the time of a transition.
type Evidence struct {
	Run     int      `json:"run"`
	Kind    RunKind  `json:"kind"`
	Step    int      `json:"step"` // in which the run began
	Started int64    `json:"started,omitzero"`
	Of      RunPhase `json:"of,omitempty"` // phase of the run
	MetricState
}

// maxKeptEvidence is how many measurements of a metric an event keeps.
const maxKeptEvidence = 3

// newPreviousState captures the rollout's state before a transition. Replaying the decision needs only this, the plan and the evidence.
func newPreviousState(r *Rollout, in *TransitionContext) *PreviousState {
	w := &PreviousState{
		Phase:    r.Phase,
		Reason:   r.Reason,
		Weight:   r.Weight,
		Rings:    r.Rings,
		Since:    r.Since,
		HoldEnd:  r.HoldEnd,
		RaisedAt: r.RaisedAt,
		Stalled:  r.Stalled,
		Frozen:   in.Frozen,
		Burn:     in.Burn,
		Gates:    r.Gates,
	}
	if in.Version < stateversion.Waits {
		return w
	}
	if needsWaits(r) {
		w.Version, w.Waits, w.Approvals, w.ClockFrom = in.Version, r.Waits, r.Approvals, r.ClockFrom
	}
	return w
}

// needsWaits reports whether the decision depends on the rules or fields of state version 2. Other events keep the version 1 format, which
// older CLIs can replay.
func needsWaits(r *Rollout) bool {
	one := len(r.Waits) == 0 || len(r.Waits) == 1 && r.Waits[0].Reason == r.Reason && (r.Reason == ReasonManual || r.Reason == ReasonNoData)
	approved := len(r.Approvals) > 0 && r.stepWait() == ""
	return !one || approved || r.ClockFrom > max(r.Since, r.HoldEnd) || len(r.MetricsWithErrors()) > 0 || len(r.Gates) > 0
}

// evidenceOf returns the metric states of the attempt's latest inline and background runs.
func evidenceOf(r *Rollout) []Evidence {
	var out []Evidence
	full := needsWaits(r)
	for _, kind := range []RunKind{RunInline, RunBackground} {
		run := r.LastRun(kind)
		if run == nil {
			continue
		}
		for _, m := range run.Metrics {
			m.Last, m.Table, m.ProgressedAt = m.Last[max(0, len(m.Last)-maxKeptEvidence):], "", 0
			if !full {
				m.ErrorsSinceRaise = 0
			}
			out = append(out, Evidence{Run: run.ID, Kind: kind, Step: run.Step, Started: run.Started, Of: run.Phase, MetricState: m})
		}
	}
	return out
}

// DecodeEvent strictly decodes the record of one event.
func DecodeEvent(record []byte) (*Event, error) {
	e := &Event{}
	if err := json.Unmarshal(record, e, json.RejectUnknownMembers(true)); err != nil {
		return nil, fmt.Errorf("decode rollout event: %w", err)
	}
	return e, nil
}

// Record returns the canonical JSON of the event, which the rollout's hash chain covers.
func (e Event) Record() []byte { return MustEncode(e) }

// Head returns the head of the rollout's event hash chain in hex: the hash of the previous head and the newest record.
func (r *Rollout) Head() string { return r.eventChainHead.Hex() }

// ChainEvents returns the head of the hash chain over a rollout's complete list of event records.
func ChainEvents(records [][]byte) string {
	var head Digest
	for _, record := range records {
		head = DigestOf(append(slices.Clone(head[:]), record...))
	}
	return head.Hex()
}

// RolloutBefore reconstructs the rollout as it was before an event. p is the original plan or a different one, whose metrics are then
// matched by name. It returns false for the first event, which has no earlier state.
func RolloutBefore(p *Plan, e *Event) (*Rollout, bool) {
	if e.Previous == nil {
		return nil, false
	}
	w := e.Previous
	r := &Rollout{
		Candidate: p.Target.Candidate(),
		Flag:      p.Flag,
		Phase:     w.Phase,
		Reason:    w.Reason,
		Weight:    w.Weight,
		Rings:     w.Rings,
		Attempt:   e.Attempt,
		Step:      e.From,
		Since:     w.Since,
		HoldEnd:   w.HoldEnd,
		RaisedAt:  w.RaisedAt,
		Stalled:   w.Stalled,

		Waits:     w.Waits,
		Approvals: w.Approvals,
		ClockFrom: w.ClockFrom,
		Gates:     w.Gates,
		plan:      newPlanRecord(p),
	}
	for _, x := range e.Evidence {
		// Match by name, because in a different plan the metric may have another index or be missing.
		index := slices.IndexFunc(r.plan.metrics(x.Kind, x.Step), func(m Metric) bool { return m.Name == x.Name })
		if index < 0 {
			continue
		}
		at := slices.IndexFunc(r.Runs, func(run Run) bool { return run.ID == x.Run })
		if at < 0 {
			at = len(r.Runs)
			r.Runs = append(r.Runs, Run{ID: x.Run, Kind: x.Kind, Step: x.Step, Attempt: e.Attempt, Started: x.Started, Phase: x.Of})
		}
		m := x.MetricState
		m.Index = index
		r.Runs[at].Metrics = append(r.Runs[at].Metrics, m)
	}
	return r, true
}

// RecomputePhases recomputes the phases of the runs and metrics from their counts under the rollout's plan, discarding earlier results.
func (r *Rollout) RecomputePhases(now int64) {
	for i := range r.Runs {
		run := &r.Runs[i]
		if run.Phase == RunCancelled || run.Phase == RunOverridden {
			continue
		}
		run.Phase, run.Ended = RunRunning, 0
		for j := range run.Metrics {
			if m := &run.Metrics[j]; m.Phase != RunCancelled && m.Phase != RunOverridden {
				m.Phase = RunRunning
			}
		}
		run.updatePhase(r, now)
	}
}

// Recount recomputes the metric's counts from a list of measurements.
func (m *MetricState) Recount(list []Measurement) {
	old := *m
	*m = MetricState{Name: old.Name, Index: old.Index, DryRun: old.DryRun, Phase: old.Phase, Query: old.Query}
	for _, x := range list {
		m.Add(x)
	}
	m.SinceRaise, m.ErrorsSinceRaise = min(old.SinceRaise, m.Successful), min(old.ErrorsSinceRaise, m.Errors)
}

// metrics returns the plan's metrics for a run of the given kind and step.
func (p *planRecord) metrics(kind RunKind, step int) []Metric {
	switch b := p.plan.Analysis.Background; {
	case kind == RunBackground && b != nil:
		return b.Metrics
	case kind == RunInline && step < len(p.steps) && p.steps[step].Analysis != nil:
		return p.steps[step].Analysis.Metrics
	}
	return nil
}

// RolloutRecord is one entry of the rollout log: either an event with the inputs of its decision, or accepted measurements with the
// providers' raw responses.
type RolloutRecord struct {
	Plan     *Plan            `json:"plan,omitzero"`  // set with the first event
	Event    *Event           `json:"event,omitzero"` // excludes Measured
	Measured []MeasuredRecord `json:"measured,omitempty"`
}

// MeasuredRecord is one measurement with its query and raw responses.
type MeasuredRecord struct {
	Attempt     int          `json:"attempt"`
	Run         int          `json:"run"`
	Kind        RunKind      `json:"kind"`
	Step        int          `json:"step"` // in which the run began
	Metric      string       `json:"metric"`
	Query       string       `json:"query,omitempty"`
	Weight      Percent      `json:"weight"`
	Measurement Measurement  `json:"measurement"`
	Raw         *RawResponse `json:"raw,omitzero"`
	StableRaw   *RawResponse `json:"stableRaw,omitzero"`
}

// DecodeRolloutRecord strictly decodes one entry of the rollout log.
func DecodeRolloutRecord(record []byte) (*RolloutRecord, error) {
	x := &RolloutRecord{}
	if err := json.Unmarshal(record, x, json.RejectUnknownMembers(true)); err != nil {
		return nil, fmt.Errorf("decode rollout log entry: %w", err)
	}
	return x, nil
}
