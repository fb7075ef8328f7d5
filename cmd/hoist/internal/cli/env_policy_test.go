package cli

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// startProtectedDevWithBetaAndSales starts a server whose environment dev needs one approval and has the flag beta, and returns an
// approver's token.
// setup runs before the environment is protected.
func startProtectedDevWithBetaAndSales(t *testing.T, setup ...string) (approver string) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "metric", "put", "sales", "--event", "purchase")
	for _, line := range setup {
		mustRun(t, strings.Fields(line)...)
	}
	mustRun(t, "env", "policy", "--protected", "--approvals", "1")
	return createToken(t, "bob", "approver")
}

// requireRejectedThenOpenChange checks that the policy rejects the command, follows the advice to add --change, and returns the ID of the
// request.
func requireRejectedThenOpenChange(t *testing.T, args ...string) string {
	t.Helper()
	mustFail(t, failure.ExitConflict, "--change TITLE", args...)
	found := regexp.MustCompile(`^change request (\S+) opened`).FindStringSubmatch(mustRun(t, append(args, "--change", "as advised")...))
	require.NotNil(t, found)
	return found[1]
}

func TestChangeRequest_ShowsShipBlockersAtEachStage(t *testing.T) {
	approver := startProtectedDevWithBetaAndSales(t, "experiment create x --flag beta --split off,on --metric sales", "experiment start x")
	const warning = "warning: experiment x: on is not safe to ship: sales has no result yet"
	opened := runHoist(t, "experiment", "ship", "x", "on", "--change", "ship it")
	require.Contains(t, opened.Stderr, warning)
	id := regexp.MustCompile(`change request (\S+) opened`).FindStringSubmatch(opened.Stdout)[1]
	require.Contains(t, mustRun(t, "change", "get", id), warning)
	require.Contains(t, mustRun(t, "change", "get", id, "-o", "json"), "not safe to ship")
	for _, args := range [][]string{{"change", "approve", id, "--token", approver}, {"change", "apply", id}} {
		done := runHoist(t, args...)
		require.Zero(t, done.Code, done.Stderr)
		require.Contains(t, done.Stdout+done.Stderr, warning, args[1])
	}
}

func TestChangeOption_WorksForEveryCommandThatSuggestsIt(t *testing.T) {
	t.Parallel()
	approver := startProtectedDevWithBetaAndSales(t)
	mustRun(t, "env", "policy", "--rollouts", "approval")
	// through runs the command through a change request, and checks what the approver is shown.
	through := func(shown string, args ...string) string {
		t.Helper()
		id := requireRejectedThenOpenChange(t, args...)
		require.Contains(t, mustRun(t, "change", "approve", id, "--token", approver), shown)
		applied := runHoist(t, "change", "apply", id)
		require.Zero(t, applied.Code, applied.Stderr)
		return applied.Stderr
	}
	through("X-Canary=always gets on", "route", "create", "shop", "--flag", "beta", "--user", "X-User", "--to", "off=v1,on=v2",
		"--match", "X-Canary=always:on")
	through("flag beta", "route", "set-split", "shop", "off=90%,on=10%")
	through("flag beta", "route", "set-split", "shop", "off=100%")
	through("- route shop", "route", "delete", "shop")

	for _, key := range []string{"kept", "shipped"} {
		mustRun(t, "experiment", "create", key, "--flag", "beta", "--split", "off=1%,on=99%", "--metric", "sales")
	}
	through("off 1%, on 99%", "experiment", "start", "kept")
	mustRun(t, "experiment", "pause", "kept")
	mustRun(t, "experiment", "resume", "kept")
	through("experiment kept: keep", "experiment", "keep", "kept")

	plan := writeBetaPlanFile(t, `steps: [{setWeight: 10}, {hold: 1h}]
analysis: {background: {metrics: [{name: buys, interval: 30s, outcomes: {metric: sales}}]}}
`)
	mustFail(t, failure.ExitUsage, "change apply ID --wait", "rollout", "start", "-f", plan, "--edit-change", "t", "--wait")
	id := regexp.MustCompile(`rollout watch (beta-\d+)`).
		FindStringSubmatch(through("metric buys: ", "rollout", "start", "-f", plan))[1]
	mustRun(t, "rollout", "abort", id)
	through("retry", "rollout", "retry", id)
	mustRun(t, "rollout", "abort", id)

	through("start", "experiment", "start", "shipped")
	through("ship on", "experiment", "ship", "shipped", "on")
	require.Contains(t, mustRun(t, "eval", "beta", "-c", "targetingKey=u"), "true")
}

