package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// createSchedule creates a schedule and returns its ID.
func (n *node) createSchedule(s model.Schedule) string {
	n.t.Helper()
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: &s})
	return model.ScheduleID(n.store.State().Index(), 1)
}

func (n *node) scheduleOverride(id string) model.Override {
	n.t.Helper()
	for _, x := range n.devEnv().Scheduled() {
		if x.Schedule.ID == id {
			return x
		}
	}
	require.Fail(n.t, "no schedule "+id)
	return model.Override{}
}

func (n *node) advanceScheduleAtMinute(minutes int, flag, id string) {
	n.t.Helper()
	n.now = startMillis + int64(minutes)*60_000
	require.NoError(n.t, n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem},
		Command: n.encode(fsm.AdvanceSchedule{Scope: dev, Flag: flag, ID: id})}).Err)
}

func (n *node) variantAndReason(flag string) (string, evaluator.Reason) {
	live, _ := n.store.Live(dev.Tenant, dev.Environment)
	r := live.Snapshot().Evaluate(flag, evaluator.NewContext("user"))
	return r.Variant, r.Reason
}

func TestSchedule_EveryActionUsesOverride(t *testing.T) {
	value := evaluator.String("60s")
	for name, c := range map[string]struct {
		schedule model.Schedule
		served   func(n *node) bool
	}{
		"enable": {
			model.Schedule{Flag: "dark", Action: model.ActionEnable},
			func(n *node) bool { v, _ := n.variantAndReason("dark"); return v == "on" },
		},
		"disable": {model.Schedule{Flag: "a", Action: model.ActionDisable}, func(n *node) bool {
			_, reason := n.variantAndReason("a")
			return reason == evaluator.ReasonDisabled
		}},
		"value": {
			model.Schedule{Flag: "a", Action: model.ActionValue, Variant: "off"},
			func(n *node) bool { v, _ := n.variantAndReason("a"); return v == "off" },
		},
		"config": {model.Schedule{Flag: "timeout", Action: model.ActionValue, Value: &value}, func(n *node) bool {
			live, _ := n.store.Live(dev.Tenant, dev.Environment)
			return live.Snapshot().Evaluate("timeout", evaluator.NewContext("u")).Value == value
		}},
		"percentage": {model.Schedule{Flag: "a", Action: model.ActionPercentage, Weight: 25_000}, func(n *node) bool {
			off := len(n.usersServedOffOf1000("a"))
			return off > 700 && off < 800
		}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(
				flagServingOn("a", ""),
				`{"key":"dark","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}`,
				`{"key":"timeout","kind":"config","type":"string","value":"180s"}`,
			)
			declared := n.devEnv().DeclaredHash()
			c.schedule.Start = instantAfterMinutes(10)
			id := n.createSchedule(c.schedule)
			require.False(t, c.served(n))
			require.Equal(t, "waiting", new(n.scheduleOverride(id)).ScheduleStatus())
			n.advanceScheduleAtMinute(9, c.schedule.Flag, id)
			require.False(t, c.served(n), "too early")
			n.advanceScheduleAtMinute(10, c.schedule.Flag, id)
			require.True(t, c.served(n))
			require.Equal(t, "active", new(n.scheduleOverride(id)).ScheduleStatus())
			n.mustApply(fsm.DropSchedule{Scope: dev, Flag: c.schedule.Flag, ID: id})
			require.False(t, c.served(n))
			require.Equal(t, declared, n.devEnv().DeclaredHash(), "the flag stays as it was written")
		})
	}
}

func TestSchedule_WindowStartsAndEndsOnce(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	declared := n.devEnv().DeclaredHash()
	id := n.createSchedule(model.Schedule{
		Flag: "a", Action: model.ActionValue, Variant: "off", Start: instantAfterMinutes(10), End: instantAfterMinutes(20),
	})
	n.advanceScheduleAtMinute(10, "a", id)
	require.Len(t, n.usersServedOffOf1000("a"), 1000)
	n.advanceScheduleAtMinute(20, "a", id)
	require.Empty(t, n.usersServedOffOf1000("a"))
	revision := n.devEnv().Revision()
	n.advanceScheduleAtMinute(30, "a", id)
	require.Equal(t, revision, n.devEnv().Revision(), "nothing is left")
	require.Equal(t, "ended", new(n.scheduleOverride(id)).ScheduleStatus())

	missed := n.createSchedule(model.Schedule{
		Flag: "a", Action: model.ActionValue, Variant: "off", Start: instantAfterMinutes(40), End: instantAfterMinutes(50),
	})
	n.advanceScheduleAtMinute(60, "a", missed)
	require.Empty(t, n.usersServedOffOf1000("a"))
	require.Len(t, n.scheduleOverride(missed).Progress.Runs, 2, "both ends are on record")
	require.Equal(t, declared, n.devEnv().DeclaredHash())
}

