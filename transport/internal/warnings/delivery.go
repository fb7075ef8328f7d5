package warnings

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/routetarget"
	"github.com/hoistflags/hoist/internal/admission/priority"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/routekill"
)

// This file names where a stop may not arrive. It reads only what this server already knows, so a kill waits for nothing.

// deliveryWarnings returns the Undelivered of a write that kills, disables, aborts or reduces something, or that repeats that.
func (checker *Checker) deliveryWarnings(w *Write) problem.List {
	target := w.Target
	env, ok := w.After.Environment(target.Tenant, target.Environment)
	if !ok || w.priority == nil || w.OpensRequest || w.Options.GetChangeId() != "" {
		return nil
	}
	isStop := func() bool { return w.priority() >= priority.Stopping }
	switch {
	case target.Object == model.ObjectFlag: // the priority of a definition costs more than the search, which rarely finds anything
		if warnings := Undelivered(checker.Clients, env, w.revision(), target.Key); len(warnings) > 0 && isStop() {
			return warnings
		}
	case (target.Object == model.ObjectRollout || w.Receipt.GetItems() > 0) && isStop():
		return Undelivered(checker.Clients, env, w.revision())
	}
	return nil
}

// Undelivered names the servers, edges and proxies that are known to be cut off or failing, and so may not apply the write of a
// revision. flags are those that the write names, even if it did not change them.
func Undelivered(directory *clients.Directory, env *fsm.Environment, revision uint64, flags ...string) problem.List {
	var servers, edges, proxies problem.List
	failing := directory.FailingServers()
	for _, name := range slices.Sorted(maps.Keys(failing)) {
		servers = append(servers, problem.New(problem.NotDelivered, "server %s %s, and may serve outdated flags", name, failing[name]).
			WithRemedy("an admin can check it with hoist cluster status"))
	}
	for _, c := range directory.LostEdges(model.Scope{Tenant: env.Tenant(), Environment: env.Key()}) {
		warning := problem.New(problem.NotDelivered, "%s %s, so its clients and proxies may not get this write", c.Name(), c.Reason)
		edges = append(edges, warning.WithRemedy("reconnect or restart the edge, or move its traffic elsewhere"))
	}
	for _, route := range routekill.AffectedRoutes(env, revision, flags) {
		proxies = append(proxies, proxyWarnings(env, route, revision)...)
	}
	return slices.Concat(servers, edges.Limit(maxFlagWarnings, "%d more edges are cut off"),
		proxies.Limit(maxFlagWarnings, "%d more proxies may not apply this write"))
}

// proxyWarnings names the proxies of a route that are failing, or that may lack the target to which a kill sends their traffic.
func proxyWarnings(env *fsm.Environment, route *model.Route, revision uint64) (warnings problem.List) {
	applied := routekill.WithOffTarget(env, route)
	offTarget, isOff := applied.Target(routekill.OffVariant(env, route.Flag)), routetarget.IsTurnedOff(env.Snapshot(), route.Flag)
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
		case routekill.SplitRevision(env, route) < revision && o.Revision < routekill.SplitRevision(env, route):
			warn("has not confirmed the current split")
		case isOff && !o.HasTarget[target] && !isInUse:
			warn("must now send all requests to %s, and hoist cannot tell whether the proxy has that target", target)
		}
	}
	return warnings
}
