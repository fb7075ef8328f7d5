package warnings

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/definitions/merge"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// reassignedWarnings reports each written split that selects other users than the last split of the same rule or default. Versions
// without a split may lie between the two, as after an incident.
func reassignedWarnings(edit flagEdit) (warnings problem.List) {
	if edit.old == nil || edit.written == nil {
		return nil
	}
	written, old := partialSplits(edit.written), partialSplits(edit.old)
	maps.DeleteFunc(written, func(part string, s *evaluator.Split) bool { return reflect.DeepEqual(s, old[part]) })
	if len(written) == 0 {
		return nil
	}
	hasEnablingSchedule := countEnables(edit.before, edit.key) > 0
	for _, version := range edit.before.History(model.ObjectFlag, edit.key) { // newest first
		if len(written) == 0 || version.Record == nil {
			break
		}
		f := (&fsm.FlagRecord{Record: version.Record}).Flag()
		if !f.Enabled && !hasEnablingSchedule { // its splits had no users
			continue
		}
		earlier := partialSplits(f)
		for _, part := range slices.Sorted(maps.Keys(earlier)) {
			if s := written[part]; s != nil && exchangesUsers(earlier[part], s) {
				warning := problem.New(problem.Reassigned, "%s of flag %s selects other users than its split at revision %d (%s)",
					part, edit.key, version.Revision, describeSplit(earlier[part]))
				restore := fmt.Sprintf("hoist flag restore %s --revision %d%s", edit.key, version.Revision, ChangeOptionIn(edit.before))
				warnings = append(warnings,
					warning.About(model.ObjectFlag, edit.key).WithCommand("to return to that version and its users", restore))
			}
			delete(written, part)
		}
	}
	return warnings
}

// partialSplits returns the splits that divide their users, by a name such as "the default" or "rule beta".
func partialSplits(f *evaluator.Flag) map[string]*evaluator.Split {
	isPartial := func(s *evaluator.Split) bool {
		return s != nil && !slices.ContainsFunc(s.Weights, func(w evaluator.Weight) bool { return w.Weight == int(model.All) })
	}
	splits := map[string]*evaluator.Split{}
	if f.Default != nil && isPartial(f.Default.Split) {
		splits["the default"] = f.Default.Split
	}
	for _, rule := range f.Rules {
		if isPartial(rule.Then.Split) {
			splits["rule "+rule.ID] = rule.Then.Split
		}
	}
	return splits
}

// exchangesUsers reports whether a variant both loses and gains users. A change of weights alone does only one of the two.
func exchangesUsers(before, after *evaluator.Split) bool {
	bucketing := func(s *evaluator.Split) [3]string {
		return [3]string{s.Salt, cmp.Or(s.By, merge.TargetAttribute), cmp.Or(s.Hash, evaluator.HashMurmur3)}
	}
	if bucketing(before) != bucketing(after) {
		return true
	}
	const roundingError = 1 << 10 // in hash values; the smallest weight has about 43,000
	loses, gains := map[string]bool{}, map[string]bool{}
	for _, a := range before.Ranges {
		for _, b := range after.Ranges {
			if a.Variant != b.Variant && max(a.From, b.From)+roundingError < min(a.To, b.To) {
				loses[a.Variant], gains[b.Variant] = true, true
			}
		}
	}
	return slices.ContainsFunc(after.Weights, func(w evaluator.Weight) bool { return loses[w.Variant] && gains[w.Variant] })
}

func describeSplit(s *evaluator.Split) string {
	text := describeServe(&evaluator.Serve{Split: s})
	if s.By != "" {
		text += ", by " + s.By
	}
	return text
}
