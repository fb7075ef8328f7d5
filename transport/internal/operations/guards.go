package operations

import (
	"context"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// Guards holds the operations on the guards of writes. write_guard.go handles the guard options of a write.
type Guards struct{ *writer }

// FindGuard returns a guard, if the caller may read its environment.
func FindGuard(state *fsm.State, caller auth.Caller, id string) (*hoistv1.Guard, error) {
	env, g, ok := state.Guard(caller.Tenant, id)
	if !ok {
		return nil, &model.Error{
			Kind:   model.KindNotFound,
			Op:     "get guard",
			Target: id,
			Detail: "guard not found in tenant " + caller.Tenant + "; `hoist guard list` shows the IDs",
		}
	}
	if err := caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()); err != nil {
		return nil, err
	}
	return wire.EncodeGuard(env, g, true), nil
}

// List returns the guards of an environment that have a status, or all if it is empty.
func (guards Guards) List(state *fsm.State, scope model.Scope, status string) (*hoistv1.ListGuardsResponse, error) {
	var known []string
	for _, one := range model.GuardStatuses() {
		known = append(known, string(one))
	}
	if err := CheckOneOf("status", status, known...); err != nil {
		return nil, err
	}
	env, err := source.FindEnvironment(state, scope)
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ListGuardsResponse{Position: guards.Position(state)}
	for _, g := range env.Guards() {
		if status == "" || strings.EqualFold(status, string(g.Status)) {
			out.Guards = append(out.Guards, wire.EncodeGuard(env, g, false))
		}
	}
	return out, nil
}

// Cancel ends a running guard and keeps its write.
func (guards Guards) Cancel(ctx context.Context, req Request, id string) (*hoistv1.CancelGuardResponse, error) {
	receipt, err := guards.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		g, err := FindGuard(state, req.Caller, id)
		return fsm.EndGuard{Scope: req.Caller.Scope(g.GetEnvironment()), ID: id, Cancel: true}, err
	}))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.CancelGuardResponse{Receipt: receipt}
	if env, g, ok := guards.store.State().Guard(req.Caller.Tenant, id); ok { // a replayed request can outlive the guard
		out.Guard = wire.EncodeGuard(env, g, true)
	}
	return out, nil
}
