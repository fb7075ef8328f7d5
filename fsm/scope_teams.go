package fsm

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file finds the flags of other teams that use a segment or a prerequisite, and enforces the policy setting teamApproval for direct
// writes.

// usage is a flag of another team that depends on an item, directly or through other items.
type usage struct{ item, flag subject }

func (e *Environment) needsTeamApproval() bool {
	return e.policy != nil && e.policy.TeamApproval != nil && *e.policy.TeamApproval
}

// affectsDependents reports whether a command can change what the dependents of its flag or segment serve. Kills, aborts and the steps of a
// rollout that has started never count.
func affectsDependents(c Command) bool {
	switch c := c.(type) {
	case StartRollout:
		return true
	case MoveRollout:
		return c.Move == model.MoveRetry
	case MoveExperiment:
		return c.Move == model.ExperimentStart || c.Move == model.ExperimentShip
	case PutRoute, DeleteRoute:
		return false
	}
	return c.descriptor().edits
}

// usages returns the unarchived flags of other teams that depend on an item, in a deterministic order. For an editor with a scope, those are
// the flags outside the scope. For other editors, they are the flags that have an owner other than the item's.
func (e *Environment) usages(scope model.Selector, kind model.ObjectKind, key string) (found []usage) {
	queue := e.Referrers(kind, key)
	if len(queue) == 0 {
		return nil
	}
	used := subject{kind: kind, key: key, owner: e.lastOwner(kind, key)}
	if len(scope) == 0 && used.owner == "" && !e.needsTeamApproval() {
		return nil // neither the editor nor the item belongs to a team
	}
	seen := map[string]bool{}
	for i := 0; i < len(queue); i++ {
		it, ok := e.node(queue[i])
		if !ok || seen[queue[i]] {
			continue
		}
		seen[queue[i]] = true
		name, _, _ := strings.Cut(queue[i], "/")
		x := subject{kind: model.ObjectKind(name), key: it.Key, owner: it.owner()}
		queue = append(queue, e.Referrers(x.kind, x.key)...)
		foreign := !x.in(scope) || len(scope) == 0 && x.owner != "" && x.owner != used.owner
		if foreign && x.kind == model.ObjectFlag && !isArchived(x.kind, it) {
			found = append(found, usage{item: used, flag: x})
		}
	}
	return found
}

// OtherTeams returns the keys of the flags of other teams that depend on a flag or segment of e, by owner. The actor's scope defines which
// teams are other teams; without a scope, the item's owner does.
func (s *State) OtherTeams(e *Environment, actor model.Actor, kind model.ObjectKind, key string) (flags map[string][]string) {
	for _, u := range e.usages(s.scopeFor(actor, verbPutFlag, e.key), kind, key) {
		if flags == nil {
			flags = map[string][]string{}
		}
		flags[u.flag.owner] = append(flags[u.flag.owner], u.flag.key)
	}
	return flags
}

// otherTeams returns the flags of other teams than the author's that the request affects.
func (m *changeMove) otherTeams(subjects []subject) (found []usage) {
	scope := m.d.state.scopeFor(m.c.Author, verbPutFlag, m.d.env.key)
	for _, x := range subjects {
		if x.edits && !x.after {
			found = append(found, m.d.before.usages(scope, x.kind, x.key)...)
		}
	}
	return found
}

// mayNeedTeams reports whether checkTeams applies to a command. Call it before the command runs, because a commit drops its staged commands.
func (d policies) mayNeedTeams(c Command) bool {
	return d.before.needsTeamApproval() && (affectsDependents(c) || slices.ContainsFunc(nestedCommands(d.state, c), affectsDependents))
}

// checkTeams rejects a direct write that changed an item that another team uses, if the policy requires that team's approval. An emergency
// write is reviewed afterwards instead.
func (d policies) checkTeams(c Command) error {
	if !d.asksTeams || d.emergency {
		return nil
	}
	scope := d.state.scopeFor(d.proposal.Actor, verbPutFlag, d.env.key)
	for _, t := range d.changedTouches {
		if t.before == t.now && !model.Killed(t.oldOverrides) && model.Killed(t.overrides) {
			continue
		}
		if found := d.before.usages(scope, t.kind, t.key); len(found) > 0 {
			return withDetail(&model.Error{Kind: model.KindProtected, Op: c.Verb(), Target: c.target().String(), Revision: d.before.revision},
				textf("%s uses %s %q, and the policy of %s requires the approval of that team: send the same write with a title for a change request "+
					"(`--change TITLE` on the command line, the header Hoist-Change over REST); kill and abort always work directly",
					found[0].flag.describe(), t.kind, t.key, d.env.key))
		}
	}
	return nil
}
