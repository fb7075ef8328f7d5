package warnings

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/spelling"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// OfScope returns a warning for each term that matches no flag or segment in the environments, or in the whole tenant if none are
// listed. Such a term is valid, because a team may get its token before its first flag.
func OfScope(state *fsm.State, tenant string, environments []string, scope model.Selector) (warnings problem.List) {
	unmatched := slices.Compact(slices.Sorted(slices.Values(scope)))
	owners := map[string]string{} // by lower-case name, so that a difference in case does not count as distance
	for _, env := range state.Environments(tenant) {
		if len(environments) > 0 && !slices.Contains(environments, env.Key()) {
			continue
		}
		for key, owner := range env.Owners {
			unmatched = slices.DeleteFunc(unmatched, func(term string) bool { return model.Selector{term}.Matches(key, owner) })
			if len(unmatched) == 0 {
				return nil
			}
			owners[strings.ToLower(owner)] = owner
		}
	}
	where := "any environment"
	if len(environments) > 0 {
		where = strings.Join(environments, ", ")
	}
	known := slices.Sorted(maps.Keys(owners))
	for _, term := range unmatched {
		advice := "check its spelling and case"
		if name, ok := strings.CutPrefix(term, "owner:"); ok {
			if nearest := spelling.Nearest(strings.ToLower(name), known); nearest != "" {
				advice = fmt.Sprintf("did you mean %q?", "owner:"+owners[nearest])
			}
		}
		warnings = append(warnings,
			problem.New(problem.NoMatch, "scope term %q matches no flag or segment in %s", term, where).WithRemedy(advice))
	}
	return warnings
}
