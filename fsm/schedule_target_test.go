package fsm_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// flagTargeting returns the flag "trial", which serves variant to the listed keys and otherwise to all other users.
func flagTargeting(variant, keys, otherwise string) string {
	return `{"key":"trial","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off",
		"rules":[{"id":"targets-` + variant + `","if":[{"attribute":"targetingKey","operator":"in","values":[` + keys + `]}],
		"then":{"variant":"` + variant + `"}}],"default":{"variant":"` + otherwise + `"}}`
}

func targetEnd(key string, minutes int) model.Schedule {
	return model.Schedule{
		Flag:         "trial",
		Action:       model.ActionRemoveTarget,
		TargetingKey: key,
		Start:        instantAfterMinutes(minutes),
		Permanent:    true,
	}
}

func (n *node) trialVariant(key string) string {
	return n.devEnv().Snapshot().Evaluate("trial", evaluator.NewContext(key)).Variant
}

func addSampleTargetEnds(n *node) {
	n.putFlags(flagTargeting("on", `"acme"`, "off"))
	end := targetEnd("acme", 0)
	end.Start = model.Instant(n.now + 3_600_000)
	n.createSchedule(end)
	n.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "trials", Include: []string{"globex"}}})
	n.mustApply(fsm.EditMembers{Scope: dev, Key: "trials", Add: []string{"acme"}, Until: model.Instant(n.now + 60_000)})
	n.now += 60_000
	require.NoError(n.t, n.applyAsSystem(fsm.ExpireKeys{Scope: dev, Node: "segment/trials"}))
	id := n.openChangeAsUser("ann", dev,
		fsm.OpenChange{Scope: dev, Title: "discussed", Commands: []fsm.Command{fsm.SetEnabled{Key: "trial"}}})
	n.mustApplyAsUser("bob", fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionComment, Comment: "why now?"})
}

func TestTargetEnd_RemovesOnlyItsKeyAfterOtherEditsAndKills(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagTargeting("on", `"acme"`, "off"))
	acme := n.createSchedule(targetEnd("acme", 10))
	extended := decodeFlag(t, flagTargeting("on", `"globex","acme"`, "off"))
	extended.Until = map[string]string{"acme": instantAfterMinutes(10)}
	n.mustApply(fsm.PutFlag{Scope: dev, Flag: extended})
	globex := n.createSchedule(targetEnd("globex", 20))
	n.mustApply(fsm.Kill{Scope: dev, Key: "trial"})
	n.mustApply(fsm.Unkill{Scope: dev, Key: "trial"})
	n.mustApply(fsm.KillRollouts{Scope: dev})

	n.advanceScheduleAtMinute(9, "trial", acme)
	require.Equal(t, "on", n.trialVariant("acme"))
	n.advanceScheduleAtMinute(10, "trial", acme)
	require.Equal(t, []string{"off", "on"}, []string{n.trialVariant("acme"), n.trialVariant("globex")})
	n.advanceScheduleAtMinute(20, "trial", globex)
	record, _ := n.devEnv().Flag("trial")
	require.Empty(t, record.Flag().Rules)
}

func TestTargetEnd_EndsWithItsTarget(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagTargeting("on", `"acme","globex"`, "off"))
	n.createSchedule(targetEnd("acme", 10))
	id := n.createSchedule(targetEnd("acme", 30))
	require.Len(t, n.devEnv().Scheduled(), 1, "a new date replaces the earlier one")
	require.Equal(t, instantAfterMinutes(30), n.scheduleOverride(id).Schedule.Start)

	n.putFlags(flagTargeting("on", `"globex"`, "off"))
	n.putFlags(flagTargeting("on", `"acme","globex"`, "off"))
	require.Empty(t, n.devEnv().Scheduled())
}

func TestTargetEnd_KillSuspendsEndOfExclusion(t *testing.T) {
	excluded := flagTargeting("off", `"acme"`, "on")
	t.Run("off variant", func(t *testing.T) { checkKillSuspendsEnd(t, excluded) })
	t.Run("no off variant", func(t *testing.T) { checkKillSuspendsEnd(t, strings.Replace(excluded, `"off":"off",`, "", 1)) })
}

