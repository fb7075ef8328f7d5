package rollout

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// Reader extracts the value from a provider's raw response. It returns a Response if the response was partial.
type Reader func(spec *model.Metric, raw []byte) (any, error)

// Verifier re-evaluates the log of one rollout. It must receive all records in order. It checks each measurement against the provider's raw
// response, and the counters of each event against the preceding measurements.
type Verifier struct {
	Plan *model.Plan
	Read Reader

	counted map[seriesKey]*model.MetricState
}

// Verified is the result of re-evaluating one measurement.
type Verified struct {
	Verdict model.Verdict // the recomputed verdict; empty if the record is insufficient
	FromRaw bool          // the verdict comes from the raw response instead of the stored value
	Doubt   string        // the discrepancy with the record; empty if there is none
}

// Measured verifies the next measurement of the log.
func (v *Verifier) Measured(x *model.MeasuredRecord) Verified {
	v.count(x)
	spec := findMetric(v.Plan, x.Kind, x.Step, x.Metric)
	if spec == nil {
		return Verified{Doubt: "the plan has no metric " + x.Metric}
	}
	m := &x.Measurement
	if x.Raw.Whole() && m.Digest != "" {
		if digest := sha256.Sum256(x.Raw.Bytes); hex.EncodeToString(digest[:]) != m.Digest {
			return Verified{Doubt: "the stored response does not match the recorded digest"}
		}
	}
	if again, ok := v.reevaluateRaw(spec, x); ok {
		return compareVerdicts(again, true, m)
	}
	again, ok := reevaluateRecorded(spec, m)
	if !ok {
		return Verified{}
	}
	return compareVerdicts(again, false, m)
}

// compareVerdicts compares a recomputed verdict with the recorded one. raw reports that it was derived from the raw response.
func compareVerdicts(again model.Measurement, raw bool, m *model.Measurement) Verified {
	r := Verified{Verdict: again.Verdict, FromRaw: raw}
	if r.Verdict != m.Verdict {
		r.Doubt = fmt.Sprintf("this is %s by its conditions, but %s was recorded", r.Verdict, m.Verdict)
		if again.Detail != "" {
			r.Doubt += ": " + again.Detail
		}
	}
	return r
}

// reevaluateRaw evaluates the stored raw responses again. It returns false if they are truncated or missing.
func (v *Verifier) reevaluateRaw(spec *model.Metric, x *model.MeasuredRecord) (model.Measurement, bool) {
	if x.Measurement.Verdict == model.VerdictUndecided { // the response includes a previous attempt
		return model.Measurement{}, false
	}
	if v.Read == nil || spec.BurnRate != nil || !x.Raw.Whole() || x.StableRaw != nil && !x.StableRaw.Whole() {
		return model.Measurement{}, false
	}
	if spec.Web != nil && reasons.Of(&x.Measurement).Partial { // web.Read returns only the value
		return model.Measurement{}, false
	}
	queriesStable := spec.GuardStable || condition.ComparesStable(spec)
	if queriesStable && x.StableRaw == nil {
		return model.Measurement{}, false
	}
	stable := queryResult{}
	if queriesStable {
		stable = v.read(spec, x.StableRaw)
	}
	return reevaluate(x.Measurement.Verdict, spec, v.read(spec, x.Raw), stable), true
}

func (v *Verifier) read(spec *model.Metric, raw *model.RawResponse) queryResult {
	value, err := v.Read(spec, raw.Bytes)
	response, more := value.(Response)
	if !more {
		response.Value = value
	}
	response.Raw = raw.Bytes // it has the labels of the series
	return queryResult{queried: true, Response: response, err: err, plainText: spec.Web != nil && !json.Valid(raw.Bytes)}
}

// count adds a measurement to the counters that Event compares with those of the record.
func (v *Verifier) count(x *model.MeasuredRecord) {
	if v.counted == nil {
		v.counted = map[seriesKey]*model.MetricState{}
	}
	at := seriesKey{x.Run, x.Metric}
	m := v.counted[at]
	if m == nil {
		m = &model.MetricState{Name: x.Metric}
		v.counted[at] = m
	}
	m.Add(x.Measurement)
}

// Event compares the metric counters of an event with the preceding measurements, and returns the discrepancies.
func (v *Verifier) Event(e *model.Event) (discrepancies []string) {
	for _, x := range e.Evidence {
		have := v.counted[seriesKey{x.Run, x.Name}]
		if have == nil {
			have = &model.MetricState{}
		}
		if want := formatCounters(&x.MetricState); formatCounters(have) != want {
			discrepancies = append(discrepancies,
				fmt.Sprintf("metric %s of run %d counted %s, the log holds %s", x.Name, x.Run, want, formatCounters(have)))
		}
	}
	return discrepancies
}

func formatCounters(m *model.MetricState) string {
	return fmt.Sprintf("%d successful, %d failed, %d inconclusive, %d errors, %d without data, %d errors and %d successes in a row",
		m.Successful, m.Failed,
		m.Inconclusive, m.Errors, m.NoData, m.ConsecutiveErrors, m.ConsecutiveSuccess)
}

// findMetric returns the plan's metric with a name, or nil.
func findMetric(plan *model.Plan, kind model.RunKind, step int, name string) *model.Metric {
	list, steps := []model.Metric(nil), plan.ExpandedSteps()
	switch b := plan.Analysis.Background; {
	case kind == model.RunBackground && b != nil:
		list = b.Metrics
	case kind == model.RunInline && step < len(steps) && steps[step].Analysis != nil:
		list = steps[step].Analysis.Metrics
	}
	for i := range list {
		if list[i].Name == name {
			return &list[i]
		}
	}
	return nil
}
