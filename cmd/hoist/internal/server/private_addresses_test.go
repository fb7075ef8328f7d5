package server

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/providers"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/provider/access"
)

// startInternalService returns a service on loopback that is a Prometheus below /prom, and the number of its requests.
func startInternalService(t *testing.T) (url string, requests *atomic.Int64) {
	requests = new(atomic.Int64)
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		body := `{"password":"internal-secret"}`
		if strings.HasPrefix(r.URL.Path, "/prom") && r.FormValue("query") != "" {
			body = `{"status":"success","data":{"resultType":"scalar","result":[0,"1"]}}`
		} else if strings.HasPrefix(r.URL.Path, "/failing") {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = io.WriteString(w, body) // the test notices a missing response
	}))
	t.Cleanup(service.Close)
	return service.URL, requests
}

func TestPrivateAddresses_AreQueriedOnlyWhereAllowed(t *testing.T) {
	url, requests := startInternalService(t)
	web := rollout.Query{Provider: "web", Address: url, JSONPath: "$.password"}
	prometheus := rollout.Query{Provider: "prometheus", Address: url + "/prom", Text: "up"}
	for name, c := range map[string]struct {
		query             rollout.Query
		tenant            string
		startVersion      int
		allowlist, source string
		isBlocked         bool
	}{
		"web":                          {query: web, tenant: "default", startVersion: 13, isBlocked: true},
		"web on the allowlist":         {query: web, tenant: "acme", startVersion: 13, allowlist: "127.0.0.1"},
		"web in metrics_file":          {query: web, tenant: "acme", startVersion: 13, source: url},
		"web from before the upgrade":  {query: web, tenant: "acme", startVersion: 12},
		"Prometheus":                   {query: prometheus, tenant: "default", startVersion: 13},
		"Prometheus of another tenant": {query: prometheus, tenant: "acme", startVersion: 13, isBlocked: true},
	} {
		file := ""
		if c.source != "" {
			file = writeTempFile(t, "metrics.yaml", fmt.Sprintf("internal: {url: %q}", c.source))
		}
		configured, err := readIntegrations("", file)
		require.NoError(t, err)
		targets, err := newTargetConfig(nil, strings.Fields(c.allowlist))
		require.NoError(t, err)
		configured.targets.Store(targets)
		before := requests.Load()
		_, err = providers.Open(configured).Default.Query(access.ForRunning(t.Context(), c.tenant, c.startVersion), c.query)
		if c.isBlocked {
			require.ErrorContains(t, err, fmt.Sprintf("internal: {url: %q}", url), name)
			require.Equal(t, before, requests.Load(), name)
		} else {
			require.NoError(t, err, name)
		}
	}

	configured, err := readIntegrations("", "")
	require.NoError(t, err)
	prometheus.Address = url + "/failing"
	_, err = providers.Open(configured).Default.Query(t.Context(), prometheus)
	require.ErrorContains(t, err, "not that of a Prometheus API")
	require.NotContains(t, err.Error(), "internal-secret")
}

func TestPrivateAddresses_AreRejectedAtTheStartAndReported(t *testing.T) {
	url, requests := startInternalService(t)
	plan := func(address string) string {
		return fmt.Sprintf(`steps: [{setWeight: 10}, {hold: 10m}]
analysis: {args: {at: %q}, background: {metrics: [{name: m, scope: global, interval: 1s, successCondition: "result == 1",
  web: {url: %q, jsonPath: $.password}}]}}
`, strings.TrimPrefix(url, "http://"), address)
	}
	dir, template := t.TempDir(), writeTempFile(t, "template.yaml", plan(url))
	start := func(t *testing.T, args ...string) {
		isolateConfig(t)
		startServer(t, append(args, "--data-dir", dir, "--insecure-no-auth")...)
		mustRun(t, "health", "--current", "--wait")
	}
	t.Run("allowed", func(t *testing.T) {
		start(t, "--notification-allowlist", "127.0.0.1")
		mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
		mustRun(t, "template", "put", "standard", "-f", template)
		require.NotContains(t, runHoist(t, "doctor").Stdout, "template standard")
	})
	start(t)
	line := fmt.Sprintf("internal: {url: %q}", url)
	require.Contains(t, runHoist(t, "doctor").Stdout, "template standard in default/dev cannot measure")
	mustFail(t, failure.ExitFailed, line, "rollout", "start", "-f", hoisttest.WriteBetaPlanFile(t, plan(url)))
	mustFail(t, failure.ExitFailed, "a loopback address", "rollout", "start", "-f",
		hoisttest.WriteBetaPlanFile(t, plan("http://localhost:1/")))

	mustRun(t, "rollout", "start", "-f", hoisttest.WriteBetaPlanFile(t, plan("http://{{args.at}}/")))
	waitFor(t, "the query is blocked", func() bool {
		return strings.Contains(mustRun(t, "rollout", "status", "beta", "-o", "json"), "a loopback address")
	})
	require.Zero(t, requests.Load())
}

