// Package routekill finds the routes that a kill or a disable affects, and the targets to which it sends their traffic.
package routekill

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/routetarget"
)

// A kill or a disable cannot be rejected, so it needs a target even if the route lists none for the off variant, or a proxy lacks that
// target. An edge cannot choose one, because a killed flag reaches it without its default, so the server chooses in advance.

// WithOffTarget returns the route that proxies apply: a copy with its fallback targets. If the off variant has no target, the copy has one
// more target at the end.
func WithOffTarget(env *fsm.Environment, route *model.Route) *model.Route {
	if _, ok := env.Flag(route.Flag); !ok {
		return route
	}
	off, completed := OffVariant(env, route.Flag), *route
	history := readReleases(env, route, off)
	if !routetarget.Has(&route.RoutePlan, off) {
		completed.Targets = append(slices.Clip(route.Targets), model.RouteTarget{Variant: off, Target: history.offTarget(route)})
	}
	completed.Fallbacks = slices.DeleteFunc(history.fallbacks(), func(target string) bool { return target == completed.Target(off) })
	return &completed
}

// OffVariant returns the variant that a kill of an existing flag serves.
func OffVariant(env *fsm.Environment, key string) string {
	record, _ := env.Flag(key)
	return model.Effective(record.Flag(), env.Overrides(key)).Off
}

// releaseHistory describes the versions of a service that a route has served, by their targets.
type releaseHistory struct {
	stable      []string // the targets that have been the stable version and were not withdrawn, oldest first
	candidates  []string // the targets that were tried since the current version became stable, and have not replaced it
	suspect     []string // the earlier stable versions that were, or may have been, replaced while they were stopped
	stableSince uint64   // the revision at which the current version became stable
	servedOff   bool     // the default has served the off variant since the route was written
}

// readReleases derives the history from the defaults that a flag has served until its kill.
func readReleases(env *fsm.Environment, route *model.Route, off string) (h releaseHistory) {
	killedAt, versions := killRevision(env.Overrides(route.Flag)), env.History(model.ObjectFlag, route.Flag)
	record, _ := env.Flag(route.Flag)
	wasDisabled, isTruncated := false, len(versions) > 0 && versions[len(versions)-1].Revision > record.Created
	for i, version := range slices.Backward(versions) { // oldest first
		f, err := evaluator.FlagOf(version.Record)
		switch {
		case err != nil: // a deletion, before which the key belonged to another flag
			h = releaseHistory{}
		case f.Enabled && f.Default != nil && (killedAt == 0 || version.Revision <= killedAt):
			weights := routetarget.Weights(f.Default)
			h.servedOff = h.servedOff || weights[off] > 0 && (i == 0 || versions[i-1].Revision > route.Revision)
			overrides, isKnown := env.OverridesAt(route.Flag, version.Revision-1)
			wasAlone := !h.hadCandidate(env, route.Flag, version.Revision)
			wasStopped := wasAlone && (wasDisabled || model.Killed(overrides))
			// An evicted history hides a kill, or the versions before the one that seems to be the first.
			if len(h.stable) > 0 && (wasAlone && !isKnown || wasStopped) && (len(h.stable) > 1 || isTruncated) {
				h.suspect = append(h.suspect, h.stable[len(h.stable)-1])
			}
			h.addDefault(servedTargets(route, weights), version.Revision, wasStopped)
			h.suspect = slices.DeleteFunc(h.suspect, h.isCurrent)
		}
		wasDisabled = err == nil && !f.Enabled
	}
	for _, variant := range h.releasedVariants(env, route) {
		if routetarget.Has(&route.RoutePlan, variant) && !h.isCurrent(route.Target(variant)) {
			h.candidates = append(h.candidates, route.Target(variant))
		}
	}
	return h
}

// servedTargets returns the targets that get requests, the largest first.
func servedTargets(route *model.Route, weights map[string]model.Percent) (served []string) {
	byWeight := func(a, b model.RouteTarget) int { return cmp.Compare(weights[b.Variant], weights[a.Variant]) }
	for _, t := range slices.SortedStableFunc(slices.Values(route.Targets), byWeight) {
		if weights[t.Variant] > 0 {
			served = append(served, t.Target)
		}
	}
	return served
}

