package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// repeatedFailures returns what a write would serve again.
func (n *node) repeatedFailures(c fsm.Command) []verdict.Failure {
	n.t.Helper()
	after, _, err := n.store.State().Simulate(n.proposalFromAnn(c))
	require.NoError(n.t, err)
	env, _ := after.Environment(dev.Tenant, dev.Environment)
	return n.devEnv().RepeatedFailures(env, n.now)
}

func nodeWithRolledBackF(t *testing.T) (n *node, rollout string) {
	n = nodeWithGuardTemplateAndFlagsAB(t)
	n.putFlags(flagServingOff("f"))
	rollout = n.startRollout(planForFlagF(t, holdAtTenPercent))
	n.transitionAsController(rollout, model.RolloutActionRollback)
	return n, rollout
}

func TestRepeatedFailures_KnowsRollbacks(t *testing.T) {
	release, deletion := putFlagCommand(t, flagServingOn("f", "")), fsm.DeleteFlag{Scope: dev, Key: "f"}
	archived := putFlagCommand(t, flagServingOn("f", `,"archived":true`))
	schedule := fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{
		Flag: "f", Variant: "on", Base: "off", Levels: []model.Level{{At: instantAfterMinutes(10), Weight: 100_000}},
	}}
	for name, c := range map[string]struct {
		setup []fsm.Command
		write fsm.Command
		want  bool
	}{
		"the default": {nil, release, true},
		"a rule":      {nil, putFlagCommand(t, withDefaultOff(flagServingOn("f", ruleOnForTesters))), true},
		"an enable": {
			[]fsm.Command{putFlagCommand(t, disabled(flagServingOn("f", "")))}, fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true}, true,
		},
		"an unkill":        {[]fsm.Command{fsm.Kill{Scope: dev, Key: "f"}, release}, fsm.Unkill{Scope: dev, Key: "f"}, true},
		"a safe unkill":    {[]fsm.Command{fsm.Kill{Scope: dev, Key: "f"}}, fsm.Unkill{Scope: dev, Key: "f"}, false},
		"a description":    {[]fsm.Command{release}, editDescriptionCommand(t, "f", "text"), false},
		"a disable":        {[]fsm.Command{release}, fsm.SetEnabled{Scope: dev, Key: "f"}, false},
		"a new rollout":    {nil, fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, holdAtTenPercent)}, true},
		"a retry":          {nil, nil, true},
		"a schedule":       {nil, schedule, true},
		"a deletion":       {nil, deletion, false},
		"a re-creation":    {[]fsm.Command{deletion}, release, true},
		"an archived flag": {nil, archived, false},
		"an unarchive":     {[]fsm.Command{archived}, fsm.SetArchived{Scope: dev, Key: "f"}, true},
		"an edit beside a schedule": {
			[]fsm.Command{schedule}, putFlagCommand(t, withDefaultOff(flagServingOn("f", `,"description":"text"`))), false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			n, rollout := nodeWithRolledBackF(t)
			for _, command := range c.setup {
				n.mustApply(command)
			}
			if name == "a retry" {
				c.write = fsm.TransitionRollout{Scope: dev, ID: rollout, Action: model.RolloutActionRetry}
			}
			failures := n.repeatedFailures(c.write)
			require.Equal(t, c.want, len(failures) == 1)
			if c.want {
				assert.Equal(t, rollout, failures[0].Rollout.ID)
				assert.Equal(t, n.rollout(rollout).EndedAt, failures[0].At)
			}
		})
	}
}

func TestRepeatedFailures_ForgetsRollback(t *testing.T) {
	release := putFlagCommand(t, flagServingOn("f", ""))
	for name, c := range map[string]struct {
		since     func(*node)
		forgotten bool
	}{
		"served briefly":     {func(n *node) { n.mustApply(release); n.now += 3_000_000 }, false},
		"served for an hour": {func(n *node) { n.mustApply(release); n.now += 3_600_000 }, true},
		"passed a guard":     {func(n *node) { n.passGuard(n.applyWithOneMinuteGuard(release)) }, true},
		"served briefly, an hour ago": {func(n *node) {
			n.mustApply(release)
			n.putFlags(flagServingOff("f"))
			n.now += 3_600_000
		}, false},
		"retried and completed": {func(n *node) {
			id := n.devEnv().Rollouts()[0].ID
			n.transitionRollout(id, model.RolloutActionRetry)
			n.transitionRollout(id, model.RolloutActionPromoteFull)
		}, true},
		"rolled back in a rule, and served there for an hour": {func(n *node) {
			n.putFlags(flagFWithStaffRule())
			n.transitionAsController(n.startRollout(planForStaffRule(t)), model.RolloutActionRollback)
			n.putFlags(strings.Replace(flagFWithStaffRule(), `"then":{"variant":"off"}`, `"then":{"variant":"on"}`, 1))
			n.now += 3_600_000
		}, true},
		"aborted": {func(n *node) {
			n.transitionRollout(n.startRollout(planForFlagF(t, holdAtTenPercent)), model.RolloutActionAbort)
		}, false},
		"completed": {func(n *node) {
			n.transitionRollout(n.startRollout(planForFlagF(t, holdAtTenPercent)), model.RolloutActionPromoteFull)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			n, _ := nodeWithRolledBackF(t)
			c.since(n)
			n.putFlags(flagServingOff("f"))
			assert.Equal(t, c.forgotten, len(n.repeatedFailures(release)) == 0)
		})
	}
}

