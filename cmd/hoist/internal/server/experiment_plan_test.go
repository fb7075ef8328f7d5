package server

import (
	"context"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// The expected numbers are the output of `hoist experiment plan` with the same options.
func TestExperimentPlan_MatchesCLI(t *testing.T) {
	plan, err := experimentAnalyzer{}.Plan(t.Context(), &hoistv1.PlanExperimentRequest{Rate: 4, Change: 10, Treatments: 1})
	require.NoError(t, err)
	require.Equal(t, []uint32{174676, 152000, 96224}, []uint32{
		plan.GetSequential().GetUsers(), plan.GetTuned().GetUsers(), plan.GetPlannedEnd().GetUsers(),
	})
}

func TestExperimentPlan_RejectsInvalidInput(t *testing.T) {
	for want, r := range map[string]*hoistv1.PlanExperimentRequest{
		"treatments":         {Rate: 4, Change: 10},
		"either a change":    {Rate: 4, Change: 10, Days: 7, UsersPerDay: 100, Treatments: 1},
		"users per day":      {Rate: 4, Days: 7, Treatments: 1},
		"rate must be":       {Rate: 140, Change: 10, Treatments: 1},
		"sample size":        {Rate: 4, Days: math.NaN(), UsersPerDay: 100, Treatments: 1},
		"standard deviation": {Mean: 2, Change: 10, Treatments: 1},
	} {
		_, err := experimentAnalyzer{}.Plan(t.Context(), r)
		require.ErrorContains(t, err, want)
	}
}

func TestExperimentPlan_StopsWaitingWhenCanceled(t *testing.T) {
	simulationSlot <- struct{}{}
	defer func() { <-simulationSlot }()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := experimentAnalyzer{}.Plan(ctx, &hoistv1.PlanExperimentRequest{Rate: 4, Change: 10, Treatments: 1})
	require.ErrorIs(t, err, context.Canceled)
}
