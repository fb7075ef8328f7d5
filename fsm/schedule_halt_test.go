package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// launchCommand returns a file-defined schedule of the flag a that has begun, and serves on to all users until a later level.
func launchCommand(laterWeight int) fsm.Command {
	return fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "a", Variant: "on", Base: "off", Levels: []model.Level{
		{At: instantAfterMinutes(-1), Weight: 100_000}, {At: instantAfterMinutes(1000), Weight: laterWeight},
	}}}
}

func TestGuard_RevertResumesNoSchedule(t *testing.T) {
	killAll, drop := fsm.KillRollouts{Scope: dev}, fsm.DropSchedule{Scope: dev, Flag: "a"}
	kill, unkill := fsm.Kill{Scope: dev, Key: "a"}, fsm.Unkill{Scope: dev, Key: "a"}
	resume := fsm.SwitchSchedule{Scope: dev, Flag: "a", Running: true}
	for name, c := range map[string]struct {
		write     fsm.Command
		meanwhile []fsm.Command
		want      string
	}{
		"edit":                   {launchCommand(2), nil, "on"},
		"edit, kill all":         {launchCommand(2), []fsm.Command{killAll}, "off"},
		"edit, kill all, resume": {launchCommand(2), []fsm.Command{killAll, resume}, "on"},
		"edit, kill, unkill":     {launchCommand(2), []fsm.Command{kill, unkill}, "on"},
		"removal":                {drop, nil, "on"},
		"removal, kill all":      {drop, []fsm.Command{killAll}, "off"},
		"removal, kill, unkill":  {drop, []fsm.Command{kill, unkill}, "off"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.putFlags(flagServingOff("a"))
			n.mustApply(launchCommand(1))
			id := n.applyWithOneMinuteGuard(devBatch(c.write))
			for _, command := range c.meanwhile {
				n.mustApply(command)
			}
			require.Equal(t, model.GuardReverted, n.failGuard(id).Status)
			require.Equal(t, c.want, n.variantOfA())
		})
	}
}

func TestGuard_RevertAfterKillRolloutsRestoresOnlyADisablingOccurrence(t *testing.T) {
	for _, action := range []model.Action{model.ActionEnable, model.ActionDisable} {
		n := nodeWithGuardTemplateAndFlagsAB(t)
		enabled := fsm.SetEnabled{Scope: dev, Key: "a", Enabled: action == model.ActionDisable}
		n.mustApply(enabled)
		n.advanceScheduleAtMinute(10, "a", n.createSchedule(model.Schedule{Flag: "a", Action: action, Start: instantAfterMinutes(10)}))
		id := n.applyWithOneMinuteGuard(enabled)
		n.mustApply(fsm.KillRollouts{Scope: dev})
		require.Equal(t, model.GuardReverted, n.failGuard(id).Status)
		require.Equal(t, "off", n.variantOfA(), action)
	}
}

func TestKillRollouts_TurnsNoFlagOn(t *testing.T) {
	for _, s := range []model.Schedule{{Action: model.ActionDisable}, {Action: model.ActionValue, Variant: "off"}} {
		for version, want := range map[int]string{fsm.StateVersion: "off", stateversion.ExplicitSwitch - 1: "on"} {
			n := nodeAtOldestVersion(t)
			n.raiseStateVersion(version)
			n.putFlags(flagServingOn("a", ""))
			s.Flag, s.Start, s.End = "a", instantAfterMinutes(10), instantAfterMinutes(60)
			id := n.createSchedule(s)
			n.advanceScheduleAtMinute(10, "a", id)
			n.mustApply(fsm.KillRollouts{Scope: dev})
			require.False(t, n.mustApply(fsm.KillRollouts{Scope: dev}).Changed)
			n.advanceScheduleAtMinute(60, "a", id)
			require.Equal(t, want, n.variantOfA())
			n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id, Running: true})
			require.Equal(t, "on", n.variantOfA(), "the window has ended")
		}
	}
}

func TestChange_ConflictsWithLaterSuspension(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.putFlags(flagServingOff("a"))
	n.mustApply(launchCommand(1))
	earlier := n.openAndApprove(friday, launchCommand(2))
	n.mustApply(fsm.KillRollouts{Scope: dev})
	n.runDueChangeAt(friday, earlier, fsm.ChangeFailed)
	require.Equal(t, "off", n.variantOfA())
	n.runDueChangeAt(monday, n.openAndApprove(monday, launchCommand(100_000)), fsm.ChangeApplied)
	require.Equal(t, "off", n.variantOfA(), "an edit does not resume it")
	n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "a", Running: true})
	require.Equal(t, "on", n.variantOfA())
}

