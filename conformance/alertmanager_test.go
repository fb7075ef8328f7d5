package conformance

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The manual's recipe, with shorter intervals: Prometheus evaluates the rule, and Alertmanager notifies the trigger.
func TestAlertmanager_KillsOncePerFiring(t *testing.T) {
	t.Parallel()
	skipUnlessInstalled(t, "prometheus-alertmanager", "prometheus")
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	run := func(name string, args ...string) {
		process := exec.CommandContext(t.Context(), name, append(args, "--log.level=error")...)
		process.Stderr = t.Output()
		require.NoError(t, process.Start())
		t.Cleanup(func() { _ = process.Wait() }) // killed with the context
	}
	running := startDevServer(t, write("flags.yaml", checkoutManifest))
	secret := running.runCLI(t, "token", "create", "--kind", "trigger", "--action", "kill", "--flag", "checkout", "--name", "errors")
	running.runCLI(t, "env", "freeze", "dev", "--reason", "release freeze")
	front, results := recordTriggerResults(t, running.url)
	var errorRatio atomic.Int32
	errorRatio.Store(1)
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		fmt.Fprintln(w, "checkout_error_ratio", errorRatio.Load())
	}))
	t.Cleanup(app.Close)

	page, err := os.ReadFile("../docs/guides/triggers.md")
	require.NoError(t, err)
	recipe := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	require.Len(t, recipe, 2)
	adapt := strings.NewReplacer("for: 2m", "for: 0s", "group_interval: 10s", "group_interval: 100ms\n      repeat_interval: 100ms",
		"https://hoist.example.com", front, "/etc/alertmanager/hoist.token", write("token", secret+"\n"))
	addresses := freeAddresses(t, 2)
	run("prometheus-alertmanager", "--config.file="+write("alertmanager.yml", adapt.Replace(recipe[1][1])),
		"--storage.path="+filepath.Join(dir, "alertmanager"),
		"--web.listen-address="+addresses[0], "--cluster.listen-address=")
	run("prometheus", "--storage.tsdb.path="+filepath.Join(dir, "prometheus"), "--web.listen-address="+addresses[1],
		"--config.file="+write("prometheus.yml", fmt.Sprintf(`
global: {evaluation_interval: 200ms}
rule_files: [%q]
alerting: {alertmanagers: [{static_configs: [{targets: [%q]}]}]}
scrape_configs: [{job_name: app, scrape_interval: 500ms, static_configs: [{targets: [%q]}]}]
`, write("rules.yml", adapt.Replace(recipe[0][1])), addresses[0], app.Listener.Addr())), "--rules.alert.resend-delay=1s")

	// await returns when hoist has given the result to one more notification.
	await := func(result string, seen int32) {
		t.Helper()
		require.Eventually(t, func() bool { return results[result].Load() > seen }, 2*time.Minute, 20*time.Millisecond, result)
	}
	served := func() string { return running.runCLI(t, "eval", "checkout", "-o", "json") }
	await("fired", 0)
	require.NotContains(t, served(), "express")
	require.Regexp(t, `flag\.kill .*alert "CheckoutErrors"`, running.runCLI(t, "audit", "list", "-o", "wide"))

	running.runCLI(t, "flag", "unkill", "checkout")
	await("duplicate", results["duplicate"].Load()+1)
	require.Contains(t, served(), "express", "a repeated notification does not undo the unkill")

	errorRatio.Store(0)
	await("resolved", 0)
	errorRatio.Store(1)
	await("fired", 1)
	errorRatio.Store(0)
	await("resolved", results["resolved"].Load())
	require.NotContains(t, served(), "express", "a new firing kills again, and the recovery does not unkill")
	require.EqualValues(t, 2, results["fired"].Load())
}

// recordTriggerResults starts a proxy to a server, which counts the results of the trigger's responses.
func recordTriggerResults(t *testing.T, server string) (address string, results map[string]*atomic.Int32) {
	target, err := url.Parse(server)
	require.NoError(t, err)
	results = map[string]*atomic.Int32{"fired": {}, "duplicate": {}, "resolved": {}}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ModifyResponse = func(r *http.Response) error {
		body, err := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		var response struct{ Result string }
		if json.Unmarshal(body, &response) != nil || results[response.Result] == nil {
			t.Errorf("the trigger returned %s: %s", r.Status, body)
		} else {
			results[response.Result].Add(1)
		}
		return err
	}
	front := httptest.NewServer(proxy)
	t.Cleanup(front.Close)
	return front.URL, results
}
