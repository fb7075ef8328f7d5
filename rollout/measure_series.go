package rollout

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// Prometheus does not define the order of series, so a condition on result[0] is applied to each of them.

var (
	// orderingFunctions matches the PromQL functions that sort series, which makes result[0] well defined.
	orderingFunctions = regexp.MustCompile(`\b(sort|sort_desc|sort_by_label|sort_by_label_desc|topk|bottomk)\b`)
	// variableUse matches a variable of a condition. Its groups are a function that reads no element, the name, and the index 0.
	variableUse  = regexp.MustCompile(`\b((?:len|isNil)\(\s*)?(result|stable)\b(\s*\[\s*0\s*\])?`)
	resultLength = regexp.MustCompile(`\blen\(\s*result\s*\)`)
	// cohortMatcher matches a label matcher that selects the cohort. Its group is the name of the label.
	cohortMatcher = regexp.MustCompile("([\\w.]+)\"?\\s*=~?\\s*[\"'`][^\"'`]*\\{\\{\\s*args\\.cohort")
)

// elementsRead reports whether the conditions of a metric read the first element of a variable, and whether they read other elements.
func elementsRead(m *model.Metric, variable string) (first, others bool) {
	for _, use := range variableUse.FindAllStringSubmatch(m.SuccessCondition+" "+m.FailureCondition, -1) {
		if use[2] == variable {
			first, others = first || use[3] != "", others || use[1]+use[3] == ""
		}
	}
	return first, others
}

// checksEachSeries reports whether the conditions of a metric are applied to each series of its result.
func checksEachSeries(m *model.Metric) bool {
	first, others := elementsRead(m, "result")
	return m.Prometheus != nil && first && !others && !orderingFunctions.MatchString(m.Prometheus.Query)
}

// series returns the values of a Prometheus vector, or nil for any other result.
func (q queryResult) series() []float64 {
	list, _ := q.Value.([]float64)
	return list
}

// seriesKeys returns a digest of the labels of each series, without the labels that differ between the cohorts. It returns nil if the
// labels are unknown.
func (q queryResult) seriesKeys(m *model.Metric) []string {
	var response struct {
		Result []struct{ Metric map[string]string }
	}
	// The raw response is the vector, or an object that contains it if the response is partial.
	if q.keys != nil || json.Unmarshal(q.Raw, &response.Result) != nil && json.Unmarshal(q.Raw, &response) != nil ||
		len(response.Result) != len(q.series()) {
		return q.keys
	}
	keys, matchers := make([]string, len(response.Result)), cohortMatcher.FindAllStringSubmatch(m.Prometheus.Query, -1)
	for i, series := range response.Result {
		delete(series.Metric, "__name__")
		for _, matcher := range matchers {
			delete(series.Metric, matcher[1])
		}
		keys[i] = shortDigest(series.Metric)
	}
	return keys
}

// shortDigest returns ten hexadecimal digits that identify a list or map of strings.
func shortDigest(texts any) string {
	return fmt.Sprintf("%.5x", sha256.Sum256(fmt.Appendf(nil, "%q", texts)))
}

// pairSeries returns the index of the stable series for each series of the candidate, or -1 if no such series has a value.
func pairSeries(m *model.Metric, candidate, stable queryResult) []int {
	byKey, keys := map[string]int{}, candidate.seriesKeys(m)
	for i, key := range stable.seriesKeys(m) {
		byKey[key] = i
	}
	pairs := make([]int, len(candidate.series()))
	for i := range pairs {
		at, found := 0, len(stable.series()) == 1
		if keys == nil { // a stored measurement has no labels, and begins with the pair that decided it
			found = found || i == 0 && len(stable.series()) > 0
		} else if !found {
			at, found = byKey[keys[i]]
		}
		if pairs[i] = at; !found || math.IsNaN(stable.series()[at]) {
			pairs[i] = -1
		}
	}
	return pairs
}

// seriesVerdicts lists the verdicts of single series from best to worst.
var seriesVerdicts = []model.Verdict{
	model.VerdictSuccessful, model.VerdictNoData, model.VerdictInconclusive, model.VerdictError, model.VerdictFailed,
}

// evaluateEachSeries returns the verdict of the worst series that is not NaN. The stored values begin with that series and its stable
// counterpart, so that everything that displays or compares result[0] reads the deciding value. A series that needs a counterpart and has
// none counts only if it fails.
func evaluateEachSeries(m *model.Metric, candidate, stable queryResult) model.Measurement {
	single, length := *m, strconv.Itoa(len(candidate.series()))
	single.SuccessCondition = resultLength.ReplaceAllString(m.SuccessCondition, length)
	single.FailureCondition = resultLength.ReplaceAllString(m.FailureCondition, length)
	_, readsWholeStable := elementsRead(m, "stable")
	isPaired, pairs := !readsWholeStable && !isEmptyResult(stable.series()), pairSeries(m, candidate, stable)

	var worst model.Measurement
	var unpaired []float64
	worstAt, checked := 0, 0
	for i, value := range candidate.series() {
		if math.IsNaN(value) {
			continue
		}
		other := queryResult{queried: stable.queried, err: stable.err}
		if !isPaired {
			other.Value = stable.Value
		} else if pairs[i] >= 0 {
			other.Value = []float64{stable.series()[pairs[i]]}
		}
		x := evaluateResults(&single, queryResult{queried: true, Response: Response{Value: []float64{value}}}, other)
		if isPaired && pairs[i] < 0 && condition.ComparesStable(m) && x.Verdict != model.VerdictFailed {
			unpaired = append(unpaired, value)
			continue
		}
		checked++
		order := slices.Index(seriesVerdicts, x.Verdict) - slices.Index(seriesVerdicts, worst.Verdict)
		if order > 0 || order == 0 && sentence.WorseBy(m, &worst, &x, 1) {
			worst, worstAt = x, i
		}
	}

	note := ""
	switch {
	case checked == 0:
		worst.Verdict, worst.Detail = model.VerdictNoData, "no series of the stable cohort has the same labels; aggregate them with sum by"
	case len(unpaired) > 0:
		note = describeUnpaired(&single, unpaired, stable.series(), checked)
	case checked > 1:
		note = fmt.Sprintf("the worst of %d series", checked)
	}
	worst.Value, worst.Digest = condition.FormatValue(moveToFront(candidate.series(), worstAt)), responseDigest(candidate.Raw)
	if isPaired && checked > 0 && pairs[worstAt] >= 0 {
		worst.Stable = condition.FormatValue(moveToFront(stable.series(), pairs[worstAt]))
	}
	return applyWarnings(m, worst, cmp.Or(candidate.Partial, stable.Partial), cmp.Or(candidate.Note, note))
}

// describeUnpaired returns the note on the series without a counterpart. It names a value that would fail against another stable series,
// because an error ratio has no stable series exactly where the stable variant has no errors. stable has a value that is not NaN.
func describeUnpaired(m *model.Metric, unpaired, stable []float64, checked int) string {
	stable = slices.DeleteFunc(slices.Clone(stable), math.IsNaN)
	for _, other := range []float64{slices.Min(stable), slices.Max(stable)} {
		for _, value := range unpaired {
			if v, _ := condition.Verdict(m, []float64{value}, []float64{other}); v == model.VerdictFailed {
				return fmt.Sprintf("a series with the value %.3g %s", value, reasons.UnpairedSeries)
			}
		}
	}
	return fmt.Sprintf("%d of %d series have no stable series to compare with", len(unpaired), checked+len(unpaired))
}

func moveToFront(list []float64, at int) []float64 {
	return slices.Concat(list[at:at+1], list[:at], list[at+1:])
}
