package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file finds the flags of other teams that a write affects, and enforces the policy setting teamApproval for direct writes.

// teamDependency is a flag of another team that depends on an item, directly or through other items.
type teamDependency struct{ item, flag scopeSubject }

func (e *Environment) needsTeamApproval() bool {
	return e.policy != nil && e.policy.TeamApproval != nil && *e.policy.TeamApproval
}

// affectsDependents reports whether team approval applies to a command. Kills, aborts and the steps of a rollout that has started are
// exempt.
func affectsDependents(c Command) bool {
	switch c := c.(type) {
	case StartRollout:
		return true
	case TransitionRollout:
		return c.Action == model.RolloutActionRetry
	case TransitionExperiment:
		return c.Action == model.ExperimentStart || c.Action == model.ExperimentShip
	case PutRoute, DeleteRoute:
		return false
	}
	return c.descriptor().editsEnvironment
}

// affectsTeams reports whether the write affects the flags that depend on an item, if there are any. Giving the item to another owner
// counts as affecting them, because it decides whose approval later edits need.
func (w *WriteEffect) affectsTeams(kind model.ObjectKind, key string) bool {
	return len(w.referrers(nodeName(kind, key))) > 0 && // this is cheaper than Changes, and most items have no dependents
		(w.Before.owner(kind, key) != w.After.owner(kind, key) || w.changesAssignedResults(kind, key))
}

// dependentTeams returns the flags of other teams that depend on an item, whether or not the write changes it, in a deterministic order. It
// omits those that visits has had for enough other items. Items and flags that the write creates have no earlier results, and do not count.
//
// The owners before the write decide, and not its authors. Only a flag without an owner has no known team. It counts as another team's if
// it is outside the scope of any author, so a further author can only add approvals.
func (w *WriteEffect) dependentTeams(
	visits visitBudget, kind model.ObjectKind, key string, authors []model.Selector,
) (found []teamDependency) {
	before, known := w.Before.version(kind, key)
	if known && before == nil {
		return nil
	}
	item := scopeSubject{kind: kind, key: key, owner: w.Before.owner(kind, key)}
	for dependent := range w.dependentsWithin(visits, nodeName(kind, key), item.owner) {
		version, _ := w.Before.version(model.ObjectFlag, dependent)
		if version == nil {
			continue
		}
		flag := scopeSubject{kind: model.ObjectFlag, key: dependent, owner: version.owner()}
		outside := func(scope model.Selector) bool { return !flag.inScope(scope) }
		if flag.owner != "" && flag.owner != item.owner || flag.owner == "" && slices.ContainsFunc(authors, outside) {
			found = append(found, teamDependency{item: item, flag: flag})
		}
	}
	return found
}

// editorScopes returns the scope within which each actor may edit flags.
func (s *State) editorScopes(e *Environment, actors ...model.Actor) (scopes []model.Selector) {
	for _, by := range actors {
		scopes = append(scopes, s.scopeFor(by, verbPutFlag, e.key))
	}
	return scopes
}

// OtherTeams returns the keys of the flags of other teams that depend on a flag or segment of e, by owner. The actor matters only for flags
// without an owner, which count if they are outside the actor's scope.
func (s *State) OtherTeams(e *Environment, actor model.Actor, kind model.ObjectKind, key string) (flags map[string][]string) {
	scopes := s.editorScopes(e, actor)
	w := EffectBetween(e, e)
	if !w.involvesTeams(kind, key, scopes) {
		return nil
	}
	return flagsByOwner(w.dependentTeams(newVisitBudget(1), kind, key, scopes))
}

// AffectedTeams returns the flags of other teams that a write of these authors affects. The result maps each written item, such as
// "segment/beta", to the keys of those flags by owner. A flag that depends on more than 20 of the items may be listed only for the first
// 20.
func (s *State) AffectedTeams(w *WriteEffect, authors ...model.Actor) map[string]map[string][]string {
	scopes, teams, visits := s.editorScopes(w.Before.env, authors...), map[string]map[string][]string{}, newVisitBudget(maxThrough)
	for _, node := range w.WrittenNodes() {
		kind, key := splitNode(node)
		if !w.involvesTeams(kind, key, scopes) || !w.affectsTeams(kind, key) {
			continue
		}
		if flags := flagsByOwner(w.dependentTeams(visits, kind, key, scopes)); flags != nil {
			teams[node] = flags
		}
	}
	return teams
}