func TestChange_ConflictsWithDisableThatEndsAnOccurrence(t *testing.T) {
	disable, enable := fsm.SetEnabled{Scope: dev, Key: "a"}, fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true}
	start := func() (n *node, schedule, request string) {
		n = nodeRequiringOneApproval(t)
		n.holdsNothing = true
		n.putFlags(flagServingOn("a", ""))
		return n, n.holdSwitch(model.ActionEnable), n.openAndApprove(monday, enable)
	}
	n, schedule, request := start()
	n.mustApply(disable)
	n.mustApply(fsm.DropSchedule{Scope: dev, Flag: "a", ID: schedule})
	requireSameStateAfterReload(t, n)
	require.Equal(t, []model.Kind{model.KindConflict}, n.blockerKinds(dev, request))
	n.runDueChangeAt(monday, request, fsm.ChangeFailed)
	require.Equal(t, "off", n.variantOfA())
	n.runDueChangeAt(monday+60_000, n.openAndApprove(monday+60_000, enable), fsm.ChangeApplied)

	n, _, request = start() // scheduled requests still apply in order
	n.runDueChangeAt(friday, n.openAndApprove(friday, disable), fsm.ChangeApplied)
	n.runDueChangeAt(monday, request, fsm.ChangeApplied)
	require.Equal(t, "on", n.variantOfA())
}

func TestStalePromotion_AfterDisableThatEndsAnOccurrence(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1), AllowFrom: &[]string{"staging"}}})
	n.putFlags(flagServingOn("a", ""))
	n.putFlagsIn(staging, flagServingOn("a", ""))
	n.holdSwitch(model.ActionEnable)
	id := n.openChangeAsUser("ann", dev, promotionCommand(staging, dev, fsm.PromotionSelective, "a"))
	isStale := func() bool { c, _ := n.devEnv().Change(id); return n.store.State().Stale(n.devEnv(), c) }
	n.mustApplyAsUser("ann", changeTransition(dev, id, fsm.ChangeActionValidate))
	n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"})
	require.True(t, isStale())
	n.mustApplyAsUser("ann", changeTransition(dev, id, fsm.ChangeActionValidate))
	require.False(t, isStale())
}

func TestConfig_HasEmergencyRemedy(t *testing.T) {
	n := newNode(t)
	put := func(value int, description string) uint64 {
		n.putFlags(fmt.Sprintf(`{"key":"c","kind":"config","type":"number","value":%d,"description":%q}`, value, description))
		return n.devEnv().Revision()
	}
	requireValue := func(want float64) { require.Equal(t, evaluator.Number(want), n.evaluateForUser1("c").Value) }
	kill := fsm.Kill{Scope: dev, Key: "c"}
	older, good := put(5, "a"), put(10, "a")
	put(0, "a")
	for _, c := range []fsm.Command{kill, fsm.SetEnabled{Scope: dev, Key: "c"}} {
		require.Contains(t, n.requireRejected(model.KindInvalid, c).Detail, "hoist flag undo c --comment REASON")
	}
	described := put(0, "b")
	schedule := n.createSchedule(
		model.Schedule{Flag: "c", Action: model.ActionValue, Value: new(evaluator.Number(1)), Start: instantAfterMinutes(10)})
	n.advanceScheduleAtMinute(10, "c", schedule)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	requireValue(1)
	n.mustApply(kill)
	requireValue(0)

	operator := n.createToken("op", model.Grant{Role: model.RoleOperator, Owner: "olga"})
	restore := func(revision uint64) error {
		p := n.proposalFrom(operator, fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "c", Revision: revision})
		p.Comment = "errors"
		return n.apply(p).Err
	}
	require.ErrorContains(t, restore(older), fmt.Sprintf("hoist flag restore c --revision %d --comment REASON", good))
	require.NoError(t, restore(good))
	requireValue(10)
	require.Error(t, restore(described), "it would bring back the bad value")
}

