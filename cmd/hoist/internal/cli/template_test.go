package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// startErrorRateSource serves an error rate of 0.01 at /shop and 0.2 at /failing, no value at /empty and 404 elsewhere, and counts the
// requests.
func startErrorRateSource(t *testing.T) (url string, requests *atomic.Int32) {
	requests = &atomic.Int32{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		body, ok := map[string]string{"/shop": `{"rate":0.01}`, "/failing": `{"rate":0.2}`, "/empty": `{"rate":null}`}[r.URL.Path]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, body)
	}))
	t.Cleanup(server.Close)
	return server.URL, requests
}

// templatePlanText returns a plan in flow style whose metric reads the path in the argument service.
func templatePlanText(url string) string {
	return `{steps: [{setWeight: 50}, {hold: {}}], rollbackWindow: {rollouts: 1}, analysis: {args: {service: shop}, background: {metrics: [
        {name: errors, interval: 1h, failureCondition: result > 0.05, web: {url: "` + url +
		`/{{args.service}}?v={{args.cohort}}", jsonPath: $.rate}}]}}}`
}

func TestRolloutStart_FromTemplate(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	url, requests := startErrorRateSource(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	start := []string{"rollout", "start", "--flag", "beta", "--variant", "on"}
	mustFail(t, failure.ExitConflict, "no connected application counts requests", start...)
	mustRun(t, "template", "put", "standard", "-f", hoisttest.WriteTempFile(t, "plan.yaml", templatePlanText(url)),
		"--description", "usual", "--no-request-health")
	mustFail(t, failure.ExitNotFound, "name one of: standard", append(start, "--template", "standrad")...)
	mustRun(t, "template", "put", "standard", "--default")
	require.Regexp(t, `standard +yes +errors +usual +setWeight 50%`, mustRun(t, "template", "list"))
	require.Contains(t, runHoist(t, append(start, "--arg", "sevrice=x")...).Stderr, `no argument "sevrice"; its analysis.args has: service`)
	mustFail(t, failure.ExitUsage, "cannot be combined with a plan file", append(start, "-f", "plan.yaml")...)
	mustFail(t, failure.ExitUsage, `a plan file names its own flag; omit "beta"`, "rollout", "start", "beta", "-f", "plan.yaml")
	require.Zero(t, requests.Load())

	require.Regexp(t, `metric errors +Successful +0.01 \(stable 0.01\) +`+url+`/shop\?v=on`, mustRun(t, append(start, "--dry-run")...))
	require.EqualValues(t, 2, requests.Load(), "one for each variant")
	warnings := map[string]string{
		"failing": "does not pass now: its value is 0.2", "empty": "has no data", "absent": "cannot be measured",
	}
	for service, warning := range warnings {
		require.Contains(t, runHoist(t, append(start, "--dry-run", "--arg", "service="+service)...).Stderr,
			"warning: metric errors "+warning)
	}
	require.Empty(t, mustRun(t, "rollout", "list", "-o", "name"))

	id := strings.Fields(mustRun(t, start...))[1]
	mustRun(t, "template", "delete", "standard")
	require.Contains(t, mustRun(t, "rollout", "status", id), "template standard")
}

func TestRolloutStart_PolicyTemplates(t *testing.T) {
	t.Parallel()
	approver := startProtectedDevWithBetaAndSales(t)
	url, requests := startErrorRateSource(t)
	mustRun(t, "env", "policy", "--rollouts", "templates")
	id := requireRejectedThenOpenChange(t, "template", "put", "standard", "--default",
		"-f", hoisttest.WriteTempFile(t, "plan.yaml", templatePlanText(url)))
	require.Contains(t, mustRun(t, "change", "approve", id, "--token", approver), "result > 0.05")
	mustRun(t, "change", "apply", id)

	start := []string{"rollout", "start", "--flag", "beta", "--variant", "on"}
	other := append(start, "--arg", "service=failing", "--dry-run")
	mustFail(t, failure.ExitConflict, "only from a template", other...)
	require.Contains(t, runHoist(t, append(other, "--change", "another service")...).Stderr, "no query was run")
	viewer := createToken(t, "vera", "viewer")
	require.NotZero(t, runHoist(t, append(start, "--dry-run", "--token", viewer)...).Code)
	require.Zero(t, requests.Load(), "a dry run sends only what the caller could start")

	id = requireRejectedThenOpenChange(t, append(start, "--arg", "service=empty", "--by", "account")...)
	shown := mustRun(t, "change", "get", id)
	require.Contains(t, shown, "arguments: service empty")
	require.Contains(t, shown, "buckets by account")
	require.Contains(t, mustRun(t, append(start, "--arg", "service=shop")...), "started")
}

func TestRolloutStart_Config(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	url, _ := startErrorRateSource(t)
	mustRun(t, "flag", "create", "limit", "--kind", "config", "--type", "string", "--value", "10", "--tag", "search")
	mustRun(t, "template", "put", "standard", "--default", "-f", hoisttest.WriteTempFile(t, "plan.yaml", templatePlanText(url)))
	start := []string{"rollout", "start", "--flag", "limit", "--value", "30"}
	failed := mustFail(t, failure.ExitRolledBack, "errors", append(start, "--arg", "service=failing", "--wait", "--wait-through-pause")...)
	require.Equal(t, "30", hoisttest.JSONField(t, failed.Stdout, "value"))

	started := runHoist(t, start...)
	require.Contains(t, started.Stderr, "without targetingKey in their context get the new value only at the completion")
	require.Contains(t, mustRun(t, "eval", "limit"), "stable")
	require.Contains(t, mustRun(t, "flag", "kill", "limit"), "rollout of config limit in dev aborted")
	mustRun(t, append(start, "--yes")...)
	require.Contains(t, mustRun(t, "flag", "kill", "--tag", "search"), "limit")

	id := strings.Fields(mustRun(t, append(start, "--yes")...))[1]
	require.Regexp(t, `stable → candidate \("?30"?\)`, mustRun(t, "rollout", "status", id))
	mustRun(t, "rollout", "promote", id, "--full", "--reason", "verified")
	require.Contains(t, mustRun(t, "export"), `value: "30"`)
}

func TestApply_Templates(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const flags = "flags: [{key: beta, type: boolean, default: \"off\"}]\n"
	plan := templatePlanText("http://127.0.0.1:1")
	template := func(key, fields string) string { return "  - key: " + key + "\n" + fields + "    plan: " + plan + "\n" }
	file := func(text string) string { return hoisttest.WriteTempFile(t, "flags.yaml", text) }
	mustRun(t, "template", "put", "manual", "--default", "-f", file(plan))
	mustRun(t, "apply", file(flags), "--prune")
	require.Equal(t, "manual\n", mustRun(t, "template", "list", "-o", "name"), "files without a templates list prune none")

	standard := "templates:\n" + template("standard", "    default: true\n")
	require.Contains(t, runHoist(t, "apply", file(standard), "--prune").Stderr, "would delete every flag")
	diff := mustFail(t, failure.ExitDifferent, "2 differences", "diff", file(flags+standard), "--prune", "--force")
	require.Equal(t, "No user is affected.\n- template manual\n+ template standard: replaces manual as the default\n", diff.Stdout)
	mustRun(t, "apply", file(flags+standard), "--prune", "--force")
	for _, format := range []string{"yaml", "json"} {
		exported := mustRun(t, "export", "-o", format)
		require.Contains(t, exported, "standard")
		mustRun(t, "diff", file(exported), "--prune")
	}

	for text, finding := range map[string]string{
		standard + template("other", "    default: true\n"):               "7:14: error manifest.default",
		standard + template("standard", ""):                               "manifest.duplicate",
		strings.Replace(standard, "result > 0.05", "result >", 1):         "5:56: error plan.condition: template standard",
		strings.Replace(standard, "{steps:", "{flag: beta, steps:", 1):    "/plan/flag: each rollout sets this field",
		strings.Replace(standard, "rollbackWindow:", "rollbackWindo:", 1): "/plan/rollbackWindo: no such field",
	} {
		got := runHoist(t, "validate", file(text))
		require.NotZero(t, got.Code)
		require.Contains(t, got.Stdout, finding)
	}
	mustRun(t, "apply", file(flags+"templates: []\n"), "--prune")
	require.Empty(t, mustRun(t, "template", "list", "-o", "name"))
}

func TestTemplate_RespectsMetricsFile(t *testing.T) {
	t.Parallel()
	startDevServer(t, "--metrics-file", hoisttest.WriteTempFile(t, "metrics.yaml", `allowed: {url: "http://127.0.0.1:1"}`))
	url, requests := startErrorRateSource(t)
	plan := strings.NewReplacer("{{args.service}}?v={{args.cohort}}", "shop", "interval:", "scope: global, interval:").
		Replace(templatePlanText(url))
	require.Contains(t, runHoist(t, "template", "put", "other", "-f", hoisttest.WriteTempFile(t, "plan.yaml", plan)).Stderr,
		"/plan/metrics/errors")
	require.Contains(t, runHoist(t, "apply", hoisttest.WriteTempFile(t, "flags.yaml", "templates: [{key: other, plan: "+plan+"}]")).Stderr,
		"/templates/other/plan/metrics/errors")
	require.Empty(t, mustRun(t, "template", "list", "-o", "name"))

	// An address with arguments is checked when it is queried.
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "template", "put", "other", "--default", "-f", hoisttest.WriteTempFile(t, "plan.yaml", templatePlanText(url)))
	require.Contains(t, runHoist(t, "rollout", "start", "--flag", "beta", "--variant", "on", "--dry-run").Stderr, "metrics_file")
	require.Zero(t, requests.Load())
}

