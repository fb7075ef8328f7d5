package fsm_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestPutSchedule_RejectsScheduleThatDoesNotFitFlag(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("a"), flagServingOff("archived"), flagServingRed("button"), configCWithTypeAndValue("number", "30", ""),
		strings.Replace(flagServingRed("dark"), `"default"`, `"off":"red","default"`, 1))
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "archived", Archived: true})
	const value, percentage = model.ActionValue, model.ActionPercentage
	past := instantAfterMinutes(-1)
	for _, c := range []struct {
		schedule    model.Schedule
		field, want string
	}{
		{model.Schedule{Flag: "a", Action: value, Variant: "on", ID: "mine"}, "id", "the server assigns"},
		{model.Schedule{Flag: "archived", Action: value, Variant: "on"}, "flagId", "unarchive it"},
		{model.Schedule{Flag: "a", Action: value, Variant: "on", Start: past}, "startTime", "in the past"},
		{model.Schedule{Flag: "a", Action: value, Variant: "on", End: past}, "endTime", "in the past"},
		{model.Schedule{Flag: "a", Action: value, Variant: "on", Rule: "staff"}, "rule", `no rule "staff"`},
		{model.Schedule{Flag: "a", Action: value, Variant: "maybe"}, "targetValue", `no variant "maybe"`},
		{model.Schedule{Flag: "a", Action: value, Value: new(evaluator.Bool(true))}, "targetValue", "a flag serves variants"},
		{model.Schedule{Flag: "c", Action: value, Variant: "on"}, "targetValue", "targetValue: a value is required"},
		{model.Schedule{Flag: "c", Action: model.ActionEnable}, "action", "its only action"},
		{model.Schedule{Flag: "dark", Action: percentage}, "targetValue", "cannot infer"},
		{model.Schedule{Flag: "button", Action: percentage}, "targetValue", "cannot infer"},
		{model.Schedule{Flag: "a", Action: percentage, Variant: "off"}, "targetValue", "cannot infer"},
	} {
		c.schedule.Cron = "0 9 * * *"
		n.requireInvalidField(fsm.PutSchedule{Scope: dev, Schedule: &c.schedule}, "/schedule/"+c.field, c.want)
	}
}

func TestPutSchedule_InfersVariantsAndSaltOfPercentage(t *testing.T) {
	const split = `{"split":{"salt":"earlier","weights":[{"variant":"on","weight":10000},{"variant":"off","weight":90000}]}}`
	withOff := strings.Replace(flagServingRed("a"), `"default"`, `"off":"green","default"`, 1)
	for _, c := range []struct{ flag, variant, want string }{
		{flagServingOff("a"), "", "on off a"},
		{withOff, "", "red green a"},
		{withOff, "blue", "blue red a"},
		{strings.Replace(flagServingOff("a"), `{"variant":"off"}`, split, 1), "", "on off earlier"},
	} {
		n := newNode(t)
		n.putFlags(c.flag)
		id := n.createSchedule(
			model.Schedule{Flag: "a", Action: model.ActionPercentage, Variant: c.variant, Start: instantAfterMinutes(10)})
		s := n.scheduleOverride(id).Schedule
		require.Equal(t, c.want, s.Variant+" "+s.Base+" "+s.Salt)
	}
}

func TestPutSchedule_DropsEndedScheduleAtLimitOf64(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	ending := n.createSchedule(
		model.Schedule{Flag: "a", Action: model.ActionDisable, Start: instantAfterMinutes(10), End: instantAfterMinutes(20)})
	put := fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "a", Action: model.ActionDisable, Start: instantAfterMinutes(60)}}
	n.mustApply(devBatch(slices.Repeat([]fsm.Command{put}, 63)...))
	require.ErrorContains(t, n.requireRejected(model.KindInvalid, put), "has 64 schedules")

	n.advanceScheduleAtMinute(20, "a", ending)
	n.mustApply(put)
	require.Len(t, n.devEnv().Scheduled(), 64)
	for _, x := range n.devEnv().Scheduled() {
		require.Equal(t, "waiting", x.ScheduleStatus())
	}
}

func TestPutSchedule_UnchangedFileResumesNothing(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("a"))
	n.mustApply(launchCommand(1))
	n.mustApply(fsm.KillRollouts{Scope: dev})
	require.False(t, n.mustApply(launchCommand(1)).Changed)
	require.Equal(t, "off", n.variantOfA())
}

