package coverage

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// CheckRevert compares the results of users after a merged revert with the present and the earlier ones. obstacle is set if a user may get
// a result that is neither. isLive reports whether a user may still get what the write changed for that user.
func CheckRevert(plan *verdict.RevertPlan) (obstacle string, isLive bool) {
	if len(plan.Flags) == 0 {
		return "", false
	}
	l, all := newLists(listLimits[0]), append([]*evaluator.Snapshot{plan.Reverted, plan.Written, plan.Present}, plan.Earlier...)
	common := l.withCommonKeys(all)
	translators := make([]*translator, len(all))
	for i, s := range all {
		translators[i] = newTranslator(l, s, common)
	}
	for _, key := range plan.Flags {
		results := make([]diagram, len(all))
		for i, t := range translators {
			results[i] = t.translateFlag(key).results
		}
		reverted, written, before := results[0], results[1], results[3]
		unknown := reverted
		for _, known := range results[2:] {
			unknown = l.combine(differing, unknown, known)
		}
		live := l.combine(differing, l.combine(agreeing, reverted, written), before)
		switch {
		case l.hasFailed:
			return "flag " + key + ": it is too complex to show that the revert is safe after its later edits", true
		case !l.isEmpty(unknown):
			return "flag " + key + ": after its later edits, the revert would serve some users a result that they have neither now nor had " +
				"before the write", true
		}
		isLive = isLive || !l.isEmpty(live)
	}
	return "", isLive
}

// withCommonKeys returns a snapshot whose long segments list only the keys that all versions of them have. As the other side of each
// version, it leaves exactly the edited keys to be compared.
func (l *lists) withCommonKeys(all []*evaluator.Snapshot) *evaluator.Snapshot {
	changes := evaluator.Changes{Revision: all[0].Revision() + 1}
	for _, first := range all[0].Segments() {
		var versions []*evaluator.CompiledSegment
		for _, s := range all {
			if own, _, ok := s.Segment(first.Key()); ok && !slices.Contains(versions, own) {
				versions = append(versions, own)
			}
		}
		if len(versions) == 1 {
			continue
		}
		common := *l.decode(first)
		for _, other := range versions[1:] {
			common.Include = intersect(common.Include, l.decode(other).Include)
			common.Exclude = intersect(common.Exclude, l.decode(other).Exclude)
		}
		compiled, err := evaluator.CompileSegment(&common)
		if err != nil {
			l.hasFailed = true
			continue
		}
		changes.Segments = append(changes.Segments, compiled)
	}
	return all[0].With(changes)
}

// intersect returns the keys that two sorted lists share.
func intersect(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(key string) bool {
		_, found := slices.BinarySearch(b, key)
		return !found
	})
}
