package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// A default such as "or vector(0)" turns a misspelt name into "no errors". This file checks that the names under a default exist. It never
// checks label values, because a healthy service has no series with the status 500.

// seriesLookback is how long a name still exists after its last sample. A restart removes a counter until its next error.
const seriesLookback = "1d"

// seriesCheckVersion is the first state version whose rollouts wait while a name is missing. Earlier ones were started without the check,
// and continue with a warning.
const seriesCheckVersion = 14

// uncheckedNames precedes the error of a failed lookup.
const uncheckedNames = "the names in the query could not be checked: "

// CheckSeries returns a problem for each deciding metric of a rollout that could never count an error. r need not be stored. A source
// that does not respond gives no problem, because the measurements repeat the check.
func (s Sources) CheckSeries(ctx context.Context, environment string, r *model.Rollout) (problems model.Problems) {
	args := argumentReplacer(environment, r, r.Candidate)
	for at, spec := range r.Plan().MetricsAt() {
		if r.Plan().DryRun(spec.Name) {
			continue
		}
		if missing, _ := s.findMissingSeries(ctx, args, spec); missing != "" {
			problems = append(problems, model.ProblemAt(at, "plan.series", "metric "+spec.Name+" "+missing)...)
		}
	}
	return problems
}

// withholdIfSeriesMissing keeps a measurement of a rollout from passing if it could not have counted an error.
func (s Sources) withholdIfSeriesMissing(
	ctx context.Context,
	environment string,
	r *model.Rollout,
	spec *model.Metric,
	m *model.Measurement,
) {
	if m.Verdict != model.VerdictSuccessful {
		return
	}
	switch missing, err := s.findMissingSeries(ctx, argumentReplacer(environment, r, r.Candidate), spec); {
	case missing != "" && r.StartVersion >= seriesCheckVersion:
		m.Verdict, m.Detail = model.VerdictUndecided, safetext.Sanitize(reasons.Blind+"it "+missing, maxOutcomesDetail)
	case missing != "":
		m.Detail = safetext.Sanitize("it "+missing, maxOutcomesDetail)
	case err != nil && r.StartVersion >= seriesCheckVersion:
		m.Verdict, m.Detail = model.VerdictUndecided, errorDetail(uncheckedNames, err)
	}
}

// noteMissingSeries adds to a guard's successful measurement why it could not have counted an error. The verdict stays, so that no
// setting of the metric can revert the write; the leader's verdict on the guard reads the note. A failed lookup keeps the previous note.
func (s Sources) noteMissingSeries(ctx context.Context, args *strings.Replacer, metric *model.GuardMetric, m *model.Measurement) {
	if m.Verdict != model.VerdictSuccessful {
		return
	}
	previous := metric.State.Newest()
	switch missing, err := s.findMissingSeries(ctx, args, &metric.Spec); {
	case missing != "":
		m.Detail = safetext.Sanitize(missing, maxOutcomesDetail)
	case err != nil && reasons.Of(previous).MissingSeries:
		m.Detail = previous.Detail
	}
}

// FindMissingName returns which name of a series selector the Prometheus at an address lacks, or "".
func (s Sources) FindMissingName(ctx context.Context, address, selector string) (string, error) {
	at := model.Prometheus{Address: address, Query: selector + " or vector(0)"}
	return (&seriesFinder{sources: s, args: strings.NewReplacer(), at: at}).describeQuery(ctx)
}

// findMissingSeries returns why a metric could never count an error, as the rest of a sentence about the metric, or "".
func (s Sources) findMissingSeries(ctx context.Context, args *strings.Replacer, spec *model.Metric) (string, error) {
	finder := seriesFinder{sources: s, args: args}
	switch b := spec.BurnRate; {
	case b != nil:
		finder.at = model.Prometheus{Address: b.Address, Source: b.Source, Timeout: b.Timeout, Query: condition.ErrorRatio(b.Bad, b.Total)}
	case spec.Prometheus == nil:
		return "", nil
	case condition.HasDefault(spec.Prometheus.Query): // its author has accepted a value without any series; see checkDefault
		return "", nil
	default:
		finder.at = *spec.Prometheus
	}
	missing, err := finder.describeQuery(ctx)
	if missing == "" {
		return "", err
	}
	return fmt.Sprintf("%s: %s. Correct the name, or, if it appears only with the first error, add the line `%s` to the query",
		reasons.MissingSeries, missing, condition.OptionalMark), nil
}

// seriesFinder looks up names in the Prometheus of a metric.
type seriesFinder struct {
	sources Sources
	args    *strings.Replacer
	at      model.Prometheus
	err     error // of the first query without a complete response; the finder's results are then meaningless
}

// describeQuery returns the first name under a default that does not exist, or "".
func (f *seriesFinder) describeQuery(ctx context.Context) (string, error) {
	for _, alternatives := range condition.Defaults(f.args.Replace(f.at.Query)) {
		if missing := f.describeDefault(ctx, alternatives); f.err != nil {
			return "", f.err
		} else if missing != "" {
			return missing, nil
		}
	}
	return "", nil
}

// describeDefault returns what the first alternative lacks, or "" if any alternative can have a value.
func (f *seriesFinder) describeDefault(ctx context.Context, alternatives condition.Default) (first string) {
	for _, selectors := range alternatives {
		var missing string
		for i := 0; i < len(selectors) && missing == ""; i++ {
			missing = f.describeSelector(ctx, selectors[i])
		}
		if missing == "" {
			return ""
		}
		first = cmp.Or(first, missing)
	}
	return first
}

// describeSelector returns which name of a selector does not exist, or "".
func (f *seriesFinder) describeSelector(ctx context.Context, selector condition.Selector) string {
	if f.hasResult(ctx, "count("+seriesWith(selector.Metric, selector.Labels...)+")") { // the usual case takes one cheap query
		return ""
	}
	exists := func(labels ...string) bool {
		series := seriesWith(selector.Metric, labels...)
		return f.hasResult(ctx, fmt.Sprintf("count(%s)", series)) ||
			f.hasResult(ctx, fmt.Sprintf("count(last_over_time(%s[%s]))", series, seriesLookback))
	}
	if !exists() {
		return "Prometheus has no series named " + selector.Metric
	}
	if i := slices.IndexFunc(selector.Labels, func(label string) bool { return !exists(label) }); i >= 0 {
		return fmt.Sprintf("no series of %s has the label %s", selector.Metric, selector.Labels[i])
	}
	return ""
}

// hasResult reports whether a query returns any series.
func (f *seriesFinder) hasResult(ctx context.Context, query string) bool {
	if f.err != nil {
		return false
	}
	at := f.at
	at.Query = query
	reply := f.sources.query(ctx, f.args, &model.Metric{Prometheus: &at})
	_, found := firstNumber(reply.Value)
	f.err = reply.err
	if !found && reply.Partial != "" {
		f.err = fmt.Errorf("%s%s", reasons.PartialResponse, reply.Partial)
	}
	return found
}

// seriesWith returns a selector for the series of a metric that have all the labels.
func seriesWith(metric string, labels ...string) string {
	matchers := make([]string, len(labels))
	for i, label := range labels {
		matchers[i] = label + `!=""`
	}
	return metric + "{" + strings.Join(matchers, ",") + "}"
}
