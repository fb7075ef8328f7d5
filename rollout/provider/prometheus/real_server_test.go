package prometheus_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/prometheus"
)

// A real Prometheus on loopback scrapes counters by cohort. The error ratio of the failing cohort is not diluted by the other one.
func TestRealPrometheus_SelectsOneCohort(t *testing.T) {
	binary, err := exec.LookPath("prometheus")
	if err != nil {
		t.Skip("there is no prometheus on this machine; .ci/run installs Debian's")
	}
	requests := 0
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests++
		for variant, share := range map[string]int{"on": 10, "off": 90} {
			failed := 0
			if variant == "on" {
				failed = share * requests
			}
			fmt.Fprintf(w, "http_requests_total{hoist_flag=\"f\",hoist_variant=%q,code=\"500\"} %d\n", variant, failed)
			fmt.Fprintf(w, "http_requests_total{hoist_flag=\"f\",hoist_variant=%q,code=\"200\"} %d\n", variant, share*requests-failed)
		}
	}))
	defer app.Close()
	address := startPrometheus(t, binary, t.TempDir(), app.Listener.Addr().String())
	source := prometheus.New(http.DefaultTransport)
	ratio := func(selector string) (float64, bool) {
		text := fmt.Sprintf(`sum(increase(http_requests_total{%scode=~"5.."}[10s])) / sum(increase(http_requests_total{%s}[10s]))`,
			selector+",", selector)
		got, err := source.Query(t.Context(), rollout.Query{Address: address, Text: text})
		if err != nil {
			return 0, false
		}
		list, _ := got.Value.([]float64)
		if len(list) != 1 || list[0] != list[0] {
			return 0, false
		}
		return list[0], true
	}
	require.Eventually(t, func() bool { _, ok := ratio(`hoist_flag="f"`); return ok }, time.Minute, 200*time.Millisecond)
	candidate, ok := ratio(`hoist_flag="f",hoist_variant="on"`)
	require.True(t, ok)
	require.InDelta(t, 1.0, candidate, 0.05)
	all, _ := ratio(`hoist_flag="f"`)
	require.InDelta(t, 0.1, all, 0.05, "the errors are diluted across all users")
	nothing, err := source.Query(t.Context(), rollout.Query{Address: address, Text: `http_requests_total{hoist_flag="unknown"}`})
	require.NoError(t, err)
	require.Empty(t, nothing.Value)
	_, err = source.Query(t.Context(), rollout.Query{Address: address, Text: `rate(`})
	require.ErrorContains(t, err, "parse error")
}

// The error ratio is built from two user-written queries, which may keep labels, end in a comment or be a scalar. Half of one pod's
// requests fail, and none of the other's.
func TestRealPrometheus_BudgetWithLabelledErrors(t *testing.T) {
	binary, err := exec.LookPath("prometheus")
	if err != nil {
		t.Skip("there is no prometheus on this machine; .ci/run installs Debian's")
	}
	requests := 0
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests += 10
		fmt.Fprintf(w, "requests_total{pod=\"a\",code=\"500\"} %d\nrequests_total{pod=\"a\",code=\"200\"} %[1]d\n", requests)
		fmt.Fprintf(w, "requests_total{pod=\"b\",code=\"200\"} %d\n", 2*requests)
	}))
	defer app.Close()
	address := startPrometheus(t, binary, t.TempDir(), app.Listener.Addr().String())
	sources := rollout.Sources{Prometheus: prometheus.New(http.DefaultTransport)}
	const bad, total = `(rate(requests_total{code=~"5.."}[{{window}}]))`, `(rate(requests_total[{{window}}]))`
	for name, c := range map[string]struct{ bad, total, spent string }{
		"sums":                 {"sum" + bad, "sum" + total, "250.0%"},
		"labelled errors":      {"sum by (pod) " + bad, "sum" + total, "250.0%"},
		"labels on both":       {"sum by (pod) " + bad, "sum by (pod) " + total, "250.0%"},
		"no errors, labelled":  {"sum by (pod) " + strings.Replace(bad, "5..", "6..", 1), "sum by (pod) " + total, "0.0%"},
		"comments":             {"sum" + bad + " # of all pods", "sum" + total + " # likewise", "250.0%"},
		"a share and a number": {"sum" + bad + " / sum" + total, "1", "250.0%"},
		"errors as a scalar":   {"scalar(sum" + bad + ")", "sum" + total, "250.0%"},
		"a share and a scalar": {"sum" + bad, "scalar(sum" + total + ")", "250.0%"},
		"errors of one service": {
			`requests_total{pod="a",code="500"} * 0 + 5 + 0 * count_over_time(requests_total[{{window}}])`, "100 / 2", "100.0%",
		},
	} {
		t.Run(name, func(t *testing.T) {
			budget := &model.Budget{Objective: 0.9, Address: address, Bad: c.bad, Total: c.total}
			require.EventuallyWithT(t, func(t *assert.CollectT) {
				burn := sources.MeasureBudget(context.Background(), "production", budget)
				assert.Empty(t, burn.Failing)
				assert.Contains(t, burn.Numbers, c.spent+" of the budget")
				if strings.Contains(c.total, "sum") && !strings.Contains(c.total, "scalar") {
					assert.Contains(t, burn.Numbers, "counted over about 1 day:", "it has no 30 days")
				}
			}, time.Minute, 200*time.Millisecond)
		})
	}
}

