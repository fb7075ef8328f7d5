package impact

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const teamPrefix = "other teams: "

// teamWarnings names the other teams whose flags use a segment or prerequisite that the write changed.
func teamWarnings(state *fsm.State, w Write, c *changes) []string {
	var out findings
	for _, f := range c.flags {
		out.warnings = append(out.warnings, TeamWarning(state, w.Before, w.By, model.ObjectFlag, f.Key())...)
	}
	for _, key := range c.segmentKeys {
		out.warnings = append(out.warnings, TeamWarning(state, w.Before, w.By, model.ObjectSegment, key)...)
	}
	slices.Sort(out.warnings)
	return mergeFindings([]findings{out})
}

// TeamWarning returns one warning if flags of other teams than the actor's use the item, and otherwise none.
func TeamWarning(state *fsm.State, env *fsm.Environment, by model.Actor, kind model.ObjectKind, key string) []string {
	flags := state.OtherTeams(env, by, kind, key)
	if len(flags) == 0 {
		return nil
	}
	const maxTeams = 20
	text := fmt.Sprintf("%s%s %s is used by", teamPrefix, kind, key)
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
	if p := env.Policy(); p.TeamApproval != nil && *p.TeamApproval {
		text += "; edits of it need their approval"
	}
	return []string{text}
}
