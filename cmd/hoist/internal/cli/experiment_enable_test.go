package cli

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// createDisabledBeta creates the disabled flag beta, whose default is on, and returns the start of the command that creates an experiment.
func createDisabledBeta(t *testing.T) []string {
	t.Helper()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta")
	mustRun(t, "metric", "put", "orders", "--event", "purchase")
	return []string{"experiment", "create", "price", "--flag", "beta", "--metric", "orders", "--split"}
}

func TestExperimentStart_EnableWithOneApproval(t *testing.T) {
	t.Parallel()
	create := createDisabledBeta(t)
	mustRunWithStderr(t, "to start it: hoist experiment start price --enable", append(create, "off,on")...)
	mustFail(t, failure.ExitConflict, "start with --enable", "experiment", "start", "price")
	mustRun(t, "env", "policy", "--protected", "--approvals", "1", "--rollouts", "approval")

	id := requireRejectedThenOpenChange(t, "experiment", "start", "price", "--enable", "--reason", "two\nlines")
	mustRun(t, "change", "approve", id, "--token", createToken(t, "bob", "approver"))
	require.Zero(t, countOf40UsersServedBetaOn(t))
	mustRun(t, "change", "apply", id)
	require.InDelta(t, 20, countOf40UsersServedBetaOn(t), 15)
	mustRun(t, "experiment", "pause", "price")
	require.Zero(t, countOf40UsersServedBetaOn(t))
}

func TestExperimentStart_EnableKeepsOtherUsersOff(t *testing.T) {
	t.Parallel()
	create := createDisabledBeta(t)
	mustRun(t, "flag", "target", "beta", "on", "acme")
	mustRun(t, append(create, "off,on", "--controls", "rule:targets-on")...)
	mustRun(t, "experiment", "start", "price", "--enable")
	require.Zero(t, countOf40UsersServedBetaOn(t))
	mustRun(t, "experiment", "pause", "price")
	require.Contains(t, mustRun(t, "eval", "beta", "-c", "targetingKey=acme"), "false")
}

func TestExperimentCreate_DeclaredControlOfDisabledFlag(t *testing.T) {
	t.Parallel()
	create := createDisabledBeta(t)
	got := mustRunWithStderr(t, "users get off and not the control on", append(create, "on,off")...)
	require.NotContains(t, got.Stderr, "to start it")
	mustFail(t, failure.ExitFailed, `users currently get "off"`, "experiment", "start", "price", "--enable")
	require.Zero(t, countOf40UsersServedBetaOn(t))

	mustRun(t, "flag", "enable", "beta")
	mustRun(t, "experiment", "start", "price")
}

// runScheduleOfBeta creates a schedule with this option, and waits until that many of 40 users get on.
func runScheduleOfBeta(t *testing.T, option string, users int) {
	t.Helper()
	scheduleSoon(t, "beta", option)
	require.Eventually(t, func() bool { return countOf40UsersServedBetaOn(t) == users }, time.Minute, time.Second)
}

func TestExperimentStart_FlagThatScheduleKeepsEnabled(t *testing.T) {
	t.Parallel()
	create := createDisabledBeta(t)
	mustRun(t, append(create, "off,on")...)
	runScheduleOfBeta(t, "--enable", 40)
	mustFail(t, failure.ExitFailed, "keeps the flag enabled", "experiment", "start", "price", "--enable")
	require.Equal(t, 40, countOf40UsersServedBetaOn(t))

	mustRunWithStderr(t, "enabled only by schedule", "experiment", "set", "price", "--split", "on,off")
	mustFail(t, failure.ExitFailed, `users currently get "on"`, "experiment", "set", "price", "--split", "off,on")
	mustFail(t, failure.ExitConflict, "hoist flag enable beta", "experiment", "start", "price")
	mustRun(t, "flag", "enable", "beta")
	mustRun(t, "experiment", "start", "price")
	mustRun(t, "experiment", "pause", "price")
	require.Equal(t, 40, countOf40UsersServedBetaOn(t))
}

func TestExperimentCreate_FlagThatScheduleKeepsDisabled(t *testing.T) {
	t.Parallel()
	create := createDisabledBeta(t)
	mustRun(t, "flag", "enable", "beta")
	runScheduleOfBeta(t, "--disable", 0)
	mustFail(t, failure.ExitFailed, "a schedule keeps the flag disabled", append(create, "off,on")...)
	mustRunWithStderr(t, "users do not get the control on", append(create, "on,off")...)
	mustFail(t, failure.ExitFailed, "keeps the flag disabled", "experiment", "start", "price", "--enable")
}

