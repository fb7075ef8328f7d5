package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// tokenID makes an id of twelve letters and digits.
func tokenID(name string) string { return (name + "000000000000")[:12] }

// tokenDigest returns a fake hash of a secret.
func tokenDigest(name string) string { return fmt.Sprintf("%064x", name) }

// createToken creates a token and returns its actor.
func (n *node) createToken(name string, g model.Grant) model.Actor {
	n.t.Helper()
	if g.Tenant == "" {
		g.Tenant = dev.Tenant
	}
	if g.Owner == "" {
		g.Owner = name
	}
	if g.Kind == "" {
		g.Kind = model.TokenAdmin
	}
	n.mustApply(fsm.CreateToken{ID: tokenID(name), Digest: tokenDigest(name), Grant: g})
	t, ok := n.store.State().Token(tokenID(name))
	require.True(n.t, ok)
	return t.Actor("", "")
}

// proposalFrom returns a proposal from the given actor.
func (n *node) proposalFrom(a model.Actor, c fsm.Command) *fsm.Proposal {
	p := n.proposalFromAnn(c)
	p.Actor = a
	return p
}

// addSampleTokens is the part of the sample log that is about tokens.
func (n *node) addSampleTokens() {
	n.mustApply(fsm.BootstrapToken{ID: tokenID("first"), Digest: tokenDigest("first"), Owner: "root"})
	n.mustApply(fsm.CreateToken{
		ID: tokenID("web"), Digest: tokenDigest("web"), For: 86_400_000, Grant: model.Grant{Tenant: dev.Tenant, Kind: model.TokenClient,
			Owner: "ann", Environments: []string{"dev"}, Origins: []string{"https://app.example.com"}, Rate: 10},
	})
	gateway := n.createToken("gateway", model.Grant{
		Role: model.RoleEditor, ActAs: true, Groups: []string{"release"}, Email: "gw@example.com",
	})
	gateway.ID, gateway.Email = "bob", "bob@example.com"
	require.NoError(n.t, n.apply(n.proposalFrom(gateway, fsm.SetEnabled{Scope: dev, Key: "payments", Enabled: true})).Err)
	n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: tokenID("gateway"), Reason: "left"})
	n.putFlags(flagServingOn("alarmed", ""))
	n.fireTrigger(n.createTrigger("alarm", model.TriggerKill, "alarmed"), alertStartingAt("a", startMillis))
}

func TestBootstrapToken_SucceedsOnce(t *testing.T) {
	n := newNode(t)
	require.False(t, n.store.State().Bootstrapped())
	anyone := model.Actor{Kind: model.ActorAnonymous}
	require.NoError(t,
		n.apply(n.proposalFrom(anyone, fsm.BootstrapToken{ID: tokenID("first"), Digest: tokenDigest("first"), Owner: "root"})).Err)
	first, _ := n.store.State().Token(tokenID("first"))
	require.Equal(t, model.RoleAdmin, first.Role)
	require.True(t, first.Everywhere)
	refused := n.requireProposalRejected(model.KindExists,
		n.proposalFrom(anyone, fsm.BootstrapToken{ID: tokenID("second"), Digest: tokenDigest("second"), Owner: "eve"}))
	require.Contains(t, refused.Detail, "--insecure-no-auth")

	require.NoError(t, n.apply(n.proposalFrom(first.Actor("", ""), fsm.RevokeToken{Tenant: "default", ID: first.ID})).Err)
	n.requireProposalRejected(model.KindExists,
		n.proposalFrom(anyone, fsm.BootstrapToken{ID: tokenID("third"), Digest: tokenDigest("third"), Owner: "eve"}))
}

func TestToken_RevokedOrExpiredCannotWrite(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	ann := n.createToken("ann", model.Grant{Role: model.RoleEditor})
	require.NoError(t, n.apply(n.proposalFrom(ann, fsm.SetEnabled{Scope: dev, Key: "checkout"})).Err)

	written := n.proposalFrom(ann, fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true})
	require.NoError(t, n.store.State().Admit(written), "the leader has let it into the log")
	n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: ann.Token, Reason: "lost"})
	n.requireProposalRejected(model.KindUnknownToken, written)
	require.False(t, n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: ann.Token}).Changed, "twice is once")

	n.mustApply(fsm.CreateToken{
		ID: tokenID("bob"), Digest: tokenDigest("bob"), For: 5,
		Grant: model.Grant{Tenant: dev.Tenant, Kind: model.TokenAdmin, Role: model.RoleEditor, Owner: "bob"},
	})
	bob, _ := n.store.State().Token(tokenID("bob"))
	require.NoError(t, n.apply(n.proposalFrom(bob.Actor("", ""), fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true})).Err)
	n.now += 5
	e := n.requireProposalRejected(model.KindUnknownToken, n.proposalFrom(bob.Actor("", ""), fsm.SetEnabled{Scope: dev, Key: "checkout"}))
	require.Contains(t, e.Detail, "expired")
	n.requireProposalRejected(model.KindUnknownToken,
		n.proposalFrom(model.Actor{Kind: model.ActorUser, ID: "eve", Owner: "eve", Token: tokenID("nobody")},
			fsm.Unkill{Scope: dev, Key: "checkout"}))
}