func TestSchedule_RecurringTimesComeFromLog(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	id := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionValue, Variant: "off", Cron: "* * * * *", Zone: "UTC"})
	move := func(c fsm.AdvanceSchedule) {
		t.Helper()
		c.Scope, c.Flag, c.ID = dev, "a", id
		require.NoError(t, n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(c)}).Err)
	}
	due, ok := n.devEnv().NextSchedule()
	require.True(t, ok)
	require.True(t, due.At.IsZero(), "the leader says when it comes first")
	move(fsm.AdvanceSchedule{Next: instantAfterMinutes(10)})
	require.Empty(t, n.usersServedOffOf1000("a"))
	n.now = startMillis + 13*60_000
	move(fsm.AdvanceSchedule{Due: instantAfterMinutes(10), At: instantAfterMinutes(13), Next: instantAfterMinutes(14), Skipped: 3})
	require.Len(t, n.usersServedOffOf1000("a"), 1000)
	p := n.scheduleOverride(id).Progress
	require.Equal(t, instantAfterMinutes(14), p.Next)
	require.Equal(t, 3, p.Runs[0].Skipped)
	require.Equal(t, instantAfterMinutes(13), p.Runs[1].At)
	revision := n.devEnv().Revision()
	move(fsm.AdvanceSchedule{Due: instantAfterMinutes(10), At: instantAfterMinutes(13), Next: instantAfterMinutes(14), Skipped: 3})
	require.Equal(t, revision, n.devEnv().Revision(), "a second leader that saw the same comes too late")
}

func TestSchedule_LaterReplacesEarlier(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	off := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionDisable, Start: instantAfterMinutes(10)})
	on := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionEnable, Start: instantAfterMinutes(20)})
	n.advanceScheduleAtMinute(10, "a", off)
	_, reason := n.variantAndReason("a")
	require.Equal(t, evaluator.ReasonDisabled, reason)
	n.advanceScheduleAtMinute(20, "a", on)
	v, _ := n.variantAndReason("a")
	require.Equal(t, "on", v)
	require.Equal(t, "ended", new(n.scheduleOverride(off)).ScheduleStatus())
}

