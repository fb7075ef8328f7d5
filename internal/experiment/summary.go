package experiment

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/outcomes"
)

// summary is the verdict as one sentence. The verdict is never derived from this text.
type summary struct {
	verdict     string // empty if the explanation stands alone
	separator   string
	explanation string
}

func (s summary) String() string {
	if s.explanation == "" {
		return s.verdict
	}
	return s.verdict + s.separator + s.explanation
}

// with returns the summary with a further clause.
func (s summary) with(clause string) summary {
	if s.explanation == "" {
		return summary{s.verdict, "; ", clause}
	}
	s.explanation += "; " + clause
	return s
}

func (r *Results) summarize(x *model.Experiment, now int64) summary {
	switch r.Verdict {
	case NoUsers:
		switch x.State {
		case model.ExperimentDraft:
			return summary{verdict: "not started"}
		case model.ExperimentRunning:
			why := "users enter the results " + Span(countingDelay(&x.Metrics[0].Metric)) + " after their first exposure"
			if x.Intake != nil && slices.Contains(x.Intake.Exposed, 0) && slices.Max(x.Intake.Exposed) > 0 {
				why += ", or up to " + Span(outcomes.MaxBlockDuration) + " later while a variant has no users"
			}
			if m := &x.Metrics[0]; !m.Metric.PerUser() {
				why = cmp.Or(m.Problem, "requests enter the results after about "+Span(outcomes.Late+time.Minute))
			}
			return summary{"no users counted yet", ": ", why}
		}
		return summary{verdict: "no users were counted"}
	case Untrusted:
		return summary{"do not trust this", ": ", fmt.Sprintf("users are split %s", r.mismatch())}
	case Better:
		if !r.SafeToShip {
			return r.treatmentSummary(0, r.Variant).with(r.ShipWarning(r.Variant))
		}
		return r.treatmentSummary(0, r.Variant)
	case Worse:
		return r.treatmentSummary(r.harmedGuardrail(r.Variant), r.Variant)
	}
	if m := &x.Metrics[0]; noData(m) {
		return summary{"no data", ": ", missingEventText(m, x.SplitBy)}
	}
	undecided := summary{verdict: "not decided yet"}
	if !x.State.Live() {
		undecided.verdict = "ended without a verdict"
	}
	for _, arm := range r.Metrics[0].Arms {
		if arm.Difference != nil && arm.Difference.awaitsEvidence {
			return undecided.with(arm.Variant + " is " + r.ShipWarning(arm.Variant))
		}
	}
	if m := r.Metrics[0]; !r.PlannedEndAt.IsZero() {
		if d := m.Arms[1].Difference; len(m.Arms) == 2 && d != nil {
			return summary{explanation: fmt.Sprintf("no significant difference at the planned end: %s %s %s",
				cmp.Or(m.Name, m.Key), d.text(m.Kind), confidenceText(d.Confidence))}
		}
		return summary{explanation: "no treatment is significantly better at the planned end"}
	}
	if !coversMinDuration(x, &x.Metrics[0], now) {
		return undecided.with(minDurationText(x, now))
	}
	return undecided.with(r.outlook(x))
}

// treatmentSummary returns a summary such as "blue is better: sales +2.1 % (0.4 to 3.8) at 95 % confidence".
func (r *Results) treatmentSummary(metric int, variant string) summary {
	m, d := r.Metrics[metric], r.arm(metric, variant).Difference
	text := fmt.Sprintf("%s %s %s", cmp.Or(m.Name, m.Key), d.text(m.Kind), confidenceText(d.Confidence))
	if d.Final {
		text += ", at the planned end"
	}
	if d.Latest != nil {
		text += "; latest: " + d.Latest.text(m.Kind)
	}
	if d.Faded && d.Verdict == Worse { // for Better it is a blocker
		text += "; the effect has faded"
	}
	text += r.plannedEndText(variant, metric)
	if !m.PerUser() {
		text += "; requests were counted, not users, so the confidence may be overstated"
	}
	return summary{variant + " is " + string(d.Verdict), ": ", text}
}