func TestSwitchSchedule_ResumesOnlyOnFreeDefault(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("a"))
	n.mustApply(launchCommand(1))
	n.mustApply(fsm.KillRollouts{Scope: dev})
	require.False(t, n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "a"}).Changed, "it is stopped already")

	plan := planForFlagF(t, stepsWithManualHold)
	plan.Flag = "a"
	id := n.startRollout(plan)
	resume := fsm.SwitchSchedule{Scope: dev, Flag: "a", Running: true}
	require.ErrorContains(t, n.requireRejected(model.KindConflict, resume), id+" controls the default now")
	n.transitionRollout(id, model.RolloutActionAbort)
	require.ErrorContains(t, n.requireRejected(model.KindNotFound, devBatch(fsm.DeleteFlag{Scope: dev, Key: "a"}, resume)),
		"no such schedule")
	n.mustApply(resume)
	require.Equal(t, "on", n.variantOfA())
}

func TestSchedule_ProtectsItsVariants(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingRed("button"))
	n.createSchedule(
		model.Schedule{Flag: "button", Action: model.ActionPercentage, Variant: "blue", Base: "green", Start: instantAfterMinutes(10)})
	for variant, want := range map[string]string{"blue": `serves variant "blue"`, "green": `remaining users variant "green"`} {
		renamed := putFlagCommand(t, strings.Replace(flagServingRed("button"), variant, "pink", 1))
		require.ErrorContains(t, n.requireRejected(model.KindConflict, renamed), want)
	}
}

func TestAdvanceSchedule_RunsOnlyTheDueOccurrence(t *testing.T) {
	at := instantAfterMinutes
	for name, c := range map[string]struct {
		command       fsm.AdvanceSchedule
		variant, next string
	}{
		"the due run":          {fsm.AdvanceSchedule{Due: at(10), At: at(10), Next: at(20)}, "off", at(20)},
		"the last run":         {fsm.AdvanceSchedule{Due: at(10), At: at(10)}, "off", at(60)},
		"a run before the end": {fsm.AdvanceSchedule{Due: at(10), At: at(10), Next: at(61)}, "off", at(60)},
		"an outdated read":     {fsm.AdvanceSchedule{At: at(10), Next: at(20)}, "on", at(10)},
		"a future run":         {fsm.AdvanceSchedule{Due: at(10), At: at(20), Next: at(30)}, "on", at(10)},
		"an earlier run":       {fsm.AdvanceSchedule{Due: at(10), At: at(5), Next: at(20)}, "on", at(10)},
		"the same run again":   {fsm.AdvanceSchedule{Due: at(10), At: at(10), Next: at(10)}, "on", at(10)},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(flagServingOn("a", ""))
			id := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionDisable, Cron: "*/10 * * * *", End: at(60)})
			require.NoError(t, n.applyAsSystem(fsm.AdvanceSchedule{Scope: dev, Flag: "a", ID: id, Next: at(10)}))
			n.now = startMillis + 15*60_000
			c.command.Scope, c.command.Flag, c.command.ID = dev, "a", id
			require.NoError(t, n.applyAsSystem(c.command))
			x := n.scheduleOverride(id)
			require.Equal(t, []any{c.variant, c.next, c.next == at(60)}, []any{n.variantOfA(), x.Next(), x.HasOnlyEndLeft()})
		})
	}
}

func TestAdvanceSchedule_EndsLastOccurrenceSinceVersion8(t *testing.T) {
	at := instantAfterMinutes
	for version, want := range map[int]string{7: "off", 8: "on"} {
		n := nodeOfVersion(t, version)
		n.putFlags(flagServingOn("a", ""))
		id := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionDisable, Cron: "10 * * * *", End: at(60)})
		advance := func(minute int64, c fsm.AdvanceSchedule) string {
			n.now, c.Scope, c.Flag, c.ID = startMillis+minute*60_000, dev, "a", id
			require.NoError(t, n.applyAsSystem(c))
			n.requireSnapshotLoads()
			return n.variantOfA()
		}
		require.Equal(t, "on", advance(1, fsm.AdvanceSchedule{Next: at(10)}))
		require.Equal(t, "off", advance(10, fsm.AdvanceSchedule{Due: at(10), At: at(10), Next: at(70)}))
		require.Equal(t, "off", advance(59, fsm.AdvanceSchedule{Due: at(60)}))
		require.Equal(t, want, advance(60, fsm.AdvanceSchedule{Due: at(60)}))
	}
}

