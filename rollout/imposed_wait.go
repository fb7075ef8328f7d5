package rollout

import (
	"fmt"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
)

// imposedWait is a time during which hoist itself may withhold the verdict of a metric. It is no lack of progress.
type imposedWait struct {
	until   time.Time // zero if there is no wait; may have passed
	subject string    // what the metric waits for
}

// imposedWaitOf returns the latest wait of a metric in the rollout's current attempt. predecessor may be nil.
func imposedWaitOf(r, predecessor *model.Rollout, spec *model.Metric) imposedWait {
	if spec.Outcomes != nil {
		return outcomesWait(r, spec)
	}
	previous, ok := previousAttemptOf(r, predecessor, spec)
	wait, until := delayedDataWait(r, spec), previous.end.Add(querywindow.Of(r.Plan().Analysis.Args, spec).Length)
	if !ok || !awaitsWindow(r, spec) || until.Before(wait.until) {
		return wait
	}
	return imposedWait{until, previous.name + " to leave the query window of " + spec.Name}
}

// delayedDataWait returns the wait for a window that ends in the past to reach the last raise.
func delayedDataWait(r *model.Rollout, spec *model.Metric) imposedWait {
	delay := querywindow.Of(r.Plan().Analysis.Args, spec).Delay
	if delay == 0 || r.RaisedAt == 0 {
		return imposedWait{}
	}
	return imposedWait{time.UnixMilli(r.RaisedAt).Add(delay), "the query window of " + spec.Name + " to reach this step"}
}

// withholdEarlySuccess makes a success undecided while all its data precedes the last raise.
func withholdEarlySuccess(r *model.Rollout, spec *model.Metric, now time.Time, m *model.Measurement) {
	if m.Verdict == model.VerdictSuccessful && now.Before(delayedDataWait(r, spec).until) {
		m.Verdict = model.VerdictUndecided
		announceWait(r, nil, spec, now, m)
	}
}

// awaitsWindow reports whether a metric withholds its verdict while its window includes a previous attempt.
func awaitsWindow(r *model.Rollout, spec *model.Metric) bool {
	return spec.BurnRate == nil && querywindow.Of(r.Plan().Analysis.Args, spec).Length > 0
}

// outcomesWait returns the wait for the users of the current weight to be counted.
func outcomesWait(r *model.Rollout, spec *model.Metric) imposedWait {
	at := r.ComparedIndex(spec.Outcomes.Metric)
	if at < 0 || len(r.Rounds) == 0 {
		return imposedWait{}
	}
	firstResult := time.UnixMilli(r.Rounds[len(r.Rounds)-1].At).Add(firstResultAfter(&r.Compared[at].Metric))
	if w := r.AtWeight; reportsReturningUsersLate(r) && r.Weight < model.All &&
		w != nil && w.Intake != nil && at < len(w.Intake.Outcomes) && w.Intake.Outcomes[at].Returning > 0 {
		return imposedWait{firstResult.Add(returningUsersLag), "the returning users of " + spec.Name}
	}
	return imposedWait{firstResult, "the first result of " + spec.Name + " at this weight"}
}

// announceWait prefixes the detail of an undecided measurement with its wait, if that outlasts the step. The status of the rollout starts
// with that part.
func announceWait(r, predecessor *model.Rollout, spec *model.Metric, now time.Time, m *model.Measurement) {
	if m.Verdict != model.VerdictUndecided {
		return
	}
	if w := imposedWaitOf(r, predecessor, spec); now.Before(w.until) && (spec.Outcomes == nil || w.until.UnixMilli() > r.HoldEnd) {
		text := fmt.Sprintf("%s%s at the latest for %s; %s", reasons.WaitingUntil, w.until.UTC().Format(time.RFC3339), w.subject, m.Detail)
		m.Detail = safetext.Sanitize(strings.TrimSuffix(text, "; "), maxOutcomesDetail)
	}
}

// imposedWaitsEnd returns when the last wait of the deciding metrics ends, in Unix milliseconds, or 0 if there is none. That includes
// the wait of the built-in plan for requests that keep arriving.
func imposedWaitsEnd(r, predecessor *model.Rollout) (end int64) {
	for _, run := range r.OpenRuns() {
		for i := range run.Metrics {
			if m := &run.Metrics[i]; !m.DryRun {
				end = max(end, m.ProgressedAt, imposedWaitOf(r, predecessor, r.Metric(run, m)).until.UnixMilli())
			}
		}
	}
	return end
}

// mayImposeWait reports whether a rollout can have a wait. The record of an event does not hold its end.
func mayImposeWait(r *model.Rollout) bool {
	for _, m := range r.Plan().MetricsAt() {
		if m.Outcomes != nil || m.Requests != nil || awaitsWindow(r, m) {
			return true
		}
	}
	return false
}
