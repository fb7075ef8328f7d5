package exposure

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// Taken returns the variants that a write has taken away: some user gets them in the first state, and not in the second. A write that takes
// a variant is a stop. Like [Moves], Taken misses none, so a flag that is too complex for an exact result counts as stopped.
//
// Losing the off variant, or another variant with its value, takes nothing. Between two other variants, a raise of one takes the other.
func Taken(before, after Definitions, key string) (variants []string) {
	flag := cmp.Or(after.Flag(key), before.Flag(key))
	for _, m := range Moves(before, after, key) {
		isFeature := m.From != "" && !flagrule.HasOffValue(flag, m.From)
		if isFeature && !slices.Contains(variants, m.From) {
			variants = append(variants, m.From)
		}
	}
	return variants
}
