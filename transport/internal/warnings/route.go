package warnings

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/routetarget"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/routekill"
)

// OfRoute names the variants without a target that get traffic of a route, or that a kill would serve, and the proxies that
// lack the target of a kill.
func OfRoute(env *fsm.Environment, route *model.Route) (warnings problem.List) {
	record, ok := env.Flag(route.Flag)
	if !ok {
		return nil
	}
	add := func(variant, message string) {
		command := fmt.Sprintf("hoist route set %s --flag %s --user %s --to %s,%s=TARGET",
			route.Key, route.Flag, route.User, routetarget.List(&route.RoutePlan), variant)
		warning := problem.New(problem.NoTarget, "%s", message).WithCommand("to add a target", command)
		if variant == "" {
			warning = warning.WithCommand("to choose one", "hoist flag set "+route.Flag+" --off VARIANT")
		}
		warnings = append(warnings, warning.About(model.ObjectRoute, route.Key))
	}
	applied := routekill.WithOffTarget(env, route)
	for _, variant := range slices.Sorted(maps.Keys(routetarget.Missing(&applied.RoutePlan, record.Flag(), env.Overrides(route.Flag)))) {
		add(variant, fmt.Sprintf("route %s has no target for variant %s of flag %s, and sends its traffic to %s",
			route.Key, variant, route.Flag, applied.Target(variant)))
	}
	if len(applied.Targets) > len(route.Targets) {
		off := applied.Targets[len(route.Targets)].Variant
		cause := fmt.Sprintf("route %s has no target for %s, the off variant of flag %s", route.Key, off, route.Flag)
		if off == "" {
			cause = fmt.Sprintf("flag %s of route %s has no off variant", route.Flag, route.Key)
		}
		add(off, cause+", so a kill or a disable sends all traffic to "+applied.Target(off))
	}
	return append(warnings, missingTargetWarnings(applied, routekill.OffVariant(env, route.Flag))...)
}

// missingTargetWarnings names the proxies that lack the target of the off variant, and what a kill does there.
func missingTargetWarnings(applied *model.Route, off string) (warnings problem.List) {
	for _, o := range applied.Outputs {
		target, ok := routetarget.ForKill(applied.Target(off), applied.Fallbacks, o.HasTarget)
		if target == applied.Target(off) {
			continue
		}
		result := "moves no traffic there"
		if ok {
			result = "sends its traffic to " + target
		}
		warning := problem.New(problem.NoTarget, "proxy %s of route %s lacks %s, the target of the off variant, so a kill or a disable %s",
			o.Name, applied.Key, applied.Target(off), result)
		warnings = append(warnings, warning.About(model.ObjectRoute, applied.Key).WithCommand(
			"add the target to the proxy, or choose another off variant", "hoist flag set "+applied.Flag+" --off VARIANT"))
	}
	return warnings
}

// routeWarnings returns the warnings of the route that a write has stored, or of the routes of a flag that it has turned off,
// or whose rollout it has started.
func (*Checker) routeWarnings(_ context.Context, w *Write) (warnings problem.List) {
	env, ok := w.readableEnvironment()
	if !ok || !w.Receipt.GetChanged() || w.Receipt.GetChangeId() != "" {
		return nil
	}
	for _, route := range env.Routes() {
		if w.Target.Object == model.ObjectRoute && w.Target.Key == route.Key && route.Revision == w.Receipt.GetRevision() ||
			w.IsUrgent && routekill.SplitRevision(env, route) >= w.revision() && routetarget.IsTurnedOff(env.Snapshot(), route.Flag) {
			warnings = append(warnings, OfRoute(env, route)...)
		} else if w.Launch != nil && slices.ContainsFunc(env.LiveRollouts(), func(r *model.Rollout) bool {
			return r.Flag == route.Flag && r.Created == w.revision()
		}) {
			warnings = append(
				warnings,
				missingTargetWarnings(routekill.WithOffTarget(env, route), routekill.OffVariant(env, route.Flag))...)
		}
	}
	return warnings.Limit(maxFlagWarnings, "%d more targets are missing")
}