func TestEnvPolicy_ReportsProtectionGaps(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustFail(t, failure.ExitFailed, "expected direct, templates or approval", "env", "policy", "production", "--rollouts", "yes")
	shown := runHoist(t, "env", "policy", "production")
	require.Regexp(t, `rollouts +approval`, shown.Stdout)
	require.Empty(t, shown.Stderr)
	require.NotContains(t, mustRun(t, "doctor"), "hoist env policy")

	mustRun(t, "env", "policy", "production", "--rollouts", "approval")
	require.Contains(t, runHoist(t, "env", "policy", "production", "--protected=false").Stderr, "can still edit its flags directly")
	require.Contains(t, runHoist(t, "env", "policy", "production", "--approvals", "0").Stderr,
		"authors can apply their own change requests")
}

func TestChange_ReportsBlockers(t *testing.T) {
	t.Parallel()
	approver := startProtectedDevWithBetaAndSales(t)
	launch := requireRejectedThenOpenChange(t, "flag", "set", "beta", "--default", "on", "--owner", "search")
	spare := requireRejectedThenOpenChange(t, "flag", "set", "beta", "--owner", "mobile")
	owner := requireRejectedThenOpenChange(t, "flag", "set", "beta", "--owner", "web")
	mustRun(t, "change", "approve", launch, "--token", approver)
	mustRun(t, "change", "schedule", launch, "--at", "2099-01-01T00:00:00Z")
	for _, id := range []string{spare, owner} {
		mustRun(t, "change", "approve", id, "--token", approver)
	}
	require.NotContains(t, mustRun(t, "change", "get", launch), "cannot be applied")

	applied := runHoist(t, "change", "apply", owner)
	require.Regexp(t, `warning: change request `+launch+
		` .* will fail at its scheduled time, 209[89]-\S+ \S+: flag "beta" was changed`, applied.Stderr)
	require.NotContains(t, runHoist(t, "flag", "kill", "beta").Stderr, "will fail", "only the write that blocks it warns")

	got := runHoist(t, "change", "get", spare)
	require.Contains(t, got.Stdout, `cannot be applied: flag "beta" was changed`)
	require.Contains(t, got.Stderr, "next: edit, approve, cancel (")
	require.Contains(t, runHoist(t, "change", "list").Stderr, spare+" cannot be applied")
	mustFail(t, failure.ExitConflict, "changed the same", "change", "schedule", spare, "--at", "2099-01-01T00:00:00Z")
}

func TestExperimentStart_WarnsAboutTheScheduleThatItBlocks(t *testing.T) {
	t.Parallel()
	startProtectedDevWithBetaAndSales(t, "flag schedule create beta --value on --at 2099-01-01T00:00:00Z",
		"experiment create x --flag beta --split off,on --metric sales")
	mustRun(t, "env", "policy", "--rollouts", "direct")
	require.NotContains(t, runHoist(t, "flag", "schedule", "list").Stderr, "warning")
	const warning = `experiment/x controls the default of flag "beta"; the schedule is skipped`
	require.Contains(t, runHoist(t, "experiment", "start", "x").Stderr, warning)
	require.Contains(t, runHoist(t, "flag", "schedule", "list").Stderr, warning)
}

func TestApply_KeepsAShippedWinner(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	files := writeTempFile(
		t,
		"flags.yaml",
		`flags: [{key: button, type: string, enabled: true, variants: [{key: red, value: red}, {key: blue, value: blue}], default: {variant: red}}]`,
	)
	mustRun(t, "apply", "-f", files)
	commandLines := []string{
		"metric put sales --event purchase", "experiment create colour --flag button --split red,blue --metric sales",
		"experiment start colour", "experiment ship colour blue", "experiment archive colour",
	}
	for _, line := range commandLines {
		mustRun(t, strings.Fields(line)...)
	}
	require.Contains(t, mustRun(t, "apply", "-f", files, "-o", "json", "--keep-drift=false"),
		"flag button serves blue since experiment colour was shipped")
	require.Contains(t, mustRun(t, "eval", "button"), "blue")
	mustRun(t, "apply", "-f", files, "--force")
	require.Contains(t, mustRun(t, "eval", "button"), "red")
}

// The plan has the name of its flag, so both items of the request have the same key.
func TestEditChange_AddsAFlagEditToARolloutStart(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "env", "policy", "--rollouts", "approval")
	id := requireRejectedThenOpenChange(t, "rollout", "start", "-f",
		writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: 1h}]\nanalysis: none\n"))
	mustFail(t, failure.ExitFailed, "skip the steps", "flag", "set", "beta", "--default", "on", "--edit-change", id)
	mustRun(t, "flag", "set", "beta", "--owner", "web", "--edit-change", id)
	mustRun(t, "change", "apply", id)
	require.Contains(t, mustRun(t, "flag", "get", "beta", "-o", "json"), `"web"`)
	require.Contains(t, mustRun(t, "rollout", "list", "--live"), "beta-")
}

