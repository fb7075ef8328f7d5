package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func (n *node) putFlagsIn(scope model.Scope, definitions ...string) {
	n.t.Helper()
	for _, d := range definitions {
		n.mustApply(fsm.PutFlag{Scope: scope, Flag: decodeFlag(n.t, d)})
	}
}

// ringRolloutCommand returns a rollout of a flag that first serves the candidate to a segment.
func ringRolloutCommand(t testing.TB, scope model.Scope, flag, segment string) fsm.StartRollout {
	return fsm.StartRollout{
		Scope: scope,
		Plan: decodePlan(t, fmt.Sprintf(`{"name":%q,"flag":%[1]q,"target":{"variant":"on"},"analysis":"none","strategy":"rings",
		"rings":[{"name":"internal","segments":[%q]}],"steps":[{"setRing":"internal"},{"hold":"1h"},{"setWeight":100},{"hold":"1h"}]}`,
			flag, segment)),
	}
}

// The request changes the flag f, which needs base, and the segment s. The flag user needs f, and ringed has s as a ring.
func TestStalePromotion_OnlyRelatedWritesCount(t *testing.T) {
	described := func(definition string) string { return `{"description":"new",` + definition[1:] }
	const dependency, affected = "a segment or prerequisite that it depends on", "the flags that it affects"
	for name, c := range map[string]struct {
		meanwhile fsm.Command
		want      string
	}{
		"unrelated flag":             {fsm.SetEnabled{Scope: dev, Key: "other"}, ""},
		"description of a dependent": {putFlagCommand(t, described(flagWithPrerequisites("user", "f"))), ""},
		"kill of a dependency":       {fsm.Kill{Scope: dev, Key: "base"}, ""},
		"kill of a dependent":        {fsm.Kill{Scope: dev, Key: "user"}, ""},
		"kill that ends a rollout":   {fsm.Kill{Scope: dev, Key: "ringed"}, ""},
		"dependency":                 {fsm.SetEnabled{Scope: dev, Key: "base"}, dependency},
		"indirect dependency":        {fsm.EditMembers{Scope: dev, Key: "deep", Add: []string{"x"}}, dependency},
		"new dependent":              {putFlagCommand(t, flagWithPrerequisites("other", "user")), affected},
		"removed dependent":          {fsm.DeleteFlag{Scope: dev, Key: "user"}, affected},
		"owner of a dependent":       {putFlagCommand(t, ownedBy("search", flagWithPrerequisites("user", "f"))), affected},
		"new ring":                   {ringRolloutCommand(t, dev, "other", "s"), affected},
	} {
		for _, kind := range []string{"promotion", "revert"} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				n := newNode(t)
				n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1), AllowFrom: &[]string{"staging"}}})
				n.mustApply(devBatch(putSegmentCommand(t, segmentJSON("s")), putSegmentCommand(t, segmentJSON("deep"))))
				n.putFlags(flagServingOffToSegments("base", "deep"), flagServingOff("f"), flagWithPrerequisites("user", "f"),
					flagServingOff("other"), flagServingOff("ringed"))
				n.mustApply(ringRolloutCommand(t, dev, "ringed", "s"))
				edits := []fsm.Command{
					fsm.PutSegment{Segment: putSegmentCommand(t, `{"key":"s","include":["new"]}`).(fsm.PutSegment).Segment},
					fsm.PutFlag{
						Flag: decodeFlag(t, `{"prerequisites":[{"flag":"base","variants":["on"]}],`+flagServingOffToSegments("f", "s")[1:]),
					},
				}
				id, errorKind := "", model.KindConflict
				if kind == "revert" {
					id = n.openChangeAsUser("ann", dev,
						changeRequestCommand(append(edits, fsm.Revert{Base: n.devEnv().DeclaredRevision(), To: 2})...))
				} else {
					n.putFlagsIn(staging, flagServingOn("base", ""))
					n.mustApply(fsm.Batch{Scope: staging, Commands: edits})
					id, errorKind =
						n.openChangeAsUser("ann", dev, promotionCommand(staging, dev, fsm.PromotionSelective, "f")), model.KindStale
					n.mustApplyAsUser("ann", changeTransition(dev, id, fsm.ChangeActionValidate))
				}
				n.mustApplyAsUser("bob", changeTransition(dev, id, fsm.ChangeActionApprove))
				n.mustApply(c.meanwhile)
				requireSameStateAfterReload(t, n)
				if c.want == "" {
					_, err := n.store.State().AfterChange(n.devEnv(), id)
					require.NoError(t, err)
					require.Empty(t, n.blockerKinds(dev, id))
					require.Equal(t, 2, n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply)).Items)
					return
				}
				require.Contains(t, n.requireRejected(errorKind, changeTransition(dev, id, fsm.ChangeActionApply)).Detail, c.want)
				if kind == "promotion" {
					n.mustApplyAsUser("ann", changeTransition(dev, id, fsm.ChangeActionValidate))
					require.Empty(t, n.changeRequest(dev, id).Approvals)
					require.False(t, n.store.State().Stale(n.devEnv(), n.changeRequest(dev, id)))
				}
			})
		}
	}
}

