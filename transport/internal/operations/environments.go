package operations

import (
	"context"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// Environments holds the operations on environments, their promotion order and their policies.
type Environments struct{ *writer }

// Create adds an environment at the end of the tenant's promotion order.
func (e Environments) Create(ctx context.Context, req Request, key, name string) (*hoistv1.Receipt, error) {
	return e.write(ctx, req, fixedCommand(fsm.CreateEnvironment{Tenant: req.Caller.Tenant, Environment: key, Name: name}))
}

// Delete removes an environment with everything in it.
func (e Environments) Delete(ctx context.Context, req Request, key string) (*hoistv1.Receipt, error) {
	return e.write(ctx, req, fixedCommand(fsm.DeleteEnvironment{Tenant: req.Caller.Tenant, Environment: key}))
}

// Order sets the promotion order.
func (e Environments) Order(ctx context.Context, req Request, keys []string) (*hoistv1.Receipt, error) {
	return e.write(ctx, req, fixedCommand(fsm.OrderEnvironments{Tenant: req.Caller.Tenant, Environments: keys}))
}

// SetPolicy updates the fields that are set in policy. With reset, the other fields get their defaults. If expected is not nil, the
// environment must have that policy.
func (e Environments) SetPolicy(ctx context.Context, req Request, scope model.Scope, policy model.Policy, reset bool,
	expected *hoistv1.EnvironmentPolicy) (*hoistv1.Receipt, error) {
	receipt, err := e.write(ctx, req, ifPolicy(fsm.SetPolicy{Scope: scope, Policy: policy, Reset: reset}, expected))
	if err == nil && policy.ApproverScopes != nil {
		terms := slices.Concat(slices.Collect(maps.Values(*policy.ApproverScopes))...)
		addWarnings(receipt, warnings.OfScope(e.store.State(), scope.Tenant, []string{scope.Environment}, terms)...)
	}
	return receipt, err
}

// EnvironmentAfter returns an environment as of the receipt's write. Environments have no history, so for a replayed write the result is
// nil if the environment has changed since.
func (r *Reader) EnvironmentAfter(scope model.Scope, receipt *hoistv1.Receipt) (*fsm.State, *fsm.Environment) {
	state := r.store.State()
	env, ok := state.Environment(scope.Tenant, scope.Environment)
	if !ok || receipt.GetReplayed() && !state.UnchangedSince(scope.Tenant, scope.Environment, receipt.GetRevision()) {
		return state, nil
	}
	return state, env
}

// EnvironmentsAfter is like EnvironmentAfter, for all environments that the caller's token covers.
func (r *Reader) EnvironmentsAfter(caller auth.Caller, receipt *hoistv1.Receipt) (*fsm.State, []*fsm.Environment) {
	state := r.store.State()
	if receipt.GetReplayed() && !state.UnchangedSince(caller.Tenant, "", receipt.GetRevision()) {
		return state, nil
	}
	return state, caller.Environments(state)
}
