package rollout

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// At 100 % the stable variant has no requests, so a metric compares with its last stable result from a lower weight.

// stableReference is a result of the stable cohort, in the format of model.MetricMeasured.Reference.
type stableReference struct {
	Query  string   `json:"query"`            // see queryDigest
	Series []string `json:"series,omitempty"` // the values of a vector; JSON has no numbers for NaN and the infinities
	Keys   []string `json:"keys,omitempty"`   // see seriesKeys
	Value  any      `json:"value,omitempty"`  // any result other than a vector
}

// maxReferenceSeries is the number of series that fit into model.MaxReference.
const maxReferenceSeries = 100

// queryDigest identifies what a metric measures, because two analyses of a plan can use one name for different queries.
func queryDigest(m *model.Metric) string {
	p := m.Provider()
	parts := []string{p.Address, p.Query, p.Body, p.JSONPath}
	if m.Traffic != nil {
		parts = append(parts, m.Traffic.Route)
	}
	return shortDigest(parts)
}

// evaluateAtWeight is evaluateMetric for a rollout, which is nil for a guard. Below 100 % it also returns the reference to store.
func evaluateAtWeight(r *model.Rollout, m *model.Metric, candidate, stable queryResult) (out model.Measurement, reference string) {
	out = evaluateMetric(m, candidate, stable)
	switch {
	case r == nil || !condition.ComparesStable(m) || stable.err != nil:
		return out, ""
	case r.Weight < model.All:
		return out, encodeStableReference(m, stable)
	case candidate.err != nil || isEmptyResult(candidate.Value) && m.NoData == "" || out.StableUnhealthy:
		return out, ""
	}
	earlier, ok := decodeStableReference(r, m)
	isMissing := isEmptyResult(stable.Value) || out.Verdict == model.VerdictNoData || reasons.Of(&out).WithoutData
	switch {
	case !ok:
		if isEmptyResult(stable.Value) && out.Verdict == model.VerdictNoData {
			out.Detail += "; no stable result from below 100% is stored, so promote or abort the rollout"
		}
		return out, ""
	case len(earlier.keys) > 1: // the series of the stable cohort disappear one by one
		earlier, isMissing = fillMissingSeries(m, stable, earlier)
	}
	if isMissing {
		earlier.Partial = stable.Partial
		out = evaluateMetric(withoutStableGuard(m), candidate, earlier)
		out.Detail = strings.TrimPrefix(out.Detail+"; "+reasons.EarlierStable, "; ")
	}
	return out, ""
}

// withoutStableGuard returns a copy of a metric without guardStable. An earlier failure of the stable cohort does not excuse the candidate.
func withoutStableGuard(m *model.Metric) *model.Metric {
	unguarded := *m
	unguarded.GuardStable = false
	return &unguarded
}

// fillMissingSeries returns the current series that have a value, and the earlier series in place of the others. It reports whether
// it has used an earlier series.
func fillMissingSeries(m *model.Metric, current, earlier queryResult) (filled queryResult, usesEarlier bool) {
	var values []float64
	for i, key := range current.seriesKeys(m) {
		if value := current.series()[i]; !math.IsNaN(value) {
			filled.keys, values = append(filled.keys, key), append(values, value)
		}
	}
	for i, key := range earlier.keys {
		if value := earlier.series()[i]; !slices.Contains(filled.keys, key) {
			filled.keys, values, usesEarlier = append(filled.keys, key), append(values, value), usesEarlier || !math.IsNaN(value)
		}
	}
	filled.queried, filled.Value = true, values
	return filled, usesEarlier
}

// encodeStableReference returns "" for a result that is empty, partial or too large.
func encodeStableReference(m *model.Metric, stable queryResult) string {
	if isEmptyResult(stable.Value) || stable.Partial != "" {
		return ""
	}
	reference, series := stableReference{Query: queryDigest(m)}, stable.series()
	if series == nil {
		reference.Value = stable.Value
	} else if checksEachSeries(m) { // further series become unpaired, which the measurement reports
		keys := stable.seriesKeys(m)
		reference.Keys, series = keys[:min(len(keys), maxReferenceSeries)], series[:min(len(series), maxReferenceSeries)]
	}
	for _, value := range series {
		reference.Series = append(reference.Series, condition.FormatValue(value))
	}
	encoded, err := json.Marshal(reference)
	if err != nil || len(encoded) > model.MaxReference { // an infinite scalar cannot be encoded, and is no basis for a comparison
		return ""
	}
	return string(encoded)
}

// decodeStableReference returns the stored stable result of a metric. ok is false if there is none for its query.
func decodeStableReference(r *model.Rollout, m *model.Metric) (stable queryResult, ok bool) {
	var reference stableReference
	if json.Unmarshal([]byte(r.Reference(m.Name)), &reference) != nil || reference.Query != queryDigest(m) {
		return stable, false
	}
	stable = queryResult{queried: true, keys: reference.Keys, Response: Response{Value: reference.Value}}
	for _, text := range reference.Series {
		value, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return stable, false
		}
		stable.Value = append(stable.series(), value)
	}
	return stable, true
}
