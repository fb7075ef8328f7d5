package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/pmap"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file decides which plans the author of a write may keep. See "Stops and holds" in DESIGN.md.

// DeclaresEmergency reports whether the actor of a proposal may make emergency changes, and has given a reason.
func (s *State) DeclaresEmergency(p *Proposal, c Command) bool {
	return (&draft{state: s, proposal: p}).policies().declaresEmergency(c)
}

// onlyNarrowsRules reports whether the write has taken the feature only by removing or narrowing the rules of flags, or by removing keys.
func (p *stopPlay) onlyNarrowsRules() bool {
	if p.stop.Kind != stopEdit { // every other kind declares that something is wrong
		return false
	}
	restored := p.left()
	for _, key := range p.flagKeys() {
		was, is := p.write.Before.Flag(key), p.write.After.Flag(key)
		if was.Definition == nil || is.Definition == nil {
			continue
		}
		f := *is.Definition
		f.Rules = withEarlierAudiences(was.Definition.Rules, f.Rules)
		restored = restored.with(key, FlagState{Definition: &f, Overrides: is.Overrides})
	}
	return len(p.lostVariants(restored)) == 0
}

// withEarlierAudiences returns the rules after an edit, with a rule for the users whom each earlier rule has lost. The added rules come as
// late as their earlier order allows, so that they hide no rule that the edit has added or widened.
func withEarlierAudiences(earlier, edited []evaluator.Rule) []evaluator.Rule {
	rules := slices.Clone(edited)
	next := len(rules) // the position of the rule that followed the current one before the edit
	for _, old := range slices.Backward(earlier) {
		at := slices.IndexFunc(rules, func(r evaluator.Rule) bool { return r.ID == old.ID })
		if at < 0 {
			rules = slices.Insert(rules, next, old)
			continue
		}
		if !sameEncoding(rules[at].If, old.If) {
			wider := rules[at] // it serves what the edited rule does, so a lower percentage remains a loss
			wider.If = old.If
			rules = slices.Insert(rules, at+1, wider)
		}
		next = at
	}
	return rules
}

// KeepablePlans returns the plans that some commands hold only without [Proposal.KeepsPlans]. It returns nil if they fail,
// which their write reports.
func (s *State) KeepablePlans(e *Environment, by model.Actor, commands []Command) []HeldPlan {
	if !slices.ContainsFunc(commands, e.mayNarrowPlannedFlag) {
		return nil
	}
	if Check(Batch{Scope: model.Scope{Tenant: e.tenant, Environment: e.key}, Commands: commands}) != nil {
		return nil
	}
	return s.keepablePlans(e, by, func(d *draft, keepsPlans bool) error {
		d.keepsPlans = keepsPlans
		return d.applyBatch(commands)
	})
}

// KeepablePlansOf is KeepablePlans for an open request or promotion, whichever choice it has stored.
func (s *State) KeepablePlansOf(e *Environment, c *Change) []HeldPlan {
	switch {
	case !c.Open(), c.Kind == ChangeReview, c.Oversized():
		return nil
	case c.StartTime() != 0: // a planned edit is no stop
		return nil
	case c.Kind == ChangeEdit && !slices.ContainsFunc(c.Commands(), e.mayNarrowPlannedFlag):
		return nil
	case pmap.Len(e.overrides) == 0 && len(e.changes.openIDs) == 1: // there is no other plan
		return nil
	}
	return s.keepablePlans(e, c.Author, func(d *draft, keepsPlans bool) error {
		chosen := *c
		chosen.KeepsPlans = keepsPlans
		return d.applyUnchecked(&chosen)
	})
}

// keepablePlans previews a write with both choices. It omits the plans that are held already, because neither choice lets them run.
func (s *State) keepablePlans(e *Environment, by model.Actor, write func(d *draft, keepsPlans bool) error) []HeldPlan {
	holding, err := s.previewEnvironment(e, by, false, func(d *draft) error { return write(d, false) })
	if err != nil {
		return nil
	}
	plans := withoutPlans(s.HeldPlans(holding), s.HeldPlans(e))
	if len(plans) == 0 {
		return nil
	}
	keeping, err := s.previewEnvironment(e, by, false, func(d *draft) error { return write(d, true) })
	if err != nil {
		return nil
	}
	return withoutPlans(plans, s.HeldPlans(keeping))
}

func withoutPlans(plans, others []HeldPlan) []HeldPlan {
	return slices.DeleteFunc(plans, func(plan HeldPlan) bool {
		return slices.ContainsFunc(others, func(other HeldPlan) bool {
			return other.Kind == plan.Kind && other.ID == plan.ID && slices.Equal(other.Flags, plan.Flags)
		})
	})
}

// mayNarrowPlannedFlag spares most writes the previews. It reports whether a command removes a rule or edits its clauses, or may empty a
// segment, where there may be plans.
func (e *Environment) mayNarrowPlannedFlag(c Command) bool {
	switch c := c.(type) {
	case PutFlag:
		if c.Flag == nil || !e.mayHavePlans(c.Flag.Key) {
			return false
		}
		stored := e.storedFlag(c.Flag.Key)
		return stored != nil && len(withEarlierAudiences(stored.Rules, c.Flag.Rules)) > len(c.Flag.Rules)
	case PutSegment:
		return c.Segment != nil && len(c.Segment.Include) == 0 && e.latest().listsKeys(c.Segment.Key)
	case EditMembers:
		segment, _, exists := e.snapshot.Segment(c.Key)
		return exists && len(c.Remove) >= segment.Included()
	}
	return false
}

// mayHavePlans reports whether a stop of a flag may hold a plan, without looking at the plans.
func (e *Environment) mayHavePlans(flag string) bool {
	if len(e.Overrides(flag)) > 0 || len(e.changes.openIDs) > 0 {
		return true
	}
	if pmap.Len(e.overrides) == 0 {
		return false
	}
	// The overrides of a dependent flag or of a prerequisite count too.
	it, exists := e.item(model.ObjectFlag, flag)
	return exists && (len(it.referencedNodes()) > 0 || len(e.Referrers(model.ObjectFlag, flag)) > 0)
}
