package metrics_test

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/metrics"
)

func TestCohorts_CountsAllAttemptsAndWeightsInOneSeries(t *testing.T) {
	registry := prometheus.NewRegistry()
	cohorts, err := metrics.NewCohorts(registry, nil)
	require.NoError(t, err)
	for _, label := range []string{"rollout/p-7", "experiment/rollout/p-7", "experiment/rollout/p-7/2/3"} {
		cohorts.Count(model.Scope{}, "f", &evaluator.Result{Variant: "on", Label: label})
	}
	families, err := registry.Gather()
	require.NoError(t, err)
	require.Len(t, families[0].GetMetric(), 1)
	require.InDelta(t, 3, families[0].GetMetric()[0].GetCounter().GetValue(), 0)
}
