package effect

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestSearchTimelines_RepeatedCallsSpendNoWork(t *testing.T) {
	n, user := newNode(t), parseUser("{}")
	n.mustApply(putF("off"), valueOfFCommand("blue", marchDay(1), ""), valueOfFCommand("on", marchDay(2), ""), putEnabled("g", "", "on"),
		putAPI("off"), scheduleOfAPICommand(model.Schedule{Action: model.ActionValue, Variant: "on", Start: marchInstant}))
	search := SearchTimelines(n.store.State(), n.devEnv(), today, func(env *fsm.Environment, key string) bool {
		return env.Snapshot().Evaluate(key, user).Variant == "on"
	})
	for range maxWork {
		search("f")
	}
	assert.Equal(t, march.AddDate(0, 0, 1), search("f"))
	assert.Equal(t, march, search("api"))
	assert.Zero(t, search("g"), "nothing is pending")
}
