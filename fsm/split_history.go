package fsm

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// A default or rule that serves a single variant may have had a percentage before, as after an incident. This file finds the users and the
// attribute that its next percentage inherits. See "Raises" in DESIGN.md.

// formerSplit returns a copy of the newest split that a default or rule has had in the flag's history or in a rollout, or nil. rollout is
// nil if the split comes from the history. A completed rollout has selected all users, so it leaves only its attribute.
func (e *Environment) formerSplit(key, rolloutTarget string) (split *evaluator.Split, rollout *model.Rollout) {
	var revision uint64 // of the split, or else of the last version without the flag or the rule
	for _, v := range slices.Backward(e.versions(model.ObjectFlag, key)) {
		var serve *evaluator.Serve
		if v.Record != nil {
			serve = model.ServeAt((&FlagRecord{Record: v.Record}).Flag(), rolloutTarget)
		}
		if serve != nil {
			split = serve.Split
		}
		if serve == nil || split != nil {
			revision = v.Revision
			break
		}
	}
	for _, r := range e.Rollouts() {
		if r.Flag == key && r.Controls == rolloutTarget && r.Revision > revision {
			rollout, revision = r, r.Revision
		}
	}
	switch {
	case rollout == nil:
		return split, nil
	case rollout.Phase == model.PhaseCompleted:
		return &evaluator.Split{By: rollout.BucketBy()}, rollout
	}
	return rollout.Bucketing(), rollout
}

// inheritedBucketing returns the value of [model.Rollout.Inherited] for a start.
func (e *Environment) inheritedBucketing(c StartRollout) *evaluator.Split {
	plan, rolloutTarget := c.Plan, cmp.Or(c.Plan.Controls, model.TargetDefault)
	stored, exists := e.Flag(plan.Flag)
	if !exists || splitAt(stored.Flag(), rolloutTarget) != nil {
		return nil // the rollout continues that split
	}
	former, rollout := e.formerSplit(plan.Flag, rolloutTarget)
	if former == nil {
		return nil
	}
	attribute := cmp.Or(plan.Target.By, former.By)
	if c.Template != "" && e.Policy().InForce(e.key, "").Rollouts == model.RolloutsTemplates {
		attribute = plan.Target.By // the approval of a template covers only its own attribute
	}
	if !flagrule.SameAttribute(attribute, former.By) {
		return nil
	}
	switch {
	case plan.Resalt:
	case rollout == nil && flagrule.WeightsOf(evaluator.Serve{Split: former})[plan.Target.Candidate()] > 0:
		return former
	case rollout == nil || rollout.Phase == model.PhaseCompleted || !rollout.Plan().Target.Equal(plan.Target):
		// Another release starts with other users.
	case rollout.Split != nil || rollout.Inherited != nil && rollout.Inherited.Salt != "":
		return former // the salt of any other rollout is enough; see inheritedSalt
	}
	if flagrule.SameAttribute(plan.Target.By, former.By) {
		return nil
	}
	return &evaluator.Split{By: former.By}
}

// inheritedBySchedule returns the split that a schedule continues, or nil. predecessor is the result of predecessorSplit. If that is nil or
// serves one variant to all callers, those without a key get the schedule's base.
func (e *Environment) inheritedBySchedule(s *model.Schedule, predecessor *evaluator.Split) *evaluator.Split {
	if predecessor != nil && flagrule.WeightsOf(evaluator.Serve{Split: predecessor})[predecessor.Missing] < int(model.All) {
		return predecessor
	}
	if predecessor == nil {
		predecessor, _ = e.formerSplit(s.Flag, s.RolloutTarget())
	}
	if predecessor == nil {
		return nil
	}
	split := *predecessor
	split.Salt, split.Missing = cmp.Or(split.Salt, s.Salt), s.Base
	return &split
}

// withFormerSplits returns a stored flag with its former split wherever it serves a single variant and a promoted flag has a split.
func (e *Environment) withFormerSplits(stored, promoted *evaluator.Flag) *evaluator.Flag {
	for _, target := range servingTargets(stored) {
		if splitAt(promoted, target) == nil || splitAt(stored, target) != nil {
			continue
		}
		if former, _ := e.formerSplit(stored.Key, target); former != nil && former.Salt != "" {
			stored = model.WithServe(stored, target, evaluator.Serve{Split: former})
		}
	}
	return stored
}

// hasRolloutSalt reports whether a salt in a flag comes from one of its rollouts, so that no user has chosen it.
func (l *rolloutList) hasRolloutSalt(stateVersion int, flag, salt string) bool {
	if stateVersion < stateversion.FormerSplits {
		return l.hasKeptSalt(flag, salt)
	}
	return l.hasKeptSalt(flag, salt) || slices.ContainsFunc(l.Rollouts(), func(r *model.Rollout) bool {
		continuesSplit := r.Split != nil || r.Inherited != nil && r.Inherited.Salt != ""
		return r.Flag == flag && !continuesSplit && r.Bucketing().Salt == salt
	})
}
