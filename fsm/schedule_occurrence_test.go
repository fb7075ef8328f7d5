package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// holdSwitch makes a window from minute 10 to minute 60 hold the switch of the flag a against its definition.
func (n *node) holdSwitch(action model.Action) (id string) {
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: action == model.ActionDisable})
	id = n.createSchedule(model.Schedule{Flag: "a", Action: action, Start: instantAfterMinutes(10), End: instantAfterMinutes(60)})
	n.advanceScheduleAtMinute(10, "a", id)
	return id
}

func (n *node) variantOfA() string { return n.evaluateForUser1("a").Variant }

func TestSetEnabled_EndsOpposingOccurrence(t *testing.T) {
	disable, enable := fsm.SetEnabled{Scope: dev, Key: "a"}, fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true}
	for name, c := range map[string]struct {
		action model.Action
		write  func(n *node)
		want   string
	}{
		"disable":           {model.ActionEnable, func(n *node) { require.True(t, n.mustApply(disable).Changed) }, "off"},
		"enable":            {model.ActionDisable, func(n *node) { n.mustApply(enable) }, "on"},
		"the same position": {model.ActionEnable, func(n *node) { n.mustApply(enable) }, "on"},
		"enable, disable":   {model.ActionEnable, func(n *node) { n.mustApply(enable); n.mustApply(disable) }, "off"},
		"files": {model.ActionEnable, func(n *node) {
			n.mustApply(enable)
			n.mustApply(fsm.Batch{Scope: dev, Files: true, Commands: []fsm.Command{disable}})
		}, "off"},
		"files that repeat the definition": {model.ActionEnable, func(n *node) {
			n.mustApply(fsm.Batch{Scope: dev, Files: true, Commands: []fsm.Command{disable}})
		}, "on"},
		"revert of the environment": {model.ActionEnable, func(n *node) {
			to := n.devEnv().Revision()
			n.mustApply(enable)
			n.mustApply(devBatch(disable, fsm.Revert{Base: n.devEnv().DeclaredRevision(), To: to}))
		}, "off"},
		"while suspended": {model.ActionEnable, func(n *node) {
			n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
			n.mustApply(disable)
			n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
			n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "a", ID: n.devEnv().Scheduled()[0].Schedule.ID, Running: true})
		}, "off"},
		"permanent run": {model.ActionEnable, func(n *node) {
			s := model.Schedule{Flag: "a", Action: model.ActionDisable, Start: instantAfterMinutes(20), Permanent: true}
			n.advanceScheduleAtMinute(20, "a", n.createSchedule(s))
		}, "off"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.holdSwitch(c.action)
			c.write(n)
			require.Equal(t, c.want, n.variantOfA())
		})
	}
}

func TestSetEnabled_KeepsOccurrenceThatServesAVariant(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("a"))
	id := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionValue, Variant: "on", Start: instantAfterMinutes(5)})
	n.advanceScheduleAtMinute(5, "a", id)
	n.holdSwitch(model.ActionDisable)
	require.Equal(t, "off", n.variantOfA())
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true})
	require.Equal(t, "on", n.variantOfA())
}

func TestSetEnabled_KeepsOccurrenceAtVersion5(t *testing.T) {
	n := nodeAtOldestVersion(t)
	n.raiseStateVersion(stateversion.ExplicitSwitch - 1)
	n.putFlags(flagServingOn("a", ""))
	n.holdSwitch(model.ActionEnable)
	require.False(t, n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a"}).Changed)
	require.Equal(t, "on", n.variantOfA())
}

func TestSetEnabled_LaterOccurrencesStillRun(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	id := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionDisable, Cron: "*/10 * * * *", Zone: "UTC"})
	due := ""
	for minutes := 10; minutes <= 20; minutes += 10 {
		n.now = startMillis + int64(minutes)*60_000
		next := instantAfterMinutes(minutes + 10)
		require.NoError(t, n.applyAsController(
			fsm.AdvanceSchedule{Scope: dev, Flag: "a", ID: id, Due: due, At: instantAfterMinutes(minutes), Next: next}))
		require.Equal(t, "off", n.variantOfA())
		n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true})
		require.Equal(t, "on", n.variantOfA())
		due = next
	}
}

func TestSetEnabled_EmergencyEndsOnlyAnEnablingOccurrence(t *testing.T) {
	for action, reviews := range map[model.Action]int{model.ActionEnable: 1, model.ActionDisable: 0} {
		n := nodeWithGuardTemplateAndFlagsAB(t)
		n.holdSwitch(action)
		n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: ptr(true)}})
		operator := n.createToken("op", model.Grant{Role: model.RoleOperator, Owner: "olga"})
		p := n.proposalFrom(operator, fsm.SetEnabled{Scope: dev, Key: "a", Enabled: action == model.ActionDisable})
		p.Comment = "errors"
		require.Equal(t, reviews == 1, n.apply(p).Err == nil)
		require.Equal(t, "off", n.variantOfA())
		require.Len(t, n.devEnv().Changes(), reviews)
	}
}

