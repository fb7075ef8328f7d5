package fsm

import (
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// definitionUnderCutsInVersion13 is definitionUnderCuts before state version 14. Only an emergency change, and the cut of a
// schedule from flag files, did not raise what is served after the schedule.
func definitionUnderCutsInVersion13(put PutFlag, stored *evaluator.Flag, overrides []model.Override, isEmergency bool) *evaluator.Flag {
	f := put.Flag
	for _, target := range strings.Fields(put.Cuts) {
		x, own := scheduleCutInVersion14(put.Flag, overrides, target), model.ServeAt(stored, target)
		if x == nil || own == nil {
			continue
		}
		variant := x.Schedule.Variant
		if x.Schedule.Declared() ||
			isEmergency && flagrule.WeightsOf(*model.ServeAt(f, target))[variant] >= flagrule.WeightsOf(*own)[variant] {
			f = model.WithServe(f, target, *own)
		}
	}
	return f
}