// involvesTeams reports whether an item has an owner, an author has a scope, or the policy requires team approval.
func (w *WriteEffect) involvesTeams(kind model.ObjectKind, key string, authors []model.Selector) bool {
	return w.Before.owner(kind, key) != "" || len(slices.Concat(authors...)) > 0 || w.Before.env.needsTeamApproval()
}

// flagsByOwner groups the flags that depend on one item. It returns nil if there are none.
func flagsByOwner(found []teamDependency) map[string][]string {
	if len(found) == 0 {
		return nil
	}
	flags := map[string][]string{}
	for _, u := range found {
		flags[u.flag.owner] = append(flags[u.flag.owner], u.flag.key)
	}
	return flags
}

// teamFinder returns the function that lists the other teams' flags for each item of a write, by the rule of the state version. A flag is
// listed for the first item that affects it, and may be omitted for later ones. effect is called at most once. It may return nil if the
// effect is unknown, and each item then counts as changed.
func (d *draft) teamFinder(authors []model.Actor, effect func() *WriteEffect) func(model.ObjectKind, string) []teamDependency {
	scopes, visits := d.state.editorScopes(d.env, authors...), newVisitBudget(1)
	if d.state.version < stateversion.TeamEffects {
		return func(kind model.ObjectKind, key string) []teamDependency {
			return d.before.teamDependenciesV4(visits, scopes[0], kind, key)
		}
	}
	w, searched := effect(), map[string]bool{}
	isKnown := w != nil
	if !isKnown {
		w = EffectBetween(d.before, d.before)
	}
	return func(kind model.ObjectKind, key string) []teamDependency {
		if searched[nodeName(kind, key)] {
			return nil
		}
		if searched[nodeName(kind, key)] = true; isKnown && !w.affectsTeams(kind, key) {
			return nil
		}
		return w.dependentTeams(visits, kind, key, scopes)
	}
}

// otherTeams returns the flags of other teams that the request affects. The rollback of a promotion needs no team approval.
func (ct *changeTransition) otherTeams(subjects []scopeSubject) (found []teamDependency) {
	if ct.change.Reverts != "" {
		return nil
	}
	find := ct.draft.teamFinder(ct.change.Authors(), ct.effect)
	for _, x := range subjects {
		if x.affectsDependents && !x.isNewOwner {
			found = append(found, find(x.kind, x.key)...)
		}
	}
	return found
}

// effect returns what applying the request would change now. It returns nil if the request cannot be applied, or takes too long to try.
func (ct *changeTransition) effect() *WriteEffect {
	if ct.change.Kind == ChangePromotion {
		if p, ok := planPromotion(ct.draft.state, ct.draft.before, ct.change); ok {
			return p.target.effectOfEdits(p.edits())
		}
		return nil
	}
	if ct.change.Oversized() {
		return nil
	}
	t := ct.draft.scratchCopy()
	t.proposal, t.appliedChange = &Proposal{Actor: model.Actor{Kind: model.ActorSystem}}, ct.change
	if t.applyBatch(ct.change.Commands()) != nil {
		return nil
	}
	t.recorder().flush()
	return t.effect()
}

// mayNeedTeams reports whether checkTeams applies to a command. Call it before the command runs, because a commit drops its staged
// commands.
func (d policyDraft) mayNeedTeams(c Command) bool {
	return d.before.needsTeamApproval() && (affectsDependents(c) || slices.ContainsFunc(nestedCommands(d.state, c), affectsDependents))
}

// checkTeams rejects a direct write that affects the flags of another team, if the policy requires that team's approval. An emergency
// write is reviewed afterwards instead.
func (d policyDraft) checkTeams(c Command) error {
	if !d.needsTeamApproval || d.emergency {
		return nil
	}
	find := d.teamFinder([]model.Actor{d.proposal.Actor}, d.effect)
	for _, t := range d.changedEdits {
		if t.before == t.after && !model.Killed(t.oldOverrides) && model.Killed(t.overrides) {
			continue
		}
		if found := find(t.kind, t.key); len(found) > 0 {
			protected := forCommand(c, &model.Error{
				Kind:     model.KindProtected,
				Revision: d.before.revision,
				Hint:     "the same command with --change TITLE; in an emergency, hoist flag kill KEY --reason REASON",
			})
			return withDetail(protected, textf(
				"%s uses %s %q, and the policy of %s requires the approval of that team: send the same write with a title for a change request "+
					"(`--change TITLE` on the command line, the header Hoist-Change over REST); kill and abort always work directly",
				found[0].flag.describe(),
				t.kind,
				t.key,
				d.env.key,
			))
		}
	}
	return nil
}
