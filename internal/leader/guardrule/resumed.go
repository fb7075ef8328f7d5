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

// replacesDoubtfulEdit reports whether a write has replaced a recent edit of an object that had no guard, or was failing and still live.
func replacesDoubtfulEdit(env *fsm.Environment, g *model.Guard, object string) bool {
	edits := editsSince(env, object, 0)
	at := slices.IndexFunc(edits, func(e edit) bool { return e.Revision < g.Revision })
	if at < 1 || edits[at].isCreation || edits[at-1].At-edits[at].At > longestRepairTime.Milliseconds() {
		return false
	}
	earlier, isGuarded := env.Guard(model.GuardID(edits[at].Revision))
	return isGuarded && earlier.FailingAndLive() || edits[at].isUnguardedRelease(env)
}
