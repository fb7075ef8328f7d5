package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func deployBinding(role model.Role) fsm.WorkloadBinding {
	return fsm.WorkloadBinding{ID: tokenID("deploy"), Tenant: dev.Tenant, Name: "deploy", Issuer: "https://ci.example.com", Role: role}
}

// setWorkloads replaces the bindings, and reports whether that changed anything.
func (n *node) setWorkloads(bindings ...fsm.WorkloadBinding) bool {
	n.t.Helper()
	out := n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(fsm.SetWorkloads{Bindings: bindings})})
	require.NoError(n.t, out.Err)
	return out.Receipt.Changed
}

func workloadSignIn(b fsm.WorkloadBinding, run int) fsm.SignInWorkload {
	id := fmt.Sprintf("run%05dx", run)
	return fsm.SignInWorkload{
		Tenant: b.Tenant, ID: b.ID, For: 60_000,
		Session: fsm.Session{ID: tokenID(id), Digest: tokenDigest(id), Name: fmt.Sprintf("%s (acme/shop run %d)", b.Name, run)},
	}
}

// startWorkloadRun makes b the only binding, signs a run in, and returns its actor.
func (n *node) startWorkloadRun(b fsm.WorkloadBinding, run int) model.Actor {
	n.t.Helper()
	n.setWorkloads(b)
	signIn := workloadSignIn(b, run)
	require.NoError(n.t, n.applyAsSystem(signIn))
	return model.Actor{Kind: model.ActorWorkload, ID: signIn.Session.Name, Token: b.ID, Owner: "workload:" + b.Name}
}

func (n *node) addSampleWorkloads() {
	removed := deployBinding(model.RoleViewer)
	removed.ID, removed.Name = tokenID("removed"), "removed"
	n.setWorkloads(removed, deployBinding(model.RoleViewer))
	n.startWorkloadRun(deployBinding(model.RoleEditor), 1)
}

func TestWorkload_ScheduledRequestFollowsItsBinding(t *testing.T) {
	editor := deployBinding(model.RoleEditor)
	otherClaims, devOnly, scoped := editor, editor, editor
	otherClaims.ID, devOnly.Environments, scoped.Scope = tokenID("claims"), []string{"dev"}, model.Selector{"key:other-*"}
	for name, c := range map[string]struct {
		loads [][]fsm.WorkloadBinding
		cause string
	}{
		"the job has ended": {},
		"widened":           {loads: [][]fsm.WorkloadBinding{{deployBinding(model.RoleOperator)}}},
		"removed and added": {loads: [][]fsm.WorkloadBinding{nil, {editor}}},
		"removed":           {[][]fsm.WorkloadBinding{nil}, "workload binding deploy was removed"},
		"other claims":      {[][]fsm.WorkloadBinding{{otherClaims}}, "or its claims were changed"},
		"lower role":        {[][]fsm.WorkloadBinding{{deployBinding(model.RoleViewer)}}, "has the role viewer"},
		"other environment": {[][]fsm.WorkloadBinding{{devOnly}}, "the token is for dev"},
		"narrower scope":    {[][]fsm.WorkloadBinding{{scoped}}, "key:other-*"},
	} {
		t.Run(name, func(t *testing.T) {
			p := annsPromotionOfFlagAToStaging(t)
			job := p.startWorkloadRun(editor, 1)
			opened := p.mustApplyBy(
				job,
				fsm.OpenChange{
					Scope:    staging,
					Title:    "t",
					Commands: []fsm.Command{fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("b", ""))}},
				},
			)
			change, _ := p.envAt(staging).Opened(opened.Revision)
			p.id = change.ID
			p.mustApplyBy(p.bob, p.transitionCommand(fsm.ChangeActionApprove))
			later := p.transitionCommand(fsm.ChangeActionSchedule)
			later.At = p.now + 24*hourMillis
			p.mustApplyBy(job, later)
			for _, bindings := range c.loads {
				require.True(t, p.setWorkloads(bindings...))
			}
			p.now = later.At
			require.NoError(t, p.runDueChange(staging, p.id).Err)
			_, served := p.envAt(staging).Flag("b")
			require.Equal(t, c.cause == "", served, p.changeRequest(staging, p.id).Cause)
			require.Contains(t, p.changeRequest(staging, p.id).Cause, c.cause)
			requireSameStateAfterReload(t, p.node)
		})
	}
}

