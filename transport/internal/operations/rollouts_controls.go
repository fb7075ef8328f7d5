package operations

import (
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/transport/auth"
)

// checkControlsIsClear rejects a rollout that would control the default only because its plan names nothing, although a rule has the flag's
// percentage. It accepts every other command, and a start that fails for another reason.
func checkControlsIsClear(state *fsm.State, caller auth.Caller, cmd fsm.Command) error {
	start, env, ok := startOf(state, caller, cmd)
	if !ok || start.Plan.Controls != "" {
		return nil
	}
	record, exists := env.Flag(start.Plan.Flag)
	if !exists {
		return nil
	}
	rule, found := findRulePercentage(record.Flag(), start.Plan.Target.Variant)
	if !found {
		return nil
	}
	if r := previewRollout(state, env, caller.Actor, cmd, start.Plan); r == nil || r.InitialWeight() > 0 {
		return nil // the default has a percentage too, which the rollout continues
	}
	return FieldProblem("/controls", "rollout.controls",
		rule.describeChoice(record.Key, "--controls "+model.TargetRule+rule.id)+"; a plan file has the field controls")
}

// setControls sets the default or rule that a schedule controls. It rejects a percentage that would control the default only because its
// request names nothing, although a rule has the flag's percentage.
func setControls(s *model.Schedule, controls string, f *evaluator.Flag, overrides []model.Override) error {
	const field, code = "/controls", "schedule.controls"
	id, isRule := strings.CutPrefix(controls, model.TargetRule)
	switch {
	case controls == "":
		return checkScheduleIsClear(s, f, overrides)
	case s.Action != model.ActionPercentage && s.Action != model.ActionValue:
		return FieldProblem(field, code, "is valid only with SET_VALUE and SET_PERCENTAGE")
	case s.Rule != "":
		return FieldProblem(field, code, "set either rule or controls")
	case isRule && id != "":
		s.Rule = id
	case controls != model.TargetDefault:
		return FieldProblem(field, code, fmt.Sprintf("invalid controls %.80q: expected default or rule:ID", controls))
	}
	return nil
}

func checkScheduleIsClear(s *model.Schedule, f *evaluator.Flag, overrides []model.Override) error {
	if s.Action != model.ActionPercentage || s.Rule != "" {
		return nil
	}
	served := f
	for _, x := range overrides { // an earlier schedule or a rollout may have given a rule its percentage
		if x.Effect != nil && strings.HasPrefix(x.Controls, model.TargetRule) {
			served = model.WithServe(served, x.Controls, x.Effect.Serve)
		}
	}
	for _, v := range f.Variants {
		isMeant := v.Key == s.Variant || s.Variant == "" && v.Key != f.Off
		if rule, found := findRulePercentage(served, v.Key); isMeant && found {
			return FieldProblem("/controls", "schedule.controls",
				rule.describeChoice(f.Key, "--rule "+rule.id)+"; the API has the fields rule and controls")
		}
	}
	return nil
}

// rulePercentage is a rule that gives a variant to some of the users who match it.
type rulePercentage struct {
	id, variant   string
	weight        model.Percent
	isInCondition bool // the rule serves only that variant, and has a share in its condition
}

// findRulePercentage returns the first enabled rule of a flag that has a percentage of a variant.
func findRulePercentage(f *evaluator.Flag, variant string) (_ rulePercentage, found bool) {
	for _, rule := range f.WithoutDisabledRules().Rules {
		p := rulePercentage{id: rule.ID, variant: variant, weight: model.Percent(flagrule.WeightsOf(rule.Then)[variant])}
		if p.weight == model.All {
			p.weight, p.isInCondition = model.Percent(evaluator.SelectedFraction(rule.If)), true
		}
		if p.weight > 0 && p.weight < model.All {
			return p, true
		}
	}
	return rulePercentage{}, false
}

// describeChoice tells an author how to raise the rule, with an option, and how to raise the default instead.
func (p rulePercentage) describeChoice(flag, option string) string {
	raise := "use " + option
	if p.isInCondition {
		raise = "edit the share in its condition"
	}
	return fmt.Sprintf("flag %s has its %s in rule %s; to raise that, %s; to release %s to the users who match no rule, "+
		"use --controls default", flag, p.weight, p.id, raise, p.variant)
}