func TestPutSchedule_StartsInThePastOnlyToChangeAnEnd(t *testing.T) {
	at := instantAfterMinutes
	for _, obstacle := range []string{"none", "version", "not dropped", "action", "past end", "ended", "killed"} {
		t.Run(obstacle, func(t *testing.T) {
			n := nodeOfVersion(t, map[bool]int{true: 7, false: 8}[obstacle == "version"])
			n.putFlags(flagServingOn("a", ""))
			s := model.Schedule{Flag: "a", Action: model.ActionDisable, Start: at(10), End: at(60)}
			id := n.createSchedule(s)
			n.advanceScheduleAtMinute(20, "a", id)
			s.End = at(90)
			batch := fsm.Batch{Scope: dev, Commands: []fsm.Command{fsm.DropSchedule{Flag: "a", ID: id}, fsm.PutSchedule{Schedule: &s}}}
			switch obstacle {
			case "none":
				n.mustApply(batch)
				require.Equal(t, "off", n.variantOfA())
				n.requireSnapshotLoads()
				return
			case "not dropped":
				batch.Commands = batch.Commands[1:]
			case "action":
				s.Action = model.ActionEnable
			case "past end":
				s.End = at(15)
			case "ended":
				n.advanceScheduleAtMinute(60, "a", id)
			case "killed":
				n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
			}
			require.Error(t, n.requireRejected(model.KindInvalid, batch))
		})
	}
}

func TestAdvanceSchedule_EndsCronThatMatchesNoDate(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	id := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionDisable, Cron: "0 0 30 2 *"})
	n.advanceScheduleAtMinute(1, "a", id)
	n.advanceScheduleAtMinute(2, "a", id)
	x := n.scheduleOverride(id)
	require.Equal(t, "ended", x.ScheduleStatus())
	require.Len(t, x.Progress.Runs, 1)
	require.Contains(t, x.Progress.Runs[0].Why, "its cron line")
	require.ErrorContains(t, n.requireRejected(model.KindIllegal, fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id}), "no runs left")
	require.ErrorContains(t, n.applyAsSystem(fsm.AdvanceSchedule{Scope: dev, Flag: "a", ID: "unknown"}), "no such schedule")
}

func TestSchedule_RepeatedOrUnrelatedCommandsChangeNothing(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	id := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionDisable, Start: instantAfterMinutes(60)})
	waiting := n.scheduleOverride(id)
	require.False(t, n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id, Running: true}).Changed)
	// The variant is of no concern to a schedule of the switch.
	other := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionDisable, Variant: "unused", Start: instantAfterMinutes(10)})
	n.advanceScheduleAtMinute(10, "a", other)
	require.Equal(t, waiting, n.scheduleOverride(id))

	pause := fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id}
	require.True(t, n.mustApply(pause).Changed)
	require.False(t, n.mustApply(pause).Changed)
	n.requireRejected(model.KindNotFound, fsm.DropSchedule{Scope: dev, Flag: "unknown"})
}

func TestNextSchedule_SkipsFrozenFlag(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"})
	n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionEnable, Start: instantAfterMinutes(10)})
	n.createSchedule(model.Schedule{Flag: "b", Action: model.ActionDisable, Start: instantAfterMinutes(20)})
	next, _ := n.devEnv().NextSchedule()
	require.Equal(t, "a", next.Flag)
	n.mustApply(fsm.Freeze{Scope: dev, Of: model.OfFlag, Flag: "a", Reason: "incident"})
	next, _ = n.devEnv().NextSchedule()
	require.Equal(t, "b", next.Flag)
}

func TestAdvanceSchedule_RecordsLevelAsRun(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("a")})
	n.advanceScheduleAtMinute(10, "a", "")
	require.Equal(t, []model.Occurrence{{At: instantAfterMinutes(10), Revision: n.index(), Time: n.now}},
		n.devEnv().Overrides("a")[0].Progress.Runs)
}

func TestNextSchedule_OrdersByTimeThenFlagThenOwner(t *testing.T) {
	n := newNode(t)
	for _, flag := range []string{"a", "b", "c", "d", "e", "f"} {
		n.putFlags(strings.Replace(withDefaultOff(flagWithRuleIDs("x y")), `"f"`, strconv.Quote(flag), 1))
	}
	want := []struct {
		minute     int
		flag, rule string
	}{{10, "f", ""}, {20, "b", ""}, {20, "c", ""}, {20, "c", "x"}, {20, "c", "y"}, {20, "d", ""}, {30, "e", ""}, {40, "a", ""}}
	for _, c := range slices.Backward(want) {
		n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{
			Flag: c.flag, Rule: c.rule, Variant: "on", Base: "off",
			Levels: []model.Level{{At: instantAfterMinutes(c.minute), Weight: 100_000}},
		}})
	}
	for _, c := range want {
		next, ok := n.devEnv().NextSchedule()
		require.True(t, ok)
		require.Equal(t, []string{c.flag, c.rule}, []string{next.Flag, next.Schedule.Rule})
		n.mustApply(fsm.DropSchedule{Scope: dev, Flag: c.flag, Rule: c.rule})
	}
}