func TestChangeGet_OmitsThePlanOfARolloutThatWouldNotStart(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "env", "policy", "--rollouts", "approval")
	id := requireRejectedThenOpenChange(t, "rollout", "start", "-f",
		writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: 1h}]\nanalysis: none\n"))
	require.Contains(t, mustRun(t, "change", "get", id), "setWeight")
	mustRun(t, "flag", "set", "beta", "--default", "on")
	review := mustRun(t, "change", "get", id)
	require.Contains(t, review, "no rollout starts")
	require.NotContains(t, review, "setWeight")
}

func TestEnvPolicy_ApproverGroupWithCommas(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const group = "CN=Release Managers,OU=Groups"
	create := []string{"token", "create", "--kind", "admin", "--role", "approver", "--owner", "bob", "--group"}
	mustFail(t, failure.ExitUsage, "double quotes", "env", "policy", "--approvers", group)
	mustFail(t, failure.ExitUsage, "double quotes", append(create, group)...)
	mustRun(t, "env", "policy", "--approvals", "1", "--approvers", `ops,"`+group+`"`)
	bob := strings.TrimSpace(mustRun(t, append(create, `"`+group+`"`)...))
	mustRun(t, "flag", "create", "pay", "--change", "add pay")
	id := strings.Fields(strings.Split(mustRun(t, "change", "list"), "\n")[1])[0]
	mustRun(t, "change", "approve", id, "--token", bob)
}

func TestEnvPolicy_IfPolicyDetectsConcurrentSave(t *testing.T) {
	server, err := url.Parse(startDevServer(t))
	require.NoError(t, err)
	read := func(format string) string {
		return writeTempFile(t, "policy."+format, mustRun(t, "env", "policy", "-o", format))
	}
	mustRun(t, "env", "policy", "--approvers", "ops,web", "--approver-scope", "web=key:web.*", "--max-step", "12.5")
	stale := read("json")
	mustRun(t, "flag", "create", "unrelated")
	mustRun(t, "env", "policy", "--approvers", "ops,web,ads", "--if-policy", stale)
	mustFail(t, failure.ExitConflict, "changed meanwhile", "env", "policy", "--approvers", "ops,web,search", "--if-policy", stale)
	mustRun(t, "env", "policy", "--max-step", "20", "--if-policy", read("yaml"))
	mustFail(t, failure.ExitUsage, "needs a change", "env", "policy", "--if-policy", stale)
	mustFail(t, failure.ExitFailed, "empty.json", "env", "policy", "--defaults", "--if-policy", writeTempFile(t, "empty.json", ""))

	// Another save arrives between the command's read and its write.
	proxy := httputil.NewSingleHostReverseProxy(server)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/SetPolicy") {
			save := httptest.NewRequestWithContext(r.Context(), http.MethodPut, "/api/v1/config/environments/dev/policy",
				strings.NewReader(`{"maxStep":30000}`))
			save.Header = http.Header{"Authorization": r.Header["Authorization"], "Content-Type": {"application/json"}}
			save.Host = server.Host
			proxy.ServeHTTP(httptest.NewRecorder(), save)
		}
		proxy.ServeHTTP(w, r)
	}))
	defer front.Close()
	mustFail(t, failure.ExitConflict, "changed meanwhile", "env", "policy", "--max-step", "40",
		"--if-policy", read("json"), "--addr", front.URL)
	require.Regexp(t, `(?s)ops, web \(key:web\.\*\), ads\n.*max step +30`, mustRun(t, "env", "policy"))
}

func TestIfRevision_FailsWhereItCannotDetectConcurrentWrites(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	revision := regexp.MustCompile(`revision (\d+)`).FindStringSubmatch(mustRun(t, "flag", "create", "beta"))[1]
	mustRun(t, "metric", "put", "sales", "--event", "purchase")
	for _, line := range []string{"env policy --max-step 10", "env policy --max-step 20", "env freeze --reason x", "env unfreeze",
		"env freeze --whole tenant --reason x", "env unfreeze --whole tenant", "env order dev production staging",
		"metric put sales --event order", "metric delete sales"} {
		got := runHoist(t, append(strings.Fields(line), "--if-revision", revision)...)
		require.Equal(t, strings.HasPrefix(line, "env freeze"), got.Code == 0, "a freeze always runs: %s: %s", line, got.Stderr)
		require.Contains(t, got.Stderr, "expected revision", line)
	}
	commandLines := []string{
		"env policy --max-step 100", "metric put orders --event order --if-revision 0", "flag enable beta --if-revision " + revision,
	}
	for _, line := range commandLines {
		got := runHoist(t, strings.Fields(line)...)
		require.Zero(t, got.Code, "%s: %s", line, got.Stderr)
		require.NotContains(t, got.Stderr, "expected revision", line)
	}
}

