// Package restapi implements the REST routes under /api/v1. A handler decodes its call, passes it to package operations and encodes the
// result. Package rest adapts the routes to HTTP.
//
// The body types are released, and differ from protobuf JSON in names and units. A new route returns protobuf JSON through replyProto.
package restapi

import (
	"context"
	"slices"

	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// Routes returns all routes of a server. Large bodies reserve their size in memory.
func Routes(ops *operations.Operations, places *source.ServedEnvironments, memory *limit.Memory) []rest.Route {
	return reserveForBodies(memory, slices.Concat(itemRoutes(ops.Items, places), tenantAPI{ops.Tenants}.routes(),
		memberAPI{ops.Members}.routes(), environmentAPI{ops.Environments}.routes(), auditAPI{ops}.routes(),
		historyAPI{ops.History}.routes(), rolloutAPI{ops.Rollouts}.routes(), templateRoutes(ops.Templates),
		notificationAPI{ops.Notifications}.routes(), experimentAPI{ops.Experiments}.routes(), metricRoutes(ops.Experiments),
		splitAPI{ops.Items}.routes(), guardAPI{ops.Guards}.routes(), routeAPI{ops.Routes}.routes(), usageAPI{ops.Usage}.routes(),
		scheduleAPI{ops.Schedules}.routes(), deliveryAPI{ops.Delivery}.routes(), promotionAPI{ops.Changes}.routes(),
		changeAPI{ops.Changes}.routes(), []rest.Route{flagManifestRoute(), EventRoute(ops.Events), triggerAPI{ops.Triggers}.route()}))
}

// perJSONValue is the estimated bytes of memory per value, as limit.CountJSONValues counts.
const perJSONValue = 256

// reserveForBodies makes the routes reserve memory before they decode their bodies. A body of many small values takes tens of
// megabytes. Events are exempt, because few senders retry them.
func reserveForBodies(memory *limit.Memory, routes []rest.Route) []rest.Route {
	for i, route := range routes {
		if route.Pattern == "POST "+EventsPath {
			continue
		}
		routes[i].Serve = func(ctx context.Context, call *rest.Call) (*rest.Reply, error) {
			claim := memory.Claim()
			defer claim.Release()
			if err := claim.Need(perJSONValue * int64(limit.CountJSONValues(call.Body))); err != nil {
				return nil, operations.MemoryError(err)
			}
			return route.Serve(ctx, call)
		}
	}
	return routes
}
