package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// A rollout controls a flag's default or one of its rules, which the code calls its place or seat. This file checks that a place is
// available, and guards it while it is controlled.

// rollsOutAsConfig reports whether an item is a config that can have rollouts.
func (s *State) rollsOutAsConfig(f *evaluator.Flag) bool {
	if s.version < stateversion.Templates {
		return false
	}
	return f.Kind == evaluator.KindConfig
}

// checkPlan validates a plan against the flag's definition. It returns the stable variant, which the controlled default or rule serves.
// For a config that is ConfigCandidate if it has the target value already, and otherwise ConfigStable.
func (d rolloutDraft) checkPlan(c Command, p *model.Plan) (stable string, err error) {
	t := d.editOf(model.ObjectFlag, p.Flag)
	if t.after == nil {
		return "", withCode(detailUnknownFlag,
			notFoundError(c, textf("there is no flag %q; check the key and the environment", p.Flag)))
	}
	f, rolloutTarget := t.flagDefinition(), cmp.Or(p.Controls, model.TargetDefault)
	var problems evaluator.Problems
	serve := model.ServeAt(f, rolloutTarget)
	switch {
	case p.Target.Value != nil, d.state.rollsOutAsConfig(f):
		problems, serve = checkConfigPlan(f, p), &evaluator.Serve{
			Variant: ifElse(p.Target.ServedBy(f, rolloutTarget), model.ConfigCandidate, model.ConfigStable),
		}
	case f.Kind == evaluator.KindConfig:
		problems = problem("/flag", "rollout.config", "a config has one value; only flags are rolled out")
	case f.Archived:
		problems = problem("/flag", "rollout.archived", "the flag is archived; unarchive it first")
	case !f.Enabled:
		problems = problem("/flag", "rollout.disabled",
			textf("the flag is disabled, so no user would see the candidate; start with --enable%s", changeOption(d.env)))
	case model.Killed(t.overrides):
		problems = problem("/flag", "rollout.killed", "the flag is killed; unkill it first")
	case serve == nil:
		problems = problem("/seat", "rollout.seat",
			textf("the flag has no %q; set controls to default, or to rule:ID with one of its rules", rolloutTarget))
	case serve.Split != nil && d.continuedSplit(p) == nil:
		problems = problem("/seat", "rollout.split",
			"the default or rule that the plan controls serves a split; let it serve one variant first, which is the stable one")
	case !slices.ContainsFunc(f.Variants, func(v evaluator.Variant) bool { return v.Key == p.Target.Variant }):
		problems = problem("/target/variant", "rollout.variant", textf("the flag has no variant %q", p.Target.Variant))
	case serve.Split != nil:
		stable, problems = checkContinuedSplit(serve.Split, p)
	}
	problems = append(problems, d.missingSegments(p)...)
	if len(problems) > 0 {
		e := withDetail(forCommand(c, &model.Error{Kind: model.KindInvalid, Problems: problems}),
			"the plan does not fit the flag; correct the named fields")
		if problems[0].Code == "rollout.killed" {
			e = withUnkillCommand(d.env, p.Flag, e)
		}
		return "", e
	}
	return cmp.Or(stable, serve.Variant), d.checkSplitUnguarded(c, p)
}

// missingSegments reports segments in the plan that do not exist.
func (d rolloutDraft) missingSegments(p *model.Plan) (problems evaluator.Problems) {
	checkSegments := func(at string, keys []string) {
		for i, key := range keys {
			if d.editOf(model.ObjectSegment, key).after == nil {
				problems = append(problems, problem(fmt.Sprintf("%s/%d", at, i), "reference.segment.missing",
					textf("segment %q does not exist; create it first", key))...)
			}
		}
	}
	for i, r := range p.Rings {
		checkSegments(fmt.Sprintf("/rings/%d/segments", i), r.Segments)
	}
	if p.BlueGreen != nil {
		checkSegments("/blueGreen/preview/segments", p.BlueGreen.Preview.Segments)
	}
	return problems
}

// checkTargetFree rejects a default or rule that a rollout, an experiment or a schedule controls, and a disabled rule.
func (d *draft) checkTargetFree(c Command, flag, rolloutTarget string) error {
	return d.checkTargetFreeFor(c, flag, rolloutTarget, "")
}

