package rollout

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/definitions/pageerrors"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// Source is the client of one kind of metric provider.
type Source interface {
	// Query sends one request. An error means that there is no result: the provider was unreachable, rejected the query or sent an invalid
	// response. The error wraps a *Busy while the provider is throttling.
	Query(ctx context.Context, q Query) (Response, error)
}

// Query is one request, with its arguments substituted.
type Query struct {
	Address  string
	Text     string // the query expression; empty for the web provider
	JSONPath string // web only

	StatusOnly  bool // no condition reads the response
	FailureOnly bool // there is only a failureCondition, so any response that does not match it would pass

	Provider string // name of the provider in a plan, such as prometheus

	Post        bool   // web only: send a POST request
	Body        string // of that request
	ContentType string // of Body

	At          time.Time // Prometheus only: the time at which to evaluate the query; zero for now
	ExactRanges bool      // Prometheus only: samples from before a range must not affect the result
}

// Response is a provider's response.
type Response struct {
	Value any    // float64, []float64, or the value that a JSON path selects; nil if there is none
	Raw   []byte // the raw response, which is stored for replay

	Partial string // the provider's warnings about missing data; empty for a complete response
	Note    string // other remarks of the provider
}

// Sources holds the clients of the metric providers. A metric whose provider has none ends in an error.
type Sources struct {
	Prometheus Source // if Prometheus or Web is nil, Default is used
	Web        Source
	Default    Source // serves all other providers, by Query.Provider
}

// source returns the client of a provider, or nil.
func (s Sources) source(provider string) Source {
	switch {
	case provider == "prometheus" && s.Prometheus != nil:
		return s.Prometheus
	case provider == "web" && s.Web != nil:
		return s.Web
	}
	return s.Default
}

// Measure takes one measurement of a metric. It knows the earlier attempts of r, but no other rollout.
func (s Sources) Measure(
	ctx context.Context, environment string, r *model.Rollout, run *model.Run, m *model.MetricState,
) model.MetricMeasured {
	return s.measureAfter(ctx, environment, r, nil, run, m)
}

// measureAfter is like Measure, and also excludes the errors of r's predecessor, which may be nil.
func (s Sources) measureAfter(
	ctx context.Context, environment string, r, predecessor *model.Rollout, run *model.Run, m *model.MetricState,
) model.MetricMeasured {
	out := model.MetricMeasured{Run: run.ID, Index: m.Index}
	spec, began := r.Metric(run, m), time.Now()
	s.measureMetric(ctx, environment, r, predecessor, spec, &out)
	s.withholdIfSeriesMissing(ctx, environment, r, spec, &out.Measurement)
	withholdEarlySuccess(r, spec, began, &out.Measurement)
	waitOutOutage(spec, &out.Measurement)
	countThrottlingOnce(m, &out.Measurement)
	return out
}

// measureMetric stores one measurement of spec in out.
func (s Sources) measureMetric(
	ctx context.Context, environment string, r, predecessor *model.Rollout, spec *model.Metric, out *model.MetricMeasured,
) {
	if source := s.source("prometheus"); source != nil && hasReturnedResult(r, spec) {
		s.Prometheus = provenQuerySource{source}
	}
	now := time.Now()
	in := queryScope{argumentReplacer(environment, r, r.Candidate), argumentReplacer(environment, r, r.Stable), r, spec}
	query := func(m *model.Metric, shortenedTo time.Duration, into *model.MetricMeasured) {
		s.queryMetric(ctx, in, m, shortenedTo, into)
	}
	if pageerrors.Is(spec) {
		newPageCheck(environment, r, spec, now).measure(out)
		return
	}
	if spec.Outcomes != nil {
		out.Measurement, out.Reference = measureOutcomes(r, spec, now), outcomesReference(r, spec)
		withholdIfBlind(findBlindness(r, spec), &out.Measurement)
	} else {
		query(spec, 0, out)
		excludePreviousAttempt(r, predecessor, spec, now, query, out)
	}
	announceWait(r, predecessor, spec, now, &out.Measurement)
}

// queryScope is what a measurement applies to.
type queryScope struct {
	args, stableArgs *strings.Replacer // of the candidate cohort and of the stable cohort
	rollout          *model.Rollout    // nil for a guard
	metric           *model.Metric     // as the plan or the guard defines it
}

