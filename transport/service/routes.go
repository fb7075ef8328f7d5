package service

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/routekill"
	"github.com/hoistflags/hoist/transport/internal/warnings"
	"github.com/hoistflags/hoist/transport/wire"
)

// routeService implements hoist.v1.RouteService.
type routeService struct {
	handler
	ops operations.Routes
}

// Put creates or replaces a route.
func (s routeService) Put(ctx context.Context, r *hoistv1.PutRouteRequest) (*hoistv1.RouteReceipt, error) {
	req, scope, err := s.scopedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	plan := wire.DecodeRoute(r.GetRoute())
	receipt, err := s.ops.Put(ctx, req, scope, plan)
	return s.response(scope, plan.Key, receipt, err)
}

// Delete deletes a route, or the status of one of its outputs.
func (s routeService) Delete(ctx context.Context, r *hoistv1.DeleteRouteRequest) (*hoistv1.RouteReceipt, error) {
	req, scope, err := s.scopedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.Delete(ctx, req, scope, r.GetKey(), r.GetOutput())
	return s.response(scope, r.GetKey(), receipt, err)
}

// Get returns one route with the status of its proxies.
func (s routeService) Get(ctx context.Context, r *hoistv1.GetRouteRequest) (*hoistv1.GetRouteResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	route, err := operations.FindRoute(env, r.GetKey())
	if err != nil {
		return nil, err
	}
	return &hoistv1.GetRouteResponse{Route: encodeRouteStatus(env, route), Position: s.position(state)}, nil
}

// List returns the routes of an environment, sorted by key.
func (s routeService) List(ctx context.Context, r *hoistv1.ListRoutesRequest) (*hoistv1.ListRoutesResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	return &hoistv1.ListRoutesResponse{Routes: encodeRoutes(env, encodeRouteStatus), Position: s.position(state)}, nil
}

func encodeRoutes(env *fsm.Environment, encode func(*fsm.Environment, *model.Route) *hoistv1.Route) (out []*hoistv1.Route) {
	for _, route := range env.Routes() {
		out = append(out, encode(env, route))
	}
	return out
}

// encodeAppliedRoute returns a route as edges apply it, with a target for the off variant.
func encodeAppliedRoute(env *fsm.Environment, route *model.Route) *hoistv1.Route {
	return wire.EncodeRouteStatus(env, routekill.WithOffTarget(env, route))
}

// encodeRouteStatus returns a route with the targets that an operator has listed, its status and its warnings.
func encodeRouteStatus(env *fsm.Environment, route *model.Route) *hoistv1.Route {
	m := encodeAppliedRoute(env, route)
	m.Targets, m.Warnings = m.GetTargets()[:len(route.Targets)], warnings.OfRoute(env, route).Encode()
	return m
}

// Report records the status of an edge's proxies, and returns the routes of the environment.
func (s routeService) Report(ctx context.Context, r *hoistv1.ReportRoutesRequest) (*hoistv1.ReportRoutesResponse, error) {
	caller, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	var reports []fsm.RouteReport
	for _, m := range r.GetReports() {
		report, err := wire.DecodeRouteReport(m)
		if err != nil {
			return nil, err
		}
		reports = append(reports, report)
	}
	if err := s.ops.Report(ctx, caller, caller.Scope(r.GetEnvironment()), reports); err != nil {
		return nil, err
	}
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), nil)
	if err != nil {
		return nil, err
	}
	return &hoistv1.ReportRoutesResponse{Routes: encodeRoutes(env, encodeAppliedRoute), AcceptsTargets: true,
		Position: s.position(state)}, nil
}

// response returns the receipt with the route as of that write. It omits the proxy status, which changes independently and is returned only
// by reads.
func (s routeService) response(scope model.Scope, key string, receipt *hoistv1.Receipt, err error) (*hoistv1.RouteReceipt, error) {
	if err != nil {
		return nil, err
	}
	out := &hoistv1.RouteReceipt{Receipt: receipt}
	if env, r := s.ops.After(scope, key, receipt); r != nil {
		out.Route = wire.EncodeRoute(env, r)
	}
	return out, nil
}
