package rollout

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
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

	At time.Time // Prometheus only: the time at which to evaluate the query; zero for now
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
	s.measureMetric(ctx, environment, r, predecessor, r.Metric(run, m), &out)
	countThrottlingOnce(m, &out.Measurement)
	return out
}

// measureMetric stores one measurement of spec in out.
func (s Sources) measureMetric(
	ctx context.Context, environment string, r, predecessor *model.Rollout, spec *model.Metric, out *model.MetricMeasured,
) {
	now := time.Now()
	query := func(m *model.Metric, maxBurnWindow time.Duration, into *model.MetricMeasured) {
		s.queryMetric(ctx, m, argumentReplacer(environment, r, r.Candidate), argumentReplacer(environment, r, r.Stable), maxBurnWindow,
			into)
	}
	if spec.Outcomes != nil {
		out.Measurement = measureOutcomes(r, spec, now)
	} else {
		query(spec, 0, out)
		excludePreviousAttempt(r, predecessor, spec, now, query, out)
	}
	announceWait(r, predecessor, spec, now, &out.Measurement)
}

// queryMetric measures a metric at its provider, with the arguments of the candidate cohort and, if needed, those of the stable cohort.
func (s Sources) queryMetric(
	ctx context.Context, spec *model.Metric, args, stableArgs *strings.Replacer, maxBurnWindow time.Duration, out *model.MetricMeasured,
) {
	if spec.BurnRate != nil {
		s.measureBurnRate(ctx, args, spec, maxBurnWindow, out)
		return
	}
	candidate := s.query(ctx, args, spec)
	out.Query = candidate.text
	var stable queryResult
	if spec.GuardStable || comparesStable(spec) {
		stable = s.query(ctx, stableArgs, spec)
	}
	out.Measurement = evaluateMetric(spec, candidate, stable)
	ignoreUnsentQuery(spec, &out.Measurement)
	out.Raw, out.StableRaw = model.NewRawResponse(candidate.Raw), model.NewRawResponse(stable.Raw)
}

