package experiment

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
	"github.com/hoistflags/hoist/internal/format/reasons"
)

// RolloutResult is the result of one outcome metric of a rollout.
type RolloutResult struct {
	Verdict Verdict // Worse, Untrusted, Undecided, or Harmless
	Summary string  // such as "checkout errors: 2.1 % more, 0.9 to 3.3 at 98 % confidence"
	Alone   bool    // all users get the candidate, so there is no control group

	// Enough reports whether enough users were counted at the current weight. Candidate and Stable are the metric's values for those users.
	Enough            bool
	Candidate, Stable float64

	// NoData reports that zero events may be due to missing instrumentation. Verdict is then Undecided, and Summary has the reason.
	NoData bool
	// ExposureMismatch reports that the users exposed at the current weight are not split as configured. Verdict is then Undecided.
	ExposureMismatch bool
	// OnlyFromPages reports that all events were ignored because of their sender. Verdict is then Undecided.
	OnlyFromPages bool

	measuredVerdict Verdict // if zero events are a measurement
	measuredSummary string
}

// ExpectingNoEvents returns the result for a plan that declares zero events to be a valid measurement.
func (rr RolloutResult) ExpectingNoEvents() RolloutResult {
	if rr.NoData {
		rr.NoData, rr.Verdict, rr.Summary = false, rr.measuredVerdict, rr.measuredSummary
	}
	return rr
}

// Harmless is the verdict on a rollout whose candidate is shown to be within the metric's margin. Without a margin that cannot be shown, so
// the absence of significant harm suffices.
const Harmless Verdict = "harmless"

// RolloutResultOf returns the result of one outcome metric of a rollout. The verdict is Untrusted while the counted users have a sample
// ratio mismatch.
func RolloutResultOf(r *model.Rollout, metric string) RolloutResult {
	at := slices.IndexFunc(r.Compared, func(m model.MetricOutcomes) bool { return m.Metric.Key == metric })
	m, w := &r.Compared[at], RolloutResult{Alone: r.Weight == model.All}
	if split := checkSampleRatio(len(m.Arms), r.Rounds); split.Wrong {
		w.Verdict, w.Summary = Untrusted, fmt.Sprintf("sample ratio mismatch: users are split %s, so the results cannot be trusted", split)
		return w
	}
	evidence := rolloutEvidence(r, at)
	gaps, stable, candidate := checkReadiness(evidence), evidence.totals.Arms[0], evidence.totals.Arms[1]
	w.Enough = !slices.ContainsFunc(gaps, func(gap evidenceGap) bool { return gap.kind == gapNoResult })
	w.Stable, w.Candidate = armValue(m.Metric.Kind, stable), armValue(m.Metric.Kind, candidate)
	name := cmp.Or(m.Metric.Name, m.Metric.Key) + ": "
	if harm := harmText(r, at); harm != "" {
		w.Verdict, w.Summary = Worse, name+harm
	} else {
		w.compare(r, at, stable, candidate)
		w.applyGaps(r, gaps)
		w.Summary, w.measuredSummary = name+w.Summary, name+w.measuredSummary
	}
	suffix := rolloutIntakeText(r, at, !w.Enough || w.NoData || w.ExposureMismatch)
	for _, caveat := range countingCaveats(r.Intake) {
		suffix += "; " + caveat
	}
	w.Summary, w.measuredSummary = w.Summary+suffix, w.measuredSummary+suffix
	return w
}

// rolloutEvidence returns the evidence about a rollout's metric. Its Arms are the users of the current weight.
func rolloutEvidence(r *model.Rollout, metric int) metricEvidence {
	m := r.Compared[metric]
	e := metricEvidence{
		totals:  &m,
		arm:     1,
		intake:  r.Intake,
		metric:  metric,
		weights: []model.Percent{model.All - r.Weight, r.Weight},
		weight:  r.AtWeight,

		labelsWeights: r.StartVersion >= stateversion.ExposureLabels,
	}
	if len(r.Rounds) > 0 {
		e.runningFor = model.Duration(r.UpdatedAt - r.Rounds[0].At)
	}
	if r.Plan() != nil {
		e.by = r.BucketBy()
	}
	switch all := append(slices.Clip(m.Strata), m.Arms); {
	case r.AtWeight != nil:
		current := &r.AtWeight.Metrics[metric]
		m.Strata, m.Arms, m.Until, e.exposed = all, current.Arms, max(m.Until, current.Until), r.AtWeight.Exposed
	case r.RoundOf(m.Until) != len(r.Rounds)-1: // the totals belong to the previous weight
		m.Strata, m.Arms = all, make([]model.OutcomeCount, len(m.Arms))
	}
	return e
}

// harmText describes the significant harm of all weights together or of one weight alone. It is empty if there is none.
func harmText(r *model.Rollout, metric int) string {
	m, test, harm := &r.Compared[metric], sequential.ForRollout(r, metric), model.OutcomeVerdict{Arm: 1, Worse: true}
	decision, strata := m.Decision(harm), sequential.Strata(m.Strata, m.Arms, 1)
	if decision != nil {
		strata = sequential.Strata(decision.Strata, decision.Arms, 1)
	}
	if result, tested := test.Compare(strata...); tested && verdictOf(result) == Worse {
		return ratioText(result.Ratio(), test.Confidence())
	}
	if decision != nil || test.Latched(m.Evidence[0].Worse) {
		return "harm was significant earlier"
	}
	if r.AtWeight == nil {
		return ""
	}
	if decision = r.AtWeight.Metrics[metric].Decision(harm); decision == nil {
		return ""
	}
	test = sequential.ForWeight(r, metric)
	result, _ := test.Compare(sequential.Strata(nil, decision.Arms, 1)...) // a verdict latches only with enough users
	return fmt.Sprintf("%s, at a weight of %s", ratioText(result.Ratio(), test.Confidence()), r.Rounds[r.RoundOf(decision.Until)].Shares[1])
}

