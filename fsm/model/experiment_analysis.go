package model

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// Attributes returns the context attributes that the experiment declares: those of the breakdown and the covariate, each once.
func (p *ExperimentPlan) Attributes() []string {
	if p.Covariate == "" || slices.Contains(p.Breakdown, p.Covariate) {
		return slices.Clone(p.Breakdown)
	}
	return append(slices.Clone(p.Breakdown), p.Covariate)
}

// checkAnalysis validates the planned end, the covariate and the breakdown.
func (p *ExperimentPlan) checkAnalysis() (problems evaluator.Problems) {
	add := func(at, code, format string, args ...any) {
		problems = append(problems, problem(at, code, textf(format, args...))...)
	}
	attribute := func(at, name string) {
		problems = append(problems, CheckText(at, name, maxAttributeName)...)
		switch {
		case strings.TrimSpace(name) == "" || strings.HasPrefix(name, "/"):
			add(at, "experiment.attribute", "invalid attribute %q: expected the name of a top-level context attribute", name)
		case name == "targetingKey" || name == p.SplitBy:
			add(at, "experiment.attribute", "invalid attribute %q: it identifies users; name an attribute that describes them", name)
		}
	}
	if p.PlannedEnd && p.PlannedUsers == 0 {
		add("/plannedUsers", "experiment.planned-end", "a planned end needs a planned sample size; `hoist experiment plan` computes it")
	}
	if p.Covariate != "" {
		attribute("/covariate", p.Covariate)
	}
	switch series := len(p.Arms) * len(p.Breakdown); {
	case len(p.Breakdown) > MaxBreakdownAttributes:
		add("/breakdown", "experiment.breakdown", "too many attributes: expected at most %d", MaxBreakdownAttributes)
		return problems
	case series > maxBreakdownSeries:
		add("/breakdown", "experiment.breakdown",
			"breakdown too large: variants × attributes is %d, expected at most %d; remove an attribute",
			series, maxBreakdownSeries)
	}
	for i, name := range p.Breakdown {
		at := fmt.Sprintf("/breakdown/%d", i)
		if attribute(at, name); slices.Contains(p.Breakdown[:i], name) {
			add(at, "experiment.twice", "attribute %q is named twice", name)
		}
	}
	return problems
}

// Outcome values have a resolution of a millionth and a magnitude of at most 1e9.
const (
	minCap = 1e-6
	maxCap = 1e9
)

// IsRatio reports whether the metric is a sum or a count per denominator event instead of per user.
func (m *OutcomeMetric) IsRatio() bool { return m.Denominator != "" }

// CountsEvent reports whether the metric uses the outcomes with an event name, in its numerator or its denominator.
func (m *OutcomeMetric) CountsEvent(name string) bool {
	return m.PerUser() && (name == m.Event || m.IsRatio() && name == m.Denominator)
}

// checkSums validates the cap and the denominator.
func (m *OutcomeMetric) checkSums() evaluator.Problems {
	problems := CheckText("/denominator", m.Denominator, MaxName)
	switch {
	case m.Cap != 0 && m.Kind.IsRate():
		problems = append(problems,
			problem("/cap", "metric.cap", textf("a %s has no outliers: use kind mean or count, or remove the cap", m.Kind))...)
	case m.Cap != 0 && !(m.Cap >= minCap && m.Cap <= maxCap):
		problems = append(problems,
			problem("/cap", "metric.cap", textf("invalid cap %v: expected a number from 0.000001 to 1e9", m.Cap))...)
	}
	switch {
	case m.IsRatio() && m.Kind.IsRate():
		problems = append(problems, ProblemAt("/denominator", "metric.denominator",
			"a ratio metric needs kind mean (sum of the values) or count (number of events)")...)
	case m.IsRatio() && m.Kind == OutcomeTally && m.Denominator == m.Event:
		problems = append(problems, ProblemAt("/denominator", "metric.denominator",
			"an event's count divided by itself is always 1: name another event, or use kind mean")...)
	}
	return problems
}