func checkKillSuspendsEnd(t *testing.T, flag string) {
	n := newNode(t)
	n.putFlags(flag)
	id := n.createSchedule(targetEnd("acme", 10))
	n.mustApply(fsm.Kill{Scope: dev, Key: "trial"})
	n.mustApply(fsm.Unkill{Scope: dev, Key: "trial"})
	n.advanceScheduleAtMinute(10, "trial", id)
	require.Equal(t, "off", n.trialVariant("acme"))
	n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "trial", ID: id, Running: true})
	require.Equal(t, "on", n.trialVariant("acme"))
}

func TestTargetEnd_IsKeptByUnchangedFiles(t *testing.T) {
	n, files := newNode(t), fsm.Content{Flags: []*evaluator.Flag{decodeFlag(t, flagTargeting("on", `"acme"`, "off"))}}
	n.applyFilesAndReportDrift(files, false)
	n.advanceScheduleAtMinute(10, "trial", n.createSchedule(targetEnd("acme", 10)))
	require.Empty(t, n.applyFilesAndReportDrift(files, false))
	require.Equal(t, "off", n.trialVariant("acme"))
}

func TestTargetEnd_RejectsInvalidSchedules(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagTargeting("on", `"acme"`, "off"))
	for _, edit := range []func(*model.Schedule){
		func(s *model.Schedule) { s.TargetingKey = "" },
		func(s *model.Schedule) { s.Permanent = false },
		func(s *model.Schedule) { s.Action = model.ActionDisable },
		func(s *model.Schedule) { s.Start = instantAfterMinutes(-1) },
	} {
		s := targetEnd("acme", 10)
		edit(&s)
		n.requireRejected(model.KindInvalid, fsm.PutSchedule{Scope: dev, Schedule: &s})
	}
}

func TestTargetEnd_OutlastsRevertOfAnotherSchedule(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.putFlags(flagTargeting("on", `"acme"`, "off"))
	end := n.createSchedule(targetEnd("acme", 30))
	launch := n.createSchedule(model.Schedule{Flag: "trial", Action: model.ActionValue, Variant: "on", Start: instantAfterMinutes(10)})
	n.advanceScheduleAtMinute(10, "trial", launch)
	guard := n.applyWithOneMinuteGuard(devBatch(fsm.DropSchedule{Scope: dev, Flag: "trial", ID: launch}))
	require.Equal(t, model.GuardReverted, n.failGuard(guard).Status)
	require.Len(t, n.devEnv().Scheduled(), 2)
	require.Equal(t, "waiting", new(n.scheduleOverride(end)).ScheduleStatus())
}

func TestTargetEnd_IsExecutedByTheExpiry(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagTargeting("on", `"acme"`, "off"))
	id := n.createSchedule(targetEnd("acme", 10))
	_, isDue := n.devEnv().NextSchedule()
	require.False(t, isDue)
	n.now = startMillis + 10*60_000
	require.NoError(t, n.applyAsSystem(fsm.ExpireKeys{Scope: dev, Node: "flag/trial"}))
	require.Equal(t, "off", n.trialVariant("acme"))
	require.Equal(t, "ended", new(n.scheduleOverride(id)).ScheduleStatus())
}

func TestTargetEnd_StaysSuspendedAfterGuardRevert(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.putFlags(flagTargeting("off", `"acme","globex"`, "on"))
	n.createSchedule(targetEnd("acme", 30))
	n.mustApply(fsm.KillRollouts{Scope: dev})
	guard := n.applyWithOneMinuteGuard(putFlagCommand(t, flagTargeting("off", `"globex"`, "on")))
	require.Equal(t, model.GuardReverted, n.failGuard(guard).Status)
	n.now = startMillis + 30*60_000
	require.NoError(t, n.applyAsSystem(fsm.ExpireKeys{Scope: dev, Node: "flag/trial"}))
	require.Equal(t, "off", n.trialVariant("acme"))
}
