package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

func TestScheduleRun_SkipsOverdueRunOfTheSameTarget(t *testing.T) {
	for name, c := range map[string]struct {
		version int
		overdue model.Schedule
		skipped int
	}{
		"the default":               {fsm.StateVersion, model.Schedule{Action: model.ActionValue, Variant: "on"}, 1},
		"the default, at version 6": {stateversion.MitigationStops - 1, model.Schedule{Action: model.ActionValue, Variant: "on"}, 0},
		"the on/off switch":         {fsm.StateVersion, model.Schedule{Action: model.ActionDisable}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, c.version)
			c.overdue.Flag, c.overdue.Start = "a", instantAfterMinutes(10)
			overdue := n.createSchedule(c.overdue)
			later := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionValue, Variant: "off", Start: instantAfterMinutes(20)})
			n.advanceScheduleAtMinute(30, "a", later)
			n.advanceScheduleAtMinute(31, "a", overdue)
			runs := n.scheduleOverride(overdue).Progress.Runs
			require.Equal(t, c.skipped, runs[len(runs)-1].Skipped)
			require.Equal(t, c.skipped == 0, n.scheduleOverride(overdue).Progress.On)
		})
	}
}

func TestScheduleRun_OvertakesOnlyRunsThatWouldStart(t *testing.T) {
	window := model.Schedule{
		Flag: "a", Action: model.ActionValue, Variant: "on", Start: instantAfterMinutes(5), End: instantAfterMinutes(10),
	}
	// Each function returns the ID of a schedule of the default that has a time before minute 20.
	for name, prepare := range map[string]func(n *node) string{
		"paused schedule": func(n *node) string {
			id := n.createSchedule(window)
			n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id})
			return id
		},
		"end of a window": func(n *node) string {
			id := n.createSchedule(window)
			n.advanceScheduleAtMinute(5, "a", id)
			return id
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			later := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionValue, Variant: "off", Start: instantAfterMinutes(20)})
			id := prepare(n)
			runs := n.scheduleOverride(id).Progress.Runs
			n.advanceScheduleAtMinute(30, "a", later)
			require.Equal(t, runs, n.scheduleOverride(id).Progress.Runs)
		})
	}
}

func TestScheduleRun_StopsOverdueRequestIfItEditsOrDisablesTheFlag(t *testing.T) {
	for name, c := range map[string]struct {
		run     model.Schedule
		stopped bool
	}{
		"disable":         {model.Schedule{Action: model.ActionDisable}, true},
		"permanent value": {model.Schedule{Action: model.ActionValue, Variant: "off", Permanent: true}, true},
		"temporary value": {model.Schedule{Action: model.ActionValue, Variant: "off"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeRequiringOneApproval(t)
			n.putFlags(flagServingOff("a"))
			request := n.openAndApprove(startMillis+10*60_000, putFlagCommand(t, flagServingOn("a", "")))
			c.run.Flag, c.run.Start = "a", instantAfterMinutes(20)
			n.advanceScheduleAtMinute(30, "a", n.createSchedule(c.run))
			require.Equal(t, c.stopped, n.changeRequest(dev, request).Status != fsm.ChangeScheduled)
		})
	}
}

func TestDueChange_SkipsOverdueEnableOfFlagThatItDisables(t *testing.T) {
	for version, skipped := range map[int]int{stateversion.MitigationStops - 1: 0, fsm.StateVersion: 1} {
		n := nodeOfVersion(t, version)
		id := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionEnable, Start: instantAfterMinutes(10)})
		n.runDueChangeAt(startMillis+30*60_000, n.openAndApprove(startMillis+20*60_000, fsm.SetEnabled{Key: "a"}), fsm.ChangeApplied)
		n.advanceScheduleAtMinute(31, "a", id)
		runs := n.scheduleOverride(id).Progress.Runs
		require.Equal(t, skipped, runs[len(runs)-1].Skipped, "version %d", version)
		require.Equal(t, skipped == 1, n.variantOfA() == "off", "version %d", version)
	}
}

func TestDueChange_KeepsOverdueRequestForTheSameSegment(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.mustApply(putSegmentCommand(t, `{"key":"beta"}`))
	overdue := n.openAndApprove(friday, fsm.EditMembers{Key: "beta", Add: []string{"ann"}})
	later := n.openAndApprove(monday, fsm.EditMembers{Key: "beta", Add: []string{"bob"}})
	n.runDueChangeAt(monday, later, fsm.ChangeApplied)
	require.Equal(t, fsm.ChangeScheduled, n.changeRequest(dev, overdue).Status)
	n.runDueChangeAt(monday+1000, overdue, fsm.ChangeApplied)
	record, _ := n.devEnv().Segment("beta")
	require.ElementsMatch(t, []string{"ann", "bob"}, record.Segment().Include)
}
