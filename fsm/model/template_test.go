package model_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

const standardTemplateJSON = `{"key":"standard","plan":{"analysis":"none","steps":[{"setWeight":10},{"hold":"1h"}]}}`

func TestPlanTemplateCheck_NamesInvalidField(t *testing.T) {
	assertProblems(t, standardTemplateJSON, (*model.PlanTemplate).Check, map[string]string{
		`"key":"a b"`:                     "/key",
		`"description":` + jsonText(1024): valid,
		`"description":` + jsonText(1025): "/description",
		`"plan":null`:                     "/plan",
	})
	for field, set := range map[string]func(*model.Plan){
		"/plan/name":           func(p *model.Plan) { p.Name = "release" },
		"/plan/environment":    func(p *model.Plan) { p.Environment = "dev" },
		"/plan/flag":           func(p *model.Plan) { p.Flag = "checkout" },
		"/plan/controls":       func(p *model.Plan) { p.Controls = "rule:beta" },
		"/plan/target/variant": func(p *model.Plan) { p.Target.Variant = "new" },
		"/plan/target/value":   func(p *model.Plan) { p.Target.Value = new(evaluator.String("new")) },
	} {
		template := decode[model.PlanTemplate](t, standardTemplateJSON)
		set(template.Plan)
		assert.ErrorContains(t, template.Check(), field+": each rollout sets this field")
	}
}

func TestPlanTemplateCheck_LimitsSize(t *testing.T) {
	withKeys := func(count int) *model.PlanTemplate {
		template := decode[model.PlanTemplate](t, `{"key":"standard","plan":{"analysis":"none","strategy":"rings",
			"rings":[{"name":"first"}],"steps":[{"setRing":"first"},{"hold":"1h"}]}}`)
		for i := range count {
			template.Plan.Rings[0].Segments = append(template.Plan.Rings[0].Segments, fmt.Sprintf("s%099d", i))
		}
		return template
	}
	assert.Empty(t, withKeys(2500).Check())
	assert.ErrorContains(t, withKeys(2600).Check(), "at most 256 KiB")
}

func TestPlanTemplate_YieldsOnlyItsOwnPlan(t *testing.T) {
	template := decode[model.PlanTemplate](t, standardTemplateJSON)
	plan := template.PlanFor("checkout", "rule:beta", model.PlanTarget{Variant: "new"})
	assert.Equal(t, []string{"checkout", "checkout", "new"}, []string{plan.Name, plan.Flag, plan.Target.Variant})
	assert.True(t, template.Yields(plan))
	assert.False(t, template.Yields(template.PlanFor("checkout", "", model.PlanTarget{Variant: "new", By: "org"})))
	plan.Steps = plan.Steps[:1]
	assert.False(t, template.Yields(plan))
}
