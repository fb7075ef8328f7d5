package operations

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/usage"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/source"
)

// Reader gives operations read access. Each operation loads the state once and uses only that state, so that a response never mixes two
// revisions.
type Reader struct {
	store  *fsm.Store
	source source.Source
	auth   *auth.Authenticator
	usage  *usage.Store
	memory *limit.Memory
}

// Await blocks until this server meets the consistency that opts requests, or returns an error with its position.
func (r *Reader) Await(ctx context.Context, opts *hoistv1.ReadOptions) error {
	return source.Await(ctx, r.source, model.Scope{}, opts)
}

// Position returns the position of state. Pass the state that the response was built from, not a later one.
func (r *Reader) Position(state *fsm.State) *hoistv1.Position {
	return &hoistv1.Position{Epoch: state.Epoch(), Revision: state.Index(), AgeMs: r.source.Age(model.Scope{}).Milliseconds()}
}

// FindReadableEnvironment returns an environment that the interceptor has not authorized. It checks the permission first, so that an error
// does not reveal whether the environment exists.
func FindReadableEnvironment(state *fsm.State, caller auth.Caller, key string) (*fsm.Environment, error) {
	if err := caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, key); err != nil {
		return nil, err
	}
	return source.FindEnvironment(state, caller.Scope(key))
}

// writtenEnvironment returns the current state of the environment that a write has changed. The environment is nil after a dry run, while
// the write awaits approval, or if it was deleted since.
func (r *Reader) writtenEnvironment(scope model.Scope, receipt *hoistv1.Receipt) (*fsm.State, *fsm.Environment) {
	state := r.store.State()
	env, ok := state.Environment(scope.Tenant, scope.Environment)
	if !ok || receipt.GetDryRun() || receipt.GetChangeId() != "" {
		return state, nil
	}
	return state, env
}
