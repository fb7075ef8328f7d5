package impact

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const teamPrefix = "other teams: "

// teamWarnings names the other teams whose flags the write affects.
func teamWarnings(state *fsm.State, w Write) []string {
	var out findings
	teams := state.AffectedTeams(w.effect(), w.Authors...)
	for _, item := range slices.Sorted(maps.Keys(teams)) {
		kind, key, _ := strings.Cut(item, "/")
		for _, text := range describeTeams(model.ObjectKind(kind), key, teams[item]) {
			// A write that was accepted has their approval, or is exempt.
			if p := w.Before.Policy(); p.TeamApproval != nil && *p.TeamApproval && w.After.Revision() < w.Revision {
				text += "; edits of it need their approval"
			}
			out.warnings = append(out.warnings, text)
		}
	}
	return mergeFindings([]findings{out})
}

// TeamWarning returns one warning if flags of other teams use the item, and otherwise none. It is for urgent writes, whose effect is not
// computed.
func TeamWarning(state *fsm.State, env *fsm.Environment, by model.Actor, kind model.ObjectKind, key string) []string {
	return describeTeams(kind, key, state.OtherTeams(env, by, kind, key))
}

// describeTeams returns the warning for the flags that use an item, which are grouped by owner.
func describeTeams(kind model.ObjectKind, key string, flags map[string][]string) []string {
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
	return []string{text}
}
