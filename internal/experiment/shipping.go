package experiment

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// Blocker is a reason why a treatment is not safe to ship.
type Blocker struct {
	Variant string // the treatment
	Code    string // see ShipBlocker in the API
	Metric  string // key of the metric; empty if the reason concerns the whole experiment
	Text    string
}

// Values of Blocker.Code, in addition to those of gapKind.
const (
	blockerMinDuration = "min_duration"
	blockerNotBetter   = "not_better"
	blockerFaded       = "faded"
	blockerUnconfirmed = "unconfirmed"
	blockerWorse       = "guardrail_worse"
	blockerOpenMargin  = "margin_not_proven"
)

// ShipWarning returns "not safe to ship: " and the reasons, or "" if a variant is safe to ship or is the control.
func (r *Results) ShipWarning(variant string) string {
	var reasons []string
	for _, b := range r.Blockers {
		if b.Variant == variant {
			reasons = append(reasons, b.Text)
		}
	}
	if len(reasons) == 0 {
		return ""
	}
	return "not safe to ship: " + strings.Join(reasons, "; ")
}

// blockers returns the reasons against shipping the treatment with an index.
func (r *Results) blockers(x *model.Experiment, arm int, now int64) (out []Blocker) {
	variant := x.Arms[arm].Variant
	add := func(code, metric, format string, args ...any) {
		out = append(out, Blocker{Variant: variant, Code: code, Metric: metric, Text: fmt.Sprintf(format, args...)})
	}
	if len(r.Metrics) == 0 {
		add(blockerNotBetter, x.Metric, "the experiment has not started")
		return out
	}
	if r.Verdict == Untrusted {
		add(string(gapSampleRatio), "", "sample ratio mismatch: users are split %s", r.mismatch())
		return out
	}
	var groups []string
	for _, g := range breakdownMismatches(x) {
		groups = append(groups, g.name)
	}
	if len(groups) > 0 {
		add(string(gapSampleRatio), "", "sample ratio mismatch for %s", strings.Join(groups, ", "))
	}
	if !coversMinDuration(x, &x.Metrics[0], now) {
		add(blockerMinDuration, "", "%s", minDurationText(x, now))
	}
	for i, m := range r.Metrics {
		name, d := cmp.Or(m.Name, m.Key), m.Arms[arm].Difference
		if m.Guardrail {
			name = "guardrail " + name
		}
		switch gaps := checkReadiness(experimentEvidence(x, i, arm)); {
		case m.Guardrail && d != nil && d.Verdict == Worse:
			add(blockerWorse, m.Key, "%s is significantly worse", name)
		case len(gaps) > 0:
			for _, gap := range gaps {
				if gap.kind == gapNoResult {
					add(string(gap.kind), m.Key, "%s has %s", name, gap.text)
				} else {
					add(string(gap.kind), m.Key, "%s: %s", name, gap.text)
				}
			}
		case m.Guardrail && m.Margin > 0 && d != nil && d.marginFaded:
			add(blockerFaded, m.Key, "%s was within its margin earlier, but its estimate is now beyond it", name)
		case m.Guardrail && m.Margin > 0 && (d == nil || !d.Safe):
			add(blockerOpenMargin, m.Key, "%s is not proven to be within its margin", name)
		case m.Guardrail, d != nil && d.withheld: // only the minimum duration is missing
		case d != nil && d.Verdict == Worse:
			add(blockerNotBetter, m.Key, "%s is significantly worse", name)
		case d == nil || d.Verdict != Better:
			add(blockerNotBetter, m.Key, "%s is not significantly better", name)
		case d.Faded:
			add(blockerFaded, m.Key, "the effect on %s has faded", name)
		case d.unconfirmedAtEnd():
			add(blockerUnconfirmed, m.Key, "the test at the planned end did not confirm the effect on %s", name)
		}
	}
	return out
}

// unconfirmedAtEnd reports whether a verdict latched before the planned end, and neither the final test nor the current totals support it.
func (d *Difference) unconfirmedAtEnd() bool {
	return d.AtPlannedEnd != nil && d.DecidedAt.Before(d.AtPlannedEnd.countedUntil) &&
		d.AtPlannedEnd.Verdict != d.Verdict && d.newest().Verdict != d.Verdict
}
