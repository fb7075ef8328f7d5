package warnings

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// reassignedWarnings reports each written split that selects other users than the last split or stopped rollout of the same rule or
// default. Versions without a split may lie between the two, as after an incident.
func reassignedWarnings(edit flagEdit) (warnings problem.List) {
	if edit.old == nil || edit.written == nil {
		return nil
	}
	written, old := partialSplits(edit.written), partialSplits(edit.old)
	maps.DeleteFunc(written, func(part string, s *evaluator.Split) bool { return reflect.DeepEqual(s, old[part]) })
	if len(written) == 0 {
		return nil
	}
	for _, part := range slices.Sorted(maps.Keys(written)) {
		if r := stoppedRollout(edit, part); r != nil && exchangesRolloutUsers(*r, written[part]) {
			warning := problem.New(problem.Reassigned, "%s of flag %s selects other users than those who got %s from rollout %s",
				part, edit.key, r.Candidate, r.ID)
			warnings = append(warnings, warning.About(model.ObjectFlag, edit.key).WithCommand(
				fmt.Sprintf("to keep those users, let %s serve %s instead of this split, and then retry the rollout", part, r.Stable),
				"hoist rollout retry "+r.ID+ChangeOptionIn(edit.before)))
			delete(written, part)
		}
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

// stoppedRollout returns the aborted or rolled-back rollout that was the last to select users in a part of a flag, or nil. It omits a
// rollout that continued a split, as the edit does too, and a rollout whose plan asks for other users at each attempt.
func stoppedRollout(edit flagEdit, part string) *model.Rollout {
	target := model.TargetDefault
	if rule, isRule := strings.CutPrefix(part, "rule "); isRule {
		target = model.TargetRule + rule
	}
	var last *model.Rollout
	for _, r := range edit.before.Rollouts() {
		if r.Flag == edit.key && r.Controls == target && (last == nil || r.Revision > last.Revision) {
			last = r
		}
	}
	if last == nil || !last.Phase.Retriable() || last.Split != nil || last.Plan().Resalt {
		return nil
	}
	for _, version := range edit.before.History(model.ObjectFlag, edit.key) {
		record := fsm.FlagRecord{Record: version.Record}
		if version.Revision > last.Revision && (version.Record == nil || partialSplits(record.Flag())[part] != nil) {
			return nil
		}
	}
	return last
}

// exchangesRolloutUsers reports whether a split serves the candidate of a rollout to other users than the rollout would at that weight.
func exchangesRolloutUsers(r model.Rollout, s *evaluator.Split) bool {
	r.Weight = model.Percent(flagrule.WeightsOf(evaluator.Serve{Split: s})[r.Candidate])
	return r.Weight > 0 && exchangesUsers(r.Effect(nil).Serve.Split, s)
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
