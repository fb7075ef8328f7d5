package rollout

import (
	"fmt"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// This file holds the rule that ends a rollout because of a failure, D2.

// checkFailure implements D2. It applies in every live phase, including paused.
func (dec *decider) checkFailure() (Decision, bool) {
	run, m := dec.findRun(model.RunFailed, model.RunError)
	if run == nil && dec.suspectedOfBurn() {
		return Decision{
			Action: model.RolloutActionRollback,
			Rule:   rolloutrule.Failure,
			Why: "the error budget is burning since the last raise, and no metric can rule this rollout out as the cause: " +
				dec.gates.Burn.Numbers,
		}, true
	}
	if run == nil {
		return Decision{}, false
	}
	why := dec.describeMetric(run, m)
	if dec.r.Plan().OnFailure != model.OnPause {
		return Decision{Action: model.RolloutActionRollback, Rule: rolloutrule.Failure, Why: why}, true
	}
	if dec.r.WaitsFor(model.ReasonFailed) {
		return Decision{Rule: rolloutrule.Failure, Why: why}, true
	}
	return Decision{Action: model.RolloutActionHold, Pause: model.ReasonFailed, Rule: rolloutrule.Failure, Why: why}, true
}

// suspectedOfBurn reports whether a burning error budget is attributed to this rollout: its weight increased within the burning window, and
// it has no metrics or no stable cohort that could rule it out.
func (dec *decider) suspectedOfBurn() bool {
	b, r := dec.gates.Burn, dec.r
	return dec.burning() && b.Long > 0 && r.RaisedAt > 0 && b.At-r.RaisedAt < int64(b.Long) && r.RaisedAt <= b.At &&
		(len(r.Plan().Metrics()) == 0 || r.Weight == model.All)
}

// findRun returns the latest inline or background run that is in one of the phases, and the deciding metric that put it there. It returns
// nil if there is none.
func (dec *decider) findRun(phases ...model.RunPhase) (*model.Run, *model.MetricState) {
	for _, kind := range []model.RunKind{model.RunInline, model.RunBackground} {
		run := dec.r.LastRun(kind)
		if run == nil {
			continue
		}
		for _, phase := range phases {
			if run.Phase != phase {
				continue
			}
			for i := range run.Metrics {
				if m := &run.Metrics[i]; m.Phase == phase && !m.DryRun {
					return run, m
				}
			}
		}
	}
	return nil, nil
}

// describeMetric returns a metric's result as a human-readable reason.
func (dec *decider) describeMetric(run *model.Run, m *model.MetricState) string {
	if last := m.Newest(); last != nil && (dec.r.Metric(run, m).Outcomes != nil || dec.r.Metric(run, m).Requests != nil) {
		return last.Detail
	}
	_, because := m.Evaluate(dec.r.Metric(run, m), dec.now)
	text := fmt.Sprintf("metric %s is %s: %s", m.Name, m.Phase, because)
	if last := m.Newest(); last != nil {
		text += fmt.Sprintf("; it measured %s", formatMeasurement(last))
		if rule := dec.r.Metric(run, m).FailureCondition; rule != "" && last.Verdict == model.VerdictFailed {
			text += " against failureCondition " + rule
		} else if rule := dec.r.Metric(run, m).SuccessCondition; rule != "" && last.Verdict != model.VerdictSuccessful {
			text += " against successCondition " + rule
		}
	}
	return text
}

// formatMeasurement returns the measured value, or the verdict if there is none: "0.07 (stable: 0.01)", "Error (timeout)".
func formatMeasurement(m *model.Measurement) string {
	switch {
	case m.Value != "" && m.Stable != "":
		return m.Value + " (stable: " + m.Stable + ")"
	case m.Value != "":
		return m.Value
	case m.Detail != "":
		return string(m.Verdict) + " (" + m.Detail + ")"
	}
	return string(m.Verdict)
}
