package model_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

const staffRule = `"rules":[{"id":"staff","if":[{"operator":"segment","values":["staff"]}],"then":{"variant":"off"}}]`

func TestEffective_AppliesOverrides(t *testing.T) {
	servesNew := evaluator.Serve{Variant: "new"}
	overridesDefault := model.Override{Controls: "default", Effect: &model.Effect{Serve: servesNew}}
	ring := &model.Effect{
		Serve: evaluator.Serve{Variant: "old"},
		Rings: []model.Ring{{Name: "staff", Segments: []string{"staff"}, Serve: servesNew}},
	}
	enables := model.Override{Controls: "enabled", Effect: &model.Effect{Enabled: new(true)}}
	disables := model.Override{Controls: "enabled", Effect: &model.Effect{Enabled: new(false)}}
	kill := model.Override{Owner: model.OwnerKill}
	for name, c := range map[string]struct {
		flag                  string
		overrides             []model.Override
		wantStaff, wantOthers string
	}{
		"none":              {staffRule, nil, "off", "old"},
		"waiting schedule":  {staffRule, []model.Override{{Controls: "default"}}, "off", "old"},
		"default":           {staffRule, []model.Override{overridesDefault}, "off", "new"},
		"rule":              {staffRule, []model.Override{{Controls: "rule:staff", Effect: overridesDefault.Effect}}, "new", "old"},
		"removed rule":      {"", []model.Override{{Controls: "rule:staff", Effect: ring}}, "old", "old"},
		"ring":              {"", []model.Override{{Controls: "default", Effect: ring}}, "new", "old"},
		"ring after a rule": {staffRule, []model.Override{{Controls: "default", Effect: ring}}, "off", "old"},
		"ring of a rule":    {staffRule, []model.Override{{Controls: "rule:staff", Effect: ring}}, "new", "old"},
		"disabled":          {`"enabled":false`, []model.Override{overridesDefault}, "off", "off"},
		"enabled":           {`"enabled":false`, []model.Override{enables, overridesDefault}, "new", "new"},
		"switched off":      {"", []model.Override{overridesDefault, disables}, "off", "off"},
		"killed":            {`"enabled":false`, []model.Override{kill, enables, overridesDefault}, "off", "off"},
		"killed, no off":    {`"off":""`, []model.Override{kill}, "", ""},
	} {
		f := checkoutFlag(t, c.flag)
		assert.Equal(t, c.wantStaff, servedTo(t, f, "staff-1", c.overrides...).Variant, name)
		assert.Equal(t, c.wantOthers, servedTo(t, f, "user-1", c.overrides...).Variant, name)
		assert.Equal(t, checkoutFlag(t, c.flag), f, "%s: the definition is untouched", name)
	}
}

func TestKill_OutlastsEdits(t *testing.T) {
	const boolean = `"type":"boolean","variants":[{"key":"old","value":true},{"key":"off","value":false}]`
	for _, c := range []struct{ killed, edited string }{
		{``, `"off":"new"`},
		{``, `"off":""`},
		{`"off":""`, `"off":"new"`},
		{``, `"archived":true`},
		{``, `"variants":[{"key":"old","value":"old"},{"key":"off","value":"new"}]`},
		{``, `"off":"old","variants":[{"key":"old","value":"old"}]`},
		{boolean, `"type":"boolean","variants":[{"key":"old","value":false},{"key":"off","value":true}]`},
		{`"type":"boolean","off":"true","variants":[{"key":"old","value":true},{"key":"true","value":false}]`, boolean},
	} {
		killed := checkoutFlag(t, c.killed)
		kill := model.Override{Owner: model.OwnerKill, Result: model.KillResultOf(killed)}
		assert.Equal(t, servedTo(t, killed, "user-1", kill), servedTo(t, checkoutFlag(t, c.edited), "user-1", kill), c.edited)
	}
}

func TestHasVariants_CoversSplitsAndRings(t *testing.T) {
	for effect, want := range map[string]bool{
		`{"serve":{"variant":"new"}}`: true,
		`{"serve":{"split":{"weights":[{"variant":"new","weight":1},{"variant":"gone","weight":1}]}}}`: false,
		`{"serve":{"variant":"new"},"rings":[{"serve":{"variant":"gone"}}]}`:                           false,
	} {
		assert.Equal(t, want, model.HasVariants(checkoutFlag(t, ""), decode[model.Effect](t, effect)), effect)
	}
}

func TestEffective_ScheduledValueKeepsRolloutOfConfig(t *testing.T) {
	config := decode[evaluator.Flag](t, `{"key":"limit","kind":"config","type":"string","value":"old"}`)
	rollout := &model.Effect{Serve: evaluator.Serve{Variant: model.ConfigCandidate}, Candidate: new(evaluator.String("new"))}
	schedule := &model.Effect{Value: new(evaluator.String("scheduled"))}
	f := model.Effective(config, []model.Override{{Controls: "default", Effect: rollout}, {Controls: "default", Effect: schedule}})
	assert.Equal(t, &rollout.Serve, f.Default)
}

func TestEffectRecord_IsNilWithoutEffect(t *testing.T) {
	assert.Nil(t, (*model.Effect)(nil).Record())
	assert.JSONEq(t, `{"serve":{"variant":"new"}}`, string((&model.Effect{Serve: evaluator.Serve{Variant: "new"}}).Record()))
}

func TestKillResultEqual_AcceptsNil(t *testing.T) {
	var none *model.KillResult
	result := model.KillResultOf(checkoutFlag(t, ""))
	assert.True(t, none.Equal(nil))
	assert.False(t, none.Equal(result))
	assert.False(t, result.Equal(nil))
	assert.True(t, result.Equal(model.KillResultOf(checkoutFlag(t, `"description":"text"`))))
}
