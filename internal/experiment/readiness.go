package experiment

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

// gapKind classifies why the evidence cannot support a positive verdict.
type gapKind string

const (
	gapSampleRatio      gapKind = "sample_ratio"      // the exposures are not split as configured
	gapNoResult         gapKind = "no_result"         // too few users are counted, or the metric cannot be read
	gapNoEvents         gapKind = "no_events"         // no variant has an event, and that indicates missing instrumentation
	gapOnlyFromPages    gapKind = "only_from_pages"   // the metric counts the events of servers, and only pages have sent any
	gapUnusableOutcomes gapKind = "unusable_outcomes" // the treatment has almost no event, and most outcomes could not be attributed
	gapReturningUsers   gapKind = "returning_users"   // a rollout of state version 5 has yet to count the returning users of its weight
)

// evidenceGap is one reason why a metric is not ready for a positive verdict. Its text does not name the metric.
type evidenceGap struct {
	kind gapKind
	text string
}

// metricEvidence is what is known about one metric and one treatment of an experiment or a rollout.
type metricEvidence struct {
	totals  *model.MetricOutcomes // Arms must have enough users for a result; events also count in Strata
	arm     int                   // index of the treatment
	intake  *model.Intake         // may be nil
	metric  int                   // index of the metric in the intake
	exposed []int64               // users by arm since weights took effect; empty if unknown
	weights []model.Percent       // by arm
	by      string                // attribute that identifies users; empty: targetingKey

	weight *model.WeightOutcomes // of a rollout that tests each weight alone; otherwise nil

	runningFor model.Duration // how long a rollout's attempt has collected outcomes; 0 for an experiment

	labelsWeights bool // SDKs report all users again at each weight; see model.Rollout.Label
}

// Ready reports whether the evidence about a metric and a treatment of an experiment, both given by index, can support a positive verdict.
func Ready(x *model.Experiment, metric, arm int) bool {
	return len(checkReadiness(experimentEvidence(x, metric, arm))) == 0
}

// RolloutReady is like Ready for an outcome metric of a rollout, given by its index in Compared.
func RolloutReady(r *model.Rollout, metric int) bool {
	return len(checkReadiness(rolloutEvidence(r, metric))) == 0
}

// experimentEvidence returns the evidence about a metric and a treatment of an experiment, both given by index.
func experimentEvidence(x *model.Experiment, metric, arm int) metricEvidence {
	e := metricEvidence{totals: &x.Metrics[metric], arm: arm, intake: x.Intake, metric: metric, weights: weightsOf(x), by: x.SplitBy}
	if x.Intake != nil {
		e.exposed = x.Intake.Exposed
	}
	return e
}

// checkReadiness returns the reasons why the evidence cannot support a positive verdict, or nil if it can. Every verdict that lets a
// treatment reach more users must pass this check. Significant harm does not need it.
func checkReadiness(e metricEvidence) (gaps []evidenceGap) {
	split := checkExposureRatio(e.exposed, e.weights)
	awaitsUsers := e.awaitsReturningUsers(split.Wrong)
	if split.Wrong && !awaitsUsers {
		gaps = append(gaps, evidenceGap{gapSampleRatio, fmt.Sprintf("sample ratio mismatch: exposed users are split %s", split)})
	}
	if text := e.missingResult(); text != "" {
		gaps = append(gaps, evidenceGap{gapNoResult, text})
	}
	switch {
	case isOnlyFromPages(e.totals, outcomesOf(e.intake, e.metric)):
		gaps = append(gaps, evidenceGap{gapOnlyFromPages, onlyFromPagesText(e.totals, outcomesOf(e.intake, e.metric))})
	case noData(e.totals):
		gaps = append(gaps, evidenceGap{gapNoEvents, noDataText(e.totals, e.by)})
	case e.mostlyUnusable():
		gaps = append(gaps, evidenceGap{gapUnusableOutcomes, e.unusableText()})
	case e.mostlyUnusableAtWeight():
		gaps = append(gaps, evidenceGap{gapUnusableOutcomes, "at this weight, " + e.unmatchedText()})
	case e.floodsAfterWindow():
		gaps = append(gaps, evidenceGap{gapUnusableOutcomes, e.floodText()})
	}
	if awaitsUsers {
		gaps = append(gaps, evidenceGap{gapReturningUsers,
			"returning users are not counted yet; SDKs report them within 30 minutes of a weight change"})
	}
	return gaps
}

// awaitsReturningUsers reports whether SDKs have yet to report the users of a rollout's current weight again, and that explains most of its
// outcomes or a skewed ratio. It is false without a control group, and if the labels name the weight.
func (e metricEvidence) awaitsReturningUsers(skewed bool) bool {
	w := e.weight
	if w == nil || e.labelsWeights || slices.Contains(e.weights, 0) || e.metric < len(w.ReturningCounted) && w.ReturningCounted[e.metric] {
		return false
	}
	o := outcomesOf(w.Intake, e.metric)
	return o.Returning > o.MatchedAtWeight || skewed && o.Returning > 0
}

// checkExposureRatio runs the sample ratio mismatch test on exposed users. It needs no outcomes, so it works before any window has ended.
func checkExposureRatio(exposed []int64, weights []model.Percent) Split {
	if len(exposed) != len(weights) {
		return checkSampleRatio(len(weights), nil)
	}
	return checkSampleRatio(len(weights), []model.ExperimentRound{{Shares: weights, Users: exposed}})
}

// missingResult returns why the metric has no result yet, or "". A control with a weight of 0 needs no users.
func (e metricEvidence) missingResult() string {
	m := e.totals
	if m.Problem != "" {
		return "no current result: " + m.Problem
	}
	needed, unit := sequential.ForPrimary(&m.Metric, 1, 0).MinUsers(), "users"
	control, treatment := m.Arms[0].Users, m.Arms[e.arm].Users
	switch {
	case m.Metric.IsRatio():
		control, treatment, unit = m.Arms[0].Denominator.Users, m.Arms[e.arm].Denominator.Users,
			fmt.Sprintf("users with the event %q", m.Metric.Denominator)
	case !m.Metric.PerUser():
		unit = "requests"
	}
	if treatment >= needed && (control >= needed || e.weights[0] == 0) {
		return ""
	}
	return fmt.Sprintf("no result yet: %d and %d %s are counted, and each variant needs %d", control, treatment, unit, needed)
}

// joinGaps returns the descriptions of the gaps as one line.
func joinGaps(gaps []evidenceGap) string {
	texts := make([]string, len(gaps))
	for i, gap := range gaps {
		texts[i] = gap.text
	}
	return strings.Join(texts, "; ")
}
