package cli

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// mockMetricSource is a web metric provider. Its path is the response body; /down fails.
type mockMetricSource struct {
	*httptest.Server
	queries atomic.Int32
	empty   atomic.Bool // no template has data
}

// startDevWithBetaAndGuardTemplates starts a server whose environments dev and staging have the templates healthy (the default), failing,
// empty and down.
func startDevWithBetaAndGuardTemplates(t *testing.T) *mockMetricSource {
	startDevServer(t)
	s := &mockMetricSource{}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.queries.Add(1)
		if s.empty.Load() {
			fmt.Fprint(w, "null")
			return
		}
		if r.URL.Path == "/down" {
			w.WriteHeader(http.StatusBadGateway)
		}
		fmt.Fprint(w, r.URL.Path[1:])
	}))
	t.Cleanup(s.Close)
	for key, body := range map[string]string{"healthy": "0", "failing": "1", "empty": "null", "down": "down"} {
		plan := hoisttest.WriteTempFile(t, "plan.yaml",
			fmt.Sprintf(`{steps: [{setWeight: 100}, {hold: 1m}], analysis: {background: {metrics: [
			{name: errors, scope: global, interval: 1s, successCondition: "result < 0.5", web: {url: "%s/%s"}}]}}}`, s.URL, body))
		for _, env := range []string{"dev", "staging"} {
			mustRun(t, "template", "put", key, "-f", plan, "-e", env, fmt.Sprint("--default=", key == "healthy"))
		}
	}
	mustRun(t, "flag", "create", "beta", "--default", "on")
	return s
}

func parseGuardID(t *testing.T, text string) string {
	t.Helper()
	found := regexp.MustCompile(`guard (\d+)`).FindStringSubmatch(text)
	require.NotNil(t, found, text)
	return found[1]
}

func TestGuard_WaitReturnsResultAsExitCode(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	before := mustRun(t, "export")
	writes := [][]string{
		{"flag", "enable", "beta"},
		{"flag", "delete", "beta"},
		{"segment", "create", "staff"},
		{"apply", "-f", hoisttest.ShopExampleDir},
	}
	for _, write := range writes {
		got := mustFail(t, failure.ExitRolledBack, "reverted the write",
			append(write, "--guard", "1s", "--guard-template", "failing", "--wait")...)
		assert.Contains(t, got.Stderr, "already fails")
		require.Equal(t, before, mustRun(t, "export"), write)
	}
	empty := parseGuardID(t, runHoist(t, "flag", "create", "other", "--guard", "1s", "--guard-template", "empty").Stderr)
	assert.Contains(t, mustRunWithStderr(t, "passed", "flag", "enable", "beta", "--guard", "1s", "--wait").Stdout, "enabled at revision")
	assert.Contains(t, mustFail(t, failure.ExitPaused, "unverified", "guard", "get", empty, "--wait").Stdout, "NO_DATA  dev  flag/other")

	running := parseGuardID(t, runHoist(t, "flag", "disable", "beta", "--guard", "1d").Stderr)
	assert.Equal(t, running+"\n", mustRun(t, "guard", "list", "--status", "running", "-o", "name"))
	mustFail(t, failure.ExitDenied, "editor", "guard", "cancel", running, "--token", createToken(t, "vera", "viewer"))
	mustRun(t, "guard", "cancel", running)
	mustFail(t, failure.ExitPaused, "cancelled", "guard", "get", running, "--wait")
	mustFail(t, failure.ExitConflict, "already ended as NO_DATA", "guard", "cancel", empty)
	mustFail(t, failure.ExitNotFound, "guard not found", "guard", "get", "1", "--wait")
}

func TestGuard_RepeatedWriteReturnsEarlierResult(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	files := hoisttest.WriteTempFile(t, "flags.yaml", "flags: [{key: timeout, kind: config, type: string, value: 60s}]")
	writes := [][]string{
		{"apply", "-f", files}, {"flag", "enable", "beta"}, {"promotion", "create", "--from", "dev", "--to", "staging", "--execute"},
	}
	mustRun(t, "env", "policy", "-e", "staging", "--approvals", "0")
	for _, write := range writes {
		runHoist(t, append(write, "--guard", "1s", "--guard-template", "empty")...)
	}
	for _, write := range writes {
		mustFail(t, failure.ExitPaused, "NO_DATA", append(write, "--guard", "1s", "--wait")...)
	}
	for range 2 { // the second call is a replay
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
			hoisttest.Getenv(t, "HOIST_ADDR")+"/hoist.v1.FlagService/SetEnabled",
			strings.NewReader(`{"environment":"dev","key":"beta","enabled":true,"write":{"requestId":"again","guard":"1s"}}`))
		require.NoError(t, err)
		r.Header = http.Header{"Authorization": {"Bearer " + hoisttest.Getenv(t, "HOIST_TOKEN")}, "Content-Type": {"application/json"}}
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, errors.Join(err, response.Body.Close()))
		assert.Contains(t, string(body), "earlierGuardIds")
	}
	mustRun(t, "apply", "-f", files, "--wait")

	mustRun(t, "flag", "create", "unguarded")
	mustRun(t, "flag", "disable", "unguarded", "--guard", "1s", "--wait")

	running := parseGuardID(t, runHoist(t, "flag", "disable", "beta", "--guard", "1d").Stderr)
	hoisttest.MustTimeOut(t, []string{"guard " + running + " is still running"}, "flag", "disable", "beta", "--guard", "1d", "--wait")
	mustRunWithStderr(t, "can revert flag beta", "flag", "disable", "beta", "--guard", "off")
}