// checkTargetFreeFor is like checkTargetFree, but ignores the override of owner.
func (d *draft) checkTargetFreeFor(c Command, flag, rolloutTarget, owner string) error {
	for _, x := range d.editOf(model.ObjectFlag, flag).overrides {
		if x.Owner != owner && x.Effect != nil && x.Controls == rolloutTarget {
			if err := experimentControls(x); err != nil {
				return forCommand(c, err)
			}
			detail := d.env.withHandoverAdvice(x, textf("%[3]s controls the %[1]s of flag %[2]q",
				rolloutTargetMessage(rolloutTarget), flag, x.Owner, d.env.removalAction(x.Owner)))
			if _, ok := c.(TransitionExperiment); ok { // an experiment cannot supersede; other commands keep their released message
				end := string(d.env.removalAction(x.Owner))
				if strings.HasPrefix(x.Owner, model.OwnerSchedule) {
					end = "delete"
				}
				detail = textf("%s controls the %s of flag %q; %s it, or wait until it has ended",
					strings.Replace(x.Owner, "/", " ", 1), rolloutTarget, flag, end)
			}
			return withDetail(forCommand(c, &model.Error{
				Kind:     model.KindConflict,
				Revision: x.Revision,
			}), detail)
		}
	}
	return d.checkRuleEnabled(d.editOf(model.ObjectFlag, flag), rolloutTarget)
}

// withHandoverAdvice adds handoverAdvice to today's wording of a rejection.
func (e *Environment) withHandoverAdvice(x model.Override, detail messageText) messageText {
	return messageText{Current: textf("%s; %s", detail, e.handoverAdvice(x)).Current, Stored: detail.Stored}
}

// handoverAdvice returns how to raise a percentage that an override controls, or else who loses a variant when the override ends.
func (e *Environment) handoverAdvice(x model.Override) messageText {
	id, isRollout := rolloutOf(x)
	switch s := x.Schedule; {
	case isRollout && e.removalAction(x.Owner) == model.RolloutActionDismiss:
		return textf("dismiss that first, which takes the candidate from its preview audience")
	case isRollout:
		return textf("to add users, run hoist rollout promote %s, or start it again with --supersede and other --steps; "+
			"to lower it or end it where it is, abort it with --to; "+
			"for any other change, wait or abort that first, which takes the candidate from the users that the rollout has added", id)
	case s == nil:
		return textf("end that first, which moves all its users to one variant")
	case s.Declared():
		return textf("to keep its users, edit its levels in the flag files, or replace it there by a split with its current percentage")
	case x.Effect.Serve.Split != nil:
		return textf("to keep its users, first store its split %s=%s,%s=%s in the flag, and then run hoist flag schedule delete %s -e %s%s",
			s.Variant, model.Percent(s.Weight), s.Base, model.All-model.Percent(s.Weight), s.ID, e.key, changeOption(e))
	}
	return textf("to keep its users, first store what it serves in the flag, and then run hoist flag schedule delete %s -e %s%s",
		x.Schedule.ID, e.key, changeOption(e))
}

// removalAction returns the action that removes an owner's override: dismiss for the preview of an ended rollout, and otherwise abort.
func (l *rolloutList) removalAction(owner string) model.RolloutAction {
	if r, ok := l.Rollout(strings.TrimPrefix(owner, model.OwnerRollout)); ok && r.Previewed {
		return model.RolloutActionDismiss
	}
	return model.RolloutActionAbort
}

// checkCompletable checks that the flag and the controlled default or rule still exist.
func (d rolloutDraft) checkCompletable(c Command, r *model.Rollout) error {
	t := d.editOf(model.ObjectFlag, r.Flag)
	if t.after == nil || r.Plan().Target.Value == nil && model.ServeAt(t.flagDefinition(), r.Controls) == nil {
		return withDetail(forCommand(c, &model.Error{Kind: model.KindConflict, Revision: r.Revision}),
			"the flag or the rule that it controls is gone, so it cannot complete; abort the rollout")
	}
	return nil
}

// definitionChange is a flag's definition before and after some of a command's edits.
type definitionChange struct{ before, after *evaluator.Flag }

// complete writes the result of a rollout or an experiment to the flag's definition. It keeps that change apart from the command's other
// edits, because the policy checks only those.
func (ie *itemEdit) complete(c Command, result *evaluator.Flag) {
	ie.earlierEdits = ie.editsBesideCompletions()
	ie.setFlag(c, result)
	ie.completed = ie.flagDefinition()
}

// editsBesideCompletions returns what the command has changed in a flag before, between and after its completions.
func (ie *itemEdit) editsBesideCompletions() []definitionChange {
	last := definitionChange{ie.completed, ie.flagDefinition()}
	if last.before == nil && ie.before != nil {
		last.before = ie.before.Flag()
	}
	return append(slices.Clip(ie.earlierEdits), last)
}

