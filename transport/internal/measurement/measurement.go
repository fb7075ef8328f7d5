// Package measurement encodes the measurements of metrics. The state machine stores their results as text, and the API adds the numbers.
package measurement

import (
	"cmp"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Encode returns the message of a measurement of a metric.
func Encode(m *model.Metric, x *model.Measurement) *hoistv1.RolloutMeasurement {
	return &hoistv1.RolloutMeasurement{
		At: timestamppb.New(time.UnixMilli(x.At)), Verdict: string(x.Verdict), Value: x.Value, Stable: x.Stable, Detail: x.Detail,
		Digest: x.Digest, Summary: sentence.Failure(m, x), Result: EncodeResult(m, x.Value), StableResult: EncodeResult(m, x.Stable),
	}
}

// EncodeResult returns the stored result of a query as data, or nil if it has no data.
func EncodeResult(m *model.Metric, stored string) *hoistv1.MetricResult {
	if number := sentence.ParseResult(stored, m); !math.IsNaN(number) && !math.IsInf(number, 0) {
		return &hoistv1.MetricResult{Number: &number}
	}
	if text := sentence.FormatResult(stored, m); text != "" {
		return &hoistv1.MetricResult{Text: text}
	}
	return nil
}

// EncodeRecord returns the measurements in an entry of a rollout's log.
func EncodeRecord(r *model.Rollout, record []byte) (list []*hoistv1.NamedMeasurement, err error) {
	decoded, err := model.DecodeRolloutRecord(record)
	if err != nil {
		return nil, err
	}
	for _, x := range decoded.Measured {
		if m := findMetric(r, &x); m != nil {
			list = append(list, &hoistv1.NamedMeasurement{Metric: x.Metric, Measurement: Encode(m, &x.Measurement)})
		}
	}
	return list, nil
}

// EncodeSeries returns the series of a rollout's metrics.
func EncodeSeries(r *model.Rollout) (list []*hoistv1.MetricSeries) {
	for _, series := range r.Series {
		metric := findMetric(r, &model.MeasuredRecord{Metric: series.Name, Kind: series.Kind, Step: series.Step})
		list = append(list, encodeSeries(series.Name, metric, series.Series))
	}
	return list
}

// EncodeGuardSeries returns the series of a guard's metrics.
func EncodeGuardSeries(g *model.Guard) (list []*hoistv1.MetricSeries) {
	for i := range g.Metrics {
		m := &g.Metrics[i]
		list = append(list, encodeSeries(m.Spec.Name, &m.Spec, m.Series))
	}
	return list
}

func encodeSeries(name string, metric *model.Metric, series model.Series) *hoistv1.MetricSeries {
	points := slices.Concat(series.Others.Points, series.Failures.Points)
	slices.SortStableFunc(points, func(a, b model.SeriesPoint) int { return cmp.Compare(a.At, b.At) })
	out := &hoistv1.MetricSeries{Metric: name}
	for _, p := range points {
		x := Encode(metric, &model.Measurement{At: p.At, Verdict: p.Verdict, Value: p.Value, Stable: p.Stable})
		out.Points = append(out.Points, &hoistv1.SeriesPoint{Measurement: x, Count: int32(p.Count), Weight: float64(p.Weight) / 1000})
	}
	return out
}

// findMetric returns the metric of a logged measurement, or nil if the plan lacks it.
func findMetric(r *model.Rollout, x *model.MeasuredRecord) *model.Metric {
	var metrics []model.Metric
	switch analysis, steps := r.Plan().Analysis, r.Steps(); {
	case x.Kind == model.RunBackground && analysis.Background != nil:
		metrics = analysis.Background.Metrics
	case x.Kind == model.RunInline && x.Step < len(steps) && steps[x.Step].Analysis != nil:
		metrics = steps[x.Step].Analysis.Metrics
	}
	for i := range metrics {
		if metrics[i].Name == x.Metric {
			return &metrics[i]
		}
	}
	return nil
}
