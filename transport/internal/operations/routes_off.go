package operations

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/routetarget"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// A kill or a disable cannot be rejected, so it needs a target even if the route lists none for the off variant. The first target may be
// the candidate. An edge cannot choose better, because a killed flag reaches it without its default, so the server chooses in advance.

// WithOffTarget returns the route that proxies apply. If the off variant has no target, it is a copy with one more target at the end.
func WithOffTarget(env *fsm.Environment, route *model.Route) *model.Route {
	record, ok := env.Flag(route.Flag)
	if !ok {
		return route
	}
	off := model.Effective(record.Flag(), env.Overrides(route.Flag)).Off
	if routetarget.Has(&route.RoutePlan, off) {
		return route
	}
	completed := *route
	completed.Targets = append(slices.Clip(route.Targets), model.RouteTarget{Variant: off, Target: stableTarget(env, route, off)})
	return &completed
}

// stableTarget returns the target of the oldest version that the flag has served, or else the first target. While a release is unfinished,
// only the versions of the flag's default count, because the older ones may be retired.
func stableTarget(env *fsm.Environment, route *model.Route, off string) string {
	var served []map[string]model.Percent // by the default of each enabled version of the flag, newest first
	killedAt, isSinceEdit := killRevision(env.Overrides(route.Flag)), true
	for _, version := range env.History(model.ObjectFlag, route.Flag) {
		f, err := evaluator.FlagOf(version.Record)
		if err != nil { // a deletion, before which the key belonged to another flag
			break
		}
		if f.Enabled && f.Default != nil && (killedAt == 0 || version.Revision <= killedAt) {
			served = append(served, routetarget.Weights(f.Default))
			if isSinceEdit && served[len(served)-1][off] > 0 { // the first target has stood in for the off variant, and keeps its users
				return route.Targets[0].Target
			}
		}
		isSinceEdit = isSinceEdit && version.Revision > route.Revision
	}
	isUnfinished := len(served) > 0 && (len(served[0]) > 1 || hasUnfinishedRelease(env, route.Flag))
	for _, weights := range slices.Backward(served) {
		for _, t := range route.Targets {
			if weights[t.Variant] > 0 && (!isUnfinished || served[0][t.Variant] > 0) {
				return t.Target
			}
		}
	}
	return route.Targets[0].Target
}

// killRevision returns the revision of a flag's kill, or 0.
func killRevision(overrides []model.Override) uint64 {
	if at := slices.IndexFunc(overrides, func(x model.Override) bool { return x.Owner == model.OwnerKill }); at >= 0 {
		return overrides[at].Revision
	}
	return 0
}

// hasUnfinishedRelease reports whether something controls a flag's default, or the flag's last rollout did not complete.
func hasUnfinishedRelease(env *fsm.Environment, key string) bool {
	rollouts := env.Rollouts() // newest first
	last := slices.IndexFunc(rollouts, func(r *model.Rollout) bool { return r.Flag == key })
	return last >= 0 && rollouts[last].Phase != model.PhaseCompleted ||
		slices.ContainsFunc(env.Overrides(key), func(x model.Override) bool { return x.Seat == model.TargetDefault })
}

// RouteWarnings names the variants without a target that get traffic of a route, or that a kill would serve.
func RouteWarnings(env *fsm.Environment, route *model.Route) (warnings problem.List) {
	record, ok := env.Flag(route.Flag)
	if !ok {
		return nil
	}
	add := func(variant, message string) {
		command := fmt.Sprintf("hoist route create %s --flag %s --user %s --to %s,%s=TARGET",
			route.Key, route.Flag, route.User, routetarget.List(&route.RoutePlan), variant)
		warning := problem.New(problem.NoTarget, "%s", message).WithCommand("to add a target", command)
		if variant == "" {
			warning = warning.WithCommand("to choose one", "hoist flag set "+route.Flag+" --off VARIANT")
		}
		warnings = append(warnings, warning.About(model.ObjectRoute, route.Key))
	}
	applied := WithOffTarget(env, route)
	for _, variant := range slices.Sorted(maps.Keys(routetarget.Missing(&applied.RoutePlan, record.Flag(), env.Overrides(route.Flag)))) {
		add(variant, fmt.Sprintf("route %s has no target for variant %s of flag %s, and sends its traffic to %s",
			route.Key, variant, route.Flag, applied.Target(variant)))
	}
	if applied != route {
		off := applied.Targets[len(route.Targets)].Variant
		cause := fmt.Sprintf("route %s has no target for %s, the off variant of flag %s", route.Key, off, route.Flag)
		if off == "" {
			cause = fmt.Sprintf("flag %s of route %s has no off variant", route.Flag, route.Key)
		}
		add(off, cause+", so a kill or a disable sends all traffic to "+applied.Target(off))
	}
	return warnings
}

// routeWarnings returns the warnings of the route that a write has stored, or of the routes of the flag that it has stopped.
func (*writer) routeWarnings(_ context.Context, w *checkedWrite) (warnings problem.List) {
	env, ok := w.readableEnvironment()
	if !ok || !w.receipt.GetChanged() || w.receipt.GetChangeId() != "" {
		return nil
	}
	for _, route := range env.Routes() {
		if w.target.Object == model.ObjectRoute && w.target.Key == route.Key && route.Revision == w.receipt.GetRevision() ||
			w.target.Object == model.ObjectFlag && w.target.Key == route.Flag && w.isUrgent {
			warnings = append(warnings, RouteWarnings(env, route)...)
		}
	}
	return warnings.Limit(maxFlagWarnings, "%d more variants have no target")
}
