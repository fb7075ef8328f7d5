package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// rolloutSummary holds the fields that the tests read from the JSON record of --wait.
type rolloutSummary struct {
	Verdict string  `json:"verdict"`
	Rollout string  `json:"rollout"`
	Weight  float64 `json:"weight"`
	Cause   string  `json:"cause"`
	Metrics []struct {
		Name   string `json:"name"`
		Failed int    `json:"failed"`
	} `json:"metrics"`
}

func TestRolloutRetry_WaitsForResult(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "rollout", "start", "-f", writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: {}}]\nanalysis: none\n"))
	id := strings.TrimSpace(mustRun(t, "rollout", "list", "-o", "name"))
	mustRun(t, "rollout", "abort", id)
	mustRun(t, "rollout", "retry", id, "--wait", "--dry-run")
	got := mustFail(t, failure.ExitPaused, "needs an operator: hold", "rollout", "retry", "beta", "--wait")
	var r rolloutSummary
	require.NoError(t, json.Unmarshal([]byte(got.Stdout), &r))
	require.Equal(t, "paused", r.Verdict)
	require.Contains(t, got.Stderr, "step 1")
	require.NotContains(t, got.Stderr, "aborted", "an event of the previous attempt")

	mustRun(t, "rollout", "abort", id)
	got = mustFail(t, failure.ExitPaused, "needs an operator: hold", "rollout", "retry", "beta", "--wait", "-o", "json")
	require.True(t, json.Valid([]byte(got.Stdout)), got.Stdout)
	require.Contains(t, got.Stdout, `"receipt"`)

	mustRun(t, "rollout", "abort", id)
	mustRun(t, "rollout", "start", "--yes", "-f", writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: 1h}]\nanalysis: none\n"))
	mustRun(t, "rollout", "abort", "beta")
	mustFail(t, failure.ExitTimeout, "the rollout continues", "rollout", "retry", "beta", "--wait", "--timeout", "3s")
}

func TestRolloutWait_LeadsPipelineToResult(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	plan := writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: 1s}, {hold: {}}, {hold: 1h}]\nanalysis: none\n")
	got := mustFail(t, failure.ExitPaused, "needs an operator: hold", "rollout", "start", "-f", plan, "--wait")
	id := strings.TrimSpace(mustRun(t, "rollout", "list", "-o", "name"))
	advice := "hoist rollout status " + id + " --wait"
	require.Contains(t, got.Stderr, "hoist rollout promote "+id+" -e dev && "+advice)
	require.NotContains(t, got.Stderr, "holding")
	for _, action := range []string{"promote", "pause", "resume"} {
		got = runHoist(t, "rollout", action, id, "--wait")
		require.Zero(t, got.Code, got.Stderr)
		require.Equal(t, action != "pause", strings.Contains(got.Stderr, advice), got.Stderr)
	}
	require.NotContains(t, runHoist(t, "rollout", "promote", id, "--full", "--reason", "verified", "--wait").Stderr, advice)

	var r rolloutSummary
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "rollout", "start", "-f", plan, "--wait")), &r))
	require.Equal(t, "completed", r.Verdict)
	mustFail(t, failure.ExitConflict, "hoist flag undo beta -e dev", "rollout", "abort", id)
	mustRun(t, "flag", "undo", "beta", "-e", "dev")
	require.Contains(t, mustRun(t, "eval", "beta", "-c", "targetingKey=u"), "false")
}

