package server

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/system/freeport"
)

// startPrometheusWithErrorRates starts a real Prometheus with data for the next hour, in which 1 % of requests fail with red and 3 % with
// blue.
func startPrometheusWithErrorRates(t *testing.T) (url string) {
	for _, name := range []string{"prometheus", "promtool"} {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("there is no %s on this machine; .ci/run installs Debian's", name)
		}
	}
	var samples strings.Builder
	began, data := time.Now().Add(-time.Minute), filepath.Join(t.TempDir(), "data")
	increments := map[string]int{
		`variant="red",code="200"`: 99, `variant="red",code="500"`: 1, `variant="blue",code="200"`: 97, `variant="blue",code="500"`: 3,
	}
	for series, each := range increments {
		for n := range 300 {
			fmt.Fprintf(&samples, "requests_total{flag=\"button\",%s} %d %d\n", series, n*each, began.Unix()+int64(15*n))
		}
	}
	output, err := exec.Command("promtool", "tsdb", "create-blocks-from", "openmetrics",
		writeTempFile(t, "samples", samples.String()+"# EOF\n"), data).CombinedOutput()
	require.NoError(t, err, "%s", output)
	free, err := freeport.Addresses(1)
	require.NoError(t, err)
	process := exec.CommandContext(t.Context(), "prometheus", "--config.file="+os.DevNull,
		"--storage.tsdb.path="+data, "--web.listen-address="+free[0])
	require.NoError(t, process.Start())
	t.Cleanup(func() { _ = process.Wait() }) // killed with the context
	return "http://" + free[0]
}

func TestExperimentGet_ShowsEventIntake(t *testing.T) {
	isolateConfig(t)
	i, err := Start(t.Context(), Config{HTTP: "127.0.0.1:0", NoAuth: true,
		Cluster: cluster.Config{BootstrapExpect: 1, NodeName: "n1", Logger: slog.New(slog.DiscardHandler)}})
	require.NoError(t, err)
	defer func() { require.NoError(t, i.Close()) }()
	url := "http://" + i.Address()
	hoisttest.Setenv(t, "HOIST_ADDR", url)
	mustRun(t, "health", "--current", "--wait", "--timeout", "30s")
	mustRun(t, "flag", "create", "button", "--type", "string", "--variant", "red=red",
		"--variant", "blue=blue", "--default", "red", "--enabled")
	mustRun(t, "metric", "put", "sales", "--event", "purchase")
	mustRun(t, "experiment", "create", "colour", "--flag", "button", "--split", "red,blue", "--metric", "sales")
	mustRun(t, "experiment", "start", "colour")
	blue := "a"
	for i.evaluateVariant(t, "button", blue) != "blue" {
		blue += "a"
	}
	sendRequest(t, http.MethodPost, url+"/api/v1/events",
		`{"exposures": [{"flag": "button", "variant": "blue", "label": "experiment/colour", "units": {"targetingKey": "`+blue+`"}}],
		"outcomes": [{"event": "purchase", "units": {"targetingKey": "`+blue+
			`"}}, {"event": "purchase", "units": {"targetingKey": "b"}}, {"event": "purchased"}]}`)
	i.events.Collector.Record(t.Context())
	waitFor(t, "the intake is shown", func() bool {
		return strings.Contains(mustRun(t, "experiment", "get", "colour"), `exposed: red 0, blue 1; in two variants: 0
outcomes of sales: 1 matched, 1 unmatched
rejected: 1 unknown_event (of all their names, "purchased" is nearest to "purchase")
`)
	})
}

func TestExperiment_DecidedByRealPrometheus(t *testing.T) {
	isolateConfig(t)
	source := startPrometheusWithErrorRates(t)
	allowed, err := readIntegrations("", writeTempFile(t, "metrics.yaml", `prometheus: {url: "`+source+`"}`))
	require.NoError(t, err)
	i, err := Start(t.Context(), Config{HTTP: "127.0.0.1:0", NoAuth: true, Integrations: allowed,
		now:     func() time.Time { return time.Now().Add(32*time.Minute + 10*time.Second) }, // three blocks of ten minutes are due
		Cluster: cluster.Config{BootstrapExpect: 1, NodeName: "n1", Logger: slog.New(slog.DiscardHandler)}})
	require.NoError(t, err)
	defer func() { require.NoError(t, i.Close()) }()
	url := "http://" + i.Address()
	hoisttest.Setenv(t, "HOIST_ADDR", url)
	mustRun(t, "health", "--current", "--wait", "--timeout", "30s")
	mustRun(t, "flag", "create", "button", "--type", "string", "--variant", "red=red",
		"--variant", "blue=blue", "--default", "red", "--enabled")
	put := []string{
		"metric", "put", "errors", "--good", "down", "--events", `sum by (variant) (requests_total{flag="{{args.flag}}", code=~"5.."})`,
		"--total", `sum by (variant) (requests_total{flag="{{args.flag}}"})`, "--prometheus",
	}
	mustFail(t, failure.ExitFailed, "metrics_file", append(put, url)...)
	mustRun(t, append(put, source)...)
	mustRun(t, "experiment", "create", "colour", "--flag", "button", "--split", "red,blue", "--metric", "errors")
	mustRun(t, "experiment", "start", "colour")
	waitFor(t, "half an hour is counted", func() bool {
		i.events.Collector.Record(t.Context())
		return strings.Contains(mustRun(t, "experiment", "get", "colour", "--history", "-o", "csv"), "colour,errors,blue,12000,0.03,")
	})
	mustRun(t, "experiment", "keep", "colour")

	shown := mustRun(t, "experiment", "get", "colour", "--watch")
	fragments := []string{
		"blue is worse: errors +200.0 %", "note: errors counts requests in Prometheus, not users",
		"split: not checked", "errors: blue against red", "░",
	}
	for _, want := range fragments {
		require.Contains(t, shown, want)
	}
	require.Regexp(t,
		`,unit,at,confidence\n.*\ncolour,errors,blue,4000,0.03,.*,worse,requests,20.*Z,0.95\n.*\ncolour,errors,blue,8000,.*,worse,`,
		mustRun(t, "experiment", "get", "colour", "--history", "-o", "csv"))
	require.Regexp(t, `CONFIDENCE .* AT VERDICT\n.*\n.* \+200.0 % \(.* 95 % .* worse +\+`, shown)
	require.Regexp(t, `,worse,requests,0.95,20.*Z,2,1\.\d+,\d\.\d+,true,false,0,0,0,0\n`,
		mustRun(t, "experiment", "get", "colour", "-o", "csv"))
	require.Regexp(t, `"confidence": ?0.95, ?"decidedAt": ?"20[^"]*", ?"latest": ?{`,
		sendRequest(t, http.MethodGet, url+"/api/v1/experiments/colour", ""))
	require.Contains(t, sendRequest(t, http.MethodGet, url+"/api/v1/experiments/colour", ""), `"at"`)
	require.NotContains(t, sendRequest(t, http.MethodGet, url+"/api/v1/experiments", ""), `"at"`, "a list has no histories")

	t.Run("and opens a gate", func(t *testing.T) {
		mustRun(t, "rollout", "start", "--wait", "--timeout", "1m",
			"-f", writeTempFile(t, "plan.yaml", `{name: p, flag: button, target: {variant: blue}, analysis: none,
  steps: [{gates: [{name: series, prometheus: {address: "`+source+
				`", query: "count(requests_total)"}, successCondition: "result[0] == 4"}]}]}`))
	})
}