func TestSchedule_YieldsToControllingOwner(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	s := model.Schedule{Flag: "f", Action: model.ActionValue, Variant: "on", Start: instantAfterMinutes(10)}
	waits := n.createSchedule(s)
	rollout := n.startRollout(planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`))
	err := n.requireRejected(model.KindConflict, fsm.PutSchedule{Scope: dev, Schedule: &s})
	require.ErrorContains(t, err, "rollout/"+rollout)
	n.advanceScheduleAtMinute(10, "f", waits)
	run := n.scheduleOverride(waits).Progress.Runs[0]
	require.Equal(t, 1, run.Skipped)
	require.Contains(t, run.Why, "rollout/"+rollout)
}

func TestSchedule_PermanentRunWritesDefinition(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	id := n.createSchedule(model.Schedule{
		Flag: "a", Action: model.ActionPercentage, Weight: 25_000, Start: instantAfterMinutes(10), Permanent: true,
	})
	n.advanceScheduleAtMinute(10, "a", id)
	f, _ := n.devEnv().Flag("a")
	require.Equal(t, 25_000, f.Flag().Default.Split.Weights[0].Weight)
	require.Equal(t, "ended", new(n.scheduleOverride(id)).ScheduleStatus())
	id = n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionDisable, Start: instantAfterMinutes(20), Permanent: true})
	n.advanceScheduleAtMinute(20, "a", id)
	f, _ = n.devEnv().Flag("a")
	require.False(t, f.Flag().Enabled)
}

func TestSchedule_ResumeAppliesLatestMissedRun(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	id := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionDisable, Start: instantAfterMinutes(10)})
	n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id})
	n.advanceScheduleAtMinute(15, "a", id)
	v, _ := n.variantAndReason("a")
	require.Equal(t, "on", v)
	n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id, Running: true})
	_, reason := n.variantAndReason("a")
	require.Equal(t, evaluator.ReasonDisabled, reason)
	n.requireRejected(model.KindIllegal, fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id})
}

func TestPutSchedule_InvalidScheduleReportsField(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), `{"key":"timeout","kind":"config","type":"string","value":"180s"}`)
	number := evaluator.Number(1)
	for field, s := range map[string]model.Schedule{
		"/schedule/startTime":        {Flag: "a", Action: model.ActionEnable, Start: instantAfterMinutes(-1)},
		"/schedule/endTime":          {Flag: "a", Action: model.ActionEnable, Start: instantAfterMinutes(2), End: instantAfterMinutes(1)},
		"/schedule/action":           {Flag: "timeout", Action: model.ActionEnable, Start: instantAfterMinutes(1)},
		"/schedule/targetValue":      {Flag: "timeout", Action: model.ActionValue, Value: &number, Start: instantAfterMinutes(1)},
		"/schedule/targetPercentage": {Flag: "a", Action: model.ActionPercentage, Weight: 100_001, Start: instantAfterMinutes(1)},
		"/schedule/cron":             {Flag: "a", Action: model.ActionEnable, Cron: "@daily"},
		"/schedule/land":             {Flag: "a", Action: model.ActionEnable, Cron: "0 1 * * *", Permanent: true},
		"/schedule/rule":             {Flag: "a", Action: model.ActionValue, Variant: "on", Rule: "none", Start: instantAfterMinutes(1)},
		"/schedule/id":               {ID: "mine", Flag: "a", Action: model.ActionEnable, Start: instantAfterMinutes(1)},
	} {
		before := n.store.State().DomainHash()
		err := n.requireRejected(model.KindInvalid, fsm.PutSchedule{Scope: dev, Schedule: &s})
		require.Equal(t, field, err.Problems[0].Field)
		require.Equal(t, before, n.store.State().DomainHash())
	}
}

// An archived flag is not served, so its schedule would have no effect.
func TestPutSchedule_RejectsArchivedFlag(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "a", Archived: true})
	launch := fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "a", Action: model.ActionEnable, Start: instantAfterMinutes(10)}}
	require.Contains(t, n.requireRejected(model.KindInvalid, launch).Problems.Error(), "unarchive it first")
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "a"})
	n.mustApply(launch)
}

func TestSchedule_KeepsItsRuleOnlyUntilItEnds(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	record, _ := n.devEnv().Flag("a")
	withRule, removal := *record.Flag(), fsm.PutFlag{Scope: dev, Flag: record.Flag()}
	withRule.Rules = []evaluator.Rule{{ID: "all", Then: evaluator.Serve{Variant: "off"}}}
	n.mustApply(fsm.PutFlag{Scope: dev, Flag: &withRule})
	start, end := model.Instant(startMillis+600_000), model.Instant(startMillis+1_200_000)
	id := n.createSchedule(model.Schedule{Flag: "a", Rule: "all", Action: model.ActionValue, Variant: "on", Start: start, End: end})

	n.advanceScheduleAtMinute(10, "a", id)
	require.ErrorContains(t, n.apply(n.proposalFromAnn(removal)).Err, "for its schedule")
	n.advanceScheduleAtMinute(20, "a", id)
	n.mustApply(removal)
}

func TestChangeWith_ReplacesOnlyWriteOfSameSchedule(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	start := model.Instant(startMillis + 600_000)
	put := func(s model.Schedule) fsm.Command {
		s.Flag, s.Start = "a", start
		return fsm.PutSchedule{Scope: dev, Schedule: &s}
	}
	stored := model.Schedule{Flag: "a", Action: model.ActionDisable, Start: start}
	first, second := n.createSchedule(stored), n.createSchedule(stored)
	drop := func(id string) fsm.Command { return fsm.DropSchedule{Scope: dev, Flag: "a", ID: id} }
	pause := func(id string) fsm.Command { return fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: id} }
	enable := put(model.Schedule{Action: model.ActionEnable})
	for i, c := range []struct {
		held, added fsm.Command
		want        int
	}{
		{enable, put(model.Schedule{Action: model.ActionDisable}), 1},
		{enable, put(model.Schedule{Action: model.ActionDisable, Metadata: map[string]string{"role": "return"}}), 2},
		{enable, put(model.Schedule{Action: model.ActionValue, Variant: "off"}), 2},
		{drop(first), drop(first), 1},
		{drop(first), drop(second), 2},
		{pause(first), pause(second), 2},
	} {
		merged, err := n.changeRequest(dev, n.openEdit(0, c.held)).With(n.devEnv(), c.added)
		require.NoError(t, err)
		require.Len(t, merged.Commands, c.want, "case %d", i)
	}
}

func TestKillRollouts_SuspendsSchedulesUntilResumed(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("a"))
	active := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionValue, Variant: "on", Start: instantAfterMinutes(1)})
	waiting := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionDisable, Start: instantAfterMinutes(10)})
	n.advanceScheduleAtMinute(1, "a", active)
	n.mustApply(fsm.KillRollouts{Scope: dev})
	n.advanceScheduleAtMinute(20, "a", waiting)
	require.Len(t, n.usersServedOffOf1000("a"), 1000, "the declaration")
	for _, id := range []string{active, waiting} {
		require.Equal(t, "held", new(n.scheduleOverride(id)).ScheduleStatus())
	}
	n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: active, Running: true})
	require.Empty(t, n.usersServedOffOf1000("a"))
}