func TestGuard_RevertRestoresStateOfReplacedSchedule(t *testing.T) {
	killAll, pause := fsm.KillRollouts{Scope: dev}, fsm.SwitchSchedule{Scope: dev, Flag: "a"}
	for name, c := range map[string]struct {
		version           int
		before, meanwhile fsm.Command
		want              string
	}{
		"paused meanwhile":                   {fsm.StateVersion, launchCommand(1), pause, "paused"},
		"suspended before, paused meanwhile": {fsm.StateVersion, killAll, pause, "held"},
		"paused meanwhile, at version 5":     {5, launchCommand(1), pause, "active"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, c.version)
			n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
			n.putFlags(flagServingOff("a"))
			n.mustApply(launchCommand(1))
			n.mustApply(c.before)
			id := n.applyWithOneMinuteGuard(devBatch(launchCommand(2)))
			n.mustApply(c.meanwhile)
			require.Equal(t, model.GuardReverted, n.failGuard(id).Status)
			require.Equal(t, c.want, n.devEnv().Overrides("a")[0].ScheduleStatus())
		})
	}
}

func TestKillRollouts_LeavesEndedGuardUnchanged(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	id := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "edited"))
	require.Equal(t, model.GuardReverted, n.failGuard(id).Status)
	require.False(t, n.mustApply(fsm.KillRollouts{Scope: dev}).Changed)
}

func TestKillRollouts_PausesOnlySchedulesThatKeepFlagOff(t *testing.T) {
	half := func(variant string) model.Schedule {
		return model.Schedule{
			Action: model.ActionPercentage, Variant: "green", Base: variant, Weight: 50_000,
			Start: instantAfterMinutes(10), End: instantAfterMinutes(60),
		}
	}
	for name, c := range map[string]struct {
		schedule model.Schedule
		want     string
	}{
		"half of the users are off":      {half("red"), "paused"},
		"the others get another variant": {half("blue"), "paused"},
		"from a file": {model.Schedule{Variant: "green", Base: "red", Levels: []model.Level{
			{At: instantAfterMinutes(10), Weight: 100_000}, {At: instantAfterMinutes(60)},
		}}, "paused"},
		"no users are off": {model.Schedule{Action: model.ActionValue, Variant: "blue", Start: instantAfterMinutes(10)}, "suspended"},
	} {
		n := newNode(t)
		n.putFlags(strings.Replace(flagServingRed("a"), `"default"`, `"off":"green","default"`, 1))
		c.schedule.Flag = "a"
		n.createSchedule(c.schedule)
		n.advanceScheduleAtMinute(10, "a", n.devEnv().Overrides("a")[0].Schedule.ID)
		n.mustApply(fsm.KillRollouts{Scope: dev})
		require.Equal(t, c.want, string(n.devEnv().Overrides("a")[0].Progress.State), name)
	}
}

func TestKill_LeavesEndedScheduleEnded(t *testing.T) {
	for _, version := range []int{stateversion.UniformHalts - 1, fsm.StateVersion} {
		n := nodeOfVersion(t, version)
		id := n.holdSwitch(model.ActionDisable)
		n.advanceScheduleAtMinute(60, "a", id)
		n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
		require.Equal(t, "ended", new(n.scheduleOverride(id)).ScheduleStatus(), "version %d", version)
	}
}

func TestKill_HaltsNoScheduleOfConfigOrGuardAtVersion5(t *testing.T) {
	n := nodeOfVersion(t, 5)
	n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
	n.putFlags(flagServingOff("a"), configCWithTypeAndValue("number", "30", ""))
	n.mustApply(launchCommand(1))
	n.applyWithOneMinuteGuard(devBatch(fsm.DropSchedule{Scope: dev, Flag: "a"}))
	require.False(t, n.mustApply(fsm.KillRollouts{Scope: dev}).Changed)

	s := model.Schedule{Flag: "c", Action: model.ActionValue, Value: new(evaluator.Number(1)), Start: instantAfterMinutes(10)}
	n.advanceScheduleAtMinute(10, "c", n.createSchedule(s))
	require.ErrorContains(t, n.requireRejected(model.KindInvalid, fsm.Kill{Scope: dev, Key: "c"}), "cannot be killed")
}

func TestResumedSchedule_FindsOnlyTheSuspendedScheduleThatASwitchResumes(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	id := n.holdSwitch(model.ActionEnable)
	resume := fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id, Running: true}
	require.Nil(t, n.devEnv().ResumedSchedule(resume), "the schedule is running")

	n.mustApply(fsm.KillRollouts{Scope: dev})
	resumed := n.devEnv().ResumedSchedule(resume)
	require.NotNil(t, resumed)
	require.Equal(t, id, resumed.Schedule.ID)
	require.Nil(t, n.devEnv().ResumedSchedule(fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id}), "a pause")
	require.Nil(t, n.devEnv().ResumedSchedule(fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: "other", Running: true}))
}