// A Prometheus with two days of data covers half of a four-day budget, and the summary reports that.
func TestRealPrometheus_RetentionShorterThanBudgetPeriod(t *testing.T) {
	binary, err := exec.LookPath("prometheus")
	promtool, missing := exec.LookPath("promtool")
	if err != nil || missing != nil {
		t.Skip("there is no prometheus with its promtool on this machine; .ci/run installs Debian's")
	}
	dir, now := t.TempDir(), time.Now()
	var samples strings.Builder
	samples.WriteString("# TYPE requests counter\n")
	for i, at := 0, now.Add(-48*time.Hour); at.Before(now); i, at = i+1, at.Add(20*time.Minute) {
		fmt.Fprintf(&samples, "requests_total %d %d\n", i, at.Unix())
	}
	samples.WriteString("# EOF\n")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "samples"), []byte(samples.String()), 0o600))
	output, err := exec.Command(promtool, "tsdb", "create-blocks-from", "openmetrics", filepath.Join(dir, "samples"),
		filepath.Join(dir, "data")).CombinedOutput()
	require.NoError(t, err, "%s", output)
	address := startPrometheus(t, binary, dir, "")
	sources := rollout.Sources{Prometheus: prometheus.New(http.DefaultTransport)}
	expectedByPeriod := map[model.Duration]string{
		96 * 3_600_000: `of 4 days for 99% spent, counted over about (1.9|2|2.1) days:`, 45 * 3_600_000: "of 1.9 days for 99% spent; burn",
	}
	for period, words := range expectedByPeriod {
		budget := &model.Budget{
			Objective: 0.99, Period: period, Address: address, Bad: "0 * rate(requests_total[{{window}}])",
			Total: "rate(requests_total[{{window}}])",
		}
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			burn := sources.MeasureBudget(context.Background(), "production", budget)
			assert.Empty(t, burn.Failing)
			assert.Regexp(t, words, burn.Numbers)
		}, time.Minute, 200*time.Millisecond)
	}
}

// startPrometheus runs a Prometheus that scrapes target, unless it is empty.
func startPrometheus(t *testing.T, binary, dir, target string) string {
	t.Helper()
	config, text := filepath.Join(dir, "prometheus.yml"), ""
	if target != "" {
		text = fmt.Sprintf("scrape_configs:\n  - job_name: app\n    scrape_interval: 1s\n    static_configs: [{targets: [%q]}]\n", target)
	}
	require.NoError(t, os.WriteFile(config, []byte(text), 0o600))
	free, err := freeport.Addresses(1)
	require.NoError(t, err)
	address := free[0]
	command := exec.Command(binary, "--config.file="+config, "--storage.tsdb.path="+filepath.Join(dir, "data"),
		"--web.listen-address="+address, "--log.level=error")
	require.NoError(t, command.Start())
	t.Cleanup(func() {
		require.NoError(t, command.Process.Kill())
		_ = command.Wait() // it was killed
	})
	return "http://" + address
}
