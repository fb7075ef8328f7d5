package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

// A condition that can never be evaluated causes a warning at the start. It is not an error, because the metric may be a dry run.
func TestWarnings_ScalarConditionOnVector(t *testing.T) {
	queryByCondition := map[string]string{
		"result > 0.05": "errors", "result[0] > 0.05": "", "len(result) > 0": "", "isNaN(result) || result > 2 * stable": "errors",
	}
	for condition, query := range queryByCondition {
		p := &model.Plan{Analysis: model.Analysis{Background: &model.Background{Metrics: []model.Metric{
			{Name: "errors", FailureCondition: condition, Prometheus: &model.Prometheus{Query: "sum(errors)"}},
			{Name: "scalar", FailureCondition: condition, Prometheus: &model.Prometheus{Query: "scalar(sum(errors))"}},
			{Name: "web", FailureCondition: condition, Web: &model.Web{}}}}}}
		if query == "" {
			require.Empty(t, Warnings(p), condition)
			continue
		}
		require.Len(t, Warnings(p), 1, condition)
		require.Contains(t, Warnings(p)[0],
			"metric errors: Prometheus returns a list, so "+condition+" does not evaluate to a boolean; write result[0]")
	}
}
