package effect

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// foldFollowers folds the rows of the flags that change only because a flag that they require does, and returns the note that names them.
// The rows of the required flag name the affected users.
func (f *future) foldFollowers(flags []Flag) (notes []string) {
	listed := map[string]bool{}
	for _, flag := range flags {
		listed[flag.Key] = true
	}
	var followers, required []string
	for i := range flags {
		flag := &flags[i]
		if flag.Written || len(flag.Rows) == 0 || slices.ContainsFunc(flag.Rows, func(r Row) bool { return r.claim == nil }) {
			continue
		}
		if keys := f.followedFlags(flag.Key, listed); len(keys) > 0 {
			followers, required, flag.rank = append(followers, flag.Key), append(required, keys...), rankFollower
			flag.fold()
		}
	}
	if len(followers) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("Also affects %s, which %s %s.", quoteList(followers, "and"),
		english.PluralWord(len(followers), "requires", "require"), quoteList(without(required, nil), "or"))}
}

// followedFlags returns the listed prerequisites of a flag. It returns nil if the flag can also change for a reason of its own, or requires
// an off variant and so changes in the opposite direction.
func (f *future) followedFlags(key string, listed map[string]bool) (keys []string) {
	c := f.present.comparison()
	state := c.after.view.Flag(key)
	if state.Definition == nil || len(state.Overrides)+len(f.writers[itemnode.Flag(key)]) > 0 {
		return nil
	}
	for _, rule := range state.Definition.WithoutDisabledRules().Rules {
		if refs := clauseReferences(rule.If); len(refs.Flags) > 0 || c.referencesChanged(refs) {
			return nil
		}
	}
	for _, p := range state.Definition.Prerequisites {
		if required := c.after.view.Flag(p.Flag).Definition; required == nil || slices.Contains(p.Variants, required.Off) {
			return nil
		}
		if listed[p.Flag] {
			keys = append(keys, p.Flag)
		}
	}
	return keys
}
