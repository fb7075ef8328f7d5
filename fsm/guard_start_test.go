package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestRequestedGuard_UsesOptionsOrOpenChangeRequest(t *testing.T) {
	n, write := nodeWithGuardTemplateAndFlagsAB(t), editDescriptionCommand(t, "a", "1")
	open := func(title string) string {
		n.applyWithOneMinuteGuard(fsm.OpenChange{Scope: dev, Title: title, Commands: []fsm.Command{write}})
		return n.devEnv().Changes()[0].ID
	}
	cancelled := open("cancelled")
	n.mustApply(changeTransition(dev, cancelled, fsm.ChangeActionCancel))
	apply, longer := changeTransition(dev, open("open"), fsm.ChangeActionApply), &model.GuardOptions{For: 2 * guardMinute}
	for name, c := range map[string]struct {
		command fsm.Command
		options *model.GuardOptions
		want    model.Duration
	}{
		"no options":          {write, nil, 0},
		"options":             {write, longer, 2 * guardMinute},
		"guard off":           {write, &model.GuardOptions{}, 0},
		"stored guard":        {apply, nil, guardMinute},
		"replaced guard":      {apply, longer, 2 * guardMinute},
		"cancelled request":   {changeTransition(dev, cancelled, fsm.ChangeActionApply), nil, 0},
		"missing environment": {fsm.DeleteFlag{Scope: model.Scope{Tenant: dev.Tenant, Environment: "typo"}, Key: "a"}, longer, 0},
	} {
		g, err := n.store.State().RequestedGuard(c.command, c.options)
		require.NoError(t, err, name)
		require.Equal(t, c.want > 0, g != nil, name)
		if g != nil {
			assert.Equal(t, c.want, model.Duration(g.Until-g.Started), name)
		}
	}
}

func TestGuard_PolicyWithoutDurationNeedsNoTemplate(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Guard: new(model.Duration(0))}})
	n.putFlags(flagServingOn("a", ""))
	assert.Empty(t, n.devEnv().Guards())
}

func TestGuard_CoversOnlyWhatItCanRevert(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.applyWithOneMinuteGuard(putFlagCommand(t, flagServingOn("a", "")))
	n.applyWithOneMinuteGuard(devBatch(fsm.Kill{Scope: dev, Key: "a"}))
	require.Empty(t, n.devEnv().Guards())

	_, g := n.guard(n.applyWithOneMinuteGuard(devBatch(putFlagCommand(t, flagServingOn("c", "")), fsm.Kill{Scope: dev, Key: "b"})))
	assert.Equal(t, []string{"flag/c"}, g.Objects)
}

func TestGuard_TreatsGuardedUndoAsWriteOfItsOwn(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	first, _ := n.devEnv().Flag("a")
	n.mustApply(editDescriptionCommand(t, "a", "1"))
	id := n.applyWithOneMinuteGuard(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "a", Revision: first.Revision})
	_, g := n.guard(id)
	assert.Same(t, g, n.devEnv().LastGuard(model.ObjectFlag, "a"))
}

func TestGuard_LimitsRunningGuardsTo1000(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	segment := func(i int) fsm.Command {
		return fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: fmt.Sprint("s", i)}}
	}
	unverified := n.endGuardWithoutData(n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1")))
	for i := range 1000 {
		n.applyWithOneMinuteGuard(segment(i))
	}
	for _, p := range []*fsm.Proposal{
		n.guardedProposal(segment(1000), model.GuardOptions{For: guardMinute}),
		n.proposalFromAnn(fsm.ResolveGuard{Scope: dev, ID: unverified}),
	} {
		assert.ErrorContains(t, n.requireProposalRejected(model.KindInvalid, p), "at most 1000 guards")
	}
}

func TestGuard_TakesBaselinesFromProposal(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	p := n.guardedProposal(editDescriptionCommand(t, "a", "1"), model.GuardOptions{For: guardMinute})
	p.Baselines = map[string]model.Measurement{"errors": {Verdict: model.VerdictSuccessful, Value: "[0.01]"}}
	require.NoError(t, n.apply(p).Err)
	_, g := n.guard(model.GuardID(n.index()))
	assert.Equal(t, &model.Measurement{At: g.Started - 1, Verdict: model.VerdictSuccessful, Value: "[0.01]"}, g.Metrics[0].Before)
}
