package sentence

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

func TestFailure_ComparesWithTheLimit(t *testing.T) {
	for _, c := range []struct{ failure, success, unit, value, want string }{
		{"result[0] > 0.01", "", "ratio", "[0.2]", "m was 20 %, above its limit of 1 %."},
		{"result[0] > 0.01", "", "ratio", "[0.0100004]", "m was 1.00004 %, above its limit of 1 %."},
		{"", "result.p99 >= 2000", "ms", `{"p99":1234.5}`, "m was 1,234 ms, below its limit of 2,000 ms."},
		{"result[1] > 5", "", "", "[1 7]", "m was 7, above its limit of 5."},
		{"result[0] > stable[0] || result[0] > 0.5", "", "ratio", "[0.2]",
			"m failed its condition at 20 %, against 10 % for the stable variant."},
		{"result > 2 * stable", "", "", "3", "m failed its condition at 3, against 0.1 for the stable variant."},
		{"result[0] > 1", "", "", "[NaN]", "m had no usable value, which counts as a failure."},
	} {
		m := &model.Metric{
			Name: "m", FailureCondition: c.failure, SuccessCondition: c.success, Unit: c.unit, Prometheus: &model.Prometheus{},
		}
		require.Equal(t, c.want, Failure(m, &model.Measurement{Verdict: model.VerdictFailed, Value: c.value, Stable: "[0.1]"}))
		require.Empty(t, Failure(m, &model.Measurement{Verdict: model.VerdictSuccessful, Value: c.value}))
	}
}

func TestMetrics_DescribesTheWorstDecidingMetric(t *testing.T) {
	var list metrics
	add := func(state model.MetricState, verdict model.Verdict) {
		state.Last = []model.Measurement{{Verdict: verdict, Value: "1", Detail: "not enough users"}}
		list = list.with(&model.Metric{Name: state.Name, Outcomes: &model.Outcomes{}}, &state)
	}
	add(model.MetricState{Name: "report", Phase: model.RunFailed, DryRun: true}, model.VerdictFailed)
	add(model.MetricState{Name: "quiet", Phase: model.RunRunning}, model.VerdictNoData)
	require.Equal(t, "There is no data for quiet. The rollout continues when data arrives. “not enough users”",
		describePause(model.ReasonNoData, list))
	add(model.MetricState{Name: "tolerated", Phase: model.RunRunning}, model.VerdictFailed)
	require.Equal(t, "tolerated was significantly worse: 100 %.", list.describe())
	require.Equal(t, "The environment's error budget burned too fast after the last increase.", describeRollback(rolloutrule.Failure, list))
	add(model.MetricState{Name: "down", Phase: model.RunError, ConsecutiveErrors: 5}, model.VerdictError)
	require.Equal(t, "The query of down failed 5 times in a row.", describeRollback(rolloutrule.Failure, list))
	require.Equal(t, missedDeadline, describeRollback(rolloutrule.Deadline, list))
}
