package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

func TestCutsToAnyVariant_ApplyOnlyFromTheirVersion(t *testing.T) {
	const gate = stateversion.CutsToAnyVariant
	for version, expected := range map[int]map[string]string{
		gate - 1: {"named": "v3", "lowered": "v3", "off": "v2", "config": "window"},
		gate:     {"named": "v2", "lowered": "v1", "off": "v1", "config": "hotfix"},
	} {
		n := nodeOfVersion(t, version)
		put := func(key, variant, cuts string) fsm.PutFlag {
			return fsm.PutFlag{Scope: dev, Cuts: cuts, Flag: decodeFlag(t, `{"key":"`+key+`","type":"string","enabled":true,"off":"v1",
				"variants":[{"key":"v1","value":"v1"},{"key":"v2","value":"v2"},{"key":"v3","value":"v3"}],
				"default":{"variant":"`+variant+`"}}`)}
		}
		config := func(value string) *evaluator.Flag {
			return decodeFlag(t, `{"key":"config","kind":"config","type":"string","value":"`+value+`"}`)
		}
		n.mustApply(devBatch(put("named", "v2", ""), put("lowered", "v2", ""), put("off", "v2", ""),
			fsm.PutFlag{Scope: dev, Flag: config("stored")}))
		keys := []string{"named", "lowered", "off", "config"}
		for _, key := range keys {
			window := &model.Schedule{Flag: key, Action: model.ActionValue, Variant: "v3",
				Start: instantAfterMinutes(1), End: instantAfterMinutes(60)}
			if key == "config" {
				window.Variant, window.Value = "", new(evaluator.String("window"))
			}
			n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: window})
		}
		schedule := func(key string) model.Override { return n.devEnv().ScheduledOf(key)[0] }
		n.now += 2 * 60_000
		for _, key := range keys {
			require.NoError(t, n.applyAsController(fsm.AdvanceSchedule{Scope: dev, Flag: key, ID: schedule(key).Schedule.ID}))
		}

		n.mustApply(put("named", "v2", model.TargetDefault))
		n.mustApply(put("lowered", "v1", ""))
		n.mustApply(put("off", "v1", model.TargetDefault))
		n.mustApply(fsm.DropSchedule{Scope: dev, Flag: "off", ID: schedule("off").Schedule.ID})
		n.mustApply(fsm.PutFlag{Scope: dev, Flag: config("hotfix"), Ends: schedule("config").Owner})
		for _, key := range keys {
			served := n.devEnv().Snapshot().Evaluate(key, evaluator.NewContext("user")).Value
			require.JSONEq(t, `"`+expected[key]+`"`, string(served.AppendJSON(nil)), "%s in state version %d", key, version)
		}

		r := newRelease(n, 0)
		abort := fsm.TransitionRollout{Scope: dev, ID: r.start(heldWeight(50)), Action: model.RolloutActionAbort, To: new(model.Percent(0))}
		n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
		emergency := n.proposalFromAnn(devBatch(abort, r.put(0)))
		emergency.Comment = "incident"
		require.Equal(t, version == gate, n.apply(emergency).Err == nil, "an emergency change with an abort in state version %d", version)
	}
}
