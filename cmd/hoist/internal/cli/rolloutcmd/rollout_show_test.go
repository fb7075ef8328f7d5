package rolloutcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestMetricLines_ShowsOnlyTheNewestDetail(t *testing.T) {
	reason, remedy := strings.Repeat("r", 100), strings.Repeat("m", 100)
	m := &hoistv1.RolloutMetric{Name: "errors", Phase: "Running", Successful: 1, NoData: 2, Measurements: []*hoistv1.RolloutMeasurement{
		{Verdict: "Successful", Value: "[0.09999999999999993]", Result: &hoistv1.MetricResult{Number: new(0.09999999999999993)},
			Stable: "0.2", Detail: "first"},
		{Verdict: "NoData", Detail: "second"},
		{Verdict: "NoData", Detail: reason + "; " + remedy + "; end"}}}
	require.Equal(t, []string{
		"errors: Running, 1 successful, 0 failed, 0 inconclusive, 0 errors, 2 without data  0.1 (stable 0.2) Successful  NoData",
		"  " + reason + ";",
		"  " + remedy + "; end",
	}, metricLines("", m))
}

func TestRolloutStatusLines_ExplainMissingDataOnce(t *testing.T) {
	const detail = "no user was exposed yet; check that the application sends events"
	r := &hoistv1.Rollout{
		Summary: "There is no data for errors. The rollout continues when data arrives. “" + detail + "”",
		Waits:   []*hoistv1.RolloutWait{{Reason: "no-data", Why: "no data for errors; " + detail}},
		Runs: []*hoistv1.RolloutRun{{Metrics: []*hoistv1.RolloutMetric{
			{Name: "errors", Measurements: []*hoistv1.RolloutMeasurement{{Verdict: "NoData", Detail: detail}}},
		}}},
	}
	status := strings.Join(rolloutStatusLines(r, time.Time{}, false), "\n")
	require.Equal(t, 1, strings.Count(status, detail), status)
	require.Contains(t, status, ": no data for errors\n")
}

func TestMetricLines_ShowOnlyDecidingBurnRate(t *testing.T) {
	const fast, slow = "1h/5m: 7.00 7.00 of 14.4", "6h/30m: 7.00 7.00 of 6"
	for verdict, want := range map[string]string{"Successful": fast, "Failed": slow} {
		x := &hoistv1.RolloutMeasurement{Value: fast + "; " + slow, Verdict: verdict}
		m := &hoistv1.RolloutMetric{Measurements: []*hoistv1.RolloutMeasurement{x, x}}
		require.Regexp(t, "without data  "+want+" "+verdict+"$", metricLines("", m)[0])
		require.Equal(t, want, readMetric(m).value)
	}
}

func TestRolloutStatusLines_StateCauseOnce(t *testing.T) {
	const cause = "21 % of requests with on failed"
	for _, summary := range []string{"", "It was rolled back.", cause + "."} {
		status := strings.Join(rolloutStatusLines(&hoistv1.Rollout{Summary: summary, Cause: cause}, time.Time{}, false), "\n")
		require.Equal(t, 1, strings.Count(status, cause), status)
	}
}

func TestRolloutStatusLines_ShowEarlierAttemptsOnlyIfWide(t *testing.T) {
	start, retry := &timestamppb.Timestamp{Seconds: 1}, &timestamppb.Timestamp{Seconds: 2}
	r := &hoistv1.Rollout{
		Attempt: 2,
		Events:  []*hoistv1.RolloutEvent{{At: start}, {Move: "retry", At: retry}},
		Runs: []*hoistv1.RolloutRun{
			{Id: 1, Kind: "inline", Phase: "Failed", Started: start, Metrics: []*hoistv1.RolloutMetric{{Name: "smoke"}}},
			{Id: 2, Kind: "background", Phase: "Running", Started: retry, Metrics: []*hoistv1.RolloutMetric{{Name: "errors"}}},
		},
	}
	status := strings.Join(rolloutStatusLines(r, time.Time{}, false), "\n")
	require.Contains(t, status, "background run 2: Running")
	require.NotContains(t, status, "Failed")
	require.Contains(t, rolloutStatusLines(r, time.Time{}, true), "  inline run 1: Failed (earlier attempt)")
	require.Equal(t, r.GetRuns()[1].GetMetrics(), currentMetrics(r))
}
