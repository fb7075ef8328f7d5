package sentence

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestGuardOutcome_GroupsEveryStatus(t *testing.T) {
	outcomes := map[string][]model.GuardStatus{}
	for _, status := range model.GuardStatuses() {
		outcome := GuardOutcome(&model.Guard{Status: status})
		outcomes[outcome] = append(outcomes[outcome], status)
	}
	require.Equal(t, map[string][]model.GuardStatus{
		OutcomeRunning:        {model.GuardRunning},
		OutcomePassed:         {model.GuardPassed},
		OutcomeReverted:       {model.GuardReverted},
		OutcomeFailingAndLive: {model.GuardConflict},
		OutcomeUnverified: {
			model.GuardNoData,
			model.GuardInconclusive,
			model.GuardCancelled,
			model.GuardNotMeasured,
			model.GuardAccepted,
		},
	}, outcomes)
	require.Equal(t, OutcomeReverted, GuardOutcome(&model.Guard{Status: model.GuardCancelled, Undone: true}))
	failing := []model.GuardMetric{{State: model.MetricState{Phase: model.RunFailed}}}
	require.Equal(t, OutcomeFailingAndLive, GuardOutcome(&model.Guard{Status: model.GuardInconclusive, Metrics: failing}))
}