// addDefault records the next default of the flag. Its stable version is its oldest one, or else its largest. A version is withdrawn if
// the default returns to an older one, or if it is replaced while a kill or a disable has stopped it.
func (h *releaseHistory) addDefault(served []string, revision uint64, wasStopped bool) {
	if at := slices.IndexFunc(h.stable, func(target string) bool { return slices.Contains(served, target) }); at >= 0 {
		h.stable, h.candidates = h.stable[:at+1], slices.Concat(h.candidates, h.stable[at+1:], served)
	} else if len(served) > 0 {
		if wasStopped && len(h.stable) > 1 { // the first version had no fallback, so nothing has stopped it
			h.stable = h.stable[:len(h.stable)-1]
		}
		h.stable, h.candidates, h.stableSince = append(h.stable, served[0]), served, revision
	}
	h.candidates = slices.DeleteFunc(h.candidates, h.isCurrent)
}

// hadCandidate reports whether a release has begun on top of the current version before a revision. A kill then stopped that release.
func (h *releaseHistory) hadCandidate(env *fsm.Environment, flag string, revision uint64) bool {
	return len(h.candidates) > 0 || slices.ContainsFunc(env.Rollouts(), func(r *model.Rollout) bool {
		return r.Flag == flag && h.stableSince <= r.Created && r.Created < revision
	})
}

func (h *releaseHistory) isCurrent(target string) bool {
	return len(h.stable) > 0 && h.stable[len(h.stable)-1] == target
}

// releasedVariants returns the variants of the schedules and experiments that control the flag's default, and the candidate of its last
// rollout if that did not replace the current version.
func (h *releaseHistory) releasedVariants(env *fsm.Environment, route *model.Route) (variants []string) {
	rollouts := env.Rollouts() // newest first
	if at := slices.IndexFunc(rollouts, func(r *model.Rollout) bool { return r.Flag == route.Flag }); at >= 0 &&
		h.isCurrent(route.Target(rollouts[at].Stable)) {
		variants = append(variants, rollouts[at].Candidate)
	}
	for _, x := range env.Overrides(route.Flag) {
		switch {
		case x.Controls != model.TargetDefault:
		case x.Schedule != nil && x.ScheduleStatus() != "ended":
			variants = append(variants, x.Schedule.Variant)
		case x.Effect != nil:
			variants = append(variants, model.ServedBy(x.Effect.Serve)...)
		}
	}
	for _, x := range env.Experiments() {
		if x.Flag == route.Flag && x.State == model.ExperimentPaused { // its override serves only the control
			for _, arm := range x.Arms {
				variants = append(variants, arm.Variant)
			}
		}
	}
	return variants
}

// fallbacks returns the targets to which a kill may send traffic, newest first. Without a candidate, the current version is the one that
// is killed.
func (h *releaseHistory) fallbacks() (targets []string) {
	for _, target := range slices.Backward(h.stable) {
		if !slices.Contains(h.candidates, target) && !slices.Contains(h.suspect, target) &&
			(len(h.candidates) > 0 || !h.isCurrent(target)) {
			targets = append(targets, target)
		}
	}
	return targets
}

// offTarget returns the target for an off variant that has none: the stable version during a release, and otherwise the oldest version.
func (h *releaseHistory) offTarget(route *model.Route) string {
	switch {
	case h.servedOff || len(h.stable) == 0: // the first target has stood in for the off variant, and keeps its users
		return route.Targets[0].Target
	case len(h.candidates) > 0:
		return h.stable[len(h.stable)-1]
	}
	return h.stable[0]
}

// killRevision returns the revision of a flag's kill, or 0.
func killRevision(overrides []model.Override) uint64 {
	if at := slices.IndexFunc(overrides, func(x model.Override) bool { return x.Owner == model.OwnerKill }); at >= 0 {
		return overrides[at].Revision
	}
	return 0
}

// AffectedRoutes returns the routes of some flags, and those whose splits may have changed at or after a revision.
func AffectedRoutes(env *fsm.Environment, revision uint64, flags []string) (routes []*model.Route) {
	for _, route := range env.Routes() {
		_, exists := env.Flag(route.Flag)
		if exists && (slices.Contains(flags, route.Flag) || SplitRevision(env, route) >= revision) {
			routes = append(routes, route)
		}
	}
	return routes
}

// SplitRevision returns the last revision at which the split of a route may have changed.
func SplitRevision(env *fsm.Environment, route *model.Route) uint64 {
	return max(route.Revision, env.Snapshot().ClosureRevision(route.Flag))
}