func TestGuard_RevertRestoresOccurrence(t *testing.T) {
	for name, c := range map[string]struct {
		action      model.Action
		windowEnded bool
		want        string
	}{
		"enable":               {model.ActionDisable, false, "off"},
		"disable":              {model.ActionEnable, false, "on"},
		"the window has ended": {model.ActionDisable, true, "on"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			schedule := n.holdSwitch(c.action)
			n.now = startMillis + 60*60_000 - 10_000
			id := n.applyWithOneMinuteGuard(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: c.action == model.ActionDisable})
			if c.windowEnded {
				n.advanceScheduleAtMinute(60, "a", schedule)
			}
			g := n.failGuard(id)
			require.Equal(t, c.want, n.variantOfA())
			require.True(t, c.windowEnded || g.Status == model.GuardReverted, g.Status)
		})
	}
}

func TestGuard_DefaultCoversOnlyTheEnableThatEndsAnOccurrence(t *testing.T) {
	for action, guarded := range map[model.Action]bool{model.ActionDisable: true, model.ActionEnable: false} {
		n := nodeWithGuardTemplateAndFlagsAB(t)
		n.holdSwitch(action)
		n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: ptr(model.Duration(guardMinute))}})
		receipt := n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: action == model.ActionDisable})
		_, ok := n.devEnv().Guard(model.GuardID(receipt.Revision))
		require.Equal(t, guarded, ok, action)
	}
}

func TestGuard_RevertRestoresOccurrenceBesideOtherOverrides(t *testing.T) {
	start := func() (n *node, schedule, guard string) {
		n = nodeWithGuardTemplateAndFlagsAB(t)
		schedule = n.holdSwitch(model.ActionDisable)
		return n, schedule, n.applyWithOneMinuteGuard(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true})
	}
	n, schedule, guard := start()
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	n.failGuard(guard)
	x := n.scheduleOverride(schedule)
	require.True(t, x.Progress.On)
	require.Equal(t, model.SchedulePaused, x.Progress.State, "the flag is killed")

	n, schedule, guard = start()
	n.holdsNothing = true
	other := n.createSchedule(model.Schedule{Flag: "a", Action: model.ActionValue, Variant: "on", Start: instantAfterMinutes(11)})
	n.advanceScheduleAtMinute(11, "a", other)
	n.failGuard(guard)
	x = n.scheduleOverride(schedule)
	require.Equal(t, "active", x.ScheduleStatus(), "the other schedule controls the default, not the switch")
}

func TestSetEnabled_IsAuditedOnlyIfItEndsAnOccurrence(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.holdSwitch(model.ActionDisable)
	enable, guard := fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true}, ""
	require.Equal(t, []string{"flag.enable", "guard.start"}, n.auditVerbsOf(func() { guard = n.applyWithOneMinuteGuard(enable) }))
	want := []string{"guard.revert-unverified", "guard.revert", "guard.revert", "schedule.hold"}
	require.Equal(t, want, n.auditVerbsOf(func() { n.failGuard(guard) }), "of the flag and the guard")

	n.putFlags(flagServingOff("f"))
	enable.Key = "f"
	start := fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, stepsWithManualHold)}
	require.Equal(t, []string{"rollout.start"}, n.auditVerbsOf(func() { n.mustApply(devBatch(enable, start)) }))
}

func TestSetEnabled_AuditsEndOfOccurrenceWithItsComment(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.holdSwitch(model.ActionEnable)
	seq, _ := n.store.State().AuditHead()
	n.applyWithComment("ann", "errors", fsm.SetEnabled{Scope: dev, Key: "a"})
	events := n.store.State().Audit(seq, 10)
	require.Len(t, events, 1)
	require.Equal(t, []string{"flag.disable", "errors"}, []string{events[0].Verb, events[0].Reason})
}

func TestGuard_RevertStopsRestoredOccurrenceOfFlagThatWasKilledEarlier(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	schedule := n.holdSwitch(model.ActionEnable)
	n.failGuard(n.applyWithOneMinuteGuard(devBatch(fsm.SetEnabled{Key: "a"}, putFlagCommand(t, flagServingOff("b")))))
	require.Equal(t, "held", new(n.scheduleOverride(schedule)).ScheduleStatus())
	n.mustApply(fsm.Unkill{Scope: dev, Key: "a"})
	require.Equal(t, "off", n.variantOfA())
}
