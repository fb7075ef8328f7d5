package warnings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/format/reasons"
)

// OfLateRollbacks names the metrics that cannot fail within the first timed wait of a plan.
func OfLateRollbacks(env *fsm.Environment, p *model.Plan) (warnings []string) {
	steps := p.ExpandedSteps()
	first := slices.IndexFunc(steps, func(s model.Step) bool { return s.Hold != nil && !s.Hold.Forever() })
	if first < 0 || p.Analysis.Background == nil {
		return nil
	}
	hold := steps[first].Hold.For
	for _, m := range p.Analysis.Background.Metrics {
		earliest, remedy := m.InitialDelay, "lower its initialDelay, interval or failureLimit"
		if m.Outcomes != nil {
			// The built-in metric is not found. Its window is fixed, and the overview has its duration.
			if counted, ok := env.Metric(m.Outcomes.Metric); ok && counted.Window+counted.Grace > earliest {
				earliest, remedy = counted.Window+counted.Grace, "shorten its window with the option --window of hoist metric put"
			}
		} else if m.FailureLimit == 0 {
			continue // the validation of the plan warns of a late first result
		}
		earliest += model.Duration(m.FailureLimit) * m.Interval
		if earliest >= hold && m.FailureLimit >= 0 && !p.DryRun(m.Name) {
			warnings = append(warnings, fmt.Sprintf(
				"metric %s needs at least %s to roll back a bad candidate, but the first step waits %s: %s",
				m.Name, earliest, hold, remedy))
		}
	}
	return warnings
}

// OfScheduledDisable reports that users do not get the target of a start that was a no-op. plan may be nil.
func OfScheduledDisable(env *fsm.Environment, plan *model.Plan) []string {
	if plan == nil {
		return nil
	}
	if record, ok := env.Flag(plan.Flag); ok && record.Flag().Off != plan.Target.Variant {
		if schedule := HoldingSchedule(env, plan.Flag, false); schedule != "" {
			return []string{"users do not get the target while schedule " + schedule + " keeps the flag disabled"}
		}
	}
	return nil
}

// OfProbe returns the warning that follows the name of a metric in a dry run, or "". A candidate without data is expected if the
// stable variant has data.
func OfProbe(spec *model.Metric, m model.Measurement, timeout time.Duration) string {
	noData := m.Verdict == model.VerdictNoData
	switch {
	case m.Verdict == model.VerdictError:
		return fmt.Sprintf("cannot be measured (a dry run waits at most %s): %s", timeout, m.Detail)
	case noData && m.Stable == "":
		return "has no data: " + m.Detail + "; check the query's names and labels, and that it selects enough traffic"
	case !noData && m.Verdict != model.VerdictSuccessful:
		return "does not pass now: its value is " + sentence.FormatResult(m.Value, spec)
	case reasons.Of(&m).Doubtful:
		return "may check the wrong value: " + m.Detail
	case m.StableUnhealthy:
		return "already fails for the stable variant: its value is " + sentence.FormatResult(m.Stable, spec)
	case strings.Contains(spec.Provider().Query, "vector(0)") && sentence.ParseResult(cmp.Or(m.Stable, m.Value), spec) == 0:
		return "is exactly 0; unless there are no errors now, check the label values before `or vector(0)`, which hides a mistake"
	}
	return ""
}
