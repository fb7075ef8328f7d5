package fsm_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// caseCollidingCommands returns pairs of commands whose keys differ only in case.
func caseCollidingCommands(t *testing.T) [][2]fsm.Command {
	return [][2]fsm.Command{
		{
			fsm.CreateEnvironment{Tenant: "default", Environment: "Production"},
			fsm.CreateEnvironment{Tenant: "default", Environment: "PRODUCTION"},
		},
		{fsm.CreateTenant{Tenant: "shop"}, fsm.CreateTenant{Tenant: "Shop"}},
		{putSegmentCommand(t, segmentJSON("beta")), putSegmentCommand(t, segmentJSON("Beta"))},
	}
}

func TestKeyCase_RejectsNewCollisions(t *testing.T) {
	n := newNode(t)
	require.Contains(t, n.requireRejected(model.KindInvalid, fsm.CreateEnvironment{Tenant: "default", Environment: "Production"}).Detail,
		`"production"`)
	for _, pair := range caseCollidingCommands(t)[1:] {
		n.mustApply(pair[0])
		require.Equal(t, "key.case", n.requireRejected(model.KindInvalid, pair[1]).Problems[0].Code)
	}
	n.requireRejected(model.KindInvalid, fsm.Batch{
		Scope: dev, Commands: []fsm.Command{putSegmentCommand(t, segmentJSON("crew")), putSegmentCommand(t, segmentJSON("Crew"))},
	})
	n.mustApply(fsm.Batch{
		Scope: dev, Commands: []fsm.Command{putSegmentCommand(t, segmentJSON("BETA")), fsm.DeleteSegment{Scope: dev, Key: "beta"}},
	})
}

// Keys that an older state version accepted survive a replay under any later version.
func TestKeyCase_KeepsOldCollisions(t *testing.T) {
	n := nodeAtOldestVersion(t)
	inside := model.Scope{Tenant: "default", Environment: "Production"}
	for _, pair := range caseCollidingCommands(t) {
		n.mustApply(pair[0])
		n.mustApply(pair[1])
	}
	n.mustApply(fsm.PutFlag{Scope: inside, Flag: decodeFlag(t, flagServingOn("pay", ""))})
	n.raiseStateVersion(2)
	n.mustApply(fsm.PutFlag{Scope: inside, Flag: decodeFlag(t, flagServingOn("limit", ""))})
	n.mustApply(putSegmentCommand(t, `{"key":"Beta","include":["user-2"]}`))
	n.requireRejected(model.KindInvalid, fsm.CreateEnvironment{Tenant: "default", Environment: "DEV"})

	replayed, loaded := fsm.NewStore(), fsm.NewStore()
	replayed.Apply(n.log)
	require.NoError(t, loaded.Load(bytes.NewReader(n.saveSnapshot())))
	for _, store := range []*fsm.Store{replayed, loaded} {
		require.Equal(t, n.store.State().FullHash(), store.State().FullHash())
		env, ok := store.State().Environment("default", "Production")
		require.True(t, ok)
		require.Len(t, env.Flags(), 2)
		require.Equal(t, []string{"Shop", "default", "shop"}, store.State().Tenants())
	}
}

func TestSameApprover_IgnoresSpelling(t *testing.T) {
	somebodyElse := map[string]bool{
		"Ann": false, "ANN": false, "ann ": false, " ann": false, "a\u200bnn": false,
		"ann\u00a0": false, "ann\ufeff": false, "bob": true, "anna": true,
	}
	before, now := nodeAtOldestVersion(t), newNode(t)
	for name, counts := range somebodyElse {
		for n, approves := range map[*node]bool{before: true, now: counts} {
			id := n.openChangeAsUser("ann", staging, fsm.OpenChange{
				Scope: staging, Title: name, Commands: []fsm.Command{
					fsm.PutSegment{Scope: staging, Segment: putSegmentCommand(t, segmentJSON("s")).(fsm.PutSegment).Segment},
				},
			})
			p := n.proposalFromAnn(changeTransition(staging, id, fsm.ChangeActionApprove))
			p.Actor.ID = name
			err := n.apply(p).Err
			require.Equal(t, approves, err == nil, "%q: %v", name, err)
		}
	}
}

// Approvals that one user gave under two spellings before the upgrade count once after it.
func TestApproval_SpellingsOfOneUserCountOnce(t *testing.T) {
	n := nodeAtOldestVersion(t)
	n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: ptr(2)}})
	id := n.openChangeAsUser("ann", staging, fsm.OpenChange{
		Scope: staging, Title: "t", Commands: []fsm.Command{
			fsm.PutSegment{Scope: staging, Segment: putSegmentCommand(t, segmentJSON("s")).(fsm.PutSegment).Segment},
		},
	})
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	n.mustApplyAsUser("Bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(staging, id).Status)
	n.raiseStateVersion(2)
	n.requireRejected(model.KindState, changeTransition(staging, id, fsm.ChangeActionApply))
	n.mustApplyAsUser("carl", changeTransition(staging, id, fsm.ChangeActionApprove))
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionApply))
}

func TestKeyCase_RejectsCollisionWithinBatch(t *testing.T) {
	n := newNode(t)
	batch := devBatch(putFlagCommand(t, flagServingOn("newFlag", "")), putFlagCommand(t, flagServingOn("newflag", "")))
	require.ErrorContains(t, n.apply(n.proposalFromAnn(batch)).Err, "case")
	require.Empty(t, n.devEnv().Flags())
}
