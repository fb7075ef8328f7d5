package operations

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
	"github.com/hoistflags/hoist/internal/replay/routetarget"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file names where a stop may not arrive. It reads only what this server already knows, so a kill waits for nothing.

// deliveryWarnings returns the UndeliveredWarnings of a write that kills, disables, aborts or reduces something, or that repeats that.
func (wr *writer) deliveryWarnings(w *checkedWrite) problem.List {
	target, isStop, options := w.target, w.isStop, w.request.Options
	if w.builtFrom == nil && !w.builder.readsState { // a replay, whose caller has probably lost the first response
		if cmd, err := w.builder.build(w.after); err == nil {
			target, isStop = fsm.TargetOf(cmd), priority.Of(w.after, cmd) >= priority.Stopping
		}
	}
	env, ok := w.after.Environment(target.Tenant, target.Environment)
	if !ok || !isStop || goesIntoRequest(options) {
		return nil
	}
	switch {
	case target.Object == model.ObjectFlag:
		return UndeliveredWarnings(wr.directory, env, w.revision(), target.Key)
	case target.Object == model.ObjectRollout || w.receipt.GetItems() > 0:
		return UndeliveredWarnings(wr.directory, env, w.revision())
	}
	return nil
}

// UndeliveredWarnings names the servers, edges and proxies that are known to be cut off or failing, and so may not apply the write of a
// revision. flags are those that the write names, even if it did not change them.
func UndeliveredWarnings(directory *clients.Directory, env *fsm.Environment, revision uint64, flags ...string) problem.List {
	var servers, edges, proxies problem.List
	failing := directory.FailingServers()
	for _, name := range slices.Sorted(maps.Keys(failing)) {
		servers = append(servers, problem.New(problem.NotDelivered, "server %s %s, and may serve outdated flags", name, failing[name]).
			WithRemedy("check it with hoist cluster status"))
	}
	for _, c := range directory.LostEdges(model.Scope{Tenant: env.Tenant(), Environment: env.Key()}) {
		warning := problem.New(problem.NotDelivered, "%s %s, so its clients and proxies may not get this write", c.Name(), c.Reason)
		edges = append(edges, warning.WithRemedy("reconnect or restart the edge, or move its traffic elsewhere"))
	}
	for _, route := range affectedRoutes(env, revision, flags) {
		proxies = append(proxies, proxyWarnings(env, route, revision)...)
	}
	return slices.Concat(servers, edges.Limit(maxFlagWarnings, "%d more edges are cut off"),
		proxies.Limit(maxFlagWarnings, "%d more proxies may not apply this write"))
}

// affectedRoutes returns the routes of some flags, and those whose splits may have changed at or after a revision.
func affectedRoutes(env *fsm.Environment, revision uint64, flags []string) (routes []*model.Route) {
	for _, route := range env.Routes() {
		_, exists := env.Flag(route.Flag)
		if exists && (slices.Contains(flags, route.Flag) || splitRevision(env, route) >= revision) {
			routes = append(routes, route)
		}
	}
	return routes
}

func splitRevision(env *fsm.Environment, route *model.Route) uint64 {
	return max(route.Revision, env.Snapshot().ClosureRevision(route.Flag))
}

// proxyWarnings names the proxies of a route that are failing, or that may lack the target to which a kill sends their traffic.
func proxyWarnings(env *fsm.Environment, route *model.Route, revision uint64) (warnings problem.List) {
	applied := WithOffTarget(env, route)
	offTarget, isOff := applied.Target(offVariant(env, route.Flag)), routetarget.IsTurnedOff(env.Snapshot(), route.Flag)
	for _, o := range route.Outputs {
		warn := func(format string, args ...any) {
			warning := problem.New(problem.NotDelivered, "proxy %s of route %s %s", o.Name, route.Key, fmt.Sprintf(format, args...))
			warnings = append(warnings, warning.About(model.ObjectRoute, route.Key).
				WithCommand("check the proxy, and move its traffic by hand if necessary", "hoist route status "+route.Key))
		}
		target, exists := routetarget.ForKill(offTarget, applied.Fallbacks, o.HasTarget)
		isInUse := slices.ContainsFunc(o.Shares, func(s model.RouteShare) bool { return s.Target == target })
		switch {
		case isOff && !exists:
			warn("has neither %s nor a fallback target, so it keeps sending requests to the version that was turned off", offTarget)
		case o.Problem != "":
			warn("is failing, and may keep its earlier split: %s", o.Problem)
		case splitRevision(env, route) < revision && o.Revision < splitRevision(env, route):
			warn("has not confirmed the current split")
		case isOff && !o.HasTarget[target] && !isInUse:
			warn("must now send all requests to %s, and hoist cannot tell whether the proxy has that target", target)
		}
	}
	return warnings
}
