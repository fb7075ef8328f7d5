package fsm

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// keepsOffInVersion6 reports whether a schedule gives the off variant, and no other, a higher weight than own, which the definition serves.
// A schedule from a flag file never counts.
func keepsOffInVersion6(f *evaluator.Flag, x model.Override, own evaluator.Serve) bool {
	if x.Schedule.Declared() {
		return false
	}
	before, after := flagrule.WeightsOf(own), flagrule.WeightsOf(x.Effect.Serve)
	for key, weight := range after {
		if key != f.Off && weight > before[key] {
			return false
		}
	}
	return after[f.Off] > before[f.Off]
}
