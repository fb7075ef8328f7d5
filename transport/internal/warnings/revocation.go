package warnings

import (
	"context"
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
