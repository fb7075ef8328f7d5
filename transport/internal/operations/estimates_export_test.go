package operations

import (
	"github.com/hoistflags/hoist/fsm"
)

// EstimateCommand returns the memory that a write reserves for a command.
func EstimateCommand(c fsm.Command) int64 {
	var e memoryEstimate
	e.addCommands(c)
	return e.total()
}

// ChangedPlan needs no counting application, unlike a start.
var ChangedPlan = TemplateStart.changedPlan