func TestPromotion_FiveTeamsShareStaging(t *testing.T) {
	n := newNode(t)
	production := model.Scope{Tenant: dev.Tenant, Environment: "production"}
	type team struct {
		flag, promotion  string
		editor, approver model.Actor
	}
	teams := make([]team, 5)
	for i := range teams {
		name := fmt.Sprint("team", i)
		teams[i] = team{
			flag: name, editor: n.createScopedToken(name+"e", model.RoleEditor, "owner:"+name),
			approver: n.createScopedToken(name+"a", model.RoleApprover, "owner:"+name),
		}
		n.putFlags(ownedBy(name, flagServingOn(name, "")))
	}
	for _, stage := range [][2]model.Scope{{dev, staging}, {staging, production}} {
		from, to := stage[0], stage[1]
		for i := range teams {
			x := &teams[i]
			c := promotionCommand(from, to, fsm.PromotionFull)
			if i%2 == 0 {
				c = promotionCommand(from, to, fsm.PromotionSelective, x.flag)
			}
			x.promotion = n.openChangeAs(x.editor, to, c)
			n.mustApplyAs(x.editor, changeTransition(to, x.promotion, fsm.ChangeActionValidate))
			n.mustApplyAs(x.approver, changeTransition(to, x.promotion, fsm.ChangeActionApprove))
			n.putFlagsIn(from, ownedBy("others", flagServingOn(fmt.Sprint("unrelated", i), "")))
		}
		schedule := changeTransition(to, teams[0].promotion, fsm.ChangeActionSchedule)
		schedule.At = n.now + 60*secondMillis
		n.mustApplyAs(teams[0].editor, schedule)
		for _, x := range teams[1:] {
			require.False(t, n.mustApplyAs(x.editor, changeTransition(to, x.promotion, fsm.ChangeActionValidate)).Changed,
				"the approval stays")
			require.Equal(t, 1, n.mustApplyAs(x.editor, changeTransition(to, x.promotion, fsm.ChangeActionApply)).Items)
		}
		n.now = schedule.At
		require.NoError(t, n.runDueChange(to, teams[0].promotion).Err)
		require.Equal(t, fsm.ChangeCompleted, n.changeRequest(to, teams[0].promotion).Status)
	}
	require.Equal(t, len(teams), n.envAt(production).Snapshot().Len())
}

func TestStalePromotion_AnyEditCountsForValidationOfVersion4(t *testing.T) {
	n := nodeAtOldestVersion(t)
	n.raiseStateVersion(4)
	n.putFlags(flagServingOn("f", ""))
	id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionSelective, "f"))
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionValidate))
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	n.putFlags(flagServingOn("other", ""))
	for _, version := range []int{4, 5} {
		n.raiseStateVersion(version)
		require.Contains(t, n.requireRejected(model.KindStale, changeTransition(staging, id, fsm.ChangeActionApply)).Detail,
			"dev is at revision")
	}
}

func TestStale_FollowsTheSourceOfAnOpenPromotion(t *testing.T) {
	qa := model.Scope{Tenant: dev.Tenant, Environment: "qa"}
	for name, c := range map[string]struct {
		meanwhile func(n *node, id string)
		stale     bool
	}{
		"unrelated flag": {func(n *node, _ string) { n.putFlagsIn(qa, flagServingOn("other", "")) }, false},
		"selected flag without a difference is deleted": {
			func(n *node, _ string) { n.mustApply(fsm.DeleteFlag{Scope: qa, Key: "same"}) }, true,
		},
		"promotion has ended": {func(n *node, id string) {
			n.mustApply(changeTransition(dev, id, fsm.ChangeActionCancel))
			n.putFlagsIn(qa, flagServingOff("f"))
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			withoutSource := n.store.State()
			n.mustApply(fsm.CreateEnvironment{Tenant: qa.Tenant, Environment: qa.Environment})
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"qa"}}})
			n.putFlagsIn(qa, flagServingOn("f", ""), flagServingOn("same", ""))
			n.putFlags(flagServingOn("same", ""))
			id := n.openChangeAsUser("ann", dev, promotionCommand(qa, dev, fsm.PromotionSelective, "f", "same"))
			n.mustApply(changeTransition(dev, id, fsm.ChangeActionValidate))
			require.True(t, withoutSource.Stale(n.devEnv(), n.changeRequest(dev, id)))
			c.meanwhile(n, id)
			require.Equal(t, c.stale, n.store.State().Stale(n.devEnv(), n.changeRequest(dev, id)))
		})
	}
}

// A promotion keeps the overrides of its flags, so a new description changes nothing for the teams that depend on such a flag.
func TestMissingTeams_PromotionKeepsOverrides(t *testing.T) {
	for name, override := range map[string]fsm.Command{
		"kill": fsm.Kill{Scope: dev, Key: "f"}, "rollout": fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, stepsWithManualHold)},
	} {
		n := newNode(t)
		n.putFlags(ownedBy("payments", flagServingOff("f")), ownedBy("search", flagWithPrerequisites("rank", "f")))
		n.mustApply(override)
		n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(true), AllowFrom: &[]string{"staging"}}})
		n.putFlagsIn(staging, `{"description":"new",`+ownedBy("payments", flagServingOff("f"))[1:])
		id := n.openChangeAsUser("ann", dev, promotionCommand(staging, dev, fsm.PromotionSelective, "f"))
		n.mustApply(changeTransition(dev, id, fsm.ChangeActionValidate))
		require.Empty(t, n.store.State().MissingTeams(n.devEnv(), n.changeRequest(dev, id)), name)
	}
}
