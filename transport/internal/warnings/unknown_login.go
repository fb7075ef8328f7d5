package warnings

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// unknownLoginWarnings explains the second approver of a request that a write has opened, edited or approved.
func (*Checker) unknownLoginWarnings(_ context.Context, w *Write) problem.List {
	env, exists := w.environmentIn(w.After)
	if !exists {
		return nil
	}
	c, ok := w.ChangeRequest(env, w.Receipt)
	if !ok {
		return nil
	}
	return ofUnknownLogin(w.After, env, c)
}

// ofUnknownLogin returns a warning if a request waits for a second approver because the user who triggered its pipeline is unknown.
func ofUnknownLogin(state *fsm.State, env *fsm.Environment, c *fsm.Change) problem.List {
	if c.Status != fsm.ChangePending && c.Status != fsm.ChangeValidated {
		return nil
	}
	login := state.UnknownLogin(env, c)
	if login == "" {
		return nil
	}
	warning := problem.New(problem.UnknownLogin,
		"the request needs two approvers, because %s, who triggered its pipeline, matches no member and could be one of them", login)
	return problem.List{warning.About(model.ObjectEnvironment, env.Key()).
		WithRemedy("for one to suffice, an admin maps the login to a member under logins in workloads_file")}
}