// Exit codes for pipelines: completed 0, rolled back 6, paused 10, timed out 7, frozen 5, invalid plan 2.
func TestRolloutStart_ExitCodes(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	quick := writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: 1s}]\nanalysis: none\n")
	manual := writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: {}}]\nanalysis: none\n")
	slow := writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: 1h}]\nanalysis: none\n")

	require.Contains(t, mustRun(t, "rollout", "start", "-f", quick, "--dry-run"), "is valid for the flag")
	got := mustFail(t, failure.ExitPaused, "needs an operator: hold", "rollout", "start", "-f", manual, "--wait")
	var r rolloutSummary
	require.NoError(t, json.Unmarshal([]byte(got.Stdout), &r))
	require.Equal(t, "paused", r.Verdict)
	require.InDelta(t, 10, r.Weight, 0)
	mustFail(t, failure.ExitConflict, "rollout/"+r.Rollout+" controls the default", "rollout", "start", "-f", quick)
	require.Contains(t, mustRun(t, "rollout", "abort", r.Rollout, "--reason", "test"), "aborted at revision")
	require.Contains(t, mustRun(t, "rollout", "abort", r.Rollout), ": no change")
	mustFail(t, failure.ExitRolledBack, "was aborted by admin: “test”", "rollout", "status", r.Rollout, "--wait")
	mustFail(t, failure.ExitConflict, "retry", "rollout", "promote", r.Rollout)
	mustRun(t, "rollout", "retry", r.Rollout)
	hoisttest.WaitFor(t, "the time is over after the first answer", func() bool {
		got = runHoist(t, "rollout", "status", r.Rollout, "--wait", "--wait-through-pause", "--timeout", "300ms")
		return got.Stdout != ""
	})
	require.Equal(t, failure.ExitTimeout, got.Code)
	require.Contains(t, got.Stderr, "the rollout continues")

	mustRun(t, "env", "freeze", "--reason", "incident 7", "--for", "2h")
	mustFail(t, failure.ExitConflict, "incident 7", "rollout", "promote", r.Rollout)
	require.Contains(t, mustRun(t, "flag", "kill", "--all-rollouts", "--reason", "incident 7"), "1 rollout of dev ended")
	mustRun(t, "env", "unfreeze")
	mustFail(t, failure.ExitUsage, "/steps/0/setWeight", "rollout", "start", "-f", writeBetaPlanFile(t, "steps: [{setWeight: 200}]\n"))

	out := mustRun(t, "rollout", "start", "-f", slow, "-o", "json", "--yes")
	require.Regexp(t, `"phase": "(progressing|holding)"`, out, "it is shown as it is by now")
	id := strings.Fields(mustRun(t, "rollout", "list", "--live", "-o", "name"))[0]
	require.Contains(t, mustRun(t, "rollout", "status", id), "hold 1h ")
	require.Contains(t, mustRun(t, "flag", "list", "-o", "wide"), "rollout/"+id)
	require.Regexp(t, `\d+ %`, mustRun(t, "flag", "list"), "the flag is not off for all users")
	mustRun(t, "rollout", "promote", id, "--full", "--reason", "verified by hand")
	require.Contains(t, mustRun(t, "rollout", "explain", id), "a manual override")
	require.Contains(t, mustRun(t, "rollout", "explain", id), "skipped the remaining steps, which moved the rollout from 10 % to 100 %.")
	require.Contains(t, mustRun(t, "eval", "beta", "-c", "targetingKey=u"), "true   on")
	require.Contains(t, mustRun(t, "rollout", "start", "-f", quick), "nothing to roll out")
	require.Contains(t, mustRun(t, "rollout", "watch", id, "-o", "json"), `"kind":"completed"`)
	require.Contains(t, mustRun(t, "rollout", "history", id), "completed")
}

// status shows every condition that a rollout waits for, and resume prints the remaining ones.
func TestRolloutStatus_ShowsAllWaits(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "rollout", "start", "-f", writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: 1h}]\nanalysis: none\n"))
	id := strings.Fields(mustRun(t, "rollout", "list", "--live", "-o", "name"))[0]
	hoisttest.WaitFor(t, "the hold has begun", func() bool {
		return strings.Contains(mustRun(t, "rollout", "status", id), "holding at 10%")
	})
	mustRun(t, "rollout", "pause", id, "--reason", "the database is being moved")
	mustRun(t, "flag", "disable", "beta")
	told := mustRun(t, "rollout", "status", id)
	require.Regexp(
		t,
		`paused\(manual\) at 10%\n  Paused by \w+: “the database is being moved”\. No user can get[^\n]+\n  paused by \w+ since [^\n]+: the database is being moved\n  no users can see the candidate since [^\n]+: the flag is disabled\n`,
		told,
	)
	got := runHoist(t, "rollout", "resume", id)
	require.Zero(t, got.Code)
	require.Contains(t, got.Stderr, "still: no users can see the candidate")
	require.Contains(t, runHoist(t, "rollout", "resume", id).Stderr, "automatically when users can be served the candidate")
	mustRun(t, "flag", "enable", "beta")
	require.Contains(t, mustRun(t, "rollout", "status", id), "holding at 10%")
}

