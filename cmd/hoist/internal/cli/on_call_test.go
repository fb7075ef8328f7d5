package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

const rampOnARule = `
flags:
  - key: beta
    type: boolean
    enabled: true
    default: "off"
    rules: [{id: pro, if: [{attribute: plan, operator: in, values: [pro]}], then: "off"}]
schedules:
  - flag: beta
    rule: pro
    variant: "on"
    base: "off"
    levels: [{at: "2020-01-01T00:00:00Z", weight: 30000}, {at: "2099-01-01T00:00:00Z", weight: 100000}]
`

// protectForOnCall makes dev need approvals for everything, and returns the options of an emergency change.
func protectForOnCall(t *testing.T) (emergency string) {
	mustRunLine(t, "env policy --protected --approvals 1 --rollouts approval")
	return " --comment INC-1 --token " + createToken(t, "on-call", "operator")
}

func heldPlanID(t *testing.T) string {
	return strings.TrimSpace(mustRun(t, "flag", "schedule", "list", "--status", "held", "-o", "name"))
}

func TestOnCall_StopsTheRuleOfARamp(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]string{
		"disabled": "flag rule disable beta pro",
		"shadowed": "flag rule add beta --id incident --if plan=pro --then off --position 1",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			startDevServer(t)
			file := writeTempFile(t, "flags.yaml", rampOnARule)
			mustRun(t, "apply", file)
			served := func(options ...string) (count int) {
				for i := range 40 {
					args := append([]string{"eval", "beta", "--user", fmt.Sprint("user-", i), "-c", "plan=pro"}, options...)
					count += strings.Count(mustRun(t, args...), "true")
				}
				return count
			}
			before := served()
			require.NotZero(t, before)

			output := runForOutput(t, strings.Fields(stop+protectForOnCall(t))...)
			if name == "disabled" {
				require.NotContains(t, output, "rule pro of flag beta serves")
			}
			require.Zero(t, served())
			require.Equal(t, "beta:rule:pro", heldPlanID(t))
			mustRunLine(t, "env policy --protected=false --approvals 0")
			mustRun(t, "apply", file)
			require.Zero(t, served(), "the unchanged files keep the stop")

			mustRunLine(t, "flag undo beta --yes")
			require.Equal(t, before, served("--at", "2099-06-01T00:00:00Z"))
		})
	}
}

func TestOnCall_LowersARolloutThatNeededApproval(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRunLine(t, "flag create beta --default off --enabled")
	mustRun(t, "rollout", "start", "-f",
		hoisttest.WriteBetaPlanFile(t, "steps: [{setWeight: 90}, {hold: 1h}, {setWeight: 100}, {hold: 1h}]\nanalysis: none\n"))
	before, emergency := countOf40UsersServedBetaOn(t), protectForOnCall(t)
	mustFail(
		t,
		failure.ExitConflict,
		"change request",
		"rollout",
		"abort",
		"beta",
		"--to",
		"10",
		"--token",
		createToken(t, "ann", "operator"),
	)
	mustRunLine(t, "rollout abort beta --to 10"+strings.Replace(emergency, "--comment", "--reason", 1))
	require.Less(t, countOf40UsersServedBetaOn(t), before/2)
	require.Contains(t, mustRunLine(t, "change list --open"), "emergency")
}

func TestHeldRequest_NeedsItsResumeAndANewApprovalAfterACut(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRunLine(t, "flag create beta --split on=50% --enabled")
	emergency, approver := protectForOnCall(t), createToken(t, "lead", "approver")
	mustRunLine(t, "flag set beta --default on --change Launch --start-at 2099-01-01T00:00:00Z")
	id := listOpenRequests(t)[0]
	mustRun(t, "change", "approve", id, "--token", approver)
	isLaunched := func() bool {
		return !strings.Contains(mustRunLine(t, "eval beta --user u --at 2099-06-01T00:00:00Z"), "SPLIT")
	}

	require.NotContains(t, mustRunLine(t, "flag set beta --split on=5%"+emergency), "can no longer be applied")
	require.Equal(t, id, heldPlanID(t))
	require.Contains(t, mustRun(t, "change", "approve", id, "--token", approver), "APPROVED(held)")
	require.False(t, isLaunched())

	resume := requireRejectedThenOpenChange(t, "flag", "schedule", "resume", id)
	mustRun(t, "change", "approve", resume, "--token", approver)
	require.Contains(t, outputOfLines(t, "change apply "+resume), "waits for approval")
	require.False(t, isLaunched())
	require.NotContains(t, mustRunLine(t, "flag schedule list"), "held")
	hash := hoisttest.JSONField(t, mustRun(t, "change", "get", id, "-o", "json"), "diffHash")
	mustRun(t, "change", "approve", id, "--hash", hash, "--token", approver)
	require.True(t, isLaunched())
}
