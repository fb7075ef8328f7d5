package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

const tenPercentPlan = "steps: [{setWeight: 10}, {hold: 1h}]\nanalysis: none\n"

// countOf40UsersServedBetaOn returns how many of 40 users get the variant on of the flag beta.
func countOf40UsersServedBetaOn(t *testing.T) (count int) {
	t.Helper()
	for i := range 40 {
		if strings.Contains(mustRun(t, "eval", "beta", "-c", fmt.Sprint("targetingKey=user-", i)), "true   on") {
			count++
		}
	}
	return count
}

// The default of the disabled flag is the candidate, so enabling it in a separate write would serve the candidate to all users.
func TestRolloutStart_Enable(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "on")
	start := []string{"rollout", "start", "-f", writeBetaPlanFile(t, tenPercentPlan)}
	mustFail(t, failure.ExitFailed, "the flag is disabled", start...)
	start = append(start, "--enable")

	mustRun(t, "env", "freeze", "--reason", "incident 7")
	mustFail(t, failure.ExitConflict, "incident 7", start...)
	mustRun(t, "env", "unfreeze")
	mustRun(t, "flag", "kill", "beta", "--reason", "incident 8")
	mustFail(t, failure.ExitFailed, "killed", start...)
	require.Zero(t, countOf40UsersServedBetaOn(t))
	mustRun(t, "flag", "unkill", "beta")
	require.Zero(t, countOf40UsersServedBetaOn(t), "a rejected start does not enable the flag")

	got := runHoist(t, start...)
	require.Zero(t, got.Code, got.Stderr)
	require.Regexp(t, `now +everyone +off +10 % on\n`, got.Stderr)
	require.Less(t, countOf40UsersServedBetaOn(t), 20)
	mustRun(t, "rollout", "abort", strings.Fields(got.Stdout)[1])
	require.Zero(t, countOf40UsersServedBetaOn(t))
	require.Regexp(t, `"enabled":\s*true[^$]*"default":\s*{\s*"variant":\s*"off"`, mustRun(t, "flag", "get", "beta", "-o", "json"))

	mustRun(t, "flag", "disable", "beta")
	mustRun(t, "template", "put", "slow", "--default", "-f", writeTempFile(t, "slow.yaml", tenPercentPlan))
	start = []string{"rollout", "start", "--flag", "beta", "--enable", "--variant"}
	mustFail(t, failure.ExitFailed, "it is the off variant", append(start, "off")...)
	mustFail(t, failure.ExitFailed, `the flag has no "rule:staff"`, append(start, "on", "--controls", "rule:staff")...)
}

func TestRolloutStart_EnableWithOneApproval(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"direct", "templates", "approval"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			url, requests := startErrorRateSource(t)
			startDevServer(t, "--metrics-file", writeTempFile(t, "metrics.yaml", "rates: {url: '"+url+"'}"))
			mustRun(t, "flag", "create", "beta", "--default", "on")
			byAddress := strings.Replace(templatePlanText(url), "setWeight: 50", "setWeight: 10", 1)
			mustRun(t, "template", "put", "address", "-f", writeTempFile(t, "plan.yaml", byAddress))
			mustRun(t, "template", "put", "named", "--default",
				"-f", writeTempFile(t, "plan.yaml", strings.Replace(byAddress, `url: "`+url, `source: rates, path: "`, 1)))
			mustRun(t, "env", "policy", "--protected", "--approvals", "1", "--rollouts", policy)
			start := []string{"rollout", "start", "--flag", "beta", "--variant", "on", "--enable"}

			unapproved := slices.Concat(start, []string{"--dry-run", "--change", "test", "--arg", "service=other"})
			require.Contains(t, runHoist(t, append(unapproved, "--template", "address")...).Stderr, "no query was run")
			require.Zero(t, requests.Load())
			require.Equal(t, policy == "direct", runHoist(t, unapproved...).Code != 0, "a query that fails also fails the dry run")
			require.Equal(t, policy == "direct", requests.Load() > 0, "a named source is queried unless the plan needs approval")
			before := requests.Load()
			mustRun(t, append(start, "--dry-run", "--change", "test", "--template", "address")...)
			require.Equal(t, before+2, requests.Load(), "the unchanged query of a template is approved")

			id := requireRejectedThenOpenChange(t, start...)
			require.Regexp(t, `everyone +off +10 % on\n`, mustRun(t, "change", "get", id))
			mustRun(t, "change", "approve", id, "--token", createToken(t, "bob", "approver"))
			require.Zero(t, countOf40UsersServedBetaOn(t))

			mustRun(t, "flag", "kill", "beta", "--reason", "incident 8")
			mustFail(t, failure.ExitConflict, "it is held", "change", "apply", id)
			unkill := requireRejectedThenOpenChange(t, "flag", "unkill", "beta")
			mustRun(t, "change", "approve", unkill, "--token", createToken(t, "eve", "approver"))
			mustRun(t, "change", "apply", unkill)
			require.Zero(t, countOf40UsersServedBetaOn(t))

			resume := requireRejectedThenOpenChange(t, "flag", "schedule", "resume", id)
			mustRun(t, "change", "approve", resume, "--token", createToken(t, "bob", "approver"))
			mustRun(t, "change", "apply", resume)
			mustRun(t, "change", "apply", id)
			require.Contains(t, mustRun(t, "flag", "list", "-o", "wide"), "rollout/")
			require.Less(t, countOf40UsersServedBetaOn(t), 20)
		})
	}
}
