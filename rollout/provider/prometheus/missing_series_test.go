package prometheus_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/prometheus"
)

// The service is healthy, so it has no series with the status 500, and no series of its error counter.
func TestRealPrometheus_FindsNamesThatADefaultHides(t *testing.T) {
	binary, err := exec.LookPath("prometheus")
	if err != nil {
		t.Skip("there is no prometheus on this machine; .ci/run installs Debian's")
	}
	started := time.Now()
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "requests_total{status=\"200\"} %d\nrequests_total{region=\"eu\"} 0\n", time.Since(started).Milliseconds())
	}))
	defer app.Close()
	address := startPrometheus(t, binary, t.TempDir(), app.Listener.Addr().String())
	sources := rollout.Sources{Prometheus: prometheus.New(http.DefaultTransport)}
	const total = "sum(rate(requests_total[1m]))"
	require.Eventually(t, func() bool {
		got, _ := sources.Prometheus.Query(t.Context(), rollout.Query{Address: address, Text: total + " > 0"})
		values, _ := got.Value.([]float64)
		return len(values) > 0
	}, time.Minute, 200*time.Millisecond)

	for events, want := range map[model.Counter]string{
		`sum by (variant) (requests_total{status=~"5.."})`: "",
		`sum by (variant) (requests_total{code=~"5.."})`:   "no series of requests_total has the label code",
		`sum(errors_total) by (variant)`:                   "Prometheus has no series named errors_total",
	} {
		missing, err := prometheus.New(http.DefaultTransport).FindMissingName(t.Context(), model.Counters{Address: address, Events: events})
		require.NoError(t, err)
		require.Equal(t, want, missing, events)
	}

	for errors, missing := range map[string]string{
		`sum(rate(requests_total{status=~"5.."}[1m]))`:                             "",
		`sum(rate(requests_total{status=~"5..", region="us"}[1m]))`:                "",
		`sum(rate(errors_total[1m])) or sum(rate(requests_total{status="x"}[1m]))`: "",
		"sum(rate(errors_total[1m])) # hoist: optional\n":                          "",
		`sum(rate(requests_total{code=~"5.."}[1m]))`:                               "no series of requests_total has the label code",
		`sum(rate(errors_total[1m]))`:                                              "Prometheus has no series named errors_total",
	} {
		t.Run(errors, func(t *testing.T) {
			plan := &model.Plan{Flag: "f", Analysis: model.Analysis{Background: &model.Background{Metrics: []model.Metric{{
				Name: "errors", FailureCondition: "result[0] > 0.04",
				Prometheus: &model.Prometheus{Address: address, Query: "(" + errors + " or vector(0)) / " + total},
			}}}}}
			r := model.NewRollout(plan, "", "off")
			problems := sources.CheckSeries(t.Context(), "production", r)
			measure := func(startVersion int) model.Measurement {
				r.StartVersion = startVersion
				return sources.Measure(
					t.Context(),
					"production",
					r,
					&model.Run{Kind: model.RunBackground},
					&model.MetricState{},
				).Measurement
			}
			current, earlier := measure(fsm.StateVersion), measure(13)
			burn := sources.MeasureBudget(t.Context(), "production", &model.Budget{
				Objective: 0.9,
				Address:   address,
				Bad: strings.ReplaceAll(
					errors,
					"1m",
					"{{window}}",
				),
				Total:  strings.ReplaceAll(total, "1m", "{{window}}"),
				Period: 3_600_000,
			})
			warnings, guardErr := sources.ProbeGuard(t.Context(), "production",
				&model.Guard{Metrics: []model.GuardMetric{{Spec: plan.Analysis.Background.Metrics[0]}}})
			require.Empty(t, warnings)
			require.Equal(t, model.VerdictSuccessful, earlier.Verdict, "a rollout of an earlier release keeps working")

			if missing == "" {
				require.Empty(t, problems)
				require.Equal(t, model.VerdictSuccessful, current.Verdict, current.Detail)
				require.Empty(t, earlier.Detail+burn.Failing)
				require.NoError(t, guardErr)
				return
			}
			require.ErrorContains(t, problems, missing)
			require.ErrorContains(t, problems, "# hoist: optional")
			require.Equal(t, model.VerdictUndecided, current.Verdict)
			for _, text := range []string{current.Detail, earlier.Detail, burn.Failing, fmt.Sprint(guardErr)} {
				require.Contains(t, text, missing)
			}
		})
	}
}
