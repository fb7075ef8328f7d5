package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// At every scope, a freeze blocks increases of exposure and allows everything else.
func TestFreeze_CoversFlagEnvironmentTenantOrCluster(t *testing.T) {
	other := model.Scope{Tenant: "acme", Environment: "dev"}
	for name, c := range map[string]struct {
		of           model.FreezeOf
		flag         string
		f, g, remote bool // whether each is blocked
	}{
		"flag":        {model.OfFlag, "f", true, false, false},
		"environment": {model.OfEnvironment, "", true, true, false},
		"tenant":      {model.OfTenant, "", true, true, false},
		"cluster":     {model.OfCluster, "", true, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(fsm.CreateTenant{Tenant: "acme"})
			n.putFlags(flagServingOff("f"), flagServingOff("g"))
			n.mustApply(fsm.PutFlag{Scope: other, Flag: decodeFlag(t, flagServingOff("f"))})
			n.mustApply(fsm.Freeze{Scope: dev, Of: c.of, Flag: c.flag, Reason: "incident 7"})
			start := func(scope model.Scope, flag string, refused bool) {
				p := planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)
				p.Flag = flag
				if refused {
					e := n.requireRejected(model.KindFrozen, fsm.StartRollout{Scope: scope, Plan: p})
					require.Contains(t, e.Detail, "incident 7")
					require.Contains(t, e.Detail, name)
					require.Contains(t, e.Hint, "hoist env unfreeze")
					return
				}
				n.mustApply(fsm.StartRollout{Scope: scope, Plan: p})
			}
			start(dev, "f", c.f)
			start(dev, "g", c.g)
			start(other, "f", c.remote)
			n.mustApply(fsm.CreateEnvironment{Tenant: "acme", Environment: "late"})
			late, _ := n.store.State().Environment("acme", "late")
			require.Equal(t, c.remote, late.Frozen() != nil, "a new environment is covered by what covers its tenant")
			n.mustApply(fsm.CreateTenant{Tenant: "zeta"})
			newest, _ := n.store.State().Environment("zeta", "production")
			require.Equal(t, c.remote, newest.Frozen() != nil)
			requireSameStateAfterReload(t, n)

			n.mustApply(fsm.Unfreeze{Scope: dev, Of: c.of, Flag: c.flag})
			require.Empty(t, n.devEnv().Freezes())
			late, _ = n.store.State().Environment("acme", "late")
			require.Empty(t, late.Freezes())
			if c.f {
				start(dev, "f", false)
			}
		})
	}
}

