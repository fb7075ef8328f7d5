package fsm_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// createApplicationToken creates a token for dev that ann owns, and returns its actor and its revocation.
func createApplicationToken(n *node, kind model.TokenKind) (model.Actor, fsm.RevokeToken) {
	n.mustApply(fsm.CreateToken{ID: tokenID("shop"), Digest: strings.Repeat("ab", 32), Grant: model.Grant{
		Tenant: dev.Tenant, Kind: kind, Name: "shop", Owner: "ann", Email: "ann@example.com", Environments: []string{dev.Environment},
	}})
	token, _ := n.store.State().Token(tokenID("shop"))
	return token.Actor("", ""), fsm.RevokeToken{Tenant: dev.Tenant, ID: token.ID}
}

// The leader admits forwarded writes too, so it does not depend on the checks of the server that received the request.
func TestAdmit_RejectsRevocationByClientToken(t *testing.T) {
	n := newNode(t)
	visitor, revoke := createApplicationToken(n, model.TokenClient)
	require.ErrorContains(t, n.store.State().Admit(n.proposalFrom(visitor, revoke)), "a client token may not do this")
	n.mustApplyAs(visitor, revoke) // an entry that is already in a log
	n.requireRevoked(true, "shop")

	n = newNode(t)
	backend, revoke := createApplicationToken(n, model.TokenServer)
	require.NoError(t, n.store.State().Admit(n.proposalFrom(backend, revoke)))
}

func TestRevokeToken_ByApplicationNamesNoUser(t *testing.T) {
	for _, kind := range []model.TokenKind{model.TokenServer, model.TokenEdge} {
		n := newNode(t)
		n.mustApplyAs(createApplicationToken(n, kind))
		state := n.store.State()
		token, _ := state.Token(tokenID("shop"))
		head, _ := state.AuditHead()
		want := model.Actor{Kind: model.ActorApplication, ID: token.ID, Token: token.ID}
		require.Equal(t, want, state.Audit(head-1, 1)[0].Actor)
		require.Equal(t, want, token.RevokedBy)
	}
}