// plannedEndText returns a treatment's result for the primary metric at the planned end, as in "; purchases at the planned end: no
// significant difference …". It returns "" before that end, and if the summary already states that result. summarized is the index of
// the metric that the summary is about.
func (r *Results) plannedEndText(variant string, summarized int) string {
	m, d := r.Metrics[0], r.arm(0, variant).Difference
	if d != nil && (!d.Final || summarized == 0) {
		d = d.AtPlannedEnd
	}
	if d == nil {
		return ""
	}
	result := "no significant difference"
	if d.Verdict != Undecided {
		result = string(d.Verdict)
	}
	return fmt.Sprintf("; %s at the planned end: %s %s", result, cmp.Or(m.Name, m.Key), d.text(m.Kind))
}

func confidenceText(level float64) string { return fmt.Sprintf("at %.4g %% confidence", 100*level) }

// notes returns the caveats that the numbers do not show.
func (r *Results) notes(x *model.Experiment) (out []string) {
	for i, m := range x.Metrics {
		name := cmp.Or(m.Metric.Name, m.Metric.Key)
		for _, arm := range r.Metrics[i].Arms {
			if d := arm.Difference; d != nil && d.unconfirmed {
				out = append(out,
					fmt.Sprintf(
						"%s: the verdict on %s was reached before cluster version 4, and the stored totals do not reproduce it; its interval is cut at 0",
						name,
						arm.Variant,
					))
			}
		}
		if !m.Metric.PerUser() {
			out = append(out,
				name+
					" counts requests in Prometheus, not users: if a user makes many requests, its interval is too narrow and false alarms are more likely")
		}
		if m.Problem != "" {
			out = append(out, name+": "+m.Problem)
		}
		if o := outcomesOf(x.Intake, i); isOnlyFromPages(&m, o) {
			out = append(out, name+": "+onlyFromPagesText(&m, o))
		} else if m.Problem == "" && withoutEvents(&m) {
			out = append(out, name+": "+missingEventText(&m, x.SplitBy))
		}
		if m.Metric.PerUser() && onlyUnusable(x.Intake, i) {
			out = append(out, name+": "+intakeText(x.Intake, i))
		}
		out = append(out, r.analysisNotes(x, i)...)
		if m.Excess > 0 {
			out = append(out, fmt.Sprintf("%s had more events than requests, and %d were left out: its events must be a part of its total",
				name, m.Excess))
		}
	}
	out = slices.Concat(out, r.varianceNote(x), attributeNotes(x), breakdownNotes(x))
	if x.Intake != nil && x.Intake.TwoVariants > 0 {
		out = append(out,
			fmt.Sprintf("users exposed to more than one variant: %d; each counts for the assigned variant only", x.Intake.TwoVariants))
	}
	if edits := x.AudienceEdits; edits.Count > 0 {
		out = append(out, fmt.Sprintf(
			"the audience was edited during the experiment (edits: %d; latest: %s at %s); the results pool the users from before and after",
			edits.Count, edits.Object, time.UnixMilli(edits.At).UTC().Format(time.RFC3339)))
	}
	return append(out, countingCaveats(x.Intake)...)
}

const tooFewEvents = "too few events"

// HasTooFewEvents reports whether the difference is that of an undecided rate whose relative change has no bounds yet.
func (d *Difference) HasTooFewEvents() bool { return d.tooFewEvents }

// text formats a relative difference in percent, a difference of rates in percentage points, and any other in the unit of the metric.
func (d *Difference) text(kind model.OutcomeKind) string {
	if d.tooFewEvents {
		return tooFewEvents
	}
	number, unit := d.numberFormat(kind)
	sign := ""
	if d.Estimate > 0 {
		sign = "+"
	}
	return fmt.Sprintf("%s%s%s (%s to %s)", sign, number(d.Estimate), unit, number(d.Low), number(d.High))
}

