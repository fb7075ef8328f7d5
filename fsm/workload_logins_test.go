package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// mergingTeam has a pipeline, and the approvers ann and bob, who are named by their email addresses. Staging needs one approval.
type mergingTeam struct {
	*node
	binding  fsm.WorkloadBinding
	ann, bob model.Actor
	runs     int
}

func newMergingTeam(n *node) *mergingTeam {
	m := &mergingTeam{node: n, binding: deployBinding(model.RoleEditor),
		ann: n.createToken("ann", model.Grant{Role: model.RoleApprover, Owner: "ann@example.com"}),
		bob: n.createToken("bob", model.Grant{Role: model.RoleApprover, Owner: "bob@example.com"})}
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(n.t, flagServingOn("live", ""))})
	n.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{Protected: new(true), RequiredApprovals: new(1)}})
	n.setWorkloads(m.binding)
	return m
}

func (m *mergingTeam) mapLogins(logins map[string]string) {
	require.NoError(m.t, m.applyAsSystem(fsm.SetWorkloads{Bindings: []fsm.WorkloadBinding{m.binding},
		Logins: map[string]map[string]string{m.binding.Issuer: logins}}))
}

// merge opens a request from flag files in a run that a login has triggered. members are those that the sign-in has found.
func (m *mergingTeam) merge(c fsm.Command, login string, members ...string) string {
	m.runs++
	signIn := workloadSignIn(m.binding, m.runs)
	signIn.Session.Login, signIn.Session.TriggeredBy = login, members
	require.NoError(m.t, m.applyAsSystem(signIn))
	run := model.Actor{Kind: model.ActorWorkload, ID: signIn.Session.Name, Token: m.binding.ID, Owner: "workload:deploy"}
	return m.openChangeAs(run, staging, fsm.OpenChange{Scope: staging, Title: "Flag files", Files: true, Commands: []fsm.Command{c}})
}

func (m *mergingTeam) launch(key string) fsm.Command {
	return fsm.PutFlag{Scope: staging, Flag: decodeFlag(m.t, flagServingOn(key, ""))}
}

func (m *mergingTeam) act(by model.Actor, id string, action fsm.ChangeAction) error {
	return m.apply(m.proposalFrom(by, changeTransition(staging, id, action))).Err
}

// isReleasedBy approves a request, and reports whether the approver can then apply it.
func (m *mergingTeam) isReleasedBy(by model.Actor, id string) bool {
	require.NoError(m.t, m.act(by, id, fsm.ChangeActionApprove))
	return m.act(by, id, fsm.ChangeActionApply) == nil
}

func TestUnknownLogin_NeedsTwoApprovers(t *testing.T) {
	m := newMergingTeam(newNode(t))
	id := m.merge(m.launch("search"), "ann-gh")
	require.Equal(t, 2, m.changeRequest(staging, id).Required)
	require.False(t, m.isReleasedBy(m.ann, id))
	requireSameStateAfterReload(t, m.node)
	require.True(t, m.isReleasedBy(m.bob, id))
}

func TestUnknownLogin_OneApproverSuffices(t *testing.T) {
	t.Run("who has another login", func(t *testing.T) {
		m := newMergingTeam(newNode(t))
		m.mapLogins(map[string]string{"bob-gh": "bob@example.com"})
		require.False(t, m.isReleasedBy(m.ann, m.merge(m.launch("search"), "ann-gh")))
		require.True(t, m.isReleasedBy(m.bob, m.merge(m.launch("taxes"), "ann-gh")))
		requireSameStateAfterReload(t, m.node)
	})
	t.Run("for a stop", func(t *testing.T) {
		m := newMergingTeam(newNode(t))
		require.True(t, m.isReleasedBy(m.ann, m.merge(fsm.SetEnabled{Scope: staging, Key: "live"}, "ann-gh")))
	})
	t.Run("if the binding allows it", func(t *testing.T) {
		m := newMergingTeam(newNode(t))
		m.binding.AllowsUnknownUsers = true
		m.setWorkloads(m.binding)
		require.True(t, m.isReleasedBy(m.ann, m.merge(m.launch("search"), "ann-gh")))
	})
	t.Run("for a pod", func(t *testing.T) {
		m := newMergingTeam(newNode(t))
		require.True(t, m.isReleasedBy(m.ann, m.merge(m.launch("search"), "")))
	})
}

func TestUnknownLogin_LaterMappingReleasesOnlyOtherApprovers(t *testing.T) {
	m := newMergingTeam(newNode(t))
	own, other := m.merge(m.launch("search"), "Ann-GH"), m.merge(m.launch("taxes"), "Ann-GH")
	require.False(t, m.isReleasedBy(m.ann, own))
	m.mapLogins(map[string]string{"ann-gh": "ann@example.com"})
	require.Error(t, m.act(m.ann, own, fsm.ChangeActionApply))
	require.ErrorContains(t, m.act(m.ann, other, fsm.ChangeActionApprove), "you triggered the pipeline")
	require.True(t, m.isReleasedBy(m.bob, other))

	m.mapLogins(map[string]string{"ann-gh": "typo@example.com"})
	require.False(t, m.isReleasedBy(m.ann, m.merge(m.launch("polls"), "ann-gh")))
}

func TestTriggeringUser_CannotApproveRequestThatSupersedesTheirs(t *testing.T) {
	for version, isRejected := range map[int]bool{stateversion.MappedLogins - 1: false, stateversion.MappedLogins: true} {
		m := newMergingTeam(nodeOfVersion(t, version))
		m.merge(m.launch("search"), "", "ann@example.com")
		err := m.act(m.ann, m.merge(m.launch("search"), "", "bob@example.com"), fsm.ChangeActionApprove)
		require.Equal(t, isRejected, err != nil, err)
		require.NoError(t, m.act(m.ann, m.merge(m.launch("taxes"), "", "bob@example.com"), fsm.ChangeActionApprove), "it lacks her edit")
	}
}

func TestEmailOwner_IsThatMember(t *testing.T) {
	for version, isSame := range map[int]bool{stateversion.EmailOwners - 1: false, stateversion.EmailOwners: true} {
		m := newMergingTeam(nodeOfVersion(t, version))
		laptop := m.createToken("laptop", model.Grant{Role: model.RoleEditor, Owner: "ann", Email: "Ann@example.com"})
		laptop.Email = "Ann@example.com"
		require.Equal(t, []string{"ann", "ann@example.com"}, m.store.State().UsersNamed(staging.Tenant, "ann"))

		id := m.openChangeAs(laptop, staging, fsm.OpenChange{Scope: staging, Title: "t", Commands: []fsm.Command{m.launch("search")}})
		require.Equal(t, isSame, m.act(m.ann, id, fsm.ChangeActionApprove) != nil)
		require.NoError(t, m.act(m.bob, id, fsm.ChangeActionApprove))
		m.mustApply(offboardCommand("ann"))
		m.requireRevoked(isSame, "ann")
	}
}