func TestToken_OnlyActAsImpersonatesUsers(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	ann, gateway := n.createToken("ann", model.Grant{Role: model.RoleEditor, Email: "ann@example.com"}),
		n.createToken("gateway", model.Grant{Role: model.RoleEditor, ActAs: true})
	flip := fsm.SetEnabled{Scope: dev, Key: "checkout"}
	for name, change := range map[string]func(*model.Actor){
		"another user":  func(a *model.Actor) { a.ID = "bob" },
		"another email": func(a *model.Actor) { a.Email = "bob@example.com" },
		"another owner": func(a *model.Actor) { a.ID, a.Owner = "bob", "bob" },
		"another kind":  func(a *model.Actor) { a.Kind = model.ActorBreakGlass },
	} {
		claimed := ann
		change(&claimed)
		p := n.proposalFrom(claimed, flip)
		p.Comment = name
		n.requireProposalRejected(model.KindDenied, p)
	}
	gateway.ID = "bob"
	require.NoError(t, n.apply(n.proposalFrom(gateway, flip)).Err)
	row := n.store.State().Audit(0, 100)
	last := row[len(row)-1]
	require.Equal(t, model.Actor{Kind: model.ActorUser, ID: "bob", Token: tokenID("gateway"), Owner: "gateway"}, last.Actor)
}

func TestSameApprover_ComparesActors(t *testing.T) {
	user := func(id, owner, token string) model.Actor {
		return model.Actor{Kind: model.ActorUser, ID: id, Owner: owner, Token: token}
	}
	for name, c := range map[string]struct {
		a, b model.Actor
		same bool
	}{
		"one user with two tokens":                      {user("ann", "ann", "1"), user("ann", "ann", "2"), true},
		"two users":                                     {user("ann", "ann", "1"), user("bob", "bob", "2"), false},
		"two users through one gateway":                 {user("ann", "ops", "gw"), user("bob", "ops", "gw"), false},
		"a user and the same through a gateway":         {user("ann", "ann", "1"), user("ann", "ops", "gw"), true},
		"the owner of a gateway and a user it acts for": {user("ops", "ops", "1"), user("bob", "ops", "gw"), true},
		"two anonymous actors":                          {model.Actor{Kind: "anonymous"}, model.Actor{Kind: "anonymous"}, true},
		"an anonymous and a named actor":                {model.Actor{Kind: "anonymous"}, user("ann", "", ""), false},
	} {
		require.Equal(t, c.same, model.SameApprover(c.a, c.b), name)
		require.Equal(t, c.same, model.SameApprover(c.b, c.a), name)
	}
}

func TestCreateToken_CannotEscalateScope(t *testing.T) {
	n := newNode(t)
	admin := n.createToken("admin", model.Grant{Role: model.RoleAdmin})
	partial := n.createToken("partial", model.Grant{Role: model.RoleAdmin, Environments: []string{"dev"}})
	root := n.createToken("root", model.Grant{Role: model.RoleAdmin, Everywhere: true})
	create := func(name string, everywhere bool) fsm.Command {
		return fsm.CreateToken{
			ID: tokenID(name), Digest: tokenDigest(name),
			Grant: model.Grant{Tenant: dev.Tenant, Kind: model.TokenAdmin, Role: model.RoleAdmin, Owner: "x", Everywhere: everywhere},
		}
	}
	require.NoError(t, n.apply(n.proposalFrom(admin, create("one", false))).Err)
	n.requireProposalRejected(model.KindDenied, n.proposalFrom(admin, create("two", true)))
	n.requireProposalRejected(model.KindDenied, n.proposalFrom(admin, fsm.RevokeToken{Tenant: dev.Tenant, ID: root.Token}))
	n.requireProposalRejected(model.KindDenied, n.proposalFrom(partial, create("three", false)))
	n.requireProposalRejected(model.KindDenied, n.proposalFrom(admin, fsm.CreateTenant{Tenant: "acme"}))
	require.NoError(t, n.apply(n.proposalFrom(root, fsm.CreateTenant{Tenant: "acme"})).Err)
	require.NoError(t, n.apply(n.proposalFrom(partial, fsm.RevokeToken{Tenant: dev.Tenant, ID: partial.Token})).Err,
		"one's own may always be ended")
}

