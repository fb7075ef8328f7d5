package guardrule

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestHasWorsened_NeedsDataFromAfterTheWrite(t *testing.T) {
	g := &model.Guard{Started: 100_000}
	m := &model.GuardMetric{
		Spec:          model.Metric{FailureCondition: "result[0] > 0.05", Prometheus: &model.Prometheus{Query: "rate(e[1m] offset 30s)"}},
		FailingBefore: true,
		Before:        &model.Measurement{Verdict: model.VerdictFailed, Value: "[0.06]"},
	}
	for at, want := range map[int64]bool{110_000: false, 140_000: true} {
		m.State.Last = []model.Measurement{{At: at, Verdict: model.VerdictFailed, Value: "[0.3]"}}
		require.Equal(t, want, HasWorsened(g, m), at)
	}
}
