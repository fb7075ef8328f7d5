package operations

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// Routes holds the operations on traffic routes.
type Routes struct{ *writer }

// Put creates or replaces a route.
func (routes Routes) Put(ctx context.Context, req Request, scope model.Scope, plan *model.RoutePlan) (*hoistv1.Receipt, error) {
	return routes.write(ctx, req, fixedCommand(fsm.PutRoute{Scope: scope, Plan: plan}))
}

// Delete deletes a route, or the status of one of its outputs if output is not empty.
func (routes Routes) Delete(ctx context.Context, req Request, scope model.Scope, key, output string) (*hoistv1.Receipt, error) {
	return routes.write(ctx, req, fixedCommand(fsm.DeleteRoute{Scope: scope, Key: key, Output: output}))
}

// Report records the status of an edge's proxies. It writes only if the status changed, so edges can call it often.
func (routes Routes) Report(ctx context.Context, caller auth.Caller, scope model.Scope, reports []fsm.RouteReport) error {
	if env, ok := routes.store.State().Environment(scope.Tenant, scope.Environment); ok {
		reports = env.ChangedReports(reports)
	}
	if len(reports) == 0 {
		return nil
	}
	_, err := routes.write(ctx, Request{Caller: caller}, fixedCommand(fsm.ReportRoutes{Scope: scope, Reports: reports}))
	return err
}

// After returns a route as of the receipt's write. It is nil after a dry run, while the write awaits approval, or if the route has changed
// since.
func (routes Routes) After(scope model.Scope, key string, receipt *hoistv1.Receipt) (*fsm.Environment, *model.Route) {
	if _, env := routes.writtenEnvironment(scope, receipt); env != nil {
		if r, ok := env.Route(key); ok && r.Revision == receipt.GetObjectRevision() {
			return env, r
		}
	}
	return nil, nil
}

// FindRoute returns a route, or an error that names the remedy.
func FindRoute(env *fsm.Environment, key string) (*model.Route, error) {
	r, ok := env.Route(key)
	if !ok {
		return nil, problem.WithAdvice(problem.Lookup(model.ObjectRoute, key, &model.Error{Kind: model.KindNotFound, Op: "find route",
			Detail: "environment " + env.Key() + " has no such route"}), "`hoist route list` lists them")
	}
	return r, nil
}