// queryMetric is the metricQuery of a scope. It queries the stable cohort only if the metric needs it.
func (s Sources) queryMetric(ctx context.Context, in queryScope, spec *model.Metric, shortenedTo time.Duration, out *model.MetricMeasured) {
	if source := s.source("prometheus"); shortenedTo > 0 && source != nil {
		s.Prometheus = exactRangeSource{source}
	}
	if spec.BurnRate != nil {
		s.measureBurnRate(ctx, in, spec, shortenedTo, out)
		return
	}
	candidate := s.query(ctx, in.args, spec)
	out.Query = candidate.text
	var stable queryResult
	if spec.GuardStable || condition.ComparesStable(spec) {
		stable = s.query(ctx, in.stableArgs, spec)
	}
	whole := *in.metric // a stable reference belongs to the query with the whole window
	whole.NoData = spec.NoData
	out.Measurement, out.Reference = evaluateAtWeight(in.rollout, &whole, candidate, stable)
	ignoreUnsentQuery(spec, &out.Measurement)
	out.Raw = model.NewRawResponse(candidate.Raw)
	if !reasons.Of(&out.Measurement).EarlierStable { // otherwise replay reads the stored values
		out.StableRaw = model.NewRawResponse(stable.Raw)
	}
}

// queryResult is the response to one query, or its error.
type queryResult struct {
	queried bool   // false if this cohort did not need to be queried
	text    string // the query with its arguments substituted, or the URL and body of a web metric
	Response
	err error

	keys      []string // the result of seriesKeys, if there is no raw response
	plainText bool     // replay only: the recorded response of a web metric is not JSON
}

// query substitutes the arguments and queries the metric's provider within the metric's timeout.
func (s Sources) query(ctx context.Context, args *strings.Replacer, m *model.Metric) queryResult {
	p := m.Provider()
	q := Query{Provider: p.Name, Address: args.Replace(p.Address), Text: strings.TrimSpace(args.Replace(p.Query)), JSONPath: p.JSONPath,
		StatusOnly: m.SuccessCondition+m.FailureCondition == "" &&
			p.Query == "", FailureOnly: m.SuccessCondition == "" && m.FailureCondition != ""}
	source := s.source(p.Name)
	q.Post, q.Body, q.ContentType = p.Post, args.Replace(p.Body), p.ContentType
	if m.Web != nil { // an invalid placeholder is sent as it is, because plans of earlier releases may contain any text
		now := time.Now()
		q.Address, _ = expandTimes(q.Address, now)
		q.Body, _ = expandTimes(q.Body, now)
	}
	out := queryResult{queried: true, text: cmp.Or(q.Text, strings.TrimSpace(q.Address+" "+q.Body))}
	if source == nil {
		out.err = fmt.Errorf("this server does not support the provider")
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, p.Timeout.Of())
	defer cancel()
	out.Response, out.err = source.Query(ctx, q)
	return out
}

func orElse(d model.Duration, otherwise time.Duration) time.Duration {
	if d == 0 {
		return otherwise
	}
	return d.Of()
}

// argumentReplacer returns a replacer for {{args.name}}, with or without spaces inside the braces.
func argumentReplacer(environment string, r *model.Rollout, cohort string) *strings.Replacer {
	values := map[string]string{
		"flag": r.Flag, "environment": environment, "rollout": r.ID, "attempt": strconv.Itoa(r.Attempt),
		"candidate": r.Candidate, "stable": r.Stable, "cohort": cohort, "weight": strings.TrimSuffix(r.Weight.String(), "%"),
	}
	return querywindow.NewArgumentReplacer(values, r.Plan().Analysis.Args)
}

// evaluateMetric turns query results into a measurement. Missing data is a success only if the metric's noData setting specifies it.
func evaluateMetric(m *model.Metric, candidate, stable queryResult) model.Measurement {
	hasSeveralSeries := len(candidate.series()) > 1 || len(stable.series()) > 1
	if hasSeveralSeries && candidate.err == nil && !isEmptyResult(candidate.series()) && checksEachSeries(m) {
		return evaluateEachSeries(m, candidate, stable)
	}
	return evaluateResults(m, candidate, stable)
}

// evaluateResults applies the conditions once. Missing stable data does not hide a failure that is independent of it.
func evaluateResults(m *model.Metric, candidate, stable queryResult) model.Measurement {
	out := evaluateMetricWith(condition.CheckedVerdict, m, candidate, stable)
	lacksStable := condition.ComparesStable(m) && (stable.err != nil || isEmptyResult(stable.Value))
	if lacksStable && candidate.err == nil && !isEmptyResult(candidate.Value) && condition.FailsWithAnyStable(m, candidate.Value) {
		out.Verdict, out.Value, out.Detail = model.VerdictFailed, condition.FormatValue(
			candidate.Value,
		), "it fails whatever the stable value is"
	}
	return out
}

