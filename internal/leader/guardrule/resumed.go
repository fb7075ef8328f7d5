package guardrule

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// The baseline of a resumed guard has measured an override, and not the definitions that a revert would restore. An operator may have
// created that override because those definitions were failing.

// longestRepairTime is for how long after a doubtful edit an overridden write may be its repair.
const longestRepairTime = 24 * time.Hour

// mayBeHiddenRepair reports whether the write of a resumed guard may be better than what it replaced, although a metric fails.
func mayBeHiddenRepair(env *fsm.Environment, g *model.Guard, m *model.GuardMetric) bool {
	isDoubtful := func(object string) bool { return replacesDoubtfulEdit(env, g, object) }
	return g.Resumed && (isEstablished(g, m) || slices.ContainsFunc(g.Objects, isDoubtful))
}

// replacesDoubtfulEdit reports whether the results that a write has replaced came from a recent edit that no guard has verified.
func replacesDoubtfulEdit(env *fsm.Environment, g *model.Guard, object string) bool {
	var writtenAt int64
	for _, e := range editsSince(env, object, 0) {
		switch earlier, isGuarded := env.Guard(model.GuardID(e.Revision)); {
		case e.Revision >= g.Revision:
			writtenAt = e.At
		case e.isCreation || writtenAt-e.At > longestRepairTime.Milliseconds():
			return false
		case e.isUnguardedRelease(env):
			return true
		case isGuarded && earlier.Status != model.GuardReverted && e.changesResults(env):
			return !earlier.Settled()
		}
	}
	return false
}