func TestTemplatePut_HasRequestHealthUnlessRemoved(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	file := hoisttest.WriteTempFile(t, "plan.yaml", templatePlanText("http://127.0.0.1:1"))
	metricsAfter := func(key string, options ...string) string {
		mustRun(t, append([]string{"template", "put", key}, options...)...)
		return regexp.MustCompile(key + ` +(?:yes|no) +(.*?)  `).FindStringSubmatch(mustRun(t, "template", "list"))[1]
	}
	require.Equal(t, "errors, requests", metricsAfter("standard", "-f", file, "--default"))
	require.Equal(t, "errors, requests", metricsAfter("standard", "-f", file))
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	require.Contains(t, runHoist(t, "rollout", "start", "beta").Stderr, "counts requests")

	require.Equal(t, "errors", metricsAfter("standard", "--no-request-health"))
	require.Equal(t, "errors", metricsAfter("standard", "-f", file), "the choice is kept")
	require.Contains(t, runHoist(t, "template", "put", "standard", "-f", file).Stderr, "do not check request health")
	require.Equal(t, "errors, requests", metricsAfter("standard", "--no-request-health=false"))

	require.Equal(t, "requests", metricsAfter("steps", "-f", hoisttest.WriteTempFile(t, "a.yaml", "generate: {list: [50, 100], hold: 1m}")))
	timed := hoisttest.WriteTempFile(t, "b.yaml", "{generate: {list: [100], hold: 1m}, analysis: none}")
	require.Equal(t, "none", metricsAfter("timed", "-f", timed))
}

func TestApply_WarnsOfADefaultTemplateWithoutRequestHealth(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	apply := func(moreMetrics string) string {
		return mustRunLine(t, "apply "+writeTempFile(t, "flags.yaml", `templates: [{key: standard, default: true, plan: {
  generate: {list: [10, 100], hold: 1h}, analysis: {background: {metrics: [
  {name: errors, interval: 1m, scope: global, failureCondition: result > 1, web: {url: "http://127.0.0.1:1/"}}`+moreMetrics+`]}}}}]`))
	}
	require.Contains(t, apply(""), "do not check request health")
	require.NotContains(t, apply(", {name: requests, requests: {}}"), "request health")
}