// queryResult is the response to one query, or its error.
type queryResult struct {
	queried bool   // false if this cohort did not need to be queried
	text    string // the query with its arguments substituted, or the URL and body of a web metric
	Response
	err error

	plainText bool // replay only: the recorded response of a web metric is not JSON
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

// comparesStable reports whether a condition of the metric uses the variable stable.
func comparesStable(m *model.Metric) bool {
	named := regexp.MustCompile(`\bstable\b`)
	return named.MatchString(m.SuccessCondition) || named.MatchString(m.FailureCondition)
}

// partialResponsePrefix starts the detail of a measurement that would have succeeded with a complete response. Replay recognizes stored
// measurements by this prefix, so it must not change.
const partialResponsePrefix = "the answer is partial: "

// evaluateMetric turns query results into a measurement. Missing data is a success only if the metric's noData setting specifies it.
func evaluateMetric(m *model.Metric, candidate, stable queryResult) model.Measurement {
	return evaluateMetricWith(checkedConditions, m, candidate, stable)
}

// conditionRule returns the verdict on a response that is not empty. missing describes a value that is needed for a verdict and was not
// measured; the metric's noData setting then applies instead.
type conditionRule func(m *model.Metric, value, stable any) (v model.Verdict, why, missing string)

func evaluateMetricWith(rule conditionRule, m *model.Metric, candidate, stable queryResult) model.Measurement {
	out := model.Measurement{Value: formatValue(candidate.Value)}
	if candidate.Raw != nil {
		digest := sha256.Sum256(candidate.Raw)
		out.Digest = hex.EncodeToString(digest[:])
	}
	if stable.queried && stable.err == nil {
		out.Stable = formatValue(stable.Value)
	}
	out.Verdict, out.Detail = cohortVerdict(rule, m, candidate, stable.Value)
	if comparesStable(m) && candidate.err == nil && out.Verdict != model.VerdictNoData {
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
	return applyWarnings(m, out, cmp.Or(candidate.Partial, stable.Partial), cmp.Or(candidate.Note, firstSeriesNote(m, candidate.Value)))
}

// orderingFunctions matches the PromQL functions that sort series, which makes result[0] well defined.
var orderingFunctions = regexp.MustCompile(`\b(sort|sort_desc|sort_by_label|sort_by_label_desc|topk|bottomk)\b`)

// firstSeriesNote returns a warning if the conditions read only the first of several series, whose order Prometheus does not define.
func firstSeriesNote(m *model.Metric, value any) string {
	list, _ := value.([]float64)
	conditions := m.SuccessCondition + " " + m.FailureCondition
	if len(list) < 2 || m.Prometheus == nil || !strings.Contains(conditions, "result[0]") ||
		orderingFunctions.MatchString(m.Prometheus.Query) ||
		regexp.MustCompile(`\bresult\b`).MatchString(strings.ReplaceAll(conditions, "result[0]", "")) {
		return ""
	}
	return fmt.Sprintf(
		"only the first of %d series was evaluated; aggregate them, for example with sum, or test each: any(result, # > 0.05)", len(list))
}

// applyWarnings adds a provider's warnings and notes to a measurement. A partial response can fail a metric but cannot pass it, because the
// missing data may contain the errors.
func applyWarnings(m *model.Metric, out model.Measurement, missing, note string) model.Measurement {
	switch {
	case out.Verdict == model.VerdictError: // the detail already describes the value that could not be evaluated
		out.Value = ""
	case missing != "" && out.Verdict == model.VerdictSuccessful && m.NoData != model.NoDataPass:
		out.Verdict, out.Detail =
			model.VerdictNoData, clip(fmt.Sprintf("%s%s; the rest gives %s", partialResponsePrefix, missing, out.Value))
		out.Value = ""
	case missing != "" || note != "":
		out.Detail = clip(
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
		return evaluateConditions(m, r.Value, stable)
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

// checkedConditions is the current conditionRule. A condition that encounters NaN, an infinity or null cannot succeed. Any other verdict is
// kept if it is the same whether the comparisons with NaN or null are true or false, as when another series is above the limit.
func checkedConditions(m *model.Metric, value, stable any) (v model.Verdict, why, missing string) {
	seen := &missingValues{}
	v, why = observedConditions(m, value, stable, seen)
	if seen.first == "" || v == model.VerdictError {
		return v, why, ""
	}
	missing = clip(seen.first + ", so the condition cannot be evaluated")
	if v == model.VerdictSuccessful {
		return v, why, missing
	}
	for _, assume := range []bool{false, true} {
		if other, _ := observedConditions(m, value, stable, &missingValues{assume: &assume}); other != v {
			return v, why, missing
		}
	}
	return v, why, ""
}

// withoutData is the detail of a verdict that the metric's noData setting has assigned.
const withoutData = guardrule.WithoutData

// noDataVerdict returns the verdict that the metric's noData setting assigns to missing data.
func noDataVerdict(m *model.Metric, why string) (model.Verdict, string) {
	switch m.NoData {
	case model.NoDataInconclusive:
		return model.VerdictInconclusive, withoutData
	case model.NoDataFail:
		return model.VerdictFailed, withoutData
	case model.NoDataPass:
		return model.VerdictSuccessful, withoutData
	}
	return model.VerdictNoData, why
}

// evaluateConditions applies a metric's conditions to a value. With one condition the verdict is successful or failed. With both, a true
// failure condition takes precedence, and the verdict is inconclusive if neither is true.
func evaluateConditions(m *model.Metric, value, stable any) (model.Verdict, string) {
	return observedConditions(m, value, stable, nil)
}

func observedConditions(m *model.Metric, value, stable any, missing *missingValues) (model.Verdict, string) {
	var failed, succeeded bool
	var err error
	if m.FailureCondition != "" {
		if failed, err = evaluateExplained(m.FailureCondition, value, stable, missing); err != nil {
			return model.VerdictError, clip(err.Error())
		}
	}
	if m.SuccessCondition != "" {
		if succeeded, err = evaluateExplained(m.SuccessCondition, value, stable, missing); err != nil {
			return model.VerdictError, clip(err.Error())
		}
	}
	switch {
	case failed:
		return model.VerdictFailed, ""
	case succeeded, m.SuccessCondition == "":
		return model.VerdictSuccessful, ""
	case m.FailureCondition == "":
		return model.VerdictFailed, ""
	}
	return model.VerdictInconclusive, "neither condition holds"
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

// formatValue returns a value in the form in which a measurement stores it. parseRecordedValue is the inverse.
func formatValue(v any) string {
	switch v := v.(type) {
	case nil:
		return ""
	case float64:
		return strconv.FormatFloat(v, 'g', -1, 64)
	case []float64:
		parts := make([]string, len(v))
		for i, f := range v {
			parts[i] = strconv.FormatFloat(f, 'g', -1, 64)
		}
		return clip("[" + strings.Join(parts, " ") + "]")
	}
	data, err := json.Marshal(v)
	if err != nil {
		return clip(fmt.Sprint(v))
	}
	return clip(string(data))
}

// clip sanitizes external text and truncates it to the size of a measurement's detail.
func clip(s string) string { return sanitize(s, 300) }

// sanitize turns external text into one line of at most the given number of bytes, plus an ellipsis if it was truncated. The state machine
// rejects control and bidi characters, and a rollback must not fail because of the text of its reason.
func sanitize(s string, most int) string {
	s = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && !unicode.IsSpace(r) || unicode.Is(unicode.Bidi_Control, r) {
			return '?'
		}
		return r
	}, strings.ToValidUTF8(s, "?"))
	s = strings.Join(strings.Fields(s), " ")
	if len(s) > most {
		return strings.ToValidUTF8(s[:most], "") + "…"
	}
	return s
}
