package prometheus_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/prometheus"
)

// Scrapes are 10 s apart. The variant "repaired" had errors until the scrape of 22 s ago, and "broken" has had errors since then.
func TestRealVictoriaMetrics_WindowHoldsOnlyItsOwnData(t *testing.T) {
	binary, err := exec.LookPath("victoria-metrics")
	if err != nil {
		t.Skip("there is no victoria-metrics on this machine; .ci/run installs Debian's")
	}
	free, err := freeport.Addresses(1)
	require.NoError(t, err)
	command := exec.Command(binary, "-storageDataPath="+t.TempDir(), "-httpListenAddr="+free[0])
	require.NoError(t, command.Start())
	t.Cleanup(func() {
		require.NoError(t, command.Process.Kill())
		_ = command.Wait() // it was killed
	})
	address, source := "http://"+free[0], prometheus.New(http.DefaultTransport)
	returnsSeries := func(query string, count int) func() bool {
		return func() bool {
			got, err := source.Query(t.Context(), rollout.Query{Address: address, Text: query})
			return err == nil && len(got.Value.([]float64)) == count
		}
	}
	require.Eventually(t, returnsSeries("vector(1)", 1), time.Minute, 50*time.Millisecond)
	now, samples := time.Now(), ""
	for i := range 31 {
		at := now.Add(time.Duration(10*i-302) * time.Second).UnixMilli()
		samples += fmt.Sprintf("e{v=\"repaired\"} %d %d\ne{v=\"broken\"} %d %[2]d\n", 40*min(i, 28), at, 40*max(i-28, 0))
	}
	for _, path := range []string{"/api/v1/import/prometheus", "/internal/force_flush"} {
		response, err := http.Post(address+path, "text/plain", strings.NewReader(samples))
		require.NoError(t, err)
		response.Body.Close()
	}
	require.Eventually(t, returnsSeries("last_over_time(e[1h])", 2), time.Minute, 50*time.Millisecond)

	for _, function := range []string{"rate", "increase"} {
		for variant, want := range map[string]model.Verdict{"repaired": model.VerdictUndecided, "broken": model.VerdictFailed} {
			p, err := rollout.ParsePlan(fmt.Appendf(nil, `{kind: RolloutPlan, name: p, flag: f, target: {variant: %s},
  steps: [{setWeight: 10}, {hold: 1m}], analysis: {background: {metrics: [{name: errors, interval: 5s, failureCondition: "result[0] > 0",
  prometheus: {address: %q, query: 'sum(%s(e{v="{{args.cohort}}"}[5m]))'}}]}}}`, variant, address, function))
			require.NoError(t, err)
			retried := model.NewRollout(p, model.TargetDefault, "off")
			retried.Attempt = 2
			retried.Note(model.Event{Kind: model.EventRolledBack, Attempt: 1, At: now.Add(-37 * time.Second).UnixMilli()})
			run := &model.Run{Kind: model.RunBackground}
			got := rollout.Sources{Prometheus: source}.Measure(t.Context(), "dev", retried, run, &model.MetricState{})
			require.Equal(t, want, got.Measurement.Verdict, "%s: %+v", got.Query, got.Measurement)
		}
	}
}

// Google Cloud Managed Service for Prometheus behaves like this server.
func TestQuery_ServerRejectsUnknownParameters(t *testing.T) {
	var rejected atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ParseForm(); len(r.Form) > 1 {
			rejected.Add(1)
			http.Error(w, `{"error":{"code":400,"status":"INVALID_ARGUMENT"}}`, http.StatusBadRequest)
			return
		}
		fmt.Fprint(w, `{"status":"success","data":{"resultType":"scalar","result":[1,"2"]}}`)
	}))
	defer s.Close()
	source := prometheus.New(http.DefaultTransport)
	for range 2 {
		got, err := source.Query(t.Context(), rollout.Query{Address: s.URL, Text: "rate(e[1m])", ExactRanges: true})
		require.NoError(t, err)
		require.Equal(t, 2.0, got.Value)
	}
	require.EqualValues(t, 1, rejected.Load())
}
