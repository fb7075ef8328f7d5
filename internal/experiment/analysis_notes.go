package experiment

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

const attributeAdvice = "check its name, and that the application sends attributes with its exposures"

// attributeNotes reports declared attributes that exposures lack.
func attributeNotes(x *model.Experiment) (out []string) {
	at := slices.IndexFunc(x.Metrics, func(m model.MetricOutcomes) bool { return m.Metric.PerUser() && users(m.Arms) > 0 })
	if at < 0 {
		return nil
	}
	m := &x.Metrics[at]
	all, withCovariate := users(m.Arms), int64(0)
	for _, arm := range m.Arms {
		withCovariate += arm.Covariate.Users
	}
	switch {
	case x.Covariate == "":
	case withCovariate == 0:
		out = append(out,
			fmt.Sprintf("no counted user had the covariate %q, so the results are not adjusted; %s", x.Covariate, attributeAdvice))
	case withCovariate < all:
		out = append(out,
			fmt.Sprintf("%d of %d users lack the covariate %q; they count without adjustment", all-withCovariate, all, x.Covariate))
	}
	for _, name := range x.Breakdown {
		if !slices.ContainsFunc(m.Breakdown, func(g model.BreakdownGroup) bool { return g.Attribute == name && g.Value != "" }) {
			out = append(out, fmt.Sprintf("no counted user had the breakdown attribute %q; %s", name, attributeAdvice))
		}
	}
	return out
}

// varianceNote reports in one note how much variance the covariate removes, for each metric as a range over the treatments.
func (r *Results) varianceNote(x *model.Experiment) []string {
	var parts []string
	var largest float64
	for _, m := range r.Metrics {
		var percents []float64
		for _, arm := range m.Arms {
			if d := arm.Difference; d != nil && d.newest().VarianceReduction > 0 {
				percents = append(percents, math.Round(100*d.newest().VarianceReduction))
			}
		}
		if len(percents) == 0 {
			continue
		}
		low, high := slices.Min(percents), slices.Max(percents)
		amount := fmt.Sprintf("%.0f", high)
		if low < high {
			amount = fmt.Sprintf("%.0f to %.0f", low, high)
		}
		parts, largest = append(parts, amount+" % of the variance of "+cmp.Or(m.Name, m.Key)), max(largest, high)
	}
	switch {
	case len(parts) == 0:
		return nil
	case largest == 0:
		return []string{fmt.Sprintf("the covariate %q removes no variance, because it does not predict the metrics", x.Covariate)}
	}
	return []string{fmt.Sprintf("the covariate %q removes %s", x.Covariate, strings.Join(parts, ", "))}
}

// analysisNotes reports an imbalanced covariate, and what the cap and the denominator did to the metric with an index.
func (r *Results) analysisNotes(x *model.Experiment, metric int) (out []string) {
	m := &x.Metrics[metric]
	add := func(format string, args ...any) {
		out = append(out, cmp.Or(m.Metric.Name, m.Metric.Key)+": "+fmt.Sprintf(format, args...))
	}
	for _, arm := range r.Metrics[metric].Arms {
		if arm.Difference == nil {
			continue
		}
		if d := arm.Difference.newest(); d.imbalanced {
			add(
				"the covariate %q differs between %s and %s, so the current difference is not adjusted; the variant must influence neither its value nor whether it is sent",
				x.Covariate,
				arm.Variant,
				x.Control(),
			)
		}
	}
	var capped int64
	for _, arm := range m.Arms {
		capped += arm.Capped
	}
	if capped > 0 {
		add("%d of %d users were capped at %g", capped, users(m.Arms), m.Metric.Cap)
	}
	few := func(arm model.OutcomeCount) bool { return arm.Denominator.Users < sequential.MinUsersForMeans }
	if m.Metric.IsRatio() && users(m.Arms) > 0 && !withoutEvents(m) && slices.ContainsFunc(m.Arms, few) {
		add("a difference needs %d users with the event %q in each variant", sequential.MinUsersForMeans, m.Metric.Denominator)
	}
	return out
}
