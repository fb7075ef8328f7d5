package restapi

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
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
		rest.On("POST "+guardPath+"/{id}/cancel", auth.Permission{Verb: fsm.EndGuard{Cancel: true}.Verb(), ByApply: true},
			guardAction(a.ops.Cancel)),
		rest.On("POST "+guardPath+"/{id}/measure", auth.Permission{Verb: fsm.ResolveGuard{}.Verb(), ByApply: true},
			guardAction(a.ops.Measure)),
		rest.On("POST "+guardPath+"/{id}/accept", auth.Permission{Verb: fsm.ResolveGuard{Accept: true}.Verb(), ByApply: true},
			guardAction(a.ops.Accept)),
	}
}

func (a guardAPI) list(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	page, err := requestedPage(r)
	if err != nil {
		return nil, err
	}
	return replyMessage(a.ops.List(r.State, r.Scope, r.HTTP.URL.Query().Get("status"), page))
}

func (a guardAPI) get(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	return replyMessage(operations.FindGuard(r.State, r.Caller, r.HTTP.PathValue("id")))
}

// guardAction returns the handler of a write that takes a guard's ID and a reason.
func guardAction[T interface {
	proto.Message
	GetReceipt() *hoistv1.Receipt
}](action func(context.Context, operations.Request, string) (T, error)) func(context.Context, *rest.Call) (*rest.Reply, error) {
	return func(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
		if err := r.OnlyReason(); err != nil {
			return nil, err
		}
		out, err := action(ctx, newRequest(r), r.HTTP.PathValue("id"))
		if err != nil {
			return nil, err
		}
		return replyProto(out, &rest.Reply{Receipt: out.GetReceipt()})
	}
}
