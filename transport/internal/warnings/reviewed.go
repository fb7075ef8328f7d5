package warnings

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// OfReviewedRequest explains why the apply of a reviewed binding has opened a request. rejection is the error of the same apply without a
// request. It also names the reductions that wait with the other edits, because their author expects them to be in effect.
func OfReviewedRequest(env *fsm.Environment, rejection *model.Error, commands []fsm.Command) problem.List {
	cause, _, _ := strings.Cut(rejection.Detail, "; ") // the rest advises to open the request
	warnings := problem.List{problem.New(problem.NeedsApproval, "%s", cause)}
	var reduced []string
	for i, c := range commands[:min(len(commands), maxExaminedReductions)] {
		if target := fsm.TargetOf(c); target.Object == model.ObjectFlag && env.OnlyReducesExposure(commands[i:i+1]) {
			reduced = append(reduced, target.Key)
		}
	}
	for _, key := range slices.Compact(reduced) {
		warnings = append(warnings, problem.New(problem.NeedsApproval, "the reduction of flag %s is not in effect until then either", key).
			About(model.ObjectFlag, key).WithCommand("to turn the flag off now", "hoist flag kill "+key))
	}
	return warnings.Limit(maxFlagWarnings, "%d more reductions are not in effect")
}

// maxExaminedReductions limits the time that a large apply spends on these warnings.
const maxExaminedReductions = 1000