func TestBreakGlass_OnlyReducesExposure(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	brk := n.createToken("brk", model.Grant{Kind: model.TokenBreakGlass, Owner: "ann"})
	e := n.requireProposalRejected(model.KindInvalid, n.proposalFrom(brk, fsm.Kill{Scope: dev, Key: "checkout"}))
	require.Contains(t, e.Problems.Error(), "reason")
	require.NoError(t, n.apply(n.proposalFrom(brk, fsm.Kill{Scope: dev, Key: "checkout", Reason: "errors"})).Err)
	commands := []fsm.Command{
		fsm.Unkill{Scope: dev, Key: "checkout"},
		fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true},
		putFlagCommand(t, flagServingOn("x", "")),
	}
	for _, c := range commands {
		p := n.proposalFrom(brk, c)
		p.Comment = "please"
		n.requireProposalRejected(model.KindDenied, p)
	}
	rows := n.store.State().Audit(0, 100)
	require.Equal(t, model.ActorBreakGlass, rows[len(rows)-1].Actor.Kind)
}

func TestCreateToken_ValidatesGrant(t *testing.T) {
	valid := model.Grant{Tenant: "default", Kind: model.TokenAdmin, Role: model.RoleViewer, Owner: "ann"}
	client := model.Grant{
		Tenant: "default", Kind: model.TokenClient, Environments: []string{"dev"}, Owner: "ann",
		Origins: []string{"http://localhost:*"}, Rate: 5,
	}
	require.Empty(t, valid.Check())
	require.Empty(t, client.Check())
	for field, change := range map[string]func(*model.Grant){
		"/owner":        func(g *model.Grant) { g.Owner = "" },
		"/kind":         func(g *model.Grant) { g.Kind = "abc" },
		"/role":         func(g *model.Grant) { g.Role = "owner" },
		"/environments": func(g *model.Grant) { *g = client; g.Environments = nil },
		"/everywhere":   func(g *model.Grant) { g.Everywhere, g.Environments = true, []string{"dev"} },
		"/actAs":        func(g *model.Grant) { *g = client; g.ActAs = true },
		"/rate":         func(g *model.Grant) { g.Rate = 1 },
		"/origins":      func(g *model.Grant) { g.Origins = []string{"https://a.example"} },
		"/origins/0":    func(g *model.Grant) { *g = client; g.Origins = []string{"https://a.example/path"} },
		"/groups/0":     func(g *model.Grant) { g.Groups = []string{" "} },
	} {
		g := valid
		change(&g)
		require.Contains(t, g.Check().Error(), field)
	}
	n := newNode(t)
	client.Environments = []string{"moon"}
	n.requireRejected(model.KindNotFound, fsm.CreateToken{ID: tokenID("a"), Digest: tokenDigest("a"), Grant: client})
	n.requireRejected(model.KindInvalid, fsm.CreateToken{ID: "short", Digest: "zz", Grant: valid})
	n.createToken("a", model.Grant{Role: model.RoleViewer})
	n.requireRejected(model.KindExists, fsm.CreateToken{ID: tokenID("a"), Digest: tokenDigest("b"), Grant: valid})
}

func TestToken_SurvivesSnapshot(t *testing.T) {
	n := newNode(t)
	ann := n.createToken("ann", model.Grant{Role: model.RoleEditor, Groups: []string{"release"}})
	n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: n.createToken("bob", model.Grant{Role: model.RoleViewer}).Token})
	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restored.State())
	require.Equal(t, n.store.State().Tokens("default"), restored.State().Tokens("default"))
	require.Equal(t, n.store.State().TokensRevision(), restored.State().TokensRevision())
	require.True(t, restored.State().Eligible(ann, []string{"release", "other"}))
	require.False(t, restored.State().Eligible(ann, []string{"other"}))
	require.NotContains(t, strings.ToLower(string(n.saveSnapshot())), "hst_")
}

