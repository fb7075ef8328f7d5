package demo

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Changes reach every server while leaders are killed, and the latency is reported.
func TestDemo_SurvivesLeaderKills_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster and kills its leader for a while")
	}
	isolateConfig(t)
	out := mustRun(t, "demo", "--chaos", "--duration", "6s", "--rate", "300", "--kill-every", "1s", "-o", "json")
	var r struct {
		Evaluations, FailedEvaluations, BackwardReads int
		AcknowledgedWrites, LostWrites, UnknownWrites int
		LeaderKills                                   int
		FailoverMs, PropagationMs                     struct{ P50, P99 float64 }
		StateHashesEqual                              bool
		HealthyCanary, PoisonedCanary                 struct {
			Rollout, Phase, Cause                  string
			SharePercent, StepPercent, WithdrawnMs float64
		}
		ExperimentWithEffect, ExperimentWithoutEffect string
	}
	decoder := json.NewDecoder(strings.NewReader(out))
	decoder.DisallowUnknownFields()
	require.NoError(t, decoder.Decode(&r))
	require.False(t, decoder.More(), "exactly one object")
	require.Positive(t, r.Evaluations)
	require.Positive(t, r.AcknowledgedWrites)
	require.Positive(t, r.LeaderKills)
	require.Positive(t, r.PropagationMs.P99)
	require.Positive(t, r.FailoverMs.P50)
	require.True(t, r.StateHashesEqual)
	require.NotEmpty(t, r.ExperimentWithEffect) // a verdict takes more than two minutes
	require.NotEmpty(t, r.ExperimentWithoutEffect)
	require.Equal(t, "completed", r.HealthyCanary.Phase)
	require.Equal(t, "rolled_back", r.PoisonedCanary.Phase)
	require.Contains(t, r.PoisonedCanary.Cause, "of requests with on failed")
	require.LessOrEqual(t, r.PoisonedCanary.SharePercent, r.PoisonedCanary.StepPercent+0.5)
}

func TestResult_ReportsEveryViolation_Long(t *testing.T) {
	good := result{Evaluations: 1, StateHashesEqual: true}
	require.Empty(t, good.violations())
	for words, bad := range map[string]result{
		"nothing was evaluated":     {StateHashesEqual: true},
		"1 evaluation failed":       {Evaluations: 1, StateHashesEqual: true, FailedEvaluations: 1},
		"lost 1 acknowledged write": {Evaluations: 1, StateHashesEqual: true, LostWrites: 1},
		"went backward":             {Evaluations: 1, StateHashesEqual: true, BackwardReads: 1},
		"different states":          {Evaluations: 1},
	} {
		require.Contains(t, bad.violations(), words)
	}
}
