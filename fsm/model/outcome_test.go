package model_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestOutcomeMetricCheck_RejectsNegativeMargin(t *testing.T) {
	m := decode[model.OutcomeMetric](t, `{"key":"orders","kind":"rate","event":"order","good":"up","window":"1h"}`)
	require.Empty(t, m.Check())
	m.Margin = -1
	assert.Equal(t, []string{"/margin"}, fieldsWithProblems(m.Check()))
}

func TestOutcomeMetricCheck_ValidatesCounters(t *testing.T) {
	const base = `{"key":"errors","kind":"rate","good":"down","prometheus":{"address":"http://prometheus:9090",
		"events":"sum by (variant) (errors_total)","total":"sum(requests_total) by (variant)"}}`
	events := func(query string) string { return `"prometheus":{"events":"` + query + `"}` }
	assertProblems(t, base, (*model.OutcomeMetric).Check, map[string]string{
		events(`sum by (variant) (errors_total{flag='{{args.flag}}'})`): valid,
		events(`sum by (variant) (errors_total{job='{{args.job}}'})`):   "/prometheus/events",
		events(`sum by (variant) (rate(errors_total[5m]))`):             "/prometheus/events",
		events(`sum(errors_total)`):                                     "/prometheus/events",
		`"kind":"mean"`:                                                 "/kind",
		`"event":"error"`:                                               "/event",
		`"window":"1h"`:                                                 "/window",
	})
}

func TestOutcomeBlockCheck_LimitsBreakdownGroups(t *testing.T) {
	group := func(fields string) string {
		return `"breakdown":[{"attribute":"country","arms":[{},{}],` + fields + `}]`
	}
	check := func(b *model.OutcomeBlock) evaluator.Problems { return b.Check("") }
	assertProblems(t, `{"metric":"orders","seq":1,"arms":[{},{}]}`, check, map[string]string{
		group(`"value":` + jsonText(64)):   valid,
		group(`"value":` + jsonText(65)):   "/breakdown/0",
		group(`"other":true`):              valid,
		group(`"other":true,"value":"de"`): "/breakdown/0",
	})
}

func TestMetricOutcomes_KeepAtMost60EvenlySpacedPoints(t *testing.T) {
	var m model.MetricOutcomes
	for m.Until = 1; m.Until <= 300; m.Until++ {
		m.Remember()
		require.Len(t, m.History, min(int(m.Until), 60))
	}
	assert.EqualValues(t, 1, m.History[0].Until)
	assert.EqualValues(t, 300, m.History[59].Until)
	for i := range 59 {
		assert.LessOrEqual(t, m.History[i+1].Until-m.History[i].Until, int64(10), "twice the average gap")
	}
}

func TestIntakeCheck_LimitsHalvings(t *testing.T) {
	assertProblems(t, `{}`, func(in *model.Intake) evaluator.Problems { return in.Check("") }, map[string]string{
		`"halvings":-1`: "/halvings",
		`"halvings":64`: valid,
		`"halvings":65`: "/halvings",
	})
}

func TestIntake_CombinesReports(t *testing.T) {
	unknown := func(fields string) string { return `{"rejected":[{"reason":"unknown",` + fields + `}]}` }
	const near, far = `,"event":"ordr","distance":1`, `,"event":"od","distance":3`
	for name, c := range map[string]struct{ stored, report, want string }{
		"exposures are totals":       {`{"exposed":[1,2]}`, `{"exposed":[3,4],"twoVariants":1}`, `{"exposed":[3,4],"twoVariants":1}`},
		"a report without exposures": {`{"exposed":[1,2],"twoVariants":1}`, `{}`, `{"exposed":[1,2],"twoVariants":1}`},
		"the first name":             {unknown(`"events":1`), unknown(`"events":2` + far), unknown(`"events":3` + far)},
		"a nearer name":              {unknown(`"events":1` + far), unknown(`"events":2` + near), unknown(`"events":3` + near)},
		"a more distant name":        {unknown(`"events":1` + near), unknown(`"events":2` + far), unknown(`"events":3` + near)},
		"no name":                    {unknown(`"events":1` + near), unknown(`"events":2`), unknown(`"events":3` + near)},
	} {
		assert.JSONEq(t, c.want, string(model.MustEncode(decode[model.Intake](t, c.stored).With(decode[model.Intake](t, c.report)))), name)
	}
}

func TestWeightOutcomes_CountOnlyOutcomesOfIntake(t *testing.T) {
	w := &model.WeightOutcomes{}
	assert.Nil(t, w.WithIntake(&model.Intake{Exposed: []int64{1, 2}}).Intake)
	outcomes := []model.OutcomeIntake{{Matched: 3}}
	assert.Equal(t, &model.Intake{Outcomes: outcomes}, w.WithIntake(&model.Intake{Exposed: []int64{1, 2}, Outcomes: outcomes}).Intake)
}
