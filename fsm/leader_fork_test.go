package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// forkOfDev returns a fork of dev as it is now.
func (n *node) forkOfDev(nodes ...string) *fsm.Fork {
	n.t.Helper()
	f, ok := n.store.State().Fork(fsm.EffectBetween(n.devEnv(), n.devEnv()).After, n.now, nodes, nil)
	require.True(n.t, ok)
	return f
}

func TestFork_NeedsTheEnvironmentAndTheHistory(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	revision := n.index()
	for i := range 20 {
		n.mustApply(editDescriptionCommand(t, "a", fmt.Sprint(i)))
	}
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "b"})
	view := n.devEnv().EffectAt(revision).After
	_, ok := n.store.State().Fork(view, n.now, []string{"flag/a"}, nil)
	require.False(t, ok, "the version was evicted")
	f, ok := n.store.State().Fork(view, n.now, []string{"flag/b"}, nil)
	require.True(t, ok)
	require.True(t, f.View().Flag("b").Definition.Enabled)

	without := n.store.State()
	n.mustApply(fsm.CreateEnvironment{Tenant: dev.Tenant, Environment: "qa"})
	qa := n.envAt(model.Scope{Tenant: dev.Tenant, Environment: "qa"})
	_, ok = without.Fork(fsm.EffectBetween(qa, qa).After, n.now, nil, nil)
	require.False(t, ok, "the state has no such environment")
}

func TestFork_RewindsPausedRollout(t *testing.T) {
	for _, version := range []int{1, fsm.StateVersion} {
		n := nodeOfVersion(t, version)
		n.putFlags(flagServingOff("f"))
		id := n.startRollout(planForFlagF(t, `[{"setWeight":10},{"hold":"1h"},{"setWeight":50},{"hold":"1h"}]`))
		n.transitionAsController(id, model.RolloutActionAdvance)
		revision := n.transitionRollout(id, model.RolloutActionPause).Revision
		paused := n.rollout(id)
		n.now += 60_000
		n.transitionRollout(id, model.RolloutActionResume)
		n.transitionRollout(id, model.RolloutActionPromote)

		f, ok := n.store.State().Fork(n.devEnv().EffectAt(revision).After, n.now, []string{"flag/f"}, nil)
		require.True(t, ok)
		r, _ := f.Environment().Rollout(id)
		require.Equal(t, []any{model.PhasePaused, paused.Step}, []any{r.Phase, r.Step})
		require.Equal(t, paused.PausedAt, r.PausedAt)
	}
}

