package effect

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// applyAndFindOverriding applies a write of flag f, and returns the planned change that overrides it.
func (n *node) applyAndFindOverriding(write fsm.Command) (Overriding, bool) {
	before, _ := n.devEnv().Flag("f")
	n.mustApply(write)
	return FindOverriding(n.store.State(), n.devEnv(), before.Flag(), false)
}

func TestFindOverriding_NamesFirstChangeOfWrittenPart(t *testing.T) {
	t.Run("a schedule replaces the value of a config", func(t *testing.T) {
		config := func(value string) fsm.Command {
			return putFlagCommand(`{"key":"f","kind":"config","type":"number","value":` + value + `}`)
		}
		n := newNode(t)
		n.mustApply(config("30"),
			putScheduleOfFCommand(model.Schedule{Action: model.ActionValue, Value: new(evaluator.Number(90)), Start: marchInstant}))
		o, ok := n.applyAndFindOverriding(config("60"))
		require.True(t, ok)
		assert.Equal(t, PartValue, o.Part)
		assert.Equal(t, "s4", o.Schedule.ID)
		assert.Equal(t, march, o.At.UTC())
	})
	t.Run("a request deletes the flag that the write enables again", func(t *testing.T) {
		n := newNode(t)
		n.mustApply(putF("off"))
		id := n.mustScheduleRequest(march, fsm.DeleteFlag{Scope: dev, Key: "f"})
		unchanged, _ := n.devEnv().Flag("f")
		o, ok := FindOverriding(n.store.State(), n.devEnv(), unchanged.Flag(), true)
		require.True(t, ok)
		assert.Equal(t, model.TargetEnabled, o.Part)
		assert.Equal(t, id, o.Request.ID)
	})
	t.Run("a schedule already hides the write", func(t *testing.T) {
		n := newNode(t)
		n.mustApply(putF("off"), valueOfFCommand("blue", marchDay(1), ""), valueOfFCommand("red", marchDay(2), ""))
		n.runUntil(march)
		_, ok := n.applyAndFindOverriding(putF("on"))
		assert.False(t, ok)
	})
	t.Run("a schedule hides the write until a request deletes the flag", func(t *testing.T) {
		n, required := newNode(t), requiresField("api", "on")
		n.mustApply(putAPI("on"), putEnabled("f", required, "off"), valueOfFCommand("blue", marchDay(1), ""),
			scheduleOfAPICommand(model.Schedule{Action: model.ActionDisable, Start: marchDay(3)}))
		n.runUntil(march)
		n.mustScheduleRequest(march.AddDate(0, 0, 1), fsm.DeleteFlag{Scope: dev, Key: "f"})
		_, ok := n.applyAndFindOverriding(putEnabled("f", required, "on"))
		assert.False(t, ok)
	})
	t.Run("the write deletes the flag", func(t *testing.T) {
		n := newNode(t)
		n.mustApply(putF("off"))
		_, ok := n.applyAndFindOverriding(fsm.DeleteFlag{Scope: dev, Key: "f"})
		assert.False(t, ok)
	})
}