func TestPrivateAddresses_StopDefaultGuardsAndScheduledStarts_Long(t *testing.T) {
	url, _ := startInternalService(t)
	plan := fmt.Sprintf(`steps: [{setWeight: 10}, {hold: 10m}]
analysis: {background: {metrics: [{name: m, scope: global, interval: 1s, successCondition: "result == 1",
  web: {url: %q, jsonPath: $.data.result.0}}]}}
`, url+"/prom?query=up")
	dir, allowlist := t.TempDir(), []string{"--notification-allowlist", "127.0.0.1"}
	withServer := func(name string, args []string, use func(t *testing.T)) {
		t.Run(name, func(t *testing.T) {
			isolateConfig(t)
			startServer(t, append(args, "--data-dir", dir, "--insecure-no-auth")...)
			mustRun(t, "health", "--current", "--wait")
			use(t)
		})
	}
	var request string
	withServer("allowed", allowlist, func(t *testing.T) {
		mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
		for _, flag := range []string{"killed", "cut", "disabled"} {
			mustRun(t, "flag", "create", flag, "--default", "on", "--enabled")
		}
		mustRun(t, "template", "put", "standard", "-f", writeTempFile(t, "template.yaml", plan))
		mustRun(t, "env", "policy", "--guard", "10m", "--guard-template", "standard")
		opened := mustRun(t, "rollout", "start", "-f", hoisttest.WriteBetaPlanFile(t, plan), "--change", "launch", "-o", "json")
		request = regexp.MustCompile(`"changeId": *"([^"]+)"`).FindStringSubmatch(opened)[1]
		require.NotContains(t, runHoist(t, "doctor").Stdout, "cannot measure")
	})
	withServer("blocked", nil, func(t *testing.T) {
		line := fmt.Sprintf("internal: {url: %q}", url)
		findings := runHoist(t, "doctor").Stdout
		require.Contains(t, findings, "an edit in default/dev is rejected by default, because its guard (template standard) cannot measure")
		require.Contains(t, findings, "change request "+request+" in default/dev cannot run, because its rollout of flag beta cannot")

		mustFail(t, failure.ExitFailed, line, "flag", "set", "beta", "--default", "on")
		mustFail(t, failure.ExitFailed, line, "change", "apply", request)
		mustRun(t, "flag", "kill", "killed")
		mustRun(t, "flag", "set", "cut", "--default", "off")
		mustRun(t, "flag", "disable", "disabled")

		mustRun(t, "change", "schedule", request, "--at", time.Now().Add(2*time.Second).Format(time.RFC3339))
		waitFor(t, "the wait is announced", func() bool {
			return strings.Contains(mustRun(t, "change", "get", request, "-o", "json"), "runs as soon as its metrics may be queried")
		})
		require.NotContains(t, mustRun(t, "rollout", "list"), "beta")
	})
	withServer("allowed again", allowlist, func(t *testing.T) {
		waitFor(t, "the rollout starts", func() bool { return strings.Contains(mustRun(t, "rollout", "list"), "beta") })
		mustRun(t, "flag", "enable", "disabled")
	})
}
