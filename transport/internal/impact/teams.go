package impact

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// teamWarnings names the other teams whose flags the write affects.
func teamWarnings(state *fsm.State, w Write) problem.List {
	var out findings
	teams := state.AffectedTeams(w.effect(), w.Authors...)
	for _, item := range slices.Sorted(maps.Keys(teams)) {
		kind, key, _ := strings.Cut(item, "/")
		for _, warning := range describeTeams(model.ObjectKind(kind), key, teams[item]) {
			// A write that was accepted has their approval, or is exempt.
			if p := w.Before.Policy(); p.TeamApproval != nil && *p.TeamApproval && w.After.Revision() < w.Revision {
				warning.Message += "; edits of it need their approval"
			}
			out.warnings = append(out.warnings, warning)
		}
	}
	return mergeFindings([]findings{out})
}

// TeamWarning returns one warning if flags of other teams use the item, and otherwise none. It is for urgent writes, whose effect is not
// computed.
func TeamWarning(state *fsm.State, env *fsm.Environment, by model.Actor, kind model.ObjectKind, key string) problem.List {
	return describeTeams(kind, key, state.OtherTeams(env, by, kind, key))
}

// describeTeams returns the warning for the flags that use an item, which are grouped by owner.
func describeTeams(kind model.ObjectKind, key string, flags map[string][]string) problem.List {
	if len(flags) == 0 {
		return nil
	}
	const maxTeams = 20
	text := fmt.Sprintf("%s %s is used by", kind, key)
	for i, owner := range slices.Sorted(maps.Keys(flags)) {
		if i == maxTeams {
			text += fmt.Sprintf(" and %d more teams", len(flags)-i)
			break
		}
		if i > 0 {
			text += ","
		}
		text += fmt.Sprintf(" %s (%s)", cmp.Or(owner, "flags without an owner"), summarize(flags[owner], ", "))
	}
	return problem.List{problem.New(problem.OtherTeams, "%s", text).About(kind, key)}
}
