package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const (
	laterRingPlan = `{"name":"p","flag":"f","target":{"variant":"on"},"strategy":"rings","analysis":"none",
		"rings":[{"name":"first","segments":["s"]}],"steps":[{"hold":{}},{"setRing":"first"},{"hold":{}}]}`
	previewOfSegmentPlan = `{"name":"p","flag":"f","target":{"variant":"on"},"strategy":"blueGreen","analysis":"none",
		"blueGreen":{"preview":{"segments":["s"]}}}`
)

// segmentDependingOn returns a write of the segment s, whose members are the users for whom a flag serves off.
func segmentDependingOn(t *testing.T, flag string) fsm.Command {
	return putSegmentCommand(t,
		fmt.Sprintf(`{"key":"s","rules":[{"if":[{"operator":"prerequisite","attribute":%q,"values":["off"]}]}]}`, flag))
}

func TestRings_RejectCycles(t *testing.T) {
	for _, plan := range []string{laterRingPlan, previewOfSegmentPlan} {
		n := newNode(t)
		requireCycle := func(c fsm.Command) {
			require.Equal(t, "reference.cycle", n.requireRejected(model.KindInvalid, c).Problems[0].Code)
		}
		n.putFlags(flagServingOff("f"), flagServingOff("other"))
		n.mustApply(segmentDependingOn(t, "f"))
		requireCycle(fsm.StartRollout{Scope: dev, Plan: decodePlan(t, plan)})

		n.mustApply(segmentDependingOn(t, "other"))
		id := n.startRollout(decodePlan(t, plan))
		requireCycle(segmentDependingOn(t, "f"))
		requireCycle(putFlagCommand(t, flagWithPrerequisites("other", "f")))

		n.mustApply(fsm.KillRollouts{Scope: dev})
		n.mustApply(segmentDependingOn(t, "f"))
		requireCycle(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionRetry})
	}
}

func TestRings_CountTowardsTheDepthLimit(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"), flagServingOff("chain0"))
	for i := 1; i < 8; i++ {
		n.putFlags(flagWithPrerequisites(fmt.Sprint("chain", i), fmt.Sprint("chain", i-1)))
	}
	n.mustApply(segmentDependingOn(t, "chain7"))
	n.startRollout(decodePlan(t, laterRingPlan))
	e := n.requireRejected(model.KindInvalid, putFlagCommand(t, flagWithPrerequisites("above", "f")))
	require.Equal(t, "reference.depth", e.Problems[0].Code)
}

func TestRings_CycleOfVersion5BlocksNothing(t *testing.T) {
	n := nodeAtOldestVersion(t)
	n.raiseStateVersion(5)
	n.putFlags(flagServingOff("f"), flagServingOff("other"))
	n.mustApply(segmentDependingOn(t, "f"))
	id := n.startRollout(decodePlan(t, laterRingPlan))
	n.raiseStateVersion(fsm.StateVersion)
	n.transitionRollout(id, model.RolloutActionPromote)
	n.putFlags(flagWithPrerequisites("new", "other"))
	n.mustApply(segmentDependingOn(t, "other"))
}