func TestRepeatedFailures_CompletedRolloutEndsMark(t *testing.T) {
	n, release := nodeWithGuardTemplateAndFlagsAB(t), putFlagCommand(t, flagServingOn("f", ""))
	n.putFlags(flagServingOff("f"))
	failed := n.failGuard(n.applyWithOneMinuteGuard(release))
	require.Same(t, failed, n.repeatedFailures(release)[0].Guard)
	n.transitionRollout(n.startRollout(planForFlagF(t, holdAtTenPercent)), model.RolloutActionPromoteFull)
	n.putFlags(flagServingOff("f"))
	assert.Empty(t, n.repeatedFailures(release))
}

func TestGuard_RepairThatKeepsHarmlessPartIsNoRepeat(t *testing.T) {
	n, harmless := nodeWithGuardTemplateAndFlagsAB(t), putSplitOfFlagA(t, "r", "on", 50)
	n.putFlags(flagServingOff("a"))
	n.mustApply(timeoutCommand(t, "30s", ""))
	n.failGuard(n.applyWithOneMinuteGuard(devBatch(harmless, timeoutCommand(t, "1ms", ""))))
	assert.False(t, n.repeatedFailures(devBatch(harmless, timeoutCommand(t, "1ms", "")))[0].IsPartial)
	assert.True(t, n.repeatedFailures(devBatch(harmless, timeoutCommand(t, "20s", "")))[0].IsPartial)
	_, g := n.guard(n.applyWithOneMinuteGuard(devBatch(harmless, timeoutCommand(t, "20s", ""))))
	assert.Empty(t, g.Suspect)
	assert.Equal(t, []string{"flag/a"}, g.Repeated)
}

func TestGuard_FailedWriteBehindKillIsUnverifiedAndItsUnkillGuarded(t *testing.T) {
	for name, fail := range map[string]func(*testing.T) *node{
		"rollout": func(t *testing.T) *node { n, _ := nodeWithRolledBackF(t); return n },
		"guard": func(t *testing.T) *node {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.putFlags(flagServingOff("f"))
			n.failGuard(n.applyWithOneMinuteGuard(putFlagCommand(t, flagServingOn("f", ""))))
			return n
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := fail(t)
			n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
			_, g := n.guard(n.applyWithOneMinuteGuard(putFlagCommand(t, flagServingOn("f", ""))))
			assert.Equal(t, model.GuardInconclusive, g.Status)
			assert.Contains(t, g.Reason, "flag f repeats what has failed before")

			unkill := model.GuardID(n.mustApply(fsm.Unkill{Scope: dev, Key: "f"}).Revision)
			assert.Equal(t, model.GuardReverted, n.failGuard(unkill).Status)
			assert.Equal(t, "off", n.evaluateForUser1("f").Variant)
		})
	}
}

func TestRepeatedFailures_KnowsFailedUnkill(t *testing.T) {
	n, unkill := nodeWithGuardTemplateAndFlagsAB(t), fsm.Unkill{Scope: dev, Key: "a"}
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	require.Empty(t, n.repeatedFailures(unkill))
	failed := n.failGuard(n.applyWithOneMinuteGuard(unkill))
	failures := n.repeatedFailures(unkill)
	require.Len(t, failures, 1)
	assert.Equal(t, failed.ID, failures[0].Guard.ID)
	assert.Equal(t, model.GuardPassed, n.passGuard(model.GuardID(n.mustApply(unkill).Revision)).Status, "the next unkill is guarded")
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	assert.Empty(t, n.repeatedFailures(unkill))
}

func TestRepeatedFailures_KeptPreviewIsNoRetry(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(putSegmentCommand(t, `{"key":"staff","include":["user-1"]}`))
	id := n.startRollout(decodePlan(t, `{"name":"blue","flag":"f","target":{"variant":"on"},"analysis":"none","strategy":"blueGreen",
		"blueGreen":{"preview":{"segments":["staff"]},"previewOnAbort":"keep"}}`))
	n.transitionAsController(id, model.RolloutActionRollback)
	require.True(t, n.rollout(id).Previewed)
	assert.Empty(t, n.repeatedFailures(putFlagCommand(t, strings.Replace(flagServingOff("f"), "{", `{"description":"text",`, 1))))
}