func TestSuspendedSchedule_IsUnchangedByKillRolloutsAndPause(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.putFlags(flagServingOff("a"))
	n.mustApply(launchCommand(1))
	n.mustApply(fsm.KillRollouts{Scope: dev})
	for _, c := range []fsm.Command{fsm.KillRollouts{Scope: dev}, fsm.SwitchSchedule{Scope: dev, Flag: "a"}} {
		require.False(t, n.mustApply(c).Changed, c.Verb())
		require.Equal(t, model.ScheduleSuspended, n.devEnv().Overrides("a")[0].Progress.State, c.Verb())
	}
}

func TestKillRollouts_SuspendsScheduleOfConfig(t *testing.T) {
	n := newNode(t)
	n.putFlags(configCWithTypeAndValue("number", "30", ""))
	s := model.Schedule{Flag: "c", Action: model.ActionValue, Value: new(evaluator.Number(1)), Start: instantAfterMinutes(10)}
	n.advanceScheduleAtMinute(10, "c", n.createSchedule(s))
	n.mustApply(fsm.KillRollouts{Scope: dev})
	require.Equal(t, evaluator.Number(30), n.evaluateForUser1("c").Value)
}

func TestKillRollouts_TreatsVariantWithoutValueAsOffIfFlagHasNoOffVariant(t *testing.T) {
	n := newNode(t)
	n.putFlags(strings.Replace(flagServingRed("a"), `{"key":"green","value":"g"}`, `{"key":"none"}`, 1))
	id := n.createSchedule(
		model.Schedule{Flag: "a", Action: model.ActionValue, Variant: "none", Start: instantAfterMinutes(10), End: instantAfterMinutes(60)})
	n.advanceScheduleAtMinute(10, "a", id)
	n.mustApply(fsm.KillRollouts{Scope: dev})
	require.Equal(t, model.SchedulePaused, n.scheduleOverride(id).Progress.State)
}

func TestKillRollouts_SuspendsScheduleThatAlsoRaisesAnotherVariantAtVersion6(t *testing.T) {
	for base, want := range map[string]string{"red": "paused", "blue": "suspended"} {
		n := nodeOfVersion(t, stateversion.UniformHalts-1)
		n.putFlags(strings.Replace(flagServingRed("c"), `"default"`, `"off":"green","default"`, 1))
		id := n.createSchedule(model.Schedule{
			Flag: "c", Action: model.ActionPercentage, Variant: "green", Base: base, Weight: 50_000,
			Start: instantAfterMinutes(10), End: instantAfterMinutes(60),
		})
		n.advanceScheduleAtMinute(10, "c", id)
		n.mustApply(fsm.KillRollouts{Scope: dev})
		require.Equal(t, want, string(n.scheduleOverride(id).Progress.State), base)
	}
}

func TestKill_InBatchThatRemovesRuleOfActiveSchedule(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagFWithStaffRule())
	id := n.createSchedule(
		model.Schedule{Flag: "f", Rule: "staff", Action: model.ActionValue, Variant: "on", Start: instantAfterMinutes(10)})
	n.advanceScheduleAtMinute(10, "f", id)
	removeRule, kill := putFlagCommand(t, flagServingOff("f")), fsm.Kill{Scope: dev, Key: "f"}
	require.Equal(t, `the flag has no rule "staff" for its schedule; `+
		`change or drop the schedule in the same write as the flag, so that a percentage keeps its users`,
		n.requireRejected(model.KindConflict, devBatch(removeRule, kill)).Detail)

	n.mustApply(devBatch(removeRule, kill, fsm.DropSchedule{Scope: dev, Flag: "f", ID: id}))
	n.requireKillServesFalse()
	require.Empty(t, n.devEnv().Scheduled())
}

// The guarded write replaces a schedule that keeps users off with one that has not begun, which KillRollouts then suspends.
func TestGuard_RevertAfterKillRolloutsKeepsUsersOffSinceVersion7(t *testing.T) {
	for name, c := range map[string]struct {
		version         int
		status, variant string
	}{
		"version 6": {6, "suspended", "on"},
		"version 7": {7, "paused", "off"},
	} {
		t.Run(name, func(t *testing.T) {
			n := guardNodeOfVersion(t, c.version)
			n.mustApply(retirementCommand(50_000))
			id := n.applyWithOneMinuteGuard(devBatch(scheduleOffAtCommand("a", n.now+10_000)))
			n.mustApply(fsm.KillRollouts{Scope: dev})
			require.Equal(t, model.GuardReverted, n.failGuard(id).Status)
			require.Equal(t, c.status, string(n.devEnv().Overrides("a")[0].Progress.State))
			require.Equal(t, c.variant, n.variantOfA())
		})
	}
}
