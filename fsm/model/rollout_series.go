package model

import "slices"

// maxSeriesPoints limits each of the two lists of a Series.
const maxSeriesPoints = 100

// MetricSeries is the Series of one metric over a whole attempt of a rollout.
type MetricSeries struct {
	Name string  `json:"name"`
	Kind RunKind `json:"kind"` // Kind and Step identify the analysis that measured it last
	Step int     `json:"step"`
	Series
}

// Series is a bounded record of a metric's measurements. It is for charts: no decision depends on it. Failures have a list of their own,
// so that other measurements never displace them.
type Series struct {
	Failures SeriesPoints `json:"failures,omitzero"`
	Others   SeriesPoints `json:"others,omitzero"`
}

// SeriesPoints has at most one point for each period. The period doubles whenever there are too many points.
type SeriesPoints struct {
	Period int64         `json:"period,omitzero"`  // in ms; 0 while every measurement has its own point
	Points []SeriesPoint `json:"points,omitempty"` // oldest first
}

// SeriesPoint is the measurement that represents its period.
type SeriesPoint struct {
	At      int64   `json:"at"`
	Verdict Verdict `json:"verdict"`
	Value   string  `json:"value,omitempty"`
	Stable  string  `json:"stable,omitempty"`
	Weight  Percent `json:"weight,omitzero"`
	Count   int     `json:"count"` // measurements in the period, including this one
}

// addToSeries records a measurement. It copies what it changes, because earlier versions of the rollout share the series.
func (r *Rollout) addToSeries(x *MeasuredRecord) {
	r.Series = slices.Clone(r.Series)
	at := slices.IndexFunc(r.Series, func(s MetricSeries) bool { return s.Name == x.Metric })
	if at < 0 {
		at, r.Series = len(r.Series), append(r.Series, MetricSeries{Name: x.Metric})
	}
	series := &r.Series[at]
	series.Kind, series.Step = x.Kind, x.Step
	series.add(&x.Measurement, x.Weight)
}

func (s *Series) add(m *Measurement, weight Percent) {
	list := &s.Others
	if m.Verdict == VerdictFailed {
		list = &s.Failures
	}
	list.add(SeriesPoint{At: m.At, Verdict: m.Verdict, Value: m.Value, Stable: m.Stable, Weight: weight, Count: 1})
}

func (s *SeriesPoints) add(p SeriesPoint) {
	s.Points = downsample(slices.Concat(s.Points, []SeriesPoint{p}), s.Period)
	for len(s.Points) > maxSeriesPoints {
		s.Period = max(1000, 2*s.Period)
		s.Points = downsample(s.Points, s.Period)
	}
}

// downsample merges the points of each period in place. It keeps the first of those with the most informative verdict.
func downsample(points []SeriesPoint, period int64) []SeriesPoint {
	if period == 0 {
		return points
	}
	ranks := []Verdict{VerdictNoData, VerdictError, VerdictUndecided, VerdictSuccessful, VerdictInconclusive}
	kept := points[:1]
	for _, p := range points[1:] {
		switch last := &kept[len(kept)-1]; {
		case p.At/period != last.At/period:
			kept = append(kept, p)
		case slices.Index(ranks, p.Verdict) > slices.Index(ranks, last.Verdict):
			p.Count += last.Count
			*last = p
		default:
			last.Count += p.Count
		}
	}
	return kept
}