func TestGuard_RepeatedWriteFailsWhileFailedResultIsServed(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	write := []string{"flag", "enable", "beta", "--guard", "1s", "--guard-template", "failing", "--wait"}
	id := parseGuardID(t, mustFail(t, failure.ExitRolledBack, "reverted the write", write...).Stderr)
	mustRun(t, "flag", "enable", "beta")
	mustFail(t, failure.ExitPaused, "hoist guard accept "+id, write...)
	mustRun(t, "guard", "accept", id)
	mustRun(t, write...)
}

func TestGuard_RepeatedPruneReturnsEarlierResult(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	files := hoisttest.WriteTempFile(t, "flags.yaml", "flags: [{key: timeout, kind: config, type: string, value: 60s}]")
	mustRun(t, "apply", "-f", files)
	prune := []string{"apply", "-f", files, "--prune", "--keep-drift=false", "--guard", "1d"}
	id := parseGuardID(t, runHoist(t, prune...).Stderr)
	hoisttest.MustTimeOut(t, []string{"guard " + id + " is still running"}, append(prune, "--wait")...)
	mustRun(t, "guard", "cancel", id)
	mustFail(t, failure.ExitPaused, "cancelled", append(prune, "--wait")...)
	mustRun(t, "apply", "-f", hoisttest.WriteTempFile(t, "flags.yaml", "flags: [{key: timeout, kind: config, type: string, value: 30s}]"))
	mustRun(t, "apply", "-f", files)
	mustRun(t, append(prune, "--wait")...)
}

func TestUndo_OfDeletionKeepsKill(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "on", "--enabled")
	mustRun(t, "flag", "kill", "beta")
	mustRun(t, "flag", "delete", "beta")
	mustRunWithStderr(t, "killed", "flag", "undo", "beta")
	mustFail(t, failure.ExitFailed, "was its creation", "flag", "undo", "beta", "--yes")
	assert.Contains(t, mustRun(t, "eval", "beta"), "false")
}

func TestUndo_WarnsAboutKillsAndIsNotGuarded(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	mustRun(t, "flag", "create", "checkout", "--default", "on", "--enabled")
	mustRun(t, "apply", "-f", hoisttest.WriteTempFile(t, "flags.yaml",
		`flags: [{key: checkout, type: boolean, enabled: true, variants: {"on": true, "off": false},
		"off": "off", default: "on", prerequisites: [{flag: beta, variants: ["on"]}]}]`))
	mustRun(t, "flag", "kill", "beta")
	mustRun(t, "env", "policy", "--guard", "1m", "--guard-template", "failing")
	for _, options := range [][]string{{"--dry-run"}, {"--change", "undo"}, nil} {
		mustRunWithStderr(
			t,
			"removes its dependency on killed flag beta",
			append([]string{"flag", "undo", "checkout", "--yes"}, options...)...)
	}
	assert.Empty(t, mustRun(t, "guard", "list", "-o", "name"))
}

func TestFreeze_NamesHeldChangeRequests(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "on")
	id := strings.Fields(mustRun(t, "flag", "enable", "beta", "--change", "launch"))[2]
	mustRun(t, "change", "schedule", id, "--at", "2099-01-01T00:00:00Z")
	assert.Contains(t, mustRunWithStderr(t, "will wait for the end of the freeze", "env", "freeze", "dev", "--reason", "incident").Stderr,
		id)
	assert.Contains(t, mustRun(t, "change", "get", id), "frozen")
}

func TestGuard_UnusableGuardWritesNothing(t *testing.T) {
	source := startDevWithBetaAndGuardTemplates(t)
	before := mustRun(t, "audit", "list")
	for options, want := range map[string]string{
		"--guard 1m --guard-template typo":           `template "typo" not found`,
		"--guard 1m --guard-template down":           "cannot be measured",
		"--guard 1m --guard-template down --dry-run": "cannot be measured",
		"--guard 1m -e production":                   "no default template",
		"--guard soon":                               "expected a duration",
		"--guard 0s":                                 "or off",
		"--guard 8d":                                 "expected 1s to 7d",
		"--guard-template healthy":                   "needs a duration",
	} {
		got := runHoist(t, append([]string{"flag", "enable", "beta"}, strings.Fields(options)...)...)
		assert.NotZero(t, got.Code, options)
		assert.Contains(t, got.Stderr, want, options)
	}
	require.Equal(t, before, mustRun(t, "audit", "list"))

	queries := source.queries.Load()
	mustRunWithStderr(t, "a kill is never reverted", "flag", "kill", "beta", "--guard", "1m", "--guard-template", "down")
	assert.Equal(t, queries, source.queries.Load(), "a kill waits for no query")
	mustRun(t, "env", "policy", "--guard", "1m", "--guard-template", "down")
	mustRunWithStderr(t, "reverts this write if a metric fails", "flag", "enable", "beta") // the default is not tested first
}

