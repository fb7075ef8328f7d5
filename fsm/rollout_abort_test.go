package fsm_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/internal/admission/restore"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

func abortTo(id string, percent int) fsm.TransitionRollout {
	return fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionAbort, To: new(model.Percent(percent * 1000))}
}

func TestPartialAbort_KeepsUsersAndIsContinued(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		draw := func(label string, values ...string) string { return rapid.SampledFrom(values).Draw(rt, label) }
		r := &release{node: newNode(t), stable: draw("stable", "off", "other"), rule: draw("rule", "", "r")}
		r.edit(rapid.SampledFrom([]int{0, 20}).Draw(rt, "split"))
		served := rapid.SampledFrom([]int{25, 60, 100}).Draw(rt, "served")
		id, to := r.start(heldWeight(served)), rapid.IntRange(0, min(served, 99)).Draw(rt, "to")
		before := r.variants()
		r.mustApply(abortTo(id, to))
		require.False(rt, r.mustApply(abortTo(id, to)).Changed)
		require.InDelta(rt, to, r.percentServedOn("f"), 5)
		kept := r.variants()
		for user, variant := range kept {
			require.False(rt, variant != before[user] && (variant == "on" || to == served), "user %d has moved to %s", user, variant)
		}
		r.start(heldWeight(served))
		r.requireRaise(rt, kept, served)
	})
}

func TestPartialAbort_RejectsWhatIsNotKnownToBeSafe(t *testing.T) {
	r := newRelease(newNode(t), 0)
	id := r.start(heldWeight(25))
	r.requireInvalidField(abortTo(id, 100), "/to", "below 100")
	require.Contains(t, r.requireRejected(model.KindConflict, abortTo(id, 26)).Detail, "serves 25%")
	require.NoError(t, r.apply(r.controllerProposal(id, model.RolloutActionHold, model.ReasonFailed)).Err)
	require.Contains(t, r.requireRejected(model.KindConflict, abortTo(id, 10)).Detail, "a metric has failed")
	r.transitionRollout(id, model.RolloutActionAbort)
	require.Contains(t, r.requireRejected(model.KindConflict, abortTo(id, 10)).Detail, "has ended")
}

func TestPartialAbort_FollowsThePolicy(t *testing.T) {
	for _, c := range []struct{ launchesNeedApproval, usesRequest bool }{{false, false}, {true, false}, {true, true}} {
		r := newRelease(newNode(t), 0)
		id, policy := r.start(heldWeight(50)), model.Policy{Protected: new(true), MaxStep: new(5000)}
		if c.launchesNeedApproval {
			policy.Rollouts = new(model.RolloutsApproval)
		}
		r.mustApply(fsm.SetPolicy{Scope: dev, Policy: policy})
		r.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
		r.requireRejected(model.KindProtected, abortTo(id, 30))
		emergency := r.proposalFromAnn(abortTo(id, 30))
		emergency.Comment = "too much load"
		if c.usesRequest {
			r.mustApply(fsm.Unfreeze{Scope: dev})
			request := r.openEdit(0, abortTo(id, 30))
			r.mustApplyAsUser("bob", changeTransition(dev, request, fsm.ChangeActionApprove))
			r.mustApply(changeTransition(dev, request, fsm.ChangeActionApply))
		} else {
			require.NoError(t, r.apply(emergency).Err)
			require.Equal(t, fsm.ChangeReview, r.devEnv().Changes()[0].Kind)
		}
		require.InDelta(t, 30, r.percentServedOn("f"), 4)
	}
}

func TestPartialAbort_GivesAPromotionNoSaltToCopy(t *testing.T) {
	r := newRelease(newNode(t), 0)
	r.mustApply(fsm.PutFlag{Scope: staging, Flag: r.put(10).Flag})
	salt := func() string {
		record, _ := r.envAt(staging).Flag("f")
		return record.Flag().Default.Split.Salt
	}
	before := salt()
	r.mustApply(abortTo(r.start(heldWeight(50)), 30))
	r.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionSelective, "f"))
	require.Equal(t, before, salt())
	require.Empty(t, fsm.Compare(r.devEnv(), r.envAt(staging)).Entries)
}

