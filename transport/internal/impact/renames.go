package impact

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// renameWarnings names the new flags that repeat a split of a flag that the write deletes, but with another salt. That is how a renamed
// key looks, and it assigns the users of the split anew.
func (c *changes) renameWarnings() problem.List {
	type origin struct{ key, salt string }
	deleted := map[string][]origin{} // by the signature of a split
	for _, key := range c.deleted {
		if old, _, ok := c.before.Flag(key); ok {
			for _, s := range splitsOf(old) {
				deleted[s.signature] = append(deleted[s.signature], origin{key, s.salt})
			}
		}
	}
	var out findings
	for _, f := range c.flags {
		if _, _, existed := c.before.Flag(f.Key()); existed || len(deleted) == 0 {
			continue
		}
		for _, s := range splitsOf(f) {
			origins := deleted[s.signature]
			if len(origins) > 0 && !slices.ContainsFunc(origins, func(o origin) bool { return o.salt == s.salt }) {
				out.warnings = append(out.warnings, problem.New(problem.Reassigned,
					"new flag %s has the split of deleted flag %s, but assigns its users anew", f.Key(), origins[0].key).
					About(model.ObjectFlag, f.Key()).
					WithRemedy(fmt.Sprintf("if it is a rename, give the split the salt %q and its earlier ranges", origins[0].salt)))
				break
			}
		}
	}
	return mergeFindings([]findings{out})
}

// splitOutline identifies a split across flags. Its signature has the rule, the attribute and the weights.
type splitOutline struct{ signature, salt string }

// splitsOf returns the splits of a flag that divide its users.
func splitsOf(compiled *evaluator.Compiled) (splits []splitOutline) {
	f, err := evaluator.FlagOf(compiled.Record())
	if err != nil || compiled.Constant() != nil || compiled.Archived() { // records always decode
		return nil
	}
	for _, r := range append(f.Rules, evaluator.Rule{Then: *f.Default}) {
		s := r.Then.Split
		if s == nil {
			continue
		}
		weights := slices.DeleteFunc(s.Weights, func(w evaluator.Weight) bool { return w.Weight == 0 })
		slices.SortFunc(weights, func(a, b evaluator.Weight) int { return cmp.Compare(a.Variant, b.Variant) })
		if len(weights) > 1 {
			splits = append(splits, splitOutline{fmt.Sprintf("%q %q %v", r.ID, s.By, weights), s.Salt})
		}
	}
	return splits
}
