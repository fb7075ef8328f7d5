package experiment

import (
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

const (
	day     = 24 * time.Hour
	horizon = 90 * day      // limit of forecasts; rates do not stay constant for longer
	stride  = 6 * time.Hour // the largest step of a forecast
)

// timeToDecision returns the time until the first treatment becomes significant if traffic and the observed values stay as they are, or
// until the planned end if that comes first. It returns 0 if there is too little data for a forecast, and after the planned end.
func timeToDecision(x *model.Experiment, now int64) (soonest time.Duration, plannedEnd bool) {
	primary := &x.Metrics[0]
	counted := time.Duration(x.RanFor(now))*time.Millisecond - countingDelay(&primary.Metric)
	if counted <= 0 || x.State != model.ExperimentRunning || primary.Final != nil {
		return 0, false
	}
	for arm := 1; arm < len(x.Arms); arm++ {
		if d := newComparison(x, 0, arm).forecast(counted); d > 0 && (soonest == 0 || d < soonest) {
			soonest = d
		}
	}
	if n := users(primary.Arms); x.PlannedEnd && n >= minUsersPerArm && n < x.PlannedUsers {
		end := time.Duration(min(float64(counted)*float64(x.PlannedUsers-n)/float64(n), float64(horizon)))
		if soonest == 0 || end <= soonest {
			return max(end, time.Minute), true
		}
	}
	return soonest, false
}

// forecast extrapolates the sequential test. counted is the time in which the current totals accrued.
func (c comparison) forecast(counted time.Duration) time.Duration {
	if d := c.at(c.current()); d == nil || d.tooFewEvents && c.metric.Arms[0].Events+c.metric.Arms[c.arm].Events < minUsersPerArm {
		return 0
	}
	r, _ := c.compare(c.metric.Arms)
	for ahead := time.Minute; ahead < horizon; ahead += min(ahead/4, stride) {
		if r.SignificantWith(1 + float64(ahead)/float64(counted)) {
			return ahead
		}
	}
	return horizon
}