// A failing canary is rolled back, and explain shows the metric, the values and the rule.
func TestRolloutExplain_ShowsMetricValuesAndRule(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"errors": 0.31, "cohort": %q}`, r.URL.Path)
	}))
	defer provider.Close()
	plan := writeBetaPlanFile(t, `steps: [{setWeight: 10}, {hold: 1h}]
analysis:
  background:
    metrics:
      - {name: error-rate, interval: 1s, failureLimit: 1, failureCondition: result > 0.05, web: {url: "`+
		provider.URL+`/{{args.cohort}}", jsonPath: $.errors}}
`)
	got := mustFail(t, failure.ExitRolledBack, "the rollout was rolled back at 10 %: error-rate was 0.31, above its limit of 0.05",
		"rollout", "start", "-f", plan, "--wait")
	var r rolloutSummary
	require.NoError(t, json.Unmarshal([]byte(got.Stdout), &r))
	require.Equal(t, "rolled_back", r.Verdict)
	require.Equal(t, "error-rate", r.Metrics[0].Name)
	require.EqualValues(t, 2, r.Metrics[0].Failed)
	sentences := mustRun(t, "rollout", "explain", r.Rollout)
	require.Contains(t, sentences, "✗ error-rate: 0.31, limit 0.05")
	require.NotContains(t, sentences, "D2")
	told := mustRun(t, "rollout", "explain", r.Rollout, "-o", "wide")
	fragments := []string{
		"rule D2", "0.31 Failed", "fails if: result > 0.05", provider.URL + "/on",
		"recomputed: metric", "is Failed: more failures than failureLimit",
	}
	for _, words := range fragments {
		require.Contains(t, told, words)
	}
}

// Every verdict is recomputed from the records, and another plan is evaluated on the same measurements.
func TestRolloutReplay_RecomputesVerdicts(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, `{"errors": 0.31}`) }))
	defer provider.Close()
	plan := func(limit string) string {
		return writeBetaPlanFile(t, `steps: [{setWeight: 10}, {hold: 1h}]
analysis: {background: {metrics: [{name: error-rate, interval: 1s, failureCondition: result > `+limit+
			`, web: {url: "`+provider.URL+`/{{args.cohort}}", jsonPath: $.errors}}]}}
`)
	}
	got := mustFail(t, failure.ExitRolledBack, "error-rate", "rollout", "start", "-f", plan("0.05"), "--wait")
	var r rolloutSummary
	require.NoError(t, json.Unmarshal([]byte(got.Stdout), &r))
	told := mustRun(t, "rollout", "replay", r.Rollout)
	require.Contains(t, told, "recomputed: rollback by rule D2")
	require.Contains(t, told, "the hash chain is intact")
	require.NotContains(t, told, "doubt")
	require.Contains(t, mustRun(t, "rollout", "replay", r.Rollout, "--policy", plan("0.5")), "with the other plan: nothing by rule D7")
	mustFail(t, failure.ExitFailed, "the plan has 1 steps", "rollout", "replay", r.Rollout,
		"--policy", writeBetaPlanFile(t, "steps: [{approval: {}}]\nanalysis: none\n"))
	mustFail(t, failure.ExitNotFound, "no such rollout", "rollout", "replay", "none")
}

// A server with a data directory retains every raw provider response, and explain --all recomputes the verdicts from them.
func TestRolloutExplain_AllShowsEveryResponse(t *testing.T) {
	startDevServer(t, "--data-dir", t.TempDir())
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	asked := 0
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked++
		fmt.Fprintf(w, `{"errors": %g, "answer": %d}`, []float64{0.01, 0.02, 0.31}[min(asked-1, 2)], asked)
	}))
	defer provider.Close()
	plan := writeBetaPlanFile(t, `steps: [{setWeight: 10}, {hold: 1h}]
analysis: {background: {metrics: [{name: error-rate, interval: 1s, failureLimit: 1, failureCondition: result > 0.05, web: {url: "`+
		provider.URL+`/{{args.cohort}}", jsonPath: $.errors}}]}}
`)
	got := mustFail(t, failure.ExitRolledBack, "error-rate", "rollout", "start", "-f", plan, "--wait")
	var r rolloutSummary
	require.NoError(t, json.Unmarshal([]byte(got.Stdout), &r))
	told := mustRun(t, "rollout", "explain", r.Rollout, "--all")
	responseFragments := []string{
		`response: {"errors": 0.01, "answer": 1}`, `response: {"errors": 0.31, "answer": 4}`, "error-rate query: " + provider.URL + "/on",
		"rolled_back", "recomputed: rollback by rule D2", "4 verdicts recomputed, 4 of them from raw provider responses",
	}
	for _, words := range responseFragments {
		require.Contains(t, told, words)
	}
	require.Contains(t, mustRun(t, "rollout", "history", r.Rollout, "--all"), "run 1, error-rate: 0.31 Failed")
	require.Len(t, strings.Fields(mustRun(t, "rollout", "history", r.Rollout, "--all", "-o", "name")), 7, "three events and four answers")
	mustFail(t, failure.ExitNotFound, "no such rollout", "rollout", "explain", "none", "--all")
}