// compare sets the verdict of a metric without significant harm. A rollout that tests each weight alone must prove its margin at each.
func (rr *RolloutResult) compare(r *model.Rollout, metric int, stable, candidate model.OutcomeCount) {
	m, test := &r.Compared[metric], sequential.ForRollout(r, metric)
	if r.AtWeight != nil {
		m, test = &r.AtWeight.Metrics[metric], sequential.ForWeight(r, metric)
	}
	result, tested := test.Compare(sequential.Strata(m.Strata, m.Arms, 1)...)
	rr.Verdict = Undecided
	if rr.Alone || m.Metric.Margin == 0 || test.MarginLatched(m.Evidence[0].Safe) || tested && result.WithinMargin() {
		rr.Verdict = Harmless
	}
	missing := ""
	if rr.Verdict == Undecided && r.Weight > 0 {
		missing = describeMissingUsers(test, sequential.Stratum{Control: stable, Treatment: candidate}, r.Weight)
	}
	if rr.Alone || !rr.Enough {
		rr.Summary = rr.withoutComparison(&m.Metric, stable, candidate) + missing
		return
	}
	rr.Summary = ratioText(result.Ratio(), test.Confidence())
	if !result.Significant && rr.Summary != tooFewEvents {
		rr.Summary = fmt.Sprintf("%s against %s, no significant difference %s",
			percent(rr.Candidate), percent(rr.Stable), confidenceText(test.Confidence()))
	}
	if rr.Verdict == Undecided {
		rr.Summary += "; not decided yet" + missing
	}
}

// describeMissingUsers returns a suffix with the users that a metric has at a weight, and those that its margin needs.
func describeMissingUsers(test sequential.Test, totals sequential.Stratum, weight model.Percent) string {
	counted := english.Plural(int(totals.Control.Users+totals.Treatment.Users), "user", "")
	if missing, ok := test.MissingUsers(totals, weight); ok {
		return fmt.Sprintf("; %s%s, and needs about %s more", reasons.MarginUsers, counted, humanize.Comma(int64(missing)))
	}
	return "; " + reasons.MarginUsers + counted + ", whose difference is too large for a pass"
}

// applyGaps withdraws the verdict of a metric that is not ready. Missing events are reported only once there are enough users.
func (rr *RolloutResult) applyGaps(r *model.Rollout, gaps []evidenceGap) {
	if i := slices.IndexFunc(gaps, func(gap evidenceGap) bool { return gap.kind == gapOnlyFromPages }); i >= 0 {
		rr.OnlyFromPages, rr.Verdict, rr.Summary = true, Undecided, gaps[i].text // whatever noData specifies, which visitors could trigger
		return
	}
	if i := slices.IndexFunc(gaps, func(gap evidenceGap) bool { return gap.kind == gapReturningUsers }); i >= 0 {
		rr.Verdict, rr.Summary = Undecided, rr.Summary+"; "+gaps[i].text // the wait is bounded and expected, so it is not missing data
	}
	gaps = slices.DeleteFunc(gaps, func(gap evidenceGap) bool {
		return gap.kind == gapNoResult || gap.kind == gapReturningUsers ||
			gap.kind != gapSampleRatio && !rr.checksIntake(r)
	})
	switch {
	case len(gaps) == 0:
	case gaps[0].kind == gapSampleRatio:
		rr.ExposureMismatch, rr.Verdict, rr.Summary = true, Undecided, joinGaps(gaps)
	default:
		rr.measuredVerdict, rr.measuredSummary = rr.Verdict, rr.Summary
		rr.NoData, rr.Verdict, rr.Summary = true, Undecided, "no data: "+joinGaps(gaps)+
			"; if that is expected, set noData: pass; if no new users arrive, abort and retry the rollout to count its users again"
	}
}

// checksIntake reports whether gaps in the intake of outcomes count against the result.
func (rr *RolloutResult) checksIntake(r *model.Rollout) bool {
	if r.StartVersion < stateversion.Totals {
		return false
	}
	return rr.Enough || rr.Alone
}

// withoutComparison explains why the users of the current weight cannot be compared.
func (rr *RolloutResult) withoutComparison(m *model.OutcomeMetric, stable, candidate model.OutcomeCount) string {
	switch {
	case rr.Alone && rr.Enough:
		return fmt.Sprintf("%s of %d users; no control group is left", percent(rr.Candidate), candidate.Users)
	case rr.Alone:
		return "no control group is left"
	case stable.Users+candidate.Users == 0:
		return fmt.Sprintf("no users were counted since the weight changed; users are counted %s after their first exposure",
			Span(countingDelay(m)))
	}
	return fmt.Sprintf(
		"%d users of the candidate and %d of the stable variant %s %d each",
		candidate.Users, stable.Users, reasons.UsersNeeded, minUsersPerArm)
}

// ratioText describes the ratio of the candidate's rate to the stable variant's.
func ratioText(ratio sequential.Interval, confidence float64) string {
	switch {
	case !math.IsInf(ratio.High, 1):
		d := Difference{Estimate: ratio.Estimate - 1, Low: ratio.Low - 1, High: ratio.High - 1, Relative: true}
		return d.phrase(model.OutcomeRate) + " " + confidenceText(confidence)
	case ratio.Low > 1:
		return fmt.Sprintf("at least %.2f times the stable rate %s", math.Floor(100*ratio.Low)/100, confidenceText(confidence))
	}
	return tooFewEvents
}

func percent(share float64) string {
	return fmt.Sprintf("%.*f %%", DecimalPlaces(100*share), 100*share)
}