// Overlapping freezes extend a hold by the union of their durations.
func TestFreeze_OverlapExtendsHoldOnce(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFlagF(t, `[{"setWeight":50},{"hold":"1h"}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	end := n.rollout(id).HoldEnd
	at := func(second int64, c fsm.Command) {
		n.now = startMillis + second*1000 - 1
		n.mustApply(c)
	}
	at(100, fsm.Freeze{Scope: dev, Reason: "one"})
	at(200, fsm.Freeze{Scope: dev, Of: model.OfFlag, Flag: "f", Reason: "two", For: 300_000}) // to 500
	at(300, fsm.Freeze{Scope: dev, Of: model.OfTenant, Reason: "three"})
	at(400, fsm.Unfreeze{Scope: dev})
	require.EqualValues(t, end+100_000, n.rollout(id).HoldEnd, "what the others cover is counted with them")
	at(600, fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true}) // advances the time past the second freeze
	require.EqualValues(t, end+200_000, n.rollout(id).HoldEnd)
	require.Len(t, n.devEnv().Freezes(), 1)
	at(700, fsm.Unfreeze{Scope: dev, Of: model.OfTenant})
	require.EqualValues(t, end+600_000, n.rollout(id).HoldEnd, "from 100 to 700")
}

func TestFrozen_ReturnsFreezeThatEndsLast(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "short", For: 60_000})
	n.mustApply(fsm.Freeze{Scope: dev, Of: model.OfTenant, Reason: "long", For: 600_000})
	require.Equal(t, "long", n.devEnv().Frozen().Reason)
	n.mustApply(fsm.Freeze{Scope: dev, Of: model.OfFlag, Flag: "f", Reason: "open"})
	require.Equal(t, "long", n.devEnv().Frozen().Reason)
	require.Equal(t, "open", n.devEnv().FrozenFor("f").Reason)
	n.mustApply(fsm.Unfreeze{Scope: dev, Expired: true})
	require.Len(t, n.devEnv().Freezes(), 3, "nothing is over yet")
	n.requireRejected(model.KindNotFound, fsm.Freeze{Scope: dev, Of: model.OfFlag, Flag: "none", Reason: "r"})
	n.requireRejected(model.KindInvalid, fsm.Freeze{Scope: dev, Of: "planet", Reason: "r"})
	n.requireRejected(model.KindInvalid, fsm.Freeze{Scope: dev, Kind: model.FreezeBudget, Reason: "r"})
}

// An indefinite freeze outlasts another operator's shorter freeze, and a planned window.
func TestFreeze_IsNotReplacedByAnotherActorOrKind(t *testing.T) {
	for name, second := range map[string]struct {
		by   string
		kind model.FreezeKind
		left int
	}{
		"by another person": {"bob", model.FreezeIncident, 2},
		"a planned one":     {"ann", model.FreezeWindow, 2},
		"their own, anew":   {"ann", model.FreezeIncident, 1},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(flagServingOff("f"))
			id := n.startRollout(planForFlagF(t, `[{"setWeight":50},{"hold":"1h"}]`))
			n.transitionAsController(id, model.RolloutActionAdvance)
			end := n.rollout(id).HoldEnd
			n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident 7"})
			since := n.now
			n.now += 10_000
			n.mustApplyAsUser(second.by, fsm.Freeze{Scope: dev, Kind: second.kind, Reason: "a while", For: 60_000})
			require.Len(t, n.devEnv().Freezes(), second.left)
			requireSameStateAfterReload(t, n)
			n.now += 120_000
			n.putFlags(flagServingOff("g")) // advances the time
			require.Equal(t, second.left == 2, n.devEnv().Frozen() != nil)
			n.mustApply(fsm.Unfreeze{Scope: dev})
			require.Empty(t, n.devEnv().Freezes())
			if second.left == 2 {
				require.Equal(t, end+n.now-since, n.rollout(id).HoldEnd, "the time is counted once")
			}
		})
	}
}

// A flag freeze blocks promotions that include the flag.
func TestFreeze_BlocksPromotionOfFrozenFlag(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOff("a"))})
	n.mustApply(fsm.Freeze{Scope: staging, Of: model.OfFlag, Flag: "a", Reason: "legal asks"})
	id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionValidate))
	require.Contains(t, fmt.Sprint(n.changeRequest(staging, id).Promotion.Validation.Findings), "legal asks")
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	e := n.requireProposalRejected(model.KindFrozen, n.proposalFrom(userActor("ann"), changeTransition(staging, id, fsm.ChangeActionApply)))
	require.Contains(t, e.Detail, `the flag "a" is frozen`)
	n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionSelective, "b"))
	n.mustApply(fsm.Unfreeze{Scope: staging, Of: model.OfFlag, Flag: "a"})
	n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
}

func TestFreeze_ExpiresWithoutChangingEarlierStates(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	require.False(t, n.mustApply(fsm.Unfreeze{Scope: dev}).Changed)
	require.Zero(t, n.devEnv().NextUnfreeze())
	n.now = startMillis + 60_000 - 1
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "release", For: 3_600_000})
	until := n.now + 3_600_000
	e := n.requireRejected(model.KindFrozen, fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)})
	require.Contains(t, e.Detail, "until "+time.UnixMilli(until).UTC().Format(time.RFC3339))
	n.mustApply(fsm.Freeze{Scope: dev, Of: model.OfFlag, Flag: "f", Reason: "incident"})
	frozen := n.devEnv()
	require.Equal(t, until, frozen.NextUnfreeze())

	n.now = until
	n.mustApply(fsm.Unfreeze{Scope: dev, Expired: true})
	require.Len(t, n.devEnv().Freezes(), 1)
	require.Len(t, frozen.Freezes(), 2, "a published state is immutable")
}

func TestFreeze_RejectsUnknownTenant(t *testing.T) {
	n, scope := newNode(t), model.Scope{Tenant: "typo", Environment: "dev"}
	for _, c := range []fsm.Command{
		fsm.Freeze{Scope: scope, Of: model.OfTenant, Reason: "r"}, fsm.Unfreeze{Scope: scope, Of: model.OfTenant},
	} {
		require.Contains(t, n.requireRejected(model.KindNotFound, c).Detail, `"typo"`)
	}
}

func TestFreeze_ExtendsOnlyRunningHold(t *testing.T) {
	for name, c := range map[string]struct {
		hold     string
		paused   bool
		extended int64
	}{
		"timed hold": {hold: `"1h"`, extended: 60_000}, "paused rollout": {hold: `"1h"`, paused: true}, "hold without an end": {hold: `{}`},
	} {
		n := newNode(t)
		n.putFlags(flagServingOff("f"))
		id := n.startRollout(planForFlagF(t, `[{"setWeight":50},{"hold":`+c.hold+`}]`))
		n.transitionAsController(id, model.RolloutActionAdvance)
		if c.paused {
			n.transitionRollout(id, model.RolloutActionPause)
		}
		end := n.rollout(id).HoldEnd
		n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
		n.now += 60_000 - 1
		n.mustApply(fsm.Unfreeze{Scope: dev})
		require.Equal(t, end+c.extended, n.rollout(id).HoldEnd, name)
	}
}

func TestFreeze_DoesNotExtendHoldThatHasNotBegun(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	id := n.startRollout(planForFlagF(t, `[{"setWeight":50},{"hold":"1h"}]`))
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
	n.now += 60_000
	n.mustApply(fsm.Unfreeze{Scope: dev})
	require.Zero(t, n.rollout(id).HoldEnd)
	require.NotEqual(t, model.EventCatchUp, n.rollout(id).History()[len(n.rollout(id).History())-1].Kind)
}

func TestFreeze_IsReplacedByAnotherActorAtVersion1(t *testing.T) {
	n := nodeAtOldestVersion(t)
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident 7"})
	n.mustApplyAsUser("bob", fsm.Freeze{Scope: dev, Reason: "incident 8"})
	require.Len(t, n.devEnv().Freezes(), 1)
	require.Equal(t, "incident 8", n.devEnv().Frozen().Reason)
}

func TestFreeze_RepetitionChangesNothing(t *testing.T) {
	n, freeze := newNode(t), fsm.Freeze{Scope: dev, Reason: "incident 7"}
	require.True(t, n.mustApply(freeze).Changed)
	require.False(t, n.mustApply(freeze).Changed)
}

// plansStartingAt returns a requested rollout of flag f and a schedule of flag g.
func plansStartingAt(t *testing.T, at int64) (request, schedule fsm.Command) {
	start := fsm.StartRollout{Plan: planForFlagF(t, `[{"setWeight":50},{"hold":"1h"}]`)}
	disable := &model.Schedule{Flag: "g", Action: model.ActionDisable, Start: time.UnixMilli(at).UTC().Format(model.InstantLayout)}
	return fsm.OpenChange{Scope: dev, Title: "launch", StartAt: at, Commands: []fsm.Command{start}},
		fsm.PutSchedule{Scope: dev, Schedule: disable}
}

func TestFreeze_LetsPlansWaitForItsEnd(t *testing.T) {
	const hour = 3_600_000
	n := newNode(t)
	n.putFlags(flagServingOff("f"), flagServingOff("g"))
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "incident"})
	at := n.now + hour
	request, schedule := plansStartingAt(t, at)
	n.mustApply(schedule)
	id := n.openChangeAsUser("ann", dev, request)
	at += hour
	n.mustApplyAsUser("ann", fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionSchedule, At: at})
	require.Equal(t, at, n.changeRequest(dev, id).NotBefore)
	require.NotNil(t, n.devEnv().HoldingFreeze(n.changeRequest(dev, id)))
	require.Empty(t, n.devEnv().LiveRollouts())

	n.mustApply(fsm.Unfreeze{Scope: dev})
	n.runDueChangeAt(at, id, fsm.ChangeApplied)
	require.Len(t, n.devEnv().LiveRollouts(), 1)
}

func TestFreeze_AllowsSchedulingPromotions(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	n.mustApply(fsm.Freeze{Scope: staging, Reason: "incident"})
	id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionValidate))
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	n.requireProposalRejected(model.KindFrozen, n.proposalFrom(userActor("ann"), changeTransition(staging, id, fsm.ChangeActionApply)))
	n.mustApplyAsUser("ann", fsm.TransitionChange{Scope: staging, ID: id, Action: fsm.ChangeActionSchedule, At: n.now + 60_000})
	require.Equal(t, fsm.ChangeScheduled, n.changeRequest(staging, id).Status)
}

func TestFreeze_AllowsOnlyPlansThatStartAfterItAtVersion13(t *testing.T) {
	const hour = 3_600_000
	n := nodeOfVersion(t, stateversion.PlansDuringFreezes-1)
	n.putFlags(flagServingOff("f"), flagServingOff("g"))
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "sale", For: 2 * hour})
	request, schedule := plansStartingAt(t, n.now+hour)
	n.requireRejected(model.KindFrozen, request)
	n.requireRejected(model.KindFrozen, schedule)

	at := n.now + 3*hour
	request, schedule = plansStartingAt(t, at)
	n.mustApply(fsm.Freeze{Scope: dev, Of: model.OfTenant, Reason: "incident"})
	n.requireRejected(model.KindFrozen, request)
	n.requireRejected(model.KindFrozen, schedule)

	n.mustApply(fsm.Unfreeze{Scope: dev, Of: model.OfTenant})
	n.mustApply(schedule)
	id := n.openChangeAsUser("ann", dev, request)
	after, err := n.store.State().AfterChange(n.devEnv(), id)
	require.NoError(t, err)
	require.NotNil(t, after.Frozen())
	n.runDueChangeAt(at, id, fsm.ChangeApplied)
	require.Len(t, n.devEnv().LiveRollouts(), 1)
}

func TestFreeze_RejectsPlansThatStartAfterItAtVersion12(t *testing.T) {
	n := nodeOfVersion(t, stateversion.PlansAfterFreezes-1)
	n.putFlags(flagServingOff("f"), flagServingOff("g"))
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "sale", For: 60_000})
	request, schedule := plansStartingAt(t, n.now+120_000)
	n.requireRejected(model.KindFrozen, request)
	n.requireRejected(model.KindFrozen, schedule)
}
