package warnings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/leader/builtinplan"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// startWarnings compares the rollouts that a write starts on a flag with how far the flag's release has come.
func startWarnings(edit flagEdit) (warnings problem.List) {
	for _, x := range edit.after.Overrides(edit.key) {
		id := strings.TrimPrefix(x.Owner, model.OwnerRollout)
		r, isRollout := edit.after.Rollout(id)
		if _, existed := edit.before.Rollout(id); isRollout && !existed {
			warnings = slices.Concat(warnings, previousRolloutWarning(edit.before, r), splitInRuleWarning(edit.after, edit.written, r))
		}
	}
	return warnings
}

// previousRolloutWarning reports that the last rollout of the same target was aborted, or that r supersedes it without keeping its users.
func previousRolloutWarning(before *fsm.Environment, r *model.Rollout) problem.List {
	var last *model.Rollout
	for _, other := range before.Rollouts() {
		isSameRelease := other.Flag == r.Flag && other.Controls == r.Controls && other.Plan().Target.Equal(r.Plan().Target)
		if isSameRelease && (last == nil || other.Revision > last.Revision) {
			last = other
		}
	}
	var warning problem.Problem
	switch {
	case last == nil:
		return nil
	case last.Phase == model.PhaseAborted && (last.Kept == nil || r.Split == nil): // otherwise it continues a partial abort
		byWhom := strings.TrimSuffix(strings.TrimPrefix(sentence.Rollout(last, sentence.Hindrances{}), "Aborted "), ".")
		warning = problem.New(problem.AbortedBefore, "this repeats rollout %s, which was aborted at %s %s",
			last.ID, problem.TimeText(last.EndedAt), byWhom).WithTime(last.EndedAt)
	case last.Phase.Live() && describeLostUsers(last, r) != "":
		warning = problem.New(problem.Reassigned, "this does not continue rollout %s, so %s lose its candidate",
			last.ID, describeLostUsers(last, r))
	default:
		return nil
	}
	return problem.List{warning.About(model.ObjectRollout, last.ID)}
}

// describeLostUsers names the users of a superseded rollout whom its successor does not serve at first, or returns "".
func describeLostUsers(old, r *model.Rollout) string {
	switch {
	case old.Weight > 0 && r.Weight < model.All && (r.Plan().Resalt || !flagrule.SameAttribute(old.BucketBy(), r.BucketBy())):
		return fmt.Sprintf("those of its %s who are not selected again", old.Weight)
	case old.Weight > r.Weight:
		return fmt.Sprintf("the users between %s and %s", r.Weight, old.Weight)
	case slices.ContainsFunc(old.Rings, func(ring string) bool { return !slices.Contains(r.Rings, ring) }):
		return "members of its rings"
	}
	return ""
}

// splitInRuleWarning reports a rollout that controls the default only because its plan names nothing, although a rule has the percentage.
func splitInRuleWarning(env *fsm.Environment, f *evaluator.Flag, r *model.Rollout) problem.List {
	if r.Plan().Controls != "" || r.InitialWeight() > 0 {
		return nil
	}
	for _, rule := range f.WithoutDisabledRules().Rules {
		weight := model.Percent(flagrule.WeightsOf(rule.Then)[r.Candidate])
		raise := describeStart(env, r, model.TargetRule+rule.ID)
		if weight == model.All {
			weight, raise = model.Percent(evaluator.SelectedFraction(rule.If)), "edit the share in its condition"
		}
		if weight == 0 || weight == model.All {
			continue
		}
		warning := problem.New(problem.SplitInRule,
			"rule %s of flag %s stays at %s, because this rollout gives %s to the users who match no rule",
			rule.ID, f.Key, weight, r.Candidate)
		return problem.List{warning.About(model.ObjectFlag, f.Key).WithRemedy(fmt.Sprintf(
			"to raise the rule instead, abort this rollout if it has started, and %s; to choose the default, %s",
			raise, describeStart(env, r, model.TargetDefault)))}
	}
	return nil
}

// describeStart returns how to start the plan of a rollout on a default or rule.
func describeStart(env *fsm.Environment, r *model.Rollout, controls string) string {
	if options, isBuiltIn := builtinplan.OptionsOf(r); isBuiltIn {
		return fmt.Sprintf("run `%s --controls %s`", options.StartCommand(r, env.Key()), controls)
	}
	if r.Template != "" {
		return fmt.Sprintf("run `hoist rollout start %s --variant %s --template %s -e %s --controls %s`",
			r.Flag, r.Candidate, r.Template, env.Key(), controls)
	}
	return fmt.Sprintf("start it with `--controls %[1]s`, or with `controls: %[1]s` in a plan file", controls)
}
