package rollout

import (
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
)

// This file holds the times at which metrics are measured.

// errorRetry is the delay before a measurement that ended in an error is retried, regardless of the metric's interval.
const errorRetry = 10 * time.Second

// Due returns when a metric's next measurement is due. It returns false if the metric has finished.
func Due(r *model.Rollout, run *model.Run, m *model.MetricState) (time.Time, bool) {
	if m.Phase != model.RunPending && m.Phase != model.RunRunning {
		return time.Time{}, false
	}
	spec, last := r.Metric(run, m), m.Newest()
	switch {
	case last == nil:
		return time.UnixMilli(run.Started).Add(spec.InitialDelay.Of()), true
	case last.Verdict == model.VerdictError, spec.Interval == 0, reasons.Of(last).SourceUnavailable():
		return time.UnixMilli(last.At).Add(errorRetry), true
	}
	return time.UnixMilli(last.At).Add(spec.Interval.Of()), true
}

// nextMeasurement returns when the next measurement of any open run is due, or the zero time.
func (dec *decider) nextMeasurement() (next time.Time) {
	for _, run := range dec.r.OpenRuns() {
		for i := range run.Metrics {
			if due, ok := Due(dec.r, run, &run.Metrics[i]); ok {
				next = earliest(next, due)
			}
		}
	}
	return next
}

func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
