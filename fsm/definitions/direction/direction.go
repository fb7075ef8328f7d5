// Package direction derives between which variants a step moves the users of a default or rule, and decides whether a planned step would
// now move them the other way. See "Planned steps" in fsm/DESIGN.md.
package direction

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// Moves returns the moves that a step from one definition to another causes among the users of a default or rule, as if no earlier rule
// matched them. If both definitions are disabled, the moves are those that users would see once the flag is enabled.
func Moves(before, after *evaluator.Flag, target string) []exposure.Move {
	if before.Default == nil || after.Default == nil {
		return nil
	}
	was, is := *before, *after
	was.Prerequisites, is.Prerequisites = nil, nil
	if !was.Enabled && !is.Enabled {
		was.Enabled, is.Enabled = true, true
	}
	isTarget := func(r evaluator.Rule) bool { return model.TargetRule+r.ID == target }
	var audiences [][]evaluator.Clause
	if at := slices.IndexFunc(is.Rules, isTarget); at < 0 {
		was.Rules, is.Rules, audiences = nil, nil, [][]evaluator.Clause{nil}
	} else {
		was.Rules = slices.DeleteFunc(slices.Clone(was.Rules), func(r evaluator.Rule) bool {
			return slices.ContainsFunc(is.Rules[:at], func(earlier evaluator.Rule) bool { return earlier.ID == r.ID })
		})
		is.Rules = is.Rules[at:]
		for _, r := range slices.Concat(was.Rules, is.Rules) {
			if isTarget(r) {
				audiences = append(audiences, r.If)
			}
		}
	}
	from := was.WithRanges(nil).WithoutDisabledRules()
	return exposure.PartMoves(from, withSameBuckets(&is, from).WithoutDisabledRules(), audiences...)
}

// withSameBuckets returns a flag whose splits continue those of an earlier definition, so that only their weights move users.
func withSameBuckets(f, earlier *evaluator.Flag) *evaluator.Flag {
	for _, target := range Targets(f) {
		serve, continued := ServeAt(f, target), ServeAt(earlier, target).Split
		if serve.Split != nil && continued != nil {
			split := *continued
			if !slices.Equal(split.Weights, serve.Split.Weights) {
				split.Weights, split.Ranges = serve.Split.Weights, evaluator.Reallocate(continued.Ranges, serve.Split.Weights)
			}
			f = model.WithServe(f, target, evaluator.Serve{Split: &split})
		}
	}
	return f
}

// IsOvertaken reports whether a step that was planned with some moves would now run in the opposite direction: it would cause the reverse
// of a planned move, or give users to a variant that it was planned only to take them from. A step to the off variant alone never is.
func IsOvertaken(planned []exposure.Move, before, after *evaluator.Flag, target string) bool {
	if !after.Enabled && before.Enabled || flagrule.WeightsOf(ServeAt(after, target))[after.Off] == int(model.All) {
		return false
	}
	return slices.ContainsFunc(Moves(before, after, target), func(m exposure.Move) bool {
		loses := slices.ContainsFunc(planned, func(p exposure.Move) bool { return p.From == m.To })
		gains := slices.ContainsFunc(planned, func(p exposure.Move) bool { return p.To == m.To })
		return !slices.Contains(planned, m) && (slices.Contains(planned, exposure.Move{From: m.To, To: m.From}) || loses && !gains)
	})
}

// ServeAt returns what a default or rule of a flag serves, or what its default serves if it lacks that rule.
func ServeAt(f *evaluator.Flag, target string) evaluator.Serve {
	return *cmp.Or(model.ServeAt(f, target), f.Default, &evaluator.Serve{})
}