func TestWorkload_LaterRunTakesOverBlockedRequest(t *testing.T) {
	p := annsPromotionOfFlagAToStaging(t)
	binding := deployBinding(model.RoleEditor)
	job := p.startWorkloadRun(binding, 1)
	opened := p.mustApplyBy(job, promotionCommand(dev, staging, fsm.PromotionFull))
	change, _ := p.envAt(staging).Opened(opened.Revision)
	p.id = change.ID
	p.mustApplyBy(job, p.transitionCommand(fsm.ChangeActionValidate))
	p.mustApplyBy(p.bob, p.transitionCommand(fsm.ChangeActionApprove))
	binding.ID = tokenID("claims")
	next := p.startWorkloadRun(binding, 2)
	p.requireProposalRejected(model.KindDenied, p.proposalFrom(p.ann, p.transitionCommand(fsm.ChangeActionApply)))
	p.mustApplyBy(next, p.transitionCommand(fsm.ChangeActionApply))
}

func TestWorkload_LacksUserPermissionsInEveryRole(t *testing.T) {
	p := annsPromotionOfFlagAToStaging(t)
	job := p.startWorkloadRun(deployBinding(model.RoleAdmin), 1)
	create := func(g model.Grant) fsm.CreateToken {
		g.Tenant, g.Owner, g.Environments = dev.Tenant, "ann", []string{"dev"}
		return fsm.CreateToken{ID: tokenID("made"), Digest: tokenDigest("made"), Grant: g}
	}
	for _, c := range []fsm.Command{
		p.transitionCommand(fsm.ChangeActionApprove), p.transitionCommand(fsm.ChangeActionReject),
		openSessionCommand(job, "browser"), closeSessionCommand(job, "run00001x"), fsm.RevokeToken{Tenant: dev.Tenant, ID: job.Token},
		create(model.Grant{Kind: model.TokenAdmin, Role: model.RoleViewer}), create(model.Grant{Kind: model.TokenBreakGlass}),
	} {
		require.Contains(t, p.requireProposalRejected(model.KindDenied, p.proposalFrom(job, c)).Detail, "a workload cannot")
	}
	asUser, withEmail := job, job
	asUser.Kind, withEmail.Email = model.ActorUser, "ann@example.com"
	for _, actor := range []model.Actor{asUser, withEmail} {
		p.requireProposalRejected(model.KindDenied, p.proposalFrom(actor, fsm.SetEnabled{Scope: dev, Key: "a"}))
	}
	p.mustApplyBy(job, fsm.SetEnabled{Scope: dev, Key: "a"})
	p.mustApplyBy(job, create(model.Grant{Kind: model.TokenServer}))

	p.createToken("root", model.Grant{Role: model.RoleAdmin})
	require.Contains(t, p.requireRejected(model.KindState, fsm.OffboardMember{Tenant: dev.Tenant, User: "root"}).Detail, "the last admin")
}

func TestWorkload_IsNoSecondPartyOfRollback(t *testing.T) {
	p, ed := newCompletedPromotion(t)
	job := p.startWorkloadRun(deployBinding(model.RoleOperator), 1)
	require.False(t, p.requestRollback(p.bob, false))
	require.False(t, p.requestRollback(job, false), "an approver and a pipeline are not two users")
	require.Empty(t, p.revertRequest().Approvals)
	require.True(t, p.requestRollback(ed, false))
}

func TestWorkload_CannotPassApprovalStep(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	job := n.startWorkloadRun(deployBinding(model.RoleOperator), 1)
	id := n.startRollout(planForFlagF(t, `[{"setWeight":10},{"hold":"1h"},{"approval":{}},{"setWeight":50},{"hold":"1h"}]`))
	act := func(move model.RolloutAction) *fsm.Proposal {
		return n.proposalFrom(job, fsm.TransitionRollout{Scope: dev, ID: id, Action: move, Reason: "release"})
	}
	n.requireProposalRejected(model.KindDenied, act(model.RolloutActionPromoteFull))
	require.NoError(t, n.apply(act(model.RolloutActionPromote)).Err)
	n.requireProposalRejected(model.KindDenied, act(model.RolloutActionSkip)) // it would omit the approval
	require.NoError(t, n.apply(act(model.RolloutActionPromote)).Err)
	require.Equal(t, model.ReasonApproval, n.rollout(id).Reason)
	for _, move := range []model.RolloutAction{model.RolloutActionApprove, model.RolloutActionPromote, model.RolloutActionSkip} {
		n.requireProposalRejected(model.KindDenied, act(move))
	}
	require.InDelta(t, 10, n.percentServedOn("f"), 2)
	require.NoError(t, n.apply(act(model.RolloutActionAbort)).Err)
}

