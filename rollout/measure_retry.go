package rollout

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
)

// A query still sees the errors of the previous attempt for as long as its window reaches back to them. That attempt belongs to the same
// rollout after a retry, and to an earlier rollout of the flag after a new start. Guards exclude earlier errors in the same way.

// rollbackDelay is how long the end of an attempt may take to reach all clients.
const rollbackDelay = guardrule.MitigationDelay

// previousAttempt is an attempt that was stopped before the current one began.
type previousAttempt struct {
	name string    // such as "attempt 1" or "rollout checkout-42"
	end  time.Time // when its candidate was last served
}

// attemptStart returns when the current attempt began, in Unix milliseconds.
func attemptStart(r *model.Rollout) int64 {
	began := r.CreatedAt
	for _, e := range r.History() {
		if e.Action == model.RolloutActionRetry {
			began = e.At
		}
	}
	return began
}

// predecessorOf returns the other rollout of r's flag that was stopped last before r's current attempt began, or nil.
func predecessorOf(r *model.Rollout, all []*model.Rollout) (latest *model.Rollout) {
	began := attemptStart(r)
	for _, other := range all {
		if other.Flag == r.Flag && !other.Phase.Live() && other.Phase != model.PhaseCompleted && other.EndedAt <= began &&
			(latest == nil || other.EndedAt > latest.EndedAt) {
			latest = other
		}
	}
	return latest
}

// previousAttemptOf returns the latest attempt whose errors a metric can include. predecessor may be nil. ok is false if there is none.
func previousAttemptOf(r, predecessor *model.Rollout, spec *model.Metric) (previous previousAttempt, ok bool) {
	consider := func(name string, stoppedAt int64) {
		if end := time.UnixMilli(stoppedAt).Add(rollbackDelay); end.After(previous.end) {
			previous, ok = previousAttempt{name, end}, true
		}
	}
	if predecessor != nil && !usesArgument(spec, "rollout") {
		consider("rollout "+predecessor.ID, predecessor.EndedAt)
	}
	for _, e := range r.History() {
		if e.Attempt < r.Attempt && (e.Kind == model.EventAborted || e.Kind == model.EventRolledBack) && !usesArgument(spec, "attempt") {
			consider(fmt.Sprint("attempt ", e.Attempt), e.At)
		}
	}
	return previous, ok
}

// usesArgument reports whether a metric selects its data by a built-in argument.
func usesArgument(spec *model.Metric, name string) bool {
	p := spec.Provider()
	return strings.Contains(p.Address+p.Query+p.Body+strings.Join(p.Templates, " "), "args."+name)
}

// metricQuery measures a metric. shortenedTo is 0 for the whole window. Otherwise it also limits the windows of a burn rate.
type metricQuery func(m *model.Metric, shortenedTo time.Duration, into *model.MetricMeasured)

// exactRangeSource sends the queries of a shortened window, whose purpose is to exclude earlier samples.
type exactRangeSource struct{ source Source }

func (e exactRangeSource) Query(ctx context.Context, q Query) (Response, error) {
	q.ExactRanges = true
	return e.source.Query(ctx, q)
}

// excludePreviousAttempt corrects a bad measurement whose window reaches into the previous attempt.
func excludePreviousAttempt(
	r, predecessor *model.Rollout,
	spec *model.Metric,
	now time.Time,
	query metricQuery,
	out *model.MetricMeasured,
) {
	m := &out.Measurement
	previous, ok := previousAttemptOf(r, predecessor, spec)
	if !ok || !isBad(m) {
		return
	}
	window, age := querywindow.Of(r.Plan().Analysis.Args, spec), now.Sub(previous.end)
	if window.Length == 0 && age < window.PresumedLength() {
		m.Detail = safetext.Clip(strings.TrimPrefix(fmt.Sprintf("%s; this may include errors of %s, because the query states no window; "+
			"if the source aggregates over time, retry later or set initialDelay", m.Detail, previous.name), "; "))
	}
	excludeEarlier(window, previous.name, age, spec, query, out)
}

func isBad(m *model.Measurement) bool {
	return m.Verdict == model.VerdictFailed || m.Verdict == model.VerdictInconclusive
}

// excludeEarlier corrects a bad measurement whose window reaches back to something that ended age ago. It repeats the query with a window
// that covers only the time since, so that a change that is bad itself fails without a wait. A success there is no evidence, because a
// limit may be meant for the whole window; a burn rate is a ratio, and is exempt from that. It returns the measurement of the shorter
// window, which has no verdict if there was none.
func excludeEarlier(
	w querywindow.Window, earlier string, age time.Duration, spec *model.Metric, query metricQuery, out *model.MetricMeasured,
) (recent model.Measurement) {
	if w.Length == 0 || age >= w.Length {
		return recent
	}
	m := &out.Measurement
	if age >= time.Second && w.CanShorten() {
		own := queryRecent(w, age, query)
		own.Run, own.Index, own.Reference, recent = out.Run, out.Index, out.Reference, own.Measurement
		switch v := recent.Verdict; {
		case v == m.Verdict, v == model.VerdictInconclusive, v == model.VerdictSuccessful && spec.BurnRate != nil:
			*out = own
			return recent
		case v == model.VerdictFailed: // the milder verdict of the whole window applies
			return recent
		}
	}
	m.Verdict, m.StableUnhealthy, m.Detail = model.VerdictUndecided, false, "the result includes "+earlier
	return recent
}

// queryRecent measures a metric over a shorter window. Such a window may lack samples, which shows nothing, so the metric's noData
// setting does not apply. Neither does a default in the query, such as "or vector(0)": a success counts as missing data if a window of one
// second, which is too short for two scrapes, gives the same value.
func queryRecent(w querywindow.Window, length time.Duration, query metricQuery) model.MetricMeasured {
	measure := func(length time.Duration) (out model.MetricMeasured) {
		shortened := w.Shorten(length.Truncate(time.Second))
		shortened.NoData = ""
		query(&shortened, length, &out)
		return out
	}
	out, source := measure(length), w.Shorten(length).Prometheus
	if m := &out.Measurement; m.Verdict == model.VerdictSuccessful && source != nil && strings.Contains(source.Query, "vector(") &&
		measure(time.Second).Measurement.Value == m.Value {
		m.Verdict = model.VerdictNoData
	}
	return out
}