func TestRepeatedFailures_IgnoresHourBeforeRollback(t *testing.T) {
	n, release := newNode(t), putFlagCommand(t, flagServingOn("f", ""))
	n.mustApply(release)
	n.now += 3_600_000
	n.putFlags(flagServingOff("f"))
	n.transitionAsController(n.startRollout(planForFlagF(t, holdAtTenPercent)), model.RolloutActionRollback)
	assert.Len(t, n.repeatedFailures(release), 1)
}

func TestRepeatedFailures_KnowsRolledBackValueOfConfig(t *testing.T) {
	for name, write := range map[string]func(value string) fsm.Command{
		"an edit": func(value string) fsm.Command { return putFlagCommand(t, configCWithTypeAndValue("number", value, "")) },
		"a rollout": func(value string) fsm.Command {
			return fsm.StartRollout{Scope: dev, Plan: planForConfigCWithValue(t, value)}
		},
		"a schedule": func(value string) fsm.Command { return scheduleConfigCValueCommand(t, value) },
	} {
		t.Run(name, func(t *testing.T) {
			n, rollout := nodeRollingOutConfigCFrom30To45(t)
			n.transitionAsController(rollout, model.RolloutActionRollback)
			assert.Len(t, n.repeatedFailures(write("45")), 1)
			assert.Empty(t, n.repeatedFailures(write("60")))
		})
	}
}

func TestRepeatedFailures_DoesNotBlameValueThatFailedWriteKept(t *testing.T) {
	config := func(value, more string) fsm.Command {
		return putFlagCommand(t, configCWithTypeAndValue("number", value, more))
	}
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(config("30", ""))
	require.Contains(t, n.failGuard(n.applyWithOneMinuteGuard(config("30", `,"clientVisible":true`))).Definitions, "flag/c")
	n.mustApply(config("45", ""))
	assert.Empty(t, n.repeatedFailures(config("30", "")))
}

func TestRepeatedFailures_KnowsUnkillOfWhatConflictLeft(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(putVariantsOfFlagF(t, 10))
	id := n.applyWithOneMinuteGuard(putVariantsOfFlagF(t, 50))
	n.mustApply(putVariantsOfFlagF(t, 40))
	require.Equal(t, model.GuardConflict, n.failGuard(id).Status)
	n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
	failures := n.repeatedFailures(fsm.Unkill{Scope: dev, Key: "f"})
	require.Len(t, failures, 1)
	assert.Equal(t, "on", failures[0].Candidate)
}

func TestRepeatedFailures_ChecksUnkillAfterHistoryWasEvicted(t *testing.T) {
	for rules, want := range map[string]int{"": 0, ruleOnForTesters: 1} {
		n, _ := nodeWithRolledBackF(t)
		for i := range 30 { // more than the history keeps
			n.putFlags(withDefaultOff(flagServingOn("f", fmt.Sprintf(`,"description":"%d"%s`, i, rules))))
		}
		n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
		assert.Len(t, n.repeatedFailures(fsm.Unkill{Scope: dev, Key: "f"}), want, rules)
	}
}

func TestRepeatedFailures_CountsUnwrittenObjectsOfFailedWrite(t *testing.T) {
	n, split, timeout := nodeWithGuardTemplateAndFlagsAB(t), putSplitOfFlagA(t, "r", "on", 50), timeoutCommand(t, "1ms", "")
	n.failGuard(n.applyWithOneMinuteGuard(devBatch(split, timeout)))
	assert.False(t, n.isSuspect(split), "half of the write")
	assert.True(t, n.isSuspect(timeout), "it completes the write")
}

func TestRepeatedFailures_KnowsKillsByAlerts(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	n.fireTrigger(n.createTrigger("t", model.TriggerKill, "a"), alertStartingAt("x", 1))
	n.mustApply(fsm.Kill{Scope: dev, Key: "b"})
	n.putFlags(flagServingOff("a"), flagServingOff("b"))
	n.unkillFlag("a")
	repeat := putFlagCommand(t, flagServingOn("a", ""))
	require.Len(t, n.repeatedFailures(repeat), 1)
	require.Equal(t, `alert "Errors"`, n.repeatedFailures(repeat)[0].Kill.Reason)
	require.Empty(t, n.repeatedFailures(putFlagCommand(t, withDefaultOff(flagServingOn("a", ruleOnForTesters)))), "another definition")
	require.Empty(t, n.repeatedFailures(putFlagCommand(t, flagServingOn("b", ""))), "a manual kill")
	n.now += 24 * 3_600_000
	require.Empty(t, n.repeatedFailures(repeat), "a day later")
}
