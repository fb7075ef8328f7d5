package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// flagFWithRuleR returns the flag f, whose default serves off. Its rule r serves the given percentage of all users on.
func flagFWithRuleR(disabled bool, percent int) string {
	then := fmt.Sprintf(`{"split":{"weights":[{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}`,
		percent*1000, (100-percent)*1000)
	return fmt.Sprintf(`{"key":"f","type":"boolean","enabled":true,"off":"off","default":{"variant":"off"},
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],"rules":[{"id":"r","disabled":%t,"then":%s}]}`, disabled, then)
}

// withFirstRuleDisabled returns the definition with the field disabled in its first rule.
func withFirstRuleDisabled(definition string) string {
	return strings.Replace(definition, `"rules":[{`, `"rules":[{"disabled":true,`, 1)
}

func TestDisabledRule_IsStoredButNotServed(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagFWithRuleR(false, 30))
	served := n.usersServedOffOf1000("f")
	require.InDelta(t, 700, len(served), 60)

	n.putFlags(flagFWithRuleR(true, 30))
	require.Len(t, n.usersServedOffOf1000("f"), 1000)
	stored, _ := n.devEnv().Flag("f")
	require.True(t, stored.Flag().Rules[0].Disabled)
	compiled, _, _ := n.devEnv().Snapshot().Flag("f")
	require.NotContains(t, string(compiled.Record()), "rules", "released SDKs and edges reject the field")
	require.Equal(t, evaluator.FirstSchemaVersion, compiled.SchemaVersion())

	n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
	n.mustApply(fsm.Unkill{Scope: dev, Key: "f"})
	require.Len(t, n.usersServedOffOf1000("f"), 1000)

	n.putFlags(flagFWithRuleR(false, 30))
	require.Equal(t, served, n.usersServedOffOf1000("f"))
}

func TestDisabledRule_KeepsItsReferences(t *testing.T) {
	n := newNode(t)
	flag := strings.Replace(flagFWithRuleR(true, 30), `"then"`, `"if":[{"operator":"segment","values":["beta"]}],"then"`, 1)
	require.ErrorContains(t, n.requireRejected(model.KindInvalid, putFlagCommand(t, flag)), "beta")
	n.mustApply(putSegmentCommand(t, `{"key":"beta"}`))
	n.putFlags(flag)
	require.Error(t, n.apply(n.proposalFromAnn(fsm.DeleteSegment{Scope: dev, Key: "beta"})).Err)
}

func TestDisabledRule_CountsAsNewForMaxStep(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagFWithRuleR(false, 50))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(20_000)}})
	n.putFlags(flagFWithRuleR(true, 50))
	n.putFlags(flagFWithRuleR(true, 90))
	n.requireInvalidField(putFlagCommand(t, flagFWithRuleR(false, 90)), "/rules/0/then", "would rise by 90%")
	n.putFlags(flagFWithRuleR(false, 20))
	require.InDelta(t, 20, n.percentServedOn("f"), 4)
}

func TestDisabledRule_ReducesExposureLikeRemoval(t *testing.T) {
	defaultOn := func(flag string) string {
		return strings.Replace(flag, `"default":{"variant":"off"}`, `"default":{"variant":"on"}`, 1)
	}
	for name, c := range map[string]struct {
		before, after string
		reduces       bool
	}{
		"disabled":              {flagFWithRuleR(false, 30), flagFWithRuleR(true, 30), true},
		"enabled":               {flagFWithRuleR(true, 30), flagFWithRuleR(false, 30), false},
		"enabled and lowered":   {flagFWithRuleR(true, 30), flagFWithRuleR(false, 10), false},
		"raised while disabled": {flagFWithRuleR(true, 30), flagFWithRuleR(true, 90), false},
		"exclusion disabled":    {defaultOn(flagFWithRuleR(false, 30)), defaultOn(flagFWithRuleR(true, 30)), false},
	} {
		n := newNode(t)
		n.putFlags(c.before)
		require.Equal(t, c.reduces, n.devEnv().OnlyReducesExposure([]fsm.Command{putFlagCommand(t, c.after)}), name)
	}
}