func TestRolloutStart_NamesThePolicyCommandIfNoOtherUserMayApprove(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	for _, line := range []string{
		"flag create beta --default off --enabled", "flag create dark --default off", "metric put sales --event purchase",
		"env policy --protected",
	} {
		mustRunLine(t, line)
	}
	start := []string{"rollout", "start", "-f", writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: 1h}]\n"+
		"analysis: {background: {metrics: [{name: buys, interval: 30s, outcomes: {metric: sales}}]}}\n")}
	mustFail(t, failure.ExitConflict, "run hoist env policy -e dev --rollouts direct", start...)
	mustFail(t, failure.ExitConflict, "run hoist env policy -e dev --approvals 0", "rollout", "start", "dark", "--enable", "--no-analysis")

	editor := createToken(t, "eve", "editor") // the admin may approve her request
	require.NotContains(t, mustFail(t, failure.ExitConflict, "--change TITLE", append(start, "--token", editor)...).Stderr, "env policy")

	mustRunLine(t, "env policy -e dev --rollouts direct")
	mustRun(t, start...)
}

func TestAutoApply_NeedsARequestButNoApprovalThatThePolicyLacks(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustFail(t, failure.ExitFailed, "add --change TITLE", "flag", "create", "pay", "--auto-apply")
	mustRunLine(t, "flag create pay --change Add --auto-apply")
	hoisttest.WaitFor(t, "the request is applied", func() bool { return strings.Contains(mustRunLine(t, "flag list"), "pay") })
}

func TestChange_WarnsAboutTooFewApprovers(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	warnings := func(line string) string {
		t.Helper()
		got := runHoist(t, strings.Fields(line)...)
		require.Zero(t, got.Code, got.Stderr)
		return strings.Join(regexp.MustCompile(`(?m)^warning: too few approvers.*`).FindAllString(got.Stderr, -1), "\n")
	}
	const token = "token create --kind admin "
	mustRun(t, "flag", "create", "pay", "--owner", "payments")
	require.Empty(t, warnings("flag enable pay --change none-required"))
	require.Empty(t, warnings("env policy --approvals 1"), "an editor's request can be approved by the admin")
	require.Regexp(t, `requires 1 approval.*0 known user.*SSO`, warnings("flag enable pay --change alone"))
	require.NotEmpty(t, warnings("flag disable pay --change urgent"))
	require.NotEmpty(t, warnings("flag enable pay --change preview --dry-run"))
	require.NotEmpty(t, warnings("promotion create --from dev --to staging"))
	require.Regexp(t, `requires 2 approval.*1 known user`, warnings("env policy --approvals 2 --dry-run"))

	tokenOptions := []string{
		"--role editor --owner eve", "--role approver --owner sam -e staging", "--role approver --owner ann --scope owner:search",
	}
	for _, line := range tokenOptions {
		warnings(token + line)
	}
	warnings("token revoke " + strings.TrimSpace(createToken(t, "rex", "approver")) + " --reason left")
	require.Contains(t, warnings("flag enable pay --change scoped"), `flag "pay"`)
	warnings(token + "--role approver --owner bob --group ops")
	warnings(token + "--role approver --owner Bob --group ops")
	require.Empty(t, warnings("flag enable pay --change enough"))
	mustRun(t, "segment", "set", "vip", "--include", "u", "--owner", "payments")
	mustRun(t, "flag", "create", "banner", "-f", writeTempFile(t, "banner.yaml",
		"{type: boolean, owner: ads, default: off, rules: [{id: r, if: [{operator: segment, values: [vip]}], then: on}]}"))
	require.Empty(t, warnings("env policy --team-approval"))
	require.Contains(t, warnings("segment add vip v --change shared"), `flag "banner" (owner ads)`)
	require.Regexp(t, `requires 2 approval.*1 known user`, warnings("env policy --approvals 2 --approvers ops"))
	warnings(token + "--role approver --owner gateway --group ops --act-as")
	require.Empty(t, warnings("env policy --approvals 5"), "a gateway approves for any number of users")
}
