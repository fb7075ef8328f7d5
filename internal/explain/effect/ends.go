package effect

import (
	"slices"

	"github.com/hoistflags/hoist/fsm"
)

// TakesFeatureAway reports whether some user gets the off variant because a scheduled request or promotion runs, and would otherwise get
// another result. A request that disables or kills a flag always counts, because the feature may yet be launched before it. So does a
// request whose effect is partial. A raise that was overtaken never runs, so it does not count.
func TakesFeatureAway(state *fsm.State, env *fsm.Environment, c *fsm.Change) bool {
	if c.OnlyReducesExposure(env) && c.PlansRaise(env) {
		return false
	}
	reduces := func(command fsm.Command) bool { return env.OnlyReducesExposure([]fsm.Command{command}) }
	if c.Oversized() || c.OnlyReducesExposure(env) || slices.ContainsFunc(c.Commands(), reduces) {
		return true
	}
	cancellation := Describe(state, fsm.EffectBetween(env, env), Options{Cancelled: c.ID})
	return !cancellation.Complete || slices.ContainsFunc(cancellation.Rows(), func(r Row) bool {
		off := ""
		if record, ok := env.Flag(r.Flag); ok {
			off = record.Flag().Off
		}
		return r.claim != nil && r.claim.endsOff(off)
	})
}

// GivesFeature reports whether a write at once moves some user of a flag to a variant other than the off variant.
func GivesFeature(write *fsm.WriteEffect, key string) bool {
	d := (&describer{write: write}).comparison().compareFlag(key, false)
	isFeature := func(r result) bool { return r.variant != "" && r != d.off }
	return slices.ContainsFunc(d.claims(), func(c *claim) bool {
		if c.before == nil || assignsAnew(*c.before, c.after) {
			return slices.ContainsFunc(c.after.ranges, func(r bucketRange) bool { return isFeature(r.result) })
		}
		return overlap(*c.before, c.after, func(was, is result) bool { return was.variant != is.variant && isFeature(is) }) > 0
	})
}

// endsOff reports whether some users of the claim may have had the off variant, or no result, and get another result.
func (c *claim) endsOff(off string) bool {
	isOff := func(r result) bool { return r == result{} || off != "" && r.variant == off }
	gains := func(before, after result) bool { return isOff(before) && !isOff(after) }
	switch {
	case c.before == nil:
		return slices.ContainsFunc(c.after.ranges, func(r bucketRange) bool { return !isOff(r.result) })
	case assignsAnew(*c.before, c.after):
		return overlap(*c.before, *c.before, func(r, _ result) bool { return isOff(r) }) > 0
	}
	return gains(c.before.keyless, c.after.keyless) || overlap(*c.before, c.after, gains) > 0
}