func TestCreateToken_AcceptsGroupNamesOfIssuers(t *testing.T) {
	var many []string
	for i := range 33 {
		many = append(many, fmt.Sprint("team-", i))
	}
	for _, groups := range [][]string{
		{"ops", "Release Managers"},
		{"/engineering/release"},
		{"acme:release"},
		{"release@example.com"},
		{"Führung"},
		{"CN=Release Managers,OU=Groups,DC=example"},
		many,
	} {
		grant := model.Grant{Tenant: "default", Kind: model.TokenAdmin, Role: model.RoleApprover, Owner: "ann", Groups: groups}
		n := newNode(t)
		ann := n.createToken("ann", grant)
		require.True(t, n.store.State().Eligible(ann, groups[len(groups)-1:]), groups)
	}
}

func TestCreateToken_RejectsNegativeLifetime(t *testing.T) {
	grant := model.Grant{Tenant: dev.Tenant, Kind: model.TokenEdge, Owner: "ann"}
	require.ErrorContains(t, fsm.Check(fsm.CreateToken{ID: tokenID("a"), Digest: tokenDigest("a"), Grant: grant, For: -1}),
		"the lifetime of a token must not be negative")
}

func TestToken_CommandsCheckExpectedRevision(t *testing.T) {
	n := newNode(t)
	create := fsm.CreateToken{
		ID:     tokenID("a"),
		Digest: tokenDigest("a"),
		Grant:  model.Grant{Tenant: dev.Tenant, Kind: model.TokenEdge, Owner: "ann"},
	}
	require.Error(t, n.apply(n.proposalExpectingRevision(1, create)).Err)
	require.NoError(t, n.apply(n.proposalExpectingRevision(0, create)).Err)
	created, revoke := n.index(), fsm.RevokeToken{Tenant: dev.Tenant, ID: create.ID}
	n.requireProposalRejected(model.KindConflict, n.proposalExpectingRevision(created-1, revoke))
	require.NoError(t, n.apply(n.proposalExpectingRevision(created, revoke)).Err)
}

func TestToken_GatewayCannotClaimAnotherOwner(t *testing.T) {
	n := newNode(t)
	gateway := n.createToken("gateway", model.Grant{Role: model.RoleEditor, ActAs: true})
	gateway.Owner = "bob"
	require.Equal(t, "the token belongs to another user", n.requireDenied(gateway, putFlagCommand(t, flagServingOn("a", ""))))
}

func TestRevokeToken_AuditEventHasReasonAndPreviousHash(t *testing.T) {
	for reason, want := range map[string]string{"leaked": "leaked", "": "the comment"} {
		n := newNode(t)
		bob := n.createToken("bob", model.Grant{Role: model.RoleViewer})
		creation := n.store.State().NewEvents()[0]
		n.applyWithComment("ann", "the comment", fsm.RevokeToken{Tenant: dev.Tenant, ID: bob.Token, Reason: reason})
		revocation := n.store.State().NewEvents()[0]
		require.Equal(t, `owner: "bob" → none; kind: "admin" → none; role: "viewer" → none (`+want+")", revocation.Reason)
		require.Equal(t, creation.After, revocation.Before)
	}
}

func TestRevokeToken_DismissesClientsLater(t *testing.T) {
	n := newNode(t)
	shop := n.createToken("shop", model.Grant{Kind: model.TokenServer, Environments: []string{dev.Environment}})
	dismiss := fsm.RevokeToken{Tenant: dev.Tenant, ID: shop.Token, DismissClients: true}
	_, err := n.store.State().Try(n.proposalFrom(shop, dismiss))
	require.ErrorContains(t, err, "cannot dismiss its own clients")
	n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: shop.Token, Reason: "leaked"})
	require.True(t, n.mustApply(dismiss).Changed)
	require.False(t, n.mustApply(dismiss).Changed)
	require.False(t, n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: shop.Token}).Changed)
	token, _ := n.store.State().Token(shop.Token)
	require.True(t, token.ClientsDismissed)
	require.Equal(t, "leaked", token.Reason)
}

func TestRevokeToken_NamesOtherTenantOnlyToCallerWhoMayRevokeThere(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.CreateTenant{Tenant: "shop"})
	revoke := fsm.RevokeToken{Tenant: dev.Tenant, ID: n.createToken("other", model.Grant{Tenant: "shop", Role: model.RoleViewer}).Token}
	for name, c := range map[string]struct {
		everywhere bool
		want       string
	}{
		"local":  {false, "token not found; `hoist token list` shows those of the tenant"},
		"global": {true, "it is a token of tenant shop; pass --tenant shop"},
	} {
		admin := n.createToken(name, model.Grant{Role: model.RoleAdmin, Everywhere: c.everywhere})
		require.Equal(t, c.want, n.requireProposalRejected(model.KindNotFound, n.proposalFrom(admin, revoke)).Detail, name)
	}
}