func TestRolloutStart_FlagThatScheduleKeepsDisabled(t *testing.T) {
	t.Parallel()
	createDisabledBeta(t)
	mustRun(t, "flag", "enable", "beta")
	runScheduleOfBeta(t, "--disable", 0)
	start := []string{"rollout", "start", "-f", writeBetaPlanFile(t, strings.Replace(tenPercentPlan, "setWeight: 10", "setWeight: 50", 1))}
	mustFail(t, failure.ExitFailed, "hoist flag disable beta", append(start, "--enable")...)
	mustRunWithStderr(t, "keeps the flag disabled", start...)

	mustRun(t, "flag", "disable", "beta")
	schedule := strings.TrimSpace(mustRun(t, "flag", "schedule", "list", "-o", "name"))
	mustFail(t, failure.ExitFailed, "run: hoist flag schedule delete "+schedule, append(start, "--enable")...)
	mustRun(t, "flag", "schedule", "delete", schedule)
	require.Zero(t, countOf40UsersServedBetaOn(t))
	id := strings.Fields(mustRun(t, append(start, "--enable")...))[1]
	require.InDelta(t, 20, countOf40UsersServedBetaOn(t), 15)
	mustRun(t, "rollout", "abort", id)
	require.Zero(t, countOf40UsersServedBetaOn(t))
}

func TestExperimentStart_EnableWarnsAboutScheduledLaunch(t *testing.T) {
	t.Parallel()
	create := createDisabledBeta(t)
	mustRun(t, "flag", "schedule", "create", "beta", "--enable", "--at", "2190-12-24T18:00Z", "--until", "2190-12-26T18:00Z")
	mustRun(t, append(create, "off,on")...)
	startAt := []string{"experiment", "start", "price", "--enable", "--change", "Test the price", "--start-at"}
	mustRunWithStderr(t, "will no longer release flag beta", append(startAt, "2190-12-23T18:00:00Z")...)
	mustRunWithStderr(t, "releases flag beta before", append(startAt, "2190-12-25T18:00:00Z")...)
	require.NotContains(t, mustRunWithStderr(t, "", append(startAt, "2190-12-27T18:00:00Z")...).Stderr, "release")
	mustRunWithStderr(t, "will no longer release flag beta", "experiment", "start", "price", "--enable")
}

func TestExperimentStart_RequestKeepsLaterScheduledLaunch(t *testing.T) {
	t.Parallel()
	mustRun(t, append(createDisabledBeta(t), "off,on")...)
	mustRun(t, "experiment", "start", "price", "--enable", "--change", "Test the price")
	id := strings.TrimSpace(mustRun(t, "change", "list", "-o", "name"))
	runScheduleOfBeta(t, "--enable", 40)
	mustFail(t, failure.ExitConflict, "a schedule has enabled flag", "change", "apply", id)
	require.Equal(t, 40, countOf40UsersServedBetaOn(t))
}

func TestStart_OutlastsApplyOfFilesThatDisableFlag(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"rollout", "experiment"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			startDevServer(t)
			file := func(enabled string) string {
				return writeTempFile(t, "flags.yaml", `flags: [{key: beta, type: boolean, default: "off", enabled: `+enabled+`}]`)
			}
			files := file("false")
			mustRun(t, "apply", files)
			start := []string{"rollout", "start", "--enable", "-f", writeBetaPlanFile(t, tenPercentPlan)}
			if kind == "experiment" {
				mustRun(t, "metric", "put", "orders", "--event", "purchase")
				mustRun(t, "experiment", "create", "price", "--flag", "beta", "--metric", "orders", "--split", "off,on")
				start = []string{"experiment", "start", "price", "--enable"}
			}
			mustRun(t, start...)
			served := countOf40UsersServedBetaOn(t)
			require.NotZero(t, served)
			mustRun(t, "apply", files)
			require.Equal(t, served, countOf40UsersServedBetaOn(t), "an apply keeps the release")
			mustRun(t, "export", "-f", filepath.Dir(files))
			mustRun(t, "apply", files)
			if kind == "rollout" {
				mustRun(t, "rollout", "promote", "beta", "--full", "--reason", "healthy")
				require.Contains(t, mustRun(t, "apply", file("true"), "-o", "json", "--keep-drift=false"), "is kept; to update")
				require.Contains(t, mustRun(t, "apply", file("false"), "--dry-run", "-o", "json", "--keep-drift=false"),
					"but no user gets it, because the files disable the flag")
			}
			mustRun(t, "apply", file("false"))
			require.Zero(t, countOf40UsersServedBetaOn(t), "a file can always disable its flag")
		})
	}
}
