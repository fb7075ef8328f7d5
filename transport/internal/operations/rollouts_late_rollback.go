package operations

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// lateRollbackWarnings names the metrics that cannot fail within the first timed hold of a plan.
func lateRollbackWarnings(env *fsm.Environment, p *model.Plan) (warnings []string) {
	steps := p.ExpandedSteps()
	first := slices.IndexFunc(steps, func(s model.Step) bool { return s.Hold != nil && !s.Hold.Forever() })
	if first < 0 || p.Analysis.Background == nil {
		return nil
	}
	hold := steps[first].Hold.For
	for _, m := range p.Analysis.Background.Metrics {
		earliest, remedy := m.InitialDelay, "lower its initialDelay, interval or failureLimit"
		if m.Outcomes != nil {
			if counted, ok := env.Metric(m.Outcomes.Metric); ok && counted.Window+counted.Grace > earliest {
				earliest, remedy = counted.Window+counted.Grace, "shorten its window with the option --window of hoist metric put"
			}
		} else if m.FailureLimit == 0 {
			continue // the validation of the plan warns of a late first result
		}
		earliest += model.Duration(m.FailureLimit) * m.Interval
		if earliest >= hold && m.FailureLimit >= 0 && !p.DryRun(m.Name) {
			warnings = append(warnings, fmt.Sprintf(
				"metric %s needs at least %s to roll back a bad candidate, but the first hold is %s: %s", m.Name, earliest, hold, remedy))
		}
	}
	return warnings
}
