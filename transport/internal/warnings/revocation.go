package warnings

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// revocationQueryTime limits how long the response to a revocation waits for the lists of clients. The revocation is in effect by then.
const revocationQueryTime = time.Second

// OfRevocation names the clients that the revocation of a token cuts off.
func (checker *Checker) OfRevocation(ctx context.Context, state *fsm.State, t *fsm.Token) (warnings problem.List) {
	ctx, cancel := context.WithTimeout(ctx, revocationQueryTime)
	defer cancel()
	for _, env := range state.Environments(t.Tenant) {
		if !t.Covers(env.Key()) || ctx.Err() != nil {
			continue
		}
		for _, c := range checker.Clients.UsersOf(ctx, model.Scope{Tenant: t.Tenant, Environment: env.Key()}, t.ID) {
			warning := problem.New(problem.NotDelivered, "the revocation cuts off %s from the changes and kills of %s", c.Name(), env.Key())
			warnings = append(warnings, warning.WithRemedy("give it a new token, or stop it"))
		}
	}
	return warnings.Limit(maxFlagWarnings, "%d more clients use this token")
}

// OfLastAdmin describes what follows if the token is the last valid one of an admin of the cluster or of its tenant.
func OfLastAdmin(state *fsm.State, id string, caller model.Actor) problem.List {
	t, ok := state.Token(id)
	if !ok || caller.Token == "" { // without authentication, every caller is an admin
		return nil
	}
	switch ofCluster, ofTenant := state.IncludesLastAdmin(t.Tenant, []*fsm.Token{t}, caller); {
	case ofCluster:
		return problem.List{problem.New(problem.LastAdmin, "this is the last admin token of the cluster: after its revocation, "+
			"a new one needs a server's files, with hoist token recover on that machine")}
	case ofTenant:
		return problem.List{problem.New(problem.LastAdmin, "this is the last admin token of tenant %s: after its revocation, "+
			"only an admin of the cluster can create a new one", t.Tenant)}
	}
	return nil
}

// OfCreatedTokens lists the valid tokens that a revoked token has created, with a command that revokes those of operators. The command
// spares the caller's own token. They are not revoked with it, because the routine revocation of the first token would lock everyone out.
func OfCreatedTokens(state *fsm.State, revoked *fsm.Token, caller model.Actor, now time.Time) problem.List {
	var names, commands []string
	for _, t := range createdTokens(state, revoked) {
		if t.RevokedOrExpired(now.UnixMilli()) {
			continue
		}
		label := t.Kind.DisplayName()
		if t.Name != "" {
			label += fmt.Sprintf(" %q", t.Name)
		}
		names = append(names, fmt.Sprintf("%s (%s of %s)", t.ID, label, t.Owner))
		if t.Personal() && t.ID != caller.Token {
			commands = append(commands, "hoist token revoke "+t.ID+" --tenant "+t.Tenant)
		}
	}
	if len(names) == 0 {
		return nil
	}
	warning := problem.New(problem.CreatedTokens, "tokens that were created with this token stay valid: %s", strings.Join(names, ", "))
	if len(commands) > 0 {
		warning = warning.WithCommand("if it has leaked, revoke those of operators", strings.Join(commands, " && "))
	}
	return problem.List{warning.About(model.ObjectToken, revoked.ID)}
}

// createdTokens returns the tokens of all tenants that a token has created, directly or through other tokens, oldest first. It includes
// revoked and expired tokens.
func createdTokens(state *fsm.State, creator *fsm.Token) []*fsm.Token {
	byCreator := map[string][]*fsm.Token{}
	state.EachToken(func(t *fsm.Token) {
		if t.Created > creator.Created {
			byCreator[t.CreatedBy.Token] = append(byCreator[t.CreatedBy.Token], t)
		}
	})
	created := slices.Clone(byCreator[creator.ID])
	for i := 0; i < len(created); i++ {
		created = append(created, byCreator[created[i].ID]...)
	}
	slices.SortFunc(created, func(a, b *fsm.Token) int { return cmp.Compare(a.Created, b.Created) })
	return created
}
