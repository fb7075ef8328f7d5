package model

import "slices"

// OutcomeVerdict states that a treatment differs significantly from the control.
type OutcomeVerdict struct {
	Arm   int  `json:"arm"`            // index of the treatment; the control is 0
	Worse bool `json:"worse,omitzero"` // false: better
}

// OutcomeDecision is a verdict with the totals at which it latched. Its interval and p-value follow from them.
type OutcomeDecision struct {
	OutcomeVerdict
	Until  int64            `json:"until,omitzero"` // unix ms: all users first exposed before it are counted
	Arms   []OutcomeCount   `json:"arms"`
	Strata [][]OutcomeCount `json:"strata,omitempty"` // see MetricOutcomes.Strata
}

// Decision returns the stored decision for a verdict, or nil.
func (m *MetricOutcomes) Decision(v OutcomeVerdict) *OutcomeDecision {
	for i := range m.Decisions {
		if m.Decisions[i].OutcomeVerdict == v {
			return &m.Decisions[i]
		}
	}
	return nil
}

// latchVerdicts stores the current totals for each verdict that has none yet.
func (m *MetricOutcomes) latchVerdicts(verdicts []OutcomeVerdict) {
	for _, v := range verdicts {
		if m.Decision(v) == nil {
			m.Decisions = append(slices.Clip(m.Decisions),
				OutcomeDecision{OutcomeVerdict: v, Until: m.Until, Arms: m.Arms, Strata: m.Strata})
		}
	}
}
