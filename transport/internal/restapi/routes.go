package restapi

import (
	"context"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/routekill"
	"github.com/hoistflags/hoist/transport/rest"
)

// routePath is the REST path of traffic routes.

const routePath = "/api/v1/routes"

// routeAPI serves traffic routes.
type routeAPI struct{ ops operations.Routes }

func (a routeAPI) routes() []rest.Route {
	routes := resource[model.RoutePlan, routeBody]{
		path: routePath, putVerb: fsm.PutRoute{}.Verb(), deleteVerb: fsm.DeleteRoute{}.Verb(),
		key: func(p *model.RoutePlan) *string { return &p.Key },
		list: func(r *rest.Call, env *fsm.Environment) (rest.List[routeBody], error) {
			return listPage(r, env.Routes(), func(route *model.Route) operations.ListKey { return operations.ListKey{ID: route.Key} },
				func(route *model.Route) (routeBody, error) { return routeStatusOf(env, route, nil), nil })
		},
		get: func(r *rest.Call, env *fsm.Environment, at *rest.Position) (*rest.Reply, error) {
			route, err := operations.FindRoute(env, r.Key)
			if err != nil {
				return nil, err
			}
			return &rest.Reply{Value: routeStatusOf(env, route, at), Revision: route.Revision, Volatile: true}, nil
		},
		put: func(ctx context.Context, req operations.Request, scope model.Scope, plan *model.RoutePlan) (*rest.Reply, error) {
			receipt, err := a.ops.Put(ctx, req, scope, plan)
			return a.replyRoute(scope, plan.Key, receipt, err)
		},
		remove: func(ctx context.Context, req operations.Request, r *rest.Call) (*hoistv1.Receipt, error) {
			return a.ops.Delete(ctx, req, r.Scope, r.Key, "")
		},
	}
	return append(routes.routes(), routes.createRoute(),
		rest.On("DELETE "+routePath+"/{key}/outputs/{output}", auth.Permission{Verb: routes.deleteVerb}, a.deleteOutput))
}

// routeBody is a traffic route.
type routeBody struct {
	model.RoutePlan
	Environment    string    `json:"environment"`
	UpdatedBy      actorBody `json:"updatedBy"`
	UpdatedAt      string    `json:"updatedAt"`
	ObjectRevision uint64    `json:"objectRevision"` // Revision of the last edit.
	// Percentage of traffic that the proxies should send to each backend. It is derived from what the flag serves.
	Wanted []model.RouteShare `json:"wanted,omitempty"`
	// Revision at which the traffic split in `wanted` last changed.
	WantedSince uint64 `json:"wantedSince,omitempty"`
	// The backend that should get the requests without a user.
	AnonymousTarget string `json:"anonymousTarget,omitempty"`
	// Why hoist cannot derive a traffic split from the flag.
	Problem string `json:"problem,omitempty"`
	// The status that each proxy last reported.
	Outputs        []routeOutput `json:"outputs,omitempty"`
	*rest.Position               // nil in a list
}

// routeOutput is the status that one proxy reported.
type routeOutput struct {
	Name string `json:"name"`
	Kind string `json:"kind"`
	// Percentage of traffic for each backend, as read back from the proxy.
	Applied []model.RouteShare `json:"applied"`
	// Revision whose traffic split is in effect in the proxy.
	Revision uint64 `json:"appliedRevision"`
	// Why the proxy has not applied the traffic split in the route's field `wanted`.
	Problem string `json:"problem,omitempty"`
	// Describes which requests the proxy sends to a different backend than the flag specifies.
	Note string `json:"note,omitempty"`
	// How the proxy assigns requests. With `people`, each user gets the same variant as in the SDKs. With `sessions`, each session keeps a
	// randomly assigned variant. With `share`, only the percentages match the flag. The field is absent if this is unknown.
	Keeps      string `json:"keeps,omitempty"`
	ReportedAt string `json:"reportedAt"`
}

// routeBodyOf returns the definition of a route, without its status.
func routeBodyOf(env *fsm.Environment, r *model.Route, at *rest.Position) routeBody {
	return routeBody{
		RoutePlan:      r.RoutePlan,
		Environment:    env.Key(),
		UpdatedBy:      actorBodyOf(r.UpdatedBy),
		UpdatedAt:      operations.TimeText(r.UpdatedAt),
		ObjectRevision: r.Revision,
		Position:       at,
	}
}

// routeStatusOf returns a route with its desired split and the status of its proxies.
func routeStatusOf(env *fsm.Environment, r *model.Route, at *rest.Position) routeBody {
	out := routeBodyOf(env, r, at)
	split, since, err := routekill.WithOffTarget(env, r).DesiredSplit(env.Snapshot())
	if err != nil {
		out.Problem = err.Error()
	} else {
		out.Wanted, out.WantedSince, out.AnonymousTarget = split.Shares(), since, split.Nobody
	}
	for i := range r.Outputs {
		o := &r.Outputs[i]
		out.Outputs = append(out.Outputs, routeOutput{
			Name:       o.Name,
			Kind:       o.Kind,
			Applied:    append([]model.RouteShare{}, o.Shares...),
			Revision:   o.Revision,
			Problem:    o.Lacks(out.WantedSince),
			Note:       o.Note,
			Keeps:      o.Stickiness,
			ReportedAt: time.UnixMilli(o.At).UTC().Format(time.RFC3339),
		})
	}
	return out
}

// deleteOutput deletes the status that one proxy reported.
func (a routeAPI) deleteOutput(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	if err := r.OnlyReason(); err != nil {
		return nil, err
	}
	receipt, err := a.ops.Delete(ctx, newRequest(r), r.Scope, r.Key, r.HTTP.PathValue("output"))
	return a.replyRoute(r.Scope, r.Key, receipt, err)
}

// replyRoute returns the route as of the receipt's write, or only the position if the route has changed since.
func (a routeAPI) replyRoute(scope model.Scope, key string, receipt *hoistv1.Receipt, err error) (*rest.Reply, error) {
	if err != nil {
		return nil, err
	}
	out := receiptOnly(receipt)
	if env, route := a.ops.After(scope, key, receipt); route != nil {
		out.Value = routeBodyOf(env, route, new(receiptPosition(receipt)))
	}
	return out, nil
}