// isExemptCompletion reports whether the policy skips a flag because a rollout or an experiment completes. Its steps were checked already.
func (d policyDraft) isExemptCompletion(t *itemEdit) bool {
	if d.state.version < stateversion.CompletionEdits {
		return t.completed != nil
	}
	edited := func(c definitionChange) bool { return !sameEncoding(c.before, c.after) }
	return t.completed != nil && !slices.ContainsFunc(t.editsBesideCompletions(), edited)
}

// checkFlagEdit rejects an edit that would break a rollout or an experiment: changing what its default or rule serves, removing a variant
// in use, or archiving the flag. Other edits are allowed.
func (d rolloutDraft) checkFlagEdit(t *itemEdit) error {
	if t.before == nil || t.before == t.after || d.isExemptCompletion(t) {
		return nil
	}
	for _, x := range t.oldOverrides {
		if x.Effect == nil || x.Schedule != nil ||
			!slices.ContainsFunc(t.overrides, func(y model.Override) bool { return y.Owner == x.Owner }) {
			continue
		}
		if x.Effect.Candidate != nil {
			return d.checkConfigEdit(t, x)
		}
		controls := experimentControls(x)
		f, old := t.flagDefinition(), t.before.Flag()
		previous, current := model.ServeAt(old, x.Controls), model.ServeAt(f, x.Controls)
		switch {
		// Before CompletionEdits, a batch could remove a controlled rule, so previous can be nil.
		case current == nil, previous == nil, previous.Variant != current.Variant, current.Split != nil && previous.Split == nil,
			f.Archived && !old.Archived, !model.HasVariants(f, x.Effect), d.changesContinuedSplit(x, current):
			if controls != nil {
				return d.targetOf(t).Annotate(controls)
			}
			return withDetail(d.newControlledError(t, x), d.env.withHandoverAdvice(x,
				textf(
					"%[1]s controls its %[2]s, so you cannot change what that serves, remove the variants in use, or archive the flag",
					x.Owner,
					rolloutTargetMessage(x.Controls),
					d.env.removalAction(x.Owner),
				)))
		}
	}
	return nil
}

// newControlledError returns the error for an edit that the rollout of an override prevents. The caller adds the detail.
func (d rolloutDraft) newControlledError(t *itemEdit, x model.Override) *model.Error {
	id, _ := rolloutOf(x)
	err := d.targetOf(t).Annotate(&model.Error{Kind: model.KindConflict, Revision: t.before.Revision})
	if r, ok := d.env.Rollout(id); ok && r.Phase.Live() && raisesCandidate(t.flagDefinition(), r) {
		return withStatusCommand(id, err)
	}
	return withRolloutCommand(d.env.removalAction(x.Owner), id, err)
}

// raisesCandidate reports whether an edited flag raises the candidate of a rollout to at least the weight that the rollout serves.
func raisesCandidate(f *evaluator.Flag, r *model.Rollout) bool {
	serve := model.ServeAt(f, r.Controls)
	if serve == nil || f.Archived {
		return false
	}
	weight := model.Percent(flagrule.WeightsOf(*serve)[r.Candidate])
	return weight > r.InitialWeight() && weight >= r.Weight
}

// isExemptCompletion reports whether an edit is not checked because its batch completes a rollout or an experiment of the flag.
func (d rolloutDraft) isExemptCompletion(t *itemEdit) bool {
	if d.state.version >= stateversion.CompletionEdits {
		return false
	}
	return t.completed != nil
}

// checkFlagDeletion rejects deleting a flag with a rollout or an experiment, or a segment that a rollout uses now or in a later step.
func (d rolloutDraft) checkFlagDeletion(t *itemEdit) error {
	reject := func(owner string) error {
		return withDetail(d.targetOf(t).Annotate(&model.Error{Kind: model.KindConflict}),
			textf("%s needs it; %s that first", owner, d.env.removalAction(owner)))
	}
	if t.kind == model.ObjectFlag {
		for _, x := range t.oldOverrides {
			if controls := experimentControls(x); controls != nil {
				return d.targetOf(t).Annotate(controls)
			}
			if x.Effect != nil && x.Schedule == nil {
				return reject(x.Owner)
			}
		}
		return nil
	}
	for _, id := range d.env.rollouts.openIDs {
		r, _ := d.env.Rollout(id)
		// Rings that get the candidate now, including the preview of an ended rollout.
		for _, ring := range r.Rings {
			if known, ok := r.Plan().Ring(ring); ok && slices.Contains(known.Segments, t.key) {
				return reject(r.Owner())
			}
		}
		// Rings that a later step will add.
		for _, ring := range r.Plan().Rings {
			if r.Phase.Live() && slices.Contains(ring.Segments, t.key) {
				return reject(r.Owner())
			}
		}
	}
	return nil
}
