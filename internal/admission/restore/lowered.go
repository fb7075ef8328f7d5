package restore

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// loweredSplits returns the commands that lower the restored splits which a partial abort has lowered since. A restored rollout is aborted
// in any case, but it returns to the split at which it began.
func loweredSplits(scope model.Scope, restored, current *fsm.Environment) (commands []fsm.Command) {
	lowered := map[string]*evaluator.Flag{}
	for _, r := range current.Rollouts() {
		old, wasKnown := restored.Rollout(r.ID)
		was, existed := restored.Flag(r.Flag)
		is, exists := current.Flag(r.Flag)
		if r.Kept == nil || wasKnown && old.Revision == r.Revision || !existed || !exists {
			continue
		}
		if lowered[r.Flag] == nil {
			lowered[r.Flag] = was.Flag()
		}
		before, after := model.ServeAt(lowered[r.Flag], r.Controls), model.ServeAt(is.Flag(), r.Controls)
		if before == nil || after == nil || before.Split == nil || after.Split == nil ||
			flagrule.WeightsOf(*after)[r.Candidate] >= flagrule.WeightsOf(*before)[r.Candidate] {
			continue
		}
		for _, live := range restored.LiveRollouts() {
			if live.Flag == r.Flag && live.Controls == r.Controls {
				commands = append(commands, fsm.TransitionRollout{Scope: scope, ID: live.ID, Action: model.RolloutActionAbort,
					Reason: keptReason("lowered at "+timeText(r.EndedAt), r.Cause)})
			}
		}
		split := *before.Split
		split.Weights, split.Ranges = slices.Clone(after.Split.Weights), nil
		lowered[r.Flag] = model.WithServe(lowered[r.Flag], r.Controls, evaluator.Serve{Split: &split})
		commands = append(commands, fsm.PutFlag{Scope: scope, Flag: lowered[r.Flag]})
	}
	return commands
}
