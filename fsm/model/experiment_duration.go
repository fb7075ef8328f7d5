package model

import (
	"math"

	"github.com/hoistflags/hoist/evaluator"
)

// Limits of an experiment's minimum duration.
const (
	shortestMinDuration = Duration(1000)
	longestMinDuration  = Duration(365 * 24 * 3600 * 1000)
)

func (p *ExperimentPlan) checkMinDuration() evaluator.Problems {
	if d := p.MinDuration; d != 0 && (d < shortestMinDuration || d > longestMinDuration) {
		return problem("/minDuration", "experiment.min-duration", textf("invalid minimum duration %s: expected 1s to 365d, such as 7d", d))
	}
	return nil
}

// MinDurationEnd returns the time, in unix ms, at which the experiment has run for its minimum duration. It returns 0 if there is no
// minimum duration, and math.MaxInt64 if the experiment stopped running before that time.
func (e *Experiment) MinDurationEnd() int64 {
	if e.State != ExperimentRunning && e.Ran < int64(e.MinDuration) {
		return math.MaxInt64
	}
	return e.MinDurationEndsAt
}
