package experiment

import (
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// countingSlack is how long the leader may hold back users who are due, because their block waits for users in every arm.
const countingSlack = 11 * time.Minute

// coversMinDuration reports whether a metric has counted all users who entered during the minimum duration. It is true if the experiment
// has none. now is in Unix milliseconds.
func coversMinDuration(x *model.Experiment, m *model.MetricOutcomes, now int64) bool {
	end := x.MinDurationEnd()
	if m.Until >= end {
		return true
	}
	if !x.State.Live() {
		now = min(now, x.Since)
	}
	// Only new users advance Until, and an application with a fixed set of users has none.
	return m.Metric.PerUser() && now-(countingDelay(&m.Metric)+countingSlack).Milliseconds() >= end
}

// timeToMinDuration estimates how long a running experiment needs until its primary metric covers the minimum duration.
func timeToMinDuration(x *model.Experiment, now int64) time.Duration {
	return max(time.Duration(x.MinDurationEnd()-now)*time.Millisecond+countingDelay(&x.Metrics[0].Metric), time.Second)
}

// minDurationText explains why an experiment cannot have a positive verdict yet.
func minDurationText(x *model.Experiment, now int64) string {
	text := "the results do not cover the minimum duration of " + durationText(x.MinDuration)
	if x.State == model.ExperimentRunning {
		text += " (about " + Span(timeToMinDuration(x, now)) + " left)"
	}
	return text
}

// durationText formats a duration without rounding, such as "7 days" or "36h0m0s".
func durationText(d model.Duration) string {
	if d.Of() >= 2*day && d.Of()%day == 0 {
		return Span(d.Of())
	}
	return d.String()
}