// phrase formats the difference as in "2.1 % more, 0.9 to 3.3".
func (d *Difference) phrase(kind model.OutcomeKind) string {
	number, unit := d.numberFormat(kind)
	if d.Estimate == 0 {
		return fmt.Sprintf("no difference, %s to %s%s", number(d.Low), number(d.High), unit)
	}
	if d.Estimate < 0 {
		return fmt.Sprintf("%s%s less, %s to %s", number(-d.Estimate), unit, number(-d.High), number(-d.Low))
	}
	return fmt.Sprintf("%s%s more, %s to %s", number(d.Estimate), unit, number(d.Low), number(d.High))
}

// numberFormat returns a formatter that gives all numbers of the difference the same precision, and their unit.
func (d *Difference) numberFormat(kind model.OutcomeKind) (number func(float64) string, unit string) {
	scale := 1.0
	switch {
	case d.Relative:
		scale, unit = 100, " %"
	case kind.IsRate():
		scale, unit = 100, " points"
	}
	places := DecimalPlaces(scale*d.Estimate, scale*d.Low, scale*d.High)
	return func(v float64) string {
		text := strconv.FormatFloat(v*scale, 'f', places, 64)
		if strings.Trim(text, "-0.") == "" {
			return "0"
		}
		return text
	}, unit
}

// Text formats the difference with its interval, such as "+2.1 % (0.4 to 3.8)".
func (m Metric) Text(d *Difference) string { return d.text(m.Kind) }

// DecimalPlaces returns the decimal places for displaying numbers together: one, or more if all of them are below 1.
func DecimalPlaces(numbers ...float64) int {
	largest := 0.0
	for _, n := range numbers {
		largest = max(largest, math.Abs(n))
	}
	if largest == 0 || largest >= 1 {
		return 1
	}
	return min(6, 1-int(math.Floor(math.Log10(largest))))
}

// String returns text such as "52:48 instead of 50:50", with as many decimal places as are needed to show a difference.
func (s Split) String() string {
	var total, expected float64
	for i, n := range s.Users {
		total += float64(n)
		expected += s.Expected[i]
	}
	for places := 0; ; places++ {
		var is, meant []string
		for i, n := range s.Users {
			is = append(is, strconv.FormatFloat(100*float64(n)/max(total, 1), 'f', places, 64))
			meant = append(meant, strconv.FormatFloat(100*s.Expected[i]/max(expected, 1), 'f', places, 64))
		}
		if a, b := strings.Join(is, ":"), strings.Join(meant, ":"); a != b || places == 3 {
			return a + " instead of " + b
		}
	}
}

// outlook returns a suffix with the estimated time until a verdict.
func (r *Results) outlook(x *model.Experiment) string {
	switch {
	case x.State != model.ExperimentRunning:
		return ""
	case r.Left == 0:
		return "too few users to estimate how long it takes"
	case r.leftIsPlannedEnd && r.Left >= horizon:
		return fmt.Sprintf("at this rate the planned end is more than %d days away", horizon/day)
	case r.leftIsPlannedEnd:
		return "the planned end is in about " + Span(r.Left) + " at this rate"
	case r.Left >= horizon:
		return fmt.Sprintf("at this rate it takes more than %d days, because the variants hardly differ", horizon/day)
	}
	return "about " + Span(r.Left) + " at this rate"
}

// Span formats a duration in one rounded unit, such as "6 days" or "5 hours".
func Span(d time.Duration) string {
	n, unit := math.Ceil(d.Minutes()), "minute"
	switch {
	case d <= 59*time.Second:
		n, unit = math.Ceil(d.Seconds()), "second"
	case d >= 2*day:
		n, unit = math.Round(d.Hours()/24), "day"
	case d >= 2*time.Hour:
		n, unit = math.Round(d.Hours()), "hour"
	}
	if n != 1 {
		unit += "s"
	}
	return fmt.Sprintf("%.0f %s", n, unit)
}