// A server without a data directory has no rollout log.
func TestRolloutExplain_AllRequiresDataDirectory(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "rollout", "start", "-f", writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: {}}]\nanalysis: none\n"))
	id := strings.Fields(mustRun(t, "rollout", "list", "-o", "name"))[0]
	mustFail(t, failure.ExitFailed, "no data directory", "rollout", "explain", id, "--all")
}

func TestRollout_OverREST(t *testing.T) {
	base := startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	call := func(method, path, body string, headers ...string) (int, map[string]any, http.Header) {
		request, err := http.NewRequestWithContext(t.Context(), method, base+path, strings.NewReader(body))
		require.NoError(t, err)
		request.Header.Set("Authorization", "Bearer "+hoisttest.Getenv(t, "HOIST_TOKEN"))
		for i := 0; i+1 < len(headers); i += 2 {
			request.Header.Set(headers[i], headers[i+1])
		}
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		defer func() { require.NoError(t, response.Body.Close()) }()
		data, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		var out map[string]any
		require.NoError(t, json.Unmarshal(data, &out), string(data))
		return response.StatusCode, out, response.Header
	}
	plan := `{"name":"beta","flag":"beta","target":{"variant":"on"},"steps":[{"setWeight":10},{"hold":{}}],"analysis":"none"}`
	status, out, header := call("POST", "/api/v1/rollouts", plan, "Idempotency-Key", "k1")
	require.Equal(t, http.StatusCreated, status, out)
	path := header.Get("Location")
	again, _, second := call("POST", "/api/v1/rollouts", plan, "Idempotency-Key", "k1")
	require.Equal(t, http.StatusCreated, again, "a retry is answered like the first")
	require.Equal(t, path, second.Get("Location"))

	status, out, _ = call("GET", path, "")
	require.Equal(t, http.StatusOK, status)
	require.InDelta(t, 10, out["weight"], 0)
	status, out, _ = call("POST", "/api/v1/rollouts", plan)
	require.Equal(t, http.StatusOK, status, "the same plan is already running: %v", out)
	status, out, _ = call("POST", "/api/v1/rollouts", strings.Replace(plan, `"setWeight":10`, `"setWeight":20`, 1))
	require.Equal(t, http.StatusConflict, status, out)
	status, out, _ = call("POST", "/api/v1/rollouts", strings.Replace(plan, `"analysis":"none"`, `"onFailure":"x"`, 1))
	require.Equal(t, http.StatusUnprocessableEntity, status)
	require.Equal(t, "/onFailure", out["errors"].([]any)[0].(map[string]any)["field"])
	status, _, _ = call("POST", path+"/abort", `{"reason":"over"}`)
	require.Equal(t, http.StatusOK, status)
	status, out, _ = call("POST", path+"/resume", "")
	require.Equal(t, http.StatusConflict, status)
	require.Contains(t, out["detail"], "aborted")
	mustRun(t, "env", "freeze", "--reason", "incident")
	status, _, _ = call("POST", path+"/retry", "")
	require.Equal(t, http.StatusLocked, status)
	mustRun(t, "env", "unfreeze")
	status, _, _ = call("POST", path+"/retry", "")
	require.Equal(t, http.StatusOK, status)
	status, out, _ = call("POST", path+"/promote", `{"full":true,"reason":"seen"}`)
	require.Equal(t, http.StatusOK, status)
	require.Equal(t, "completed", out["rollout"].(map[string]any)["phase"])
	status, out, _ = call("GET", "/api/v1/rollouts", "")
	require.Equal(t, http.StatusOK, status)
	require.Len(t, out["rollouts"], 1)
	status, _, _ = call("GET", "/api/v1/rollouts/none", "")
	require.Equal(t, http.StatusNotFound, status)
}
