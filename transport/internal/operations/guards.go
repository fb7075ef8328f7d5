package operations

import (
	"context"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/source"
)

// Guards holds the operations on the guards of writes. write_guard.go handles the guard options of a write.
type Guards struct{ *writer }

// FindGuard returns a guard, if the caller may read its environment.
func FindGuard(state *fsm.State, caller auth.Caller, id string) (*hoistv1.Guard, error) {
	env, g, ok := state.Guard(caller.Tenant, id)
	if !ok {
		return nil, problem.WithAdvice(problem.Lookup(model.ObjectGuard, id, &model.Error{
			Kind:   model.KindNotFound,
			Op:     "get guard",
			Detail: "guard not found in tenant " + caller.Tenant,
		}), "`hoist guard list` shows the IDs")
	}
	if err := caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()); err != nil {
		return nil, err
	}
	return encodeGuard(state, env, g, true), nil
}

// List returns the guards of an environment that have a status or an outcome, or all if it is empty.
func (guards Guards) List(state *fsm.State, scope model.Scope, status string, page Page) (*hoistv1.ListGuardsResponse, error) {
	var known []string
	for _, one := range model.GuardStatuses() {
		known = append(known, string(one))
	}
	known = append(known, sentence.OutcomeUnverified, sentence.OutcomeFailingAndLive) // the other outcomes are also statuses
	if err := CheckOneOf("status", status, known...); err != nil {
		return nil, err
	}
	env, err := source.FindEnvironment(state, scope)
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ListGuardsResponse{Position: guards.Position(state)}
	found := slices.DeleteFunc(env.Guards(), func(g *model.Guard) bool {
		hasOutcome := !g.Undone && strings.EqualFold(status, sentence.GuardOutcome(g)) // REVERTED selects only that status
		return status != "" && !strings.EqualFold(status, string(g.Status)) && !hasOutcome
	})
	found, out.NextCursor, err = PageOf(found, page, func(g *model.Guard) ListKey { return ListKey{g.Revision, g.ID} })
	if err != nil {
		return nil, err
	}
	for _, g := range found {
		out.Guards = append(out.Guards, encodeGuard(state, env, g, false))
	}
	return out, nil
}

// Cancel ends a running guard and keeps its write.
func (guards Guards) Cancel(ctx context.Context, req Request, id string) (*hoistv1.CancelGuardResponse, error) {
	g, receipt, err := guards.act(ctx, req, id, func(s model.Scope) fsm.Command { return fsm.EndGuard{Scope: s, ID: id, Cancel: true} })
	if err != nil {
		return nil, err
	}
	return &hoistv1.CancelGuardResponse{Guard: g, Receipt: receipt}, nil
}

// Measure runs the guard of an unverified write again. The receipt has the guard's ID, like that of the write.
func (guards Guards) Measure(ctx context.Context, req Request, id string) (*hoistv1.MeasureGuardResponse, error) {
	g, receipt, err := guards.act(ctx, req, id, func(s model.Scope) fsm.Command { return fsm.ResolveGuard{Scope: s, ID: id} })
	if err != nil {
		return nil, err
	}
	if !receipt.GetDryRun() {
		receipt.GuardId = id
	}
	return &hoistv1.MeasureGuardResponse{Guard: g, Receipt: receipt}, nil
}

// Accept keeps a write that has not passed, and ends the marks of its definitions.
func (guards Guards) Accept(ctx context.Context, req Request, id string) (*hoistv1.AcceptGuardResponse, error) {
	g, receipt, err := guards.act(ctx, req, id, func(s model.Scope) fsm.Command { return fsm.ResolveGuard{Scope: s, ID: id, Accept: true} })
	if err != nil {
		return nil, err
	}
	return &hoistv1.AcceptGuardResponse{Guard: g, Receipt: receipt}, nil
}

// act writes a command in the environment of a guard, and returns the guard afterwards. It is nil if a replayed request has outlived it.
func (guards Guards) act(
	ctx context.Context, req Request, id string, command func(model.Scope) fsm.Command,
) (*hoistv1.Guard, *hoistv1.Receipt, error) {
	receipt, err := guards.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		g, err := FindGuard(state, req.Caller, id)
		return command(req.Caller.Scope(g.GetEnvironment())), err
	}))
	state := guards.store.State()
	if env, g, ok := state.Guard(req.Caller.Tenant, id); ok && err == nil {
		return encodeGuard(state, env, g, true), receipt, nil
	}
	return nil, receipt, err
}
