package operations

import (
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/wire"
)

// The state shows only the measurements that were recorded. These functions compare it with the clock, so that a status does not present
// old measurements as current, whatever keeps new ones out of the log.

// measurementGrace is how late a measurement may be. It is also the shortest interval that counts, because the controller repeats a query
// that has failed or was throttled only after that time.
const measurementGrace = 10 * time.Second

// encodeRollout is wire.EncodeRollout for a response.
func encodeRollout(env *fsm.Environment, r *model.Rollout, detail bool) (*hoistv1.Rollout, error) {
	m, err := wire.EncodeRollout(env, r, detail)
	if err == nil && detail {
		m.ReplacedBy = replacementOf(env, r)
	}
	if err != nil || !r.Phase.Live() || r.WaitsFor(model.ReasonUnseen) { // a candidate that no user gets is not measured
		return m, err
	}
	gap := measurementGap{now: time.Now()}
	for _, run := range r.OpenRuns() {
		for i := range run.Metrics {
			if state := &run.Metrics[i]; state.Phase == model.RunPending || state.Phase == model.RunRunning {
				gap.add(r.Metric(run, state), state, run.Started, r.Since)
			}
		}
	}
	m.UnrecordedSince, m.Summary = gap.report(m.GetSummary())
	return m, nil
}

// encodeGuard is wire.EncodeGuard for a response.
func encodeGuard(state *fsm.State, env *fsm.Environment, g *model.Guard, detail bool) *hoistv1.Guard {
	m, gap := wire.EncodeGuard(env, g, detail), measurementGap{now: time.Now()}
	for i := range g.Metrics {
		if metric := &g.Metrics[i]; g.Measuring(metric, g.Started) { // also after the deadline, if the guard's end is not recorded either
			gap.add(&metric.Spec, &metric.State, g.Started, g.Started)
		}
	}
	m.UnrecordedSince, m.Summary = gap.report(m.GetSummary())
	m.NextPurpose, m.NextCommand = guardrule.NextCommand(state, env, g)
	if env.IsServedUnmeasured(g.ID) { // the stored reason no longer holds
		m.Reason, m.NextPurpose = servedUnmeasured+", but could not while it was guarded", servedUnmeasured
		m.Summary = "The change is unverified: " + m.GetReason() + "."
	}
	if guardrule.IsOutdated(env, g) {
		m.Summary += " That was when the guard ended; what it guarded has been changed since."
	}
	if concurrent := sentence.GuardConcurrent(g); concurrent != "" { // a job prints only the reason
		m.Reason += ". " + strings.TrimSuffix(concurrent, ".")
	}
	if advice := guardrule.Alternative(state, env, g); advice != "" {
		m.Reason, m.Summary = m.GetReason()+". "+advice, m.GetSummary()+" "+advice
	}
	if g.Status == model.GuardReverted {
		m.Summary += " " + guardrule.AdviceAfterRevert(state, env, g)
		if g.RevertUnverified {
			m.Reason += ". " + guardrule.AdviceAfterRevert(state, env, g)
		}
	}
	return m
}

// measurementGap finds the longest time for which a metric has missed its measurements.
type measurementGap struct{ now, since time.Time }

// add considers a metric whose run began at started. No measurement is expected before resumed. Both are in unix ms.
func (gap *measurementGap) add(spec *model.Metric, state *model.MetricState, started, resumed int64) {
	last, interval := started+int64(spec.InitialDelay), time.Duration(0)
	if newest := state.Newest(); newest != nil {
		last, interval = newest.At, spec.Interval.Of()
	}
	due := time.UnixMilli(max(last, resumed)).Add(max(interval, measurementGrace))
	if since := time.UnixMilli(last); gap.now.Sub(due) > measurementGrace && (gap.since.IsZero() || since.Before(gap.since)) {
		gap.since = since
	}
}

// report returns the start of the gap and a summary that begins with it, or nil and the unchanged summary.
func (gap *measurementGap) report(summary string) (*timestamppb.Timestamp, string) {
	if gap.since.IsZero() {
		return nil, summary
	}
	return timestamppb.New(gap.since), "Measurements have not been recorded for " + sentence.FormatDuration(gap.now.Sub(gap.since)) +
		", so this status is out of date. Run hoist doctor to find the cause. " + summary
}
