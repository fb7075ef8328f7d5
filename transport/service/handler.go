package service

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/source"
)

// handler is the base of the Connect services. It identifies the caller of a call and prepares its read or write.
type handler struct {
	reader *operations.Reader
	auth   *auth.Authenticator
	store  *fsm.Store
}

// callerFrom returns the caller of a Connect call.
func (h handler) callerFrom(ctx context.Context) (auth.Caller, error) { return h.auth.CallerFrom(ctx) }

// position returns the position of the state that a response was built from.
func (h handler) position(state *fsm.State) *hoistv1.Position { return h.reader.Position(state) }

// beginRead returns the caller once this server meets the consistency that opts requests.
func (h handler) beginRead(ctx context.Context, opts *hoistv1.ReadOptions) (auth.Caller, error) {
	caller, err := h.callerFrom(ctx)
	if err != nil {
		return caller, err
	}
	return caller, h.reader.Await(ctx, opts)
}

// readEnvironment waits for the requested consistency and returns the state and the named environment. It checks no permission, because the
// interceptor has already authorized the call for that environment (see auth.Procedures).
func (h handler) readEnvironment(ctx context.Context, name string, opts *hoistv1.ReadOptions) (*fsm.State, *fsm.Environment, error) {
	caller, err := h.beginRead(ctx, opts)
	if err != nil {
		return nil, nil, err
	}
	state := h.store.State()
	env, err := source.FindEnvironment(state, caller.Scope(name))
	return state, env, err
}

// request returns the request of a write.
func (h handler) request(ctx context.Context, r WriteRequest) (operations.Request, error) {
	caller, err := h.callerFrom(ctx)
	if err != nil {
		return operations.Request{}, err
	}
	if c, ok := ctx.Value(auth.Call{}).(*auth.Call); ok {
		return operations.NewMessageRequest(caller, c.Procedure, r)
	}
	call, _ := connect.CallInfoForHandlerContext(ctx) // present, since callerFrom succeeded
	return operations.NewMessageRequest(caller, call.Spec().Procedure, r)
}

// scopedWrite is a write request that specifies an environment.
type scopedWrite interface {
	WriteRequest
	GetEnvironment() string
}

// scopedRequest returns the request of a write, and the scope of its environment.
func (h handler) scopedRequest(ctx context.Context, r scopedWrite) (operations.Request, model.Scope, error) {
	req, err := h.request(ctx, r)
	return req, req.Caller.Scope(r.GetEnvironment()), err
}

// callWrite calls an operation that takes the message of its Connect procedure.
func callWrite[M WriteRequest, R any](
	ctx context.Context, s handler, r M, operation func(context.Context, operations.Request, M) (*R, error),
) (*R, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	return operation(ctx, req, r)
}

// watchHeartbeat is the interval at which an idle watch repeats its last message.
const watchHeartbeat = 15 * time.Second

// watchState serves the stream of one object, such as a rollout. It calls update at the start, after each change of the state, and at each
// heartbeat, until update fails or reports that the object has ended.
func (h handler) watchState(
	ctx context.Context, streams *limit.Streams, kind string,
	update func(ctx context.Context, caller auth.Caller, heartbeat bool) (ended bool, err error),
) error {
	caller, err := h.callerFrom(ctx)
	if err != nil {
		return err
	}
	leave, err := streams.Open(kind, false)
	if err != nil {
		return err
	}
	defer leave()
	ctx, cancel := streams.Bound(ctx)
	defer cancel()
	ticker := time.NewTicker(watchHeartbeat)
	defer ticker.Stop()
	for heartbeat := false; ; {
		changed := h.store.Changed() // subscribe before update reads the state, so that no change is missed
		if ended, err := update(ctx, caller, heartbeat); ended || err != nil {
			return err
		}
		select {
		case <-changed:
			heartbeat = false
		case <-ticker.C:
			heartbeat = true
		case <-ctx.Done():
		}
		if ctx.Err() != nil { // select may have chosen another ready case
			if streams.Planned(ctx) {
				return nil
			}
			return ctx.Err()
		}
	}
}
