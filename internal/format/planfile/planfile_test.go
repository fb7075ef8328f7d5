package planfile

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDecodePlan_NamesInvalidValues(t *testing.T) {
	for _, c := range []struct{ plan, want string }{
		{`{"steps":[{"setWeight":"lots"}]}`, `invalid weight "lots": expected a percentage from 0 to 100, with at most three decimals`},
		{`{"generate":{"list":[10,200]}}`, `invalid weight 200: expected`},
		{`{"analysis":"nope"}`, `invalid analysis "nope": expected none, or`},
		{`{"steps":[{"hold":5}]}`, `invalid hold 5: expected`},
		{`{"steps":[{"hold":"0s"}]}`, `invalid hold "0s": expected`},
		{`{"steps":[{"hold":"soon"}]}`, `invalid duration "soon": use a number and a unit`},
		{`{"analysis":{"background":{"metrics":[{"interval":"-1s"}]}}}`, `invalid duration "-1s": expected`},
		{`{"steps":[{"analysis":{"metrics":[{"requests":{"slowMargin":"200%"}}]}}]}`, `invalid rate "200%": expected`},
		{`{"steps":[{"analysis":{"metrics":[{"requests":{"slowMargin":"2"}}]}}]}`, `invalid rate "2": expected`},
		{`{"analysis":{"nope":"x"}}`, `no such field; docs/reference/fields.md`},
		{`{"rollbackWindow":{"revisions":3}}`, `no such field; docs/reference/fields.md`},
	} {
		var document any
		require.NoError(t, json.Unmarshal([]byte(c.plan), &document))
		_, problems := DecodePlan(document)
		require.Len(t, problems, 1, c.plan)
		assert.Contains(t, problems[0].Message, c.want)
	}
}

func TestDecodePlan_ReadsPercentagesOnlyInMetrics(t *testing.T) {
	const settings = `{"requests":{"failureMargin":"0.7 %"}}`
	var document any
	require.NoError(
		t,
		json.Unmarshal([]byte(`{"target":{"value":`+settings+`},"analysis":{"background":{"metrics":[`+settings+`]}}}`), &document),
	)
	plan, problems := DecodePlan(document)
	require.Empty(t, problems)
	assert.Equal(t, 0.007, *plan.Analysis.Background.Metrics[0].Requests.FailureMargin)
	assert.JSONEq(t, settings, string(plan.Target.Value.AppendJSON(nil)))
}
