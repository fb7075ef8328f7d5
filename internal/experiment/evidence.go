// Package experiment turns the totals of an experiment or a rollout into verdicts, intervals and summaries, and plans sample sizes.
//
// All of them come from one sequential test, so results stay valid however often they are read.
package experiment

import (
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

// Alpha is the probability that the primary metric of an experiment without any effect ever becomes significant.
const Alpha = sequential.Alpha

// armValue returns the rate or the mean of an arm; 0 if it has no users.
func armValue(kind model.OutcomeKind, c model.OutcomeCount) float64 {
	if kind.IsRate() {
		return float64(c.Events) / float64(max(c.Users, 1))
	}
	return c.Sum / float64(max(c.Users, 1))
}

func fractionOf(p model.Percent) float64 { return float64(p) / float64(model.All) }
