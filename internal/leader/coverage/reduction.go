package coverage

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/internal/explain/effect"
)

// A stop can leave more users to a planned reduction. For example, once a rule for staff is disabled, "the default becomes off" concerns
// the staff too. That request must still run, so this file lets the approval of a reduction cover further users of the same flags.

// offResult returns the diagram that gives all users the off variant of a flag. It is None if the plan does not concern the flag.
func (l *lists) offResult(plan []effect.FlagPlan, key string) exposure.Diagram {
	for _, f := range plan {
		if f.Key == key && len(f.Timelines) > 0 && len(f.Timelines[0]) > 0 {
			s := f.Timelines[0][0]
			return l.Translator(s.After, s.Before).TranslateFlag(key).Off
		}
	}
	return exposure.None
}

// onlyRemoves reports whether rows have no result but the off variant.
func (l *lists) onlyRemoves(rows []flagRows, plan []effect.FlagPlan) bool {
	for _, f := range rows {
		off := l.offResult(plan, f.Key)
		for _, p := range f.Periods {
			if !l.IsEmpty(l.Combine(exposure.Differing, p.Results, off)) {
				return false
			}
		}
	}
	return true
}

// removingFromAll returns rows in which each flag that has removals serves its off variant to all users, during the same periods.
func (l *lists) removingFromAll(rows, removals []flagRows, plan []effect.FlagPlan) []flagRows {
	rows = slices.Clone(rows)
	for i, f := range rows {
		if !slices.ContainsFunc(removals, func(r flagRows) bool { return r.Key == f.Key }) {
			continue // the approvers were shown that no user loses this flag
		}
		off := l.offResult(plan, f.Key)
		rows[i].Periods = slices.Clone(f.Periods)
		for j, p := range f.Periods {
			if p.Results != exposure.None {
				rows[i].Periods[j].Results = off
			}
		}
	}
	return rows
}