func TestWorkload_CannotOverrideApprovalGate(t *testing.T) {
	for gate, allowed := range map[string]bool{`"approval":{}`: false, `"policy":{}`: true, `"delivery":{}`: true} {
		for _, move := range []model.RolloutAction{model.RolloutActionPromote, model.RolloutActionSkip, model.RolloutActionPromoteFull} {
			n := newNode(t)
			n.putFlags(flagServingOff("f"))
			job := n.startWorkloadRun(deployBinding(model.RoleOperator), 1)
			id := n.startRollout(planForFlagF(t, `[{"gates":[{"name":"gate",`+gate+`}]},{"setWeight":50},{"hold":"1h"}]`))
			err := n.apply(n.proposalFrom(job, fsm.TransitionRollout{Scope: dev, ID: id, Action: move, Reason: "release"})).Err
			require.Equal(t, allowed, err == nil, "%s, %s: %v", gate, move, err)
		}
	}
}

func TestWorkload_SessionsEndWithBindingAndUseNoTokens(t *testing.T) {
	n := newNode(t)
	binding := deployBinding(model.RoleEditor)
	require.False(t, n.setWorkloads())
	require.ErrorContains(t, n.applyAsSystem(workloadSignIn(binding, 0)), "not in the one that a server loaded last")
	var job model.Actor
	for run := range 50 {
		job = n.startWorkloadRun(binding, run)
	}
	require.Len(t, n.sessionNames(job), 50)
	require.Len(t, n.store.State().Tokens(dev.Tenant), 1)
	require.Empty(t, n.store.State().Members(dev.Tenant))
	require.False(t, n.store.State().Bootstrapped(), "a new cluster still needs its first token")
	require.False(t, n.setWorkloads(binding))

	n.setWorkloads()
	require.ErrorContains(t, n.applyAsSystem(workloadSignIn(binding, 0)), "loaded last", "a server with the old file")
	n.setWorkloads(binding)
	require.Empty(t, n.sessionNames(job))

	n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: binding.ID})
	n.setWorkloads()
	n.setWorkloads(binding)
	require.ErrorContains(t, n.applyAsSystem(workloadSignIn(binding, 0)), "was revoked by ann")
}

func TestWorkload_IsExemptFromTokenLimit(t *testing.T) {
	n := newNode(t)
	n.startWorkloadRun(deployBinding(model.RoleEditor), 1)
	for i := range 9_999 {
		n.mustApply(fsm.CreateToken{
			ID: tokenID(fmt.Sprintf("t%05dx", i)), Digest: tokenDigest("t"),
			Grant: model.Grant{Tenant: dev.Tenant, Kind: model.TokenServer, Owner: "ops", Environments: []string{"dev"}},
		})
	}
	require.NoError(t, n.signIn(signInWithRoleAndDevEditor("ann", model.RoleViewer)))
	require.ErrorContains(t, n.signIn(signInWithRoleAndDevEditor("bob", model.RoleViewer)), "10000 tokens")
	added := deployBinding(model.RoleEditor)
	added.ID = tokenID("added")
	n.startWorkloadRun(added, 2)
}

func TestSetWorkloads_LimitsBindings(t *testing.T) {
	bindings := slices.Repeat([]fsm.WorkloadBinding{deployBinding(model.RoleViewer)}, 501)
	require.NoError(t, fsm.Check(fsm.SetWorkloads{Bindings: bindings[:500]}))
	require.ErrorContains(t, fsm.Check(fsm.SetWorkloads{Bindings: bindings}), "at most 500 bindings")
}

func TestWorkload_CannotUseAnotherKindOfToken(t *testing.T) {
	n := newNode(t)
	n.createToken("deploy", model.Grant{Role: model.RoleViewer})
	binding := deployBinding(model.RoleAdmin)
	require.False(t, n.setWorkloads(binding))
	require.Equal(t, model.KindState, errorKind(n.applyAsSystem(workloadSignIn(binding, 1))))
}

func TestSignInWorkload_NeedsTheTenantOfItsBinding(t *testing.T) {
	n := newNode(t)
	binding := deployBinding(model.RoleEditor)
	binding.Tenant = "shop"
	n.setWorkloads(binding)
	signIn := workloadSignIn(binding, 1)
	require.ErrorContains(t, n.applyAsSystem(signIn), `tenant "shop" not found`)
	n.mustApply(fsm.CreateTenant{Tenant: "shop"})
	require.NoError(t, n.applyAsSystem(signIn))
	signIn.Tenant = dev.Tenant
	require.Equal(t, model.KindState, errorKind(n.applyAsSystem(signIn)))
}
