package restapi

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

const guardPath = "/api/v1/guards"

// guardAPI serves guards.
type guardAPI struct{ ops operations.Guards }

func (a guardAPI) routes() []rest.Route {
	return []rest.Route{
		rest.On("GET "+guardPath, auth.Permission{Verb: fsm.VerbReadConfig}, a.list),
		rest.On("GET "+guardPath+"/{id}", auth.Permission{Verb: fsm.VerbReadConfig, ByApply: true}, a.get),
		rest.On("POST "+guardPath+"/{id}/cancel", auth.Permission{Verb: fsm.EndGuard{Cancel: true}.Verb(), ByApply: true}, a.cancel),
	}
}

func (a guardAPI) list(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	return replyMessage(a.ops.List(r.State, r.Scope, r.HTTP.URL.Query().Get("status")))
}

func (a guardAPI) get(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	return replyMessage(operations.FindGuard(r.State, r.Caller, r.HTTP.PathValue("id")))
}

func (a guardAPI) cancel(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	if err := r.OnlyReason(); err != nil {
		return nil, err
	}
	out, err := a.ops.Cancel(ctx, newRequest(r), r.HTTP.PathValue("id"))
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{Receipt: out.GetReceipt()})
}