// The clock of a rollout stops with its first reason to wait.
func TestFork_RewindsRolloutWithTwoReasonsToWait(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFWithMetricFromStep(t, 1, `[{"setWeight":10},{"hold":"1h"},{"setWeight":50},{"hold":"1h"}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.holdRollout(id, model.ReasonNoData)
	stopped := n.now
	n.now += 60_000
	revision := n.transitionRollout(id, model.RolloutActionPause).Revision
	n.transitionRollout(id, model.RolloutActionAbort)
	f, ok := n.store.State().Fork(n.devEnv().EffectAt(revision).After, n.now, []string{"flag/f"}, nil)
	require.True(t, ok)
	r, _ := f.Environment().Rollout(id)
	require.Equal(t, stopped, r.PausedAt)
}

func TestForkRun_AssumesThatValuesMatchTheirSchema(t *testing.T) {
	f := newNode(t).forkOfDev("flag/c")
	require.NoError(t, f.Run(putConfigCWithValueAndMax(t, 10, 50)))
	require.NotNil(t, f.View().Flag("c").Definition)
}

func TestForkRun_AppliesRequestOnlyWhenItIsDue(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	scheduled, approved := n.openAndApprove(0, fsm.SetEnabled{Key: "a"}), n.openAndApprove(0, fsm.SetEnabled{Key: "b"})
	n.mustApply(scheduleChangeInMillisCommand(n, dev, scheduled, monday-n.now))
	for at, enabled := range map[int64]bool{monday - 1: true, monday: false} {
		f := n.forkOfDev("flag/a")
		f.Wait(at)
		require.NoError(t, f.Run(changeTransition(dev, scheduled, fsm.ChangeActionDue)))
		require.Equal(t, enabled, f.View().Flag("a").Definition.Enabled)
	}
	require.ErrorContains(t, n.forkOfDev().Run(changeTransition(dev, approved, fsm.ChangeActionDue)), "the change is APPROVED")
	require.Equal(t, model.KindNotFound, errorKind(n.forkOfDev().Run(fsm.SetEnabled{Scope: dev, Key: "missing"})))
}

func TestScheduledChanges_ComparesBothSidesOfAWrite(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	sides := func(revision uint64) (list []string) {
		for _, x := range n.store.State().ScheduledChanges(n.devEnv().EffectAt(revision), nil) {
			list = append(list, fmt.Sprintf("%s %t %t", x.Writes, x.Before != nil, x.After != nil))
		}
		return list
	}
	cancelled := n.openChangeAsUser("ann", dev,
		fsm.OpenChange{Scope: dev, Title: "t", StartAt: monday, Commands: []fsm.Command{fsm.SetEnabled{Key: "a"}}})
	opening := n.index()
	cancellation := n.mustApply(changeTransition(dev, cancelled, fsm.ChangeActionCancel)).Revision
	n.runDueChangeAt(friday, n.openAndApprove(friday, fsm.SetEnabled{Key: "b"}), fsm.ChangeApplied)
	require.Equal(t, []string{"[flag/a] false true"}, sides(opening))
	require.Equal(t, []string{"[flag/a] true false"}, sides(cancellation))
	require.Empty(t, sides(n.index()), "the write applies the request")
}

func TestScheduledChanges_ListsWrittenAndUsedNodes(t *testing.T) {
	for name, schedule := range map[string]func(n *node){
		"promotion": func(n *node) {
			n.mustApply(fsm.PutSegment{Scope: staging, Segment: putSegmentCommand(t, segmentJSON("s")).(fsm.PutSegment).Segment})
			n.putFlagsIn(staging, flagServingOffToSegments("a", "s"))
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"staging"}}})
			open := promotionCommand(staging, dev, fsm.PromotionSelective, "a")
			open.StartAt = monday
			n.mustApply(changeTransition(dev, n.openChangeAsUser("ann", dev, open), fsm.ChangeActionValidate))
		},
		"restore": func(n *node) {
			n.putFlags(flagServingOffToSegments("a", "s"))
			restore := n.restoreCurrent("a")
			n.putFlags(flagServingOff("a"))
			n.openAndApprove(monday, restore)
		},
	} {
		n := nodeOfVersion(t, fsm.StateVersion)
		n.mustApply(putSegmentCommand(t, segmentJSON("s")))
		before := n.devEnv()
		schedule(n)
		list := n.store.State().ScheduledChanges(fsm.EffectBetween(before, n.devEnv()), nil)
		require.Len(t, list, 1, name)
		require.Equal(t, [][]string{{"flag/a"}, {"segment/s"}}, [][]string{list[0].Writes, list[0].Uses}, name)
	}
}

func TestForkRun_AppliesScheduledRequestAsEarlierStage(t *testing.T) {
	n := nodeRequiringOneApproval(t)
	n.mustApply(putPercentageCommand(t, true, 0))
	first := n.openAndApprove(friday, putPercentageCommand(t, true, 25))
	second := n.openAndApprove(monday, putPercentageCommand(t, true, 100))
	f := n.forkOfDev("flag/sale")
	require.NoError(t, f.Run(changeTransition(dev, first, fsm.ChangeActionApply)))
	f.Wait(monday)
	require.NoError(t, f.Run(changeTransition(dev, second, fsm.ChangeActionDue)))
	require.Equal(t, evaluator.Weight{Variant: "on", Weight: 100_000}, f.View().Flag("sale").Definition.Default.Split.Weights[0])
}

func TestScheduledChanges_IncludesRestoreOfSegmentThatWriteCancels(t *testing.T) {
	n := newNode(t)
	first := n.mustApply(putSegmentCommand(t, `{"key":"s"}`)).Revision
	n.mustApply(putSegmentCommand(t, `{"key":"s","include":["u"]}`))
	id := n.openAndApprove(monday, fsm.Restore{Scope: dev, Object: model.ObjectSegment, Key: "s", Revision: first})
	before := n.devEnv()
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionCancel))
	list := n.store.State().ScheduledChanges(fsm.EffectBetween(before, n.devEnv()), nil)
	require.Len(t, list, 1)
	require.Equal(t, id, list[0].Before.ID)
	require.Nil(t, list[0].After)
	require.Equal(t, []string{"segment/s"}, list[0].Writes)
}
