// Package direction derives between which variants a step moves the users of a default or rule, and decides whether a planned step would
// now move them the other way. It compares weights, and evaluates no contexts. See "Planned steps" in fsm/DESIGN.md.
package direction

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// Move is a change of the variant that some users get.
type Move struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// Moves returns the moves that a step from one definition to another causes in a default or rule. A disabled flag serves its off variant.
// If both are disabled, the moves are those that users would see once the flag is enabled.
func Moves(before, after *evaluator.Flag, target string) (moves []Move) {
	was, is := weights(before, target, after.Enabled), weights(after, target, before.Enabled)
	for _, loser := range slices.Sorted(maps.Keys(was)) {
		for _, gainer := range slices.Sorted(maps.Keys(is)) {
			if was[loser] <= is[loser] || is[gainer] <= was[gainer] {
				continue
			}
			for _, from := range servedAs(before, target, loser) {
				for _, to := range servedAs(after, target, gainer) {
					if move := (Move{From: from, To: to}); from != to && !slices.Contains(moves, move) {
						moves = append(moves, move)
					}
				}
			}
		}
	}
	return moves
}

// IsOvertaken reports whether a step that was planned with some moves would now run in the opposite direction: it would cause the reverse
// of a planned move, or give users to a variant that it was planned only to take them from. A step to the off variant alone never is.
func IsOvertaken(planned []Move, before, after *evaluator.Flag, target string) bool {
	if weights(after, target, before.Enabled)[after.Off] == int(model.All) {
		return false
	}
	return slices.ContainsFunc(Moves(before, after, target), func(m Move) bool {
		loses := slices.ContainsFunc(planned, func(p Move) bool { return p.From == m.To })
		gains := slices.ContainsFunc(planned, func(p Move) bool { return p.To == m.To })
		return !slices.Contains(planned, m) && (slices.Contains(planned, Move{From: m.To, To: m.From}) || loses && !gains)
	})
}

// ServeAt returns what a default or rule of a flag serves, or what its default serves if it lacks that rule.
func ServeAt(f *evaluator.Flag, target string) evaluator.Serve {
	return *cmp.Or(model.ServeAt(f, target), f.Default, &evaluator.Serve{})
}

// weights returns the weights of a default or rule by variant. The empty variant stands for the users whom a split passes on.
func weights(f *evaluator.Flag, target string, isOtherEnabled bool) map[string]int {
	if !f.Enabled && isOtherEnabled {
		return map[string]int{f.Off: int(model.All)}
	}
	serve, byVariant := ServeAt(f, target), map[string]int{}
	if serve.Split == nil {
		return map[string]int{serve.Variant: int(model.All)}
	}
	for _, w := range serve.Split.Weights {
		if w.Weight > 0 {
			byVariant[w.Variant] += w.Weight
		}
	}
	return byVariant
}

// servedAs returns the variants that the users of a weight can get: its own, or those of the later rules and the default.
func servedAs(f *evaluator.Flag, target, variant string) (variants []string) {
	id, isRule := strings.CutPrefix(target, model.TargetRule)
	if variant != "" || !isRule {
		return []string{variant}
	}
	for _, r := range f.Rules[slices.IndexFunc(f.Rules, func(r evaluator.Rule) bool { return r.ID == id })+1:] {
		if !r.Disabled {
			variants = append(variants, slices.Sorted(maps.Keys(weights(f, model.TargetRule+r.ID, false)))...)
		}
	}
	variants = append(variants, slices.Sorted(maps.Keys(weights(f, model.TargetDefault, false)))...)
	return slices.DeleteFunc(variants, func(v string) bool { return v == "" })
}
