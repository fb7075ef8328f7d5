package operations

import (
	"github.com/hoistflags/hoist/fsm"
)

// PromotedSize is a pure function whose limits are expensive to reach through an operation.
var PromotedSize = promotedSize

// EstimateCommand returns the memory that a write reserves for a command.
func EstimateCommand(state *fsm.State, c fsm.Command) int64 {
	var e memoryEstimate
	e.addCommands(state, c)
	return e.total()
}
