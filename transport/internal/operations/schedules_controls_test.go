package operations_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

func TestSchedule_NamesItsRuleOrTheDefault(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rule, controls, failure string
		listed, others          int
	}{
		"neither":              {failure: "use --rule early", listed: 10},
		"the rule":             {rule: "early", listed: 50},
		"the rule as controls": {controls: "rule:early", listed: 50},
		"the default":          {controls: "default", listed: 10, others: 50},
		"both":                 {rule: "early", controls: "default", failure: "either rule or controls", listed: 10},
		"something else":       {controls: "early", failure: "expected default or rule:ID", listed: 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tr := &editTranscript{fixture: newFixture(t), start: time.Now()}
				tr.putFlags(dev, tr.withCountryRule(tr.payAt(0), 10, "DE"))
				_, err := tr.Schedules.Create(t.Context(), tr.fixture.request(tr.admin), dev, &operations.ScheduleRequest{
					Flag: "pay", Action: "SET_PERCENTAGE", Percentage: new(50.0), Start: tr.at(1), Rule: c.rule, Controls: c.controls})
				if c.failure == "" {
					require.NoError(t, err)
				} else {
					require.ErrorContains(t, err, c.failure)
				}
				tr.waitUntil(2)
				require.InDelta(t, c.listed, tr.percentIn("DE"), 6)
				require.InDelta(t, c.others, tr.percentIn("US"), float64(min(6, c.others)))
			})
		})
	}
}

// withCountryRule gives a flag the rule early, which serves a percentage of one country.
func (tr *editTranscript) withCountryRule(flag *evaluator.Flag, percent int, country string) *evaluator.Flag {
	clause := evaluator.Clause{Attribute: "country", Operator: "in", Values: []evaluator.Value{evaluator.String(country)}}
	flag.Rules = []evaluator.Rule{{ID: "early", If: []evaluator.Clause{clause}, Then: *tr.payAt(percent).Default}}
	return flag
}

// percentIn returns the percentage of a country's users who get the feature.
func (tr *editTranscript) percentIn(country string) int {
	count := 0
	for i := range 1000 {
		var user evaluator.Context
		require.NoError(tr.t, evaluator.ParseContext(fmt.Appendf(nil, `{"targetingKey":"u%d","country":%q}`, i, country), &user))
		if tr.env(dev).Snapshot().Evaluate("pay", &user).Variant == "on" {
			count++
		}
	}
	return count / 10
}

func TestScheduleRequest_NamesTheInferredVariantInItsDiff(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "pay", "off"))
	out, err := f.Schedules.Create(t.Context(), f.request(f.admin, &writeOptions{ChangeTitle: "raise"}), dev,
		&operations.ScheduleRequest{Flag: "pay", Action: "SET_PERCENTAGE", Percentage: new(60.0), Start: "2099-01-01T00:00:00Z"})
	require.NoError(t, err)
	require.Contains(t, f.changedItems(out.GetReceipt().GetChangeId())[0].String(), "serve on to 60%")
}
