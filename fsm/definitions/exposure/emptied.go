package exposure

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// ListedDefinitions also knows which segments include no key.
type ListedDefinitions interface {
	Definitions
	ListsKeys(segment string) bool
}

// Emptied returns the variants that a write has taken from their last user. It finds the writes that [Taken] misses because they only
// remove the keys of segments. It returns none for a flag that is too complex for the diagrams.
func Emptied(before, after ListedDefinitions, key string) []string {
	flag := before.Flag(key)
	if flag == nil {
		return nil
	}
	l := newComparison(true)
	was, is := l.translateWithEmptySegments(before, key), l.translateWithEmptySegments(after, key)
	variants := selectFeatures(flag, func(v evaluator.Variant) bool {
		remains := func(own evaluator.Variant) bool { return isSameResult(own, v) && !l.IsEmpty(l.holders(is, own)) }
		return !l.IsEmpty(l.holders(was, v)) && !slices.ContainsFunc(is.Variants, remains)
	})
	if l.HasFailed {
		return nil
	}
	return variants
}

func (l *Lists) translateWithEmptySegments(d ListedDefinitions, key string) FlagDiagram {
	t := l.translatorOf(d)
	withKeys := t.segment
	t.segment = func(segment string) segmentLists {
		lists := withKeys(segment)
		if !d.ListsKeys(segment) {
			lists.included = None
		}
		return lists
	}
	return t.TranslateFlag(key)
}