func TestPartialAbort_IsKeptByARestore(t *testing.T) {
	r := newRelease(newNode(t), 30)
	id := r.start(heldWeight(50))
	r.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	backup, abort := r.store.State(), r.proposalFromAnn(abortTo(id, 10))
	abort.Comment = "too much load"
	require.NoError(t, r.apply(abort).Err)
	amended, err := restore.Amend(
		backup,
		r.store.State(),
		restore.FromSurvivor(time.UnixMilli(r.now)),
		restore.Options{KeepMitigations: true},
		r.now,
	)
	require.NoError(t, err)
	env, _ := amended.Environment(dev.Tenant, dev.Environment)
	record, _ := env.Flag("f")
	require.Empty(t, env.LiveRollouts())
	require.Equal(t, 10_000, flagrule.WeightsOf(*record.Flag().Default)["on"])
}

func TestSupersede_KeepsOnlyAManualPause(t *testing.T) {
	for _, isManual := range []bool{true, false} {
		r := newRelease(newNode(t), 0)
		id := r.start(`[{"setWeight":25},{"hold":"1h"}]`)
		if isManual {
			r.transitionRollout(id, model.RolloutActionPause)
		} else {
			require.NoError(t, r.apply(r.controllerProposal(id, model.RolloutActionHold, model.ReasonFailed)).Err)
		}
		id = r.start(`[{"setWeight":25},{"hold":"2h"}]`)
		next, _ := r.devEnv().Rollout(id)
		require.Equal(t, isManual, next.Phase == model.PhasePaused)
		require.NoError(t, loadAndVerify(fsm.NewStore(), r.saveSnapshot()))
	}
}

func TestPlannedSupersede_ConflictsOnceTheRolloutIsStopped(t *testing.T) {
	const pause, resume, abort = model.RolloutActionPause, model.RolloutActionResume, model.RolloutActionAbort
	for name, test := range map[string]struct {
		before, meanwhile []model.RolloutAction
		percent           float64
	}{
		"untouched":              {percent: 60},
		"aborted":                {meanwhile: []model.RolloutAction{abort}, percent: 0},
		"paused":                 {meanwhile: []model.RolloutAction{pause}, percent: 20},
		"resumed":                {meanwhile: []model.RolloutAction{pause, resume}, percent: 60},
		"aborted before request": {before: []model.RolloutAction{abort}, percent: 60},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRelease(newNode(t), 0)
			r.holdsNothing = true
			rollout, at := r.start(`[{"setWeight":20},{"hold":"9h"}]`), r.now+60_000
			for _, action := range test.before {
				r.transitionRollout(rollout, action)
			}
			id := r.openEdit(at, fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, heldWeight(60)), Supersede: true})
			r.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
			for _, action := range test.meanwhile {
				r.transitionRollout(rollout, action)
			}
			r.now = at
			require.NoError(t, r.runDueChange(dev, id).Err)
			require.InDelta(t, test.percent, r.percentServedOn("f"), 4)
			require.Equal(t, test.percent != 60, r.changeRequest(dev, id).Status == fsm.ChangeFailed)
		})
	}
}

// addSamplePartialAbort adds a paused rollout that is superseded, and then aborted with a percentage, to the sample log.
func addSamplePartialAbort(n *node) {
	n.putFlags(flagServingOff("lowered"))
	p := planForFlagF(n.t, heldWeight(50))
	p.Flag, p.Name = "lowered", "lowered"
	start := func() string {
		return model.RolloutID(p.Name, n.mustApply(fsm.StartRollout{Scope: dev, Plan: p, Supersede: true}).Revision)
	}
	n.transitionRollout(start(), model.RolloutActionPause)
	n.mustApply(abortTo(start(), 20))
}
