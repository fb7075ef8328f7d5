package restapi

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

const usagePath = "/api/v1/usage"

// usageAPI serves evaluation counts.
type usageAPI struct{ ops operations.Usage }

func (a usageAPI) routes() []rest.Route {
	read := auth.Permission{Verb: fsm.VerbReadConfig}
	return []rest.Route{
		rest.On("GET "+usagePath, read, a.list),
		rest.On("GET "+usagePath+"/{key}", read, a.get),
	}
}

func (a usageAPI) list(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	env, err := source.FindEnvironment(r.State, r.Scope)
	if err != nil {
		return nil, err
	}
	query := r.HTTP.URL.Query()
	out, err := a.ops.List(ctx, r.State, env, &hoistv1.ListUsageRequest{
		Window:  query.Get("window"),
		Keys:    query["flag"],
		Include: query["include"],
	})
	if err == nil {
		out.Flags, out.NextCursor, err = selectPage(r, out.GetFlags(), byID((*hoistv1.FlagUsage).GetKey))
	}
	return replyMessage(out, err)
}

func (a usageAPI) get(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	env, err := source.FindEnvironment(r.State, r.Scope)
	if err != nil {
		return nil, err
	}
	query := r.HTTP.URL.Query()
	return replyMessage(
		a.ops.Get(ctx, r.State, env, &hoistv1.GetUsageRequest{Key: r.Key, Window: query.Get("window"), Step: query.Get("step")}))
}