// conditionRule returns the verdict on a response that is not empty. missing describes a value that is needed for a verdict and was not
// measured; the metric's noData setting then applies instead.
type conditionRule func(m *model.Metric, value, stable any) (v model.Verdict, why, missing string)

func evaluateMetricWith(rule conditionRule, m *model.Metric, candidate, stable queryResult) model.Measurement {
	out := model.Measurement{Value: condition.FormatValue(candidate.Value), Digest: responseDigest(candidate.Raw)}
	if stable.queried && stable.err == nil {
		out.Stable = condition.FormatValue(stable.Value)
	}
	out.Verdict, out.Detail = cohortVerdict(rule, m, candidate, stable.Value)
	if condition.ComparesStable(m) && candidate.err == nil && out.Verdict != model.VerdictNoData {
		switch {
		case stable.err != nil:
			out.Verdict, out.Detail = model.VerdictError, errorDetail("the stable cohort: ", stable.err)
		case isEmptyResult(stable.Value) && m.NoData != model.NoDataEvaluate:
			out.Verdict, out.Detail = model.VerdictNoData, "the stable cohort has no data to compare with"
		}
	}
	// If the stable cohort fails by the same conditions, the candidate is probably not the cause.
	if m.GuardStable && out.Verdict == model.VerdictFailed && stable.queried && stable.err == nil && !isEmptyResult(stable.Value) {
		if v, _ := cohortVerdict(rule, m, stable, stable.Value); v == model.VerdictFailed {
			out.Verdict, out.StableUnhealthy, out.Detail = model.VerdictInconclusive, true, "the stable cohort fails as well"
		}
	}
	return applyWarnings(m, out, cmp.Or(candidate.Partial, stable.Partial), candidate.Note)
}

// responseDigest returns the SHA-256 of a raw response in hex, or "" for nil.
func responseDigest(raw []byte) string {
	if raw == nil {
		return ""
	}
	digest := sha256.Sum256(raw)
	return hex.EncodeToString(digest[:])
}

// applyWarnings adds a provider's warnings and notes to a measurement. A partial response can fail a metric but cannot pass it, because the
// missing data may contain the errors.
func applyWarnings(m *model.Metric, out model.Measurement, missing, note string) model.Measurement {
	switch {
	case out.Verdict == model.VerdictError: // the detail already describes the value that could not be evaluated
		out.Value = ""
	case missing != "" && out.Verdict == model.VerdictSuccessful && m.NoData != model.NoDataPass:
		out.Verdict, out.Detail =
			model.VerdictNoData, safetext.Clip(fmt.Sprintf("%s%s; the rest gives %s", reasons.PartialResponse, missing, out.Value))
		out.Value = ""
	case missing != "" || note != "":
		out.Detail = safetext.Clip(
			strings.Join(slices.DeleteFunc([]string{out.Detail, missing, note}, func(s string) bool { return s == "" }), "; "))
	}
	return out
}

// cohortVerdict evaluates the result of one cohort. It checks for missing data first, because a condition that is true for an empty result
// would be an unmeasured success. With noData: evaluate, the conditions decide instead.
func cohortVerdict(rule conditionRule, m *model.Metric, r queryResult, stable any) (model.Verdict, string) {
	if r.err != nil {
		return model.VerdictError, errorDetail("", r.err)
	}
	if m.NoData == model.NoDataEvaluate {
		return condition.Verdict(m, r.Value, stable)
	}
	if isEmptyResult(r.Value) {
		return noDataVerdict(m, "the response has no value")
	}
	v, why, missing := rule(m, r.Value, stable)
	if missing != "" {
		return noDataVerdict(m, missing)
	}
	return v, why
}

// noDataVerdict returns the verdict that the metric's noData setting assigns to missing data.
func noDataVerdict(m *model.Metric, why string) (model.Verdict, string) {
	switch m.NoData {
	case model.NoDataInconclusive:
		return model.VerdictInconclusive, reasons.WithoutData
	case model.NoDataFail:
		return model.VerdictFailed, reasons.WithoutData
	case model.NoDataPass:
		return model.VerdictSuccessful, reasons.WithoutData
	}
	return model.VerdictNoData, why
}

// isEmptyResult reports whether a result is nil, an empty list, or only NaN.
func isEmptyResult(v any) bool {
	switch v := v.(type) {
	case nil:
		return true
	case float64:
		return math.IsNaN(v)
	case []float64:
		for _, f := range v {
			if !math.IsNaN(f) {
				return false
			}
		}
		return true
	case []any:
		return len(v) == 0
	}
	return false
}