func TestDisabledRule_CannotBeControlled(t *testing.T) {
	enabled := flagFWithStaffRule()
	disable := putFlagCommand(t, withFirstRuleDisabled(enabled))
	schedule := scheduleHalfOffAt10mAllAt20m("f")
	schedule.Rule, schedule.Variant, schedule.Base = "staff", "on", "off"
	experiment := &model.ExperimentPlan{Key: "colours", Flag: "f", Controls: "rule:staff", Metric: "sales",
		Arms: []model.ExperimentArm{{Variant: "off", Weight: 50_000}, {Variant: "on", Weight: 50_000}}}
	for owner, start := range map[string]fsm.Command{
		"rollout":    fsm.StartRollout{Scope: dev, Plan: planForStaffRule(t)},
		"schedule":   fsm.PutSchedule{Scope: dev, Schedule: schedule},
		"experiment": colorExperimentTransition(model.ExperimentStart),
	} {
		t.Run(owner, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(disable)
			n.mustApply(putRateMetricCommand("sales"))
			n.mustApply(fsm.PutExperiment{Scope: dev, Plan: experiment})
			require.ErrorContains(t, n.requireRejected(model.KindConflict, start), `rule "staff" is disabled`)

			n.putFlags(enabled)
			n.mustApply(start)
			if owner == "schedule" { // the disable holds it
				n.mustApply(disable)
				return
			}
			require.Regexp(t, owner+` \S+ controls rule "staff"`, n.requireRejected(model.KindConflict, disable).Error())
			n.mustApply(fsm.Kill{Scope: dev, Key: "f"})
			if owner == "rollout" { // the kill has aborted it, whereas it only pauses an experiment
				n.mustApply(disable)
			} else {
				n.requireRejected(model.KindConflict, disable)
			}
		})
	}
}

func TestDisabledRule_IsRejectedWhileControllerServesNoUser(t *testing.T) {
	plan := planForFlagF(t, `[{"hold":{}},{"setWeight":100},{"hold":{}}]`)
	plan.Controls = "rule:staff"
	experiment := fsm.PutExperiment{Scope: dev, Plan: &model.ExperimentPlan{Key: "colours", Flag: "f", Controls: "rule:staff",
		Metric: "sales", Arms: []model.ExperimentArm{{Variant: "off", Weight: 50_000}, {Variant: "on", Weight: 50_000}}}}
	for owner, commands := range map[string][]fsm.Command{
		"rollout": {fsm.StartRollout{Scope: dev, Plan: plan}},
		"experiment": {
			putRateMetricCommand("sales"), experiment,
			colorExperimentTransition(model.ExperimentStart), colorExperimentTransition(model.ExperimentPause),
		},
	} {
		t.Run(owner, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(flagFWithStaffRule())
			for _, c := range commands {
				n.mustApply(c)
			}
			disable := putFlagCommand(t, withFirstRuleDisabled(flagFWithStaffRule()))
			require.Regexp(t, owner+` \S+ controls rule "staff"`, n.requireRejected(model.KindConflict, disable).Error())
		})
	}
}

func TestDisabledRule_PreventsRevertThatRestoresItsSchedule(t *testing.T) {
	n, schedule := nodeWithGuardTemplateAndFlagsAB(t), scheduleHalfOffAt10mAllAt20m("f")
	schedule.Rule, schedule.Variant, schedule.Base = "staff", "on", "off"
	n.putFlags(flagFWithStaffRule())
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: schedule})
	id := n.applyWithOneMinuteGuard(devBatch(fsm.DropSchedule{Scope: dev, Flag: "f", Rule: "staff"}))
	n.putFlags(withFirstRuleDisabled(flagFWithStaffRule()))
	require.Contains(t, n.failGuard(id).Conflict, `rule "staff" is disabled`)
	require.Empty(t, n.devEnv().Overrides("f"))
}

func TestDisabledRule_CannotBeControlledInBatchThatCreatesItsFlag(t *testing.T) {
	n, schedule := newNode(t), scheduleHalfOffAt10mAllAt20m("f")
	schedule.Rule, schedule.Variant, schedule.Base = "staff", "on", "off"
	batch := devBatch(putFlagCommand(t, flagFWithStaffRule()), fsm.PutSchedule{Scope: dev, Schedule: schedule},
		putFlagCommand(t, withFirstRuleDisabled(flagFWithStaffRule())))
	require.Contains(t, n.requireRejected(model.KindConflict, batch).Detail, `controls rule "staff", so the rule cannot be disabled`)
}