func TestGuard_StartsWithChangeRequestsAndPromotions(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	failing := []string{"--guard", "1s", "--guard-template", "failing"}
	mustRun(t, "env", "policy", "--protected", "--approvals", "1")
	id := requireRejectedThenOpenChange(t, append([]string{"flag", "enable", "beta"}, failing...)...)
	assert.Contains(t, mustRun(t, "change", "get", id), "guard: 1s with template failing")
	mustRun(t, "change", "approve", id, "--token", createToken(t, "bob", "approver"))
	guard := parseGuardID(t, mustFail(t, failure.ExitRolledBack, "reverted the write", "change", "apply", id, "--wait").Stderr)
	assert.Contains(t, mustRun(t, "change", "get", id), "guard "+guard+": REVERTED")

	mustRun(t, "env", "policy", "-e", "staging", "--approvals", "0")
	mustFail(t, failure.ExitRolledBack, "reverted the write",
		append([]string{"promotion", "create", "--from", "dev", "--to", "staging", "--execute", "--wait"}, failing...)...)
	assert.Contains(t, mustRun(t, "promotion", "list"), "ROLLED_BACK")
	assert.Empty(t, mustRun(t, "flag", "list", "-e", "staging", "-o", "name"))
}

func TestGuard_OverREST(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	call := func(method, path, guard string) (*http.Response, string) {
		r, err := http.NewRequestWithContext(t.Context(), method, hoisttest.Getenv(t, "HOIST_ADDR")+"/api/v1"+path, nil)
		require.NoError(t, err)
		r.Header.Set("Authorization", "Bearer "+hoisttest.Getenv(t, "HOIST_TOKEN"))
		r.Header.Set("Idempotency-Key", "one")
		r.Header.Set("Hoist-Guard", guard)
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return response, string(body)
	}
	const toggle = "/config/feature-flags/beta/toggle"
	first, body := call(http.MethodPost, toggle, "1h")
	id := first.Header.Get("Hoist-Guard-Id")
	require.Equal(t, first.Header.Get("Hoist-Revision"), id, body)
	retry, _ := call(http.MethodPost, toggle, "1h")
	assert.Equal(t, id, retry.Header.Get("Hoist-Guard-Id"))
	_, body = call(http.MethodPost, toggle, "2h")
	assert.Contains(t, body, "REUSED")

	_, body = call(http.MethodGet, "/guards?status=RUNNING", "")
	assert.Equal(t, id, regexp.MustCompile(`"id":\s*"(\d+)"`).FindStringSubmatch(body)[1])
	_, body = call(http.MethodPost, "/guards/"+id+"/cancel", "1h")
	assert.Contains(t, body, "cannot be guarded")
	_, body = call(http.MethodPost, "/guards/"+id+"/cancel", "off")
	assert.Equal(t, "CANCELLED", hoisttest.JSONField(t, body, "guard", "status"))
	_, body = call(http.MethodGet, "/guards/"+id, "")
	assert.Equal(t, "CANCELLED", hoisttest.JSONField(t, body, "status"))
}

func TestKill_RepeatedForAllFlagsWithBreakGlassToken(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "on", "--enabled")
	token := regexp.MustCompile(`hst_brk_[\w-]+`).
		FindString(mustRun(t, "token", "create", "--kind", "break-glass", "--owner", "ann", "--expires", "1d"))
	require.NotEmpty(t, token)
	for range 2 {
		mustRun(t, "flag", "kill", "--all", "--reason", "outage", "--token", token)
	}
	assert.Contains(t, mustRun(t, "eval", "beta"), "false")
}

func TestGuard_FailingWriteShowsInFlagAndDoctor(t *testing.T) {
	const warning = "failing and still live"
	startDevWithBetaAndGuardTemplates(t)
	mustRun(t, "flag", "enable", "beta")
	mustFail(t, failure.ExitPaused, warning, "flag", "disable", "beta", "--guard", "1s", "--guard-template", "failing", "--wait")
	mustRunWithStderr(t, warning, "flag", "get", "beta")
	assert.Contains(t, runHoist(t, "doctor").Stdout, warning)

	mustRun(t, "flag", "kill", "beta", "--reason", "errors")
	assert.NotContains(t, mustRunWithStderr(t, "by admin: errors", "flag", "get", "beta").Stderr, warning)
}
