package coverage

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// CheckRevert compares the results of users after a merged revert with the present and the earlier ones. obstacle is set if a user may get
// a result that is neither. isLive reports whether a user may still get what the write changed for that user.
func CheckRevert(plan *verdict.RevertPlan) (obstacle string, isLive bool) {
	if len(plan.Flags) == 0 {
		return "", false
	}
	l, all := newLists(listLimits[0]), append([]*evaluator.Snapshot{plan.Reverted, plan.Written, plan.Present}, plan.Earlier...)
	common := l.WithCommonKeys(all)
	translators := make([]*exposure.Translator, len(all))
	for i, s := range all {
		translators[i] = l.Translator(s, common)
	}
	for _, key := range plan.Flags {
		results := make([]exposure.Diagram, len(all))
		for i, t := range translators {
			results[i] = t.TranslateFlag(key).Results
		}
		reverted, written, before := results[0], results[1], results[3]
		unknown := reverted
		for _, known := range results[2:] {
			unknown = l.Combine(exposure.Differing, unknown, known)
		}
		live := l.Combine(exposure.Differing, l.Combine(exposure.Agreeing, reverted, written), before)
		switch {
		case l.HasFailed:
			return "flag " + key + ": it is too complex to show that the revert is safe after its later edits", true
		case !l.IsEmpty(unknown):
			return "flag " + key + ": after its later edits, the revert would serve some users a result that they have neither now nor had " +
				"before the write", true
		}
		isLive = isLive || !l.IsEmpty(live)
	}
	return "", isLive
}
