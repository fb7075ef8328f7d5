package fsm

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// A partial abort ends a rollout, and in the same write stores a split that keeps some or all of its users. The split is written like a
// completion: the policy has checked the steps that led to its weight, so it is compared with no earlier definition.

func isPartialAbort(c Command) bool {
	transition, ok := c.(TransitionRollout)
	return ok && transition.To != nil
}

func (transition TransitionRollout) editsEnvironment(model.Governance) bool {
	return transition.To != nil
}

func (transition TransitionRollout) checkTo() evaluator.Problems {
	switch {
	case transition.To == nil:
	case transition.Action != model.RolloutActionAbort:
		return problem("/to", "rollout.to", "only an abort takes a percentage; omit it")
	case *transition.To < 0 || *transition.To >= model.All:
		return problem("/to", "rollout.to", "expected a percentage below 100; to serve all users, promote the rollout instead")
	}
	return nil
}

// abortPartially performs an abort that has a percentage.
func (d rolloutDraft) abortPartially(c TransitionRollout, old *model.Rollout) error {
	t := d.editOf(model.ObjectFlag, old.Flag)
	if old.Phase == model.PhaseAborted && old.Kept != nil && t.after != nil &&
		flagrule.WeightsOf(evaluator.Serve{Split: splitAt(t.flagDefinition(), old.Controls)})[old.Candidate] == int(*c.To) {
		return nil
	}
	if reason := partialAbortObstacle(old, *c.To); reason != (messageText{}) {
		return withDetail(forCommand(c, &model.Error{Kind: model.KindConflict, Revision: old.Revision}), reason)
	}
	split := keptSplit(old, t.overrides[slices.IndexFunc(t.overrides, ownedBy(old.Owner()))], // a live rollout has an override
		[]evaluator.Weight{{Variant: old.Candidate, Weight: int(*c.To)}, {Variant: old.Stable, Weight: int(model.All - *c.To)}})
	m, err := d.transition(c, model.ActionRequest{Action: c.Action, Reason: c.Reason}, old)
	if err != nil {
		return err
	}
	m.Rollout.Kept = c.To
	if old.Split == nil {
		m.Rollout.KeptSalt = split.Salt
	}
	d.commit(m)
	t.complete(c, model.WithServe(t.flagDefinition(), old.Controls, evaluator.Serve{Split: split}))
	return nil
}

// keptSplit returns a split with some weights that continues the one in a rollout's override.
func keptSplit(r *model.Rollout, x model.Override, weights []evaluator.Weight) *evaluator.Split {
	split := *x.Effect.Serve.Split
	split.Weights, split.Ranges, split.Missing = weights, evaluator.Reallocate(split.Ranges, weights), r.Stable
	if r.Split != nil {
		split.Missing = r.Split.Missing
	}
	return &split
}

// partialAbortObstacle returns why a rollout cannot end at a weight, or nothing.
func partialAbortObstacle(r *model.Rollout, to model.Percent) messageText {
	served := max(r.Weight, r.InitialWeight())
	hasFailed := func(kind model.RunKind) bool { return cmp.Or(r.LastRun(kind), &model.Run{}).Phase == model.RunFailed }
	switch {
	case !r.Phase.Live():
		return textf("the rollout has ended; to serve a percentage, edit the flag or start another rollout")
	case r.Plan().Target.Value != nil:
		return textf("a config has one value, so it cannot keep a percentage; abort without --to")
	case hasRings(r.Plan()):
		return textf("a split cannot keep the users of rings or of a preview; abort without --to")
	case r.WaitsFor(model.ReasonFailed) || hasFailed(model.RunBackground) || hasFailed(model.RunInline):
		return textf("a metric has failed, so no percentage is known to be safe; abort without --to")
	case to > served:
		return textf("the rollout serves %s, and an abort cannot raise that; give --to at most this percentage", served)
	}
	return messageText{}
}

// onlyKeepsRolloutUsers reports whether a partial abort is all that has changed a flag's definition.
func (d *draft) onlyKeepsRolloutUsers(t *itemEdit) bool {
	return t.verb == rolloutActionVerb(model.RolloutActionAbort) && d.policies().isExemptCompletion(t)
}

// hasKeptSalt reports whether a salt in a flag is that of a rollout that a partial abort has ended, so that no user has chosen it.
func (l *rolloutList) hasKeptSalt(flag, salt string) bool {
	return slices.ContainsFunc(l.Rollouts(), func(r *model.Rollout) bool {
		return r.Flag == flag && r.KeptSalt == salt && salt != ""
	})
}
