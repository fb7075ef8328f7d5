package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/internal/notify/webhook"
)

// Webhook notifications are signed and ordered, and the status shows their delivery.
func TestRollout_NotifiesWebhooks(t *testing.T) {
	const secret = "0123456789abcdef0123456789abcdef"
	secrets, err := webhook.ParseSecrets(secret)
	require.NoError(t, err)
	heard, down := make(chan string, 100), atomic.Bool{}
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if down.Load() || err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		if err := webhook.Verify(secrets, r.Header, body, time.Now()); err != nil {
			heard <- err.Error()
			return
		}
		heard <- string(body)
	}))
	defer receiver.Close()
	path := writeTempFile(t, "webhooks.yaml",
		fmt.Sprintf("releases: {url: %q, secret_file: %q}\n", receiver.URL, writeTempFile(t, "secret", secret)))
	startDevServer(t, "--webhooks-file", path)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustFail(t, failure.ExitFailed, "/notify/0",
		"rollout", "start", "-f", writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: {}}]\nanalysis: none\nnotify: [webhook:nobody]\n"))

	got := runHoist(t, "rollout", "start",
		"-f", writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: {}}]\nanalysis: none\nnotify: [webhook:releases]\n"), "--wait")
	require.Equal(t, failure.ExitPaused, got.Code, got.Stderr)
	require.Contains(t, <-heard, `"type":"rollout.started"`)
	require.Contains(t, <-heard, `"reason":"hold","needsHuman":true`)
	var r rolloutSummary
	require.NoError(t, json.Unmarshal([]byte(got.Stdout), &r))
	id := r.Rollout
	require.Eventually(t, func() bool {
		return strings.Contains(mustRun(t, "rollout", "status", id), "releases: 2 delivered, 0 waiting")
	}, time.Minute, 20*time.Millisecond)

	down.Store(true)
	mustRun(t, "rollout", "abort", id)
	require.Eventually(t, func() bool { return strings.Contains(mustRun(t, "rollout", "status", id), "returned 503") },
		time.Minute, 20*time.Millisecond)
	down.Store(false)
	require.Contains(t, <-heard, `"type":"rollout.aborted"`)

	mustFail(t, failure.ExitFailed, "at least 16", "config", "check", "--webhooks-file",
		writeTempFile(t, "bad.yaml", fmt.Sprintf("releases: {url: %q, secret_file: %q}\n", receiver.URL, writeTempFile(t, "short", "x"))))
	mustFail(t, failure.ExitFailed, "webhooks_file", "config", "check", "--webhooks-file", filepath.Join(t.TempDir(), "none"))
}

// An exhausted error budget freezes the environment automatically, and the command shows the measurements.
func TestEnvBudget_FreezesWhenExhausted(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	spent := atomic.Bool{}
	prometheus := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		value := "0"
		if err := r.ParseForm(); err == nil && spent.Load() && strings.Contains(r.Form.Get("query"), "[2592000s]") {
			value = "0.002"
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[1,%q]}]}}`, value)
	}))
	defer prometheus.Close()
	spent.Store(true)
	path := writeTempFile(t, "budget.yaml",
		"objective: 0.999\naddress: "+prometheus.URL+"\nbad: sum(rate(e[{{window}}]))\ntotal: sum(rate(t[{{window}}]))\n")
	mustFail(t, failure.ExitUsage, "/bad", "env", "budget",
		"-f", writeTempFile(t, "bad.yaml", "objective: 0.999\naddress: "+prometheus.URL+"\nbad: e\ntotal: t[{{window}}]\n"))
	mustRun(t, "env", "budget", "-f", path)
	require.Eventually(t, func() bool {
		return strings.Contains(mustRun(t, "env", "budget"), "exhausted: 200.0% of the budget of 30 days")
	}, time.Minute, 20*time.Millisecond)
	require.Contains(t, mustRun(t, "env", "budget"), "frozen     environment automatically until the budget recovers")
	plan := writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: {}}]\nanalysis: none\n")
	mustFail(t, failure.ExitConflict, "error budget is spent", "rollout", "start", "-f", plan)
	mustFail(t, failure.ExitConflict, "hoist env budget --remove", "rollout", "start", "-f", plan)
	require.Contains(t, mustRun(t, "env", "budget", "--remove"), "has no error budget")
	mustRun(t, "rollout", "start", "-f", plan)

	mustRun(t, "env", "freeze", "--flag", "beta", "--reason", "legal")
	require.Contains(t, mustRun(t, "env", "budget"), "frozen     flag beta")
	mustRun(t, "env", "unfreeze", "--flag", "beta")
	require.Contains(t, mustRun(t, "env", "freeze", "--whole", "tenant", "--window", "--reason", "release day"), "the whole tenant frozen")
	mustFail(t, failure.ExitConflict, "release day", "rollout", "promote", strings.Fields(mustRun(t, "rollout", "list", "-o", "name"))[0])
	mustFail(t, failure.ExitConflict, "hoist env unfreeze --whole tenant", "rollout", "start", "-f", plan, "--supersede")
	require.Contains(t, mustRun(t, "env", "list"), "tenant by ")
	require.Contains(t, mustRun(t, "env", "list"), "until it is unfrozen: release day")
	require.Contains(t, mustRun(t, "env", "unfreeze"), "has no freeze of its own", "its tenant is frozen still")
	require.Contains(t, mustRun(t, "env", "unfreeze", "--whole", "tenant"), "unfrozen")
	require.NotContains(t, mustRun(t, "env", "list"), "release day")
	mustFail(t, failure.ExitUsage, "are mutually exclusive", "env", "freeze", "--whole", "tenant", "--flag", "beta", "--reason", "r")
}

// The author of a plan controls neither the hosts that servers connect to nor the credentials that they send.
func TestRolloutStart_AllowsOnlyConfiguredSources(t *testing.T) {
	asked := make(chan string, 100)
	ci := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case asked <- r.Header.Get("Authorization"):
		default:
		}
		_, _ = io.WriteString(w, "true")
	}))
	defer ci.Close()
	startDevServer(t, "--metrics-file",
		writeTempFile(t, "metrics.yaml", "ci: {url: '"+ci.URL+"/api', bearer_token_file: "+writeTempFile(t, "token", "from a file")+"}"))
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	plan := func(url string) string {
		return writeTempFile(t, "plan.yaml",
			`{name: beta, flag: beta, target: {variant: "on"}, steps: [{setWeight: 10}, {hold: {}}], analysis: {background: {metrics: [
  {name: ci, scope: global, interval: 1s, successCondition: "result == true", web: {url: "`+url+`"}}]}}}`)
	}
	mustFail(t, failure.ExitFailed, "/metrics/ci: "+ci.URL+"/admin is not under any url in the servers' metrics_file",
		"rollout", "start", "-f", plan(ci.URL+"/admin"))
	mustRun(t, "rollout", "start", "-f", plan(ci.URL+"/api/builds"))
	require.Equal(t, "Bearer from a file", <-asked)
}
