package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

var changeIDPattern = regexp.MustCompile(`change request ([0-9a-f-]{36})`)

// requestChange runs a write with --change, and returns the ID of its request.
func requestChange(t *testing.T, args ...string) string {
	t.Helper()
	out := mustRun(t, append(args, "--change", "requested")...)
	found := changeIDPattern.FindStringSubmatch(out)
	require.NotNil(t, found, out)
	return found[1]
}

func TestGuard_UnverifiedWriteCanBeMeasuredOrAccepted(t *testing.T) {
	source := startDevWithBetaAndGuardTemplates(t)
	source.empty.Store(true) // the write stays unverified, even if its guard ends before it is cancelled
	write := []string{"flag", "enable", "beta", "--guard", "1s", "--wait"}
	id := parseGuardID(t, runHoist(t, "flag", "enable", "beta", "--guard", "1s").Stderr)
	runHoist(t, "guard", "cancel", id)
	source.empty.Store(false)
	mustRunWithStderr(t, "passed", "guard", "measure", id, "--wait")
	mustRun(t, write...)

	write = []string{"flag", "disable", "beta", "--guard", "1d", "--wait"}
	id = parseGuardID(t, runHoist(t, "flag", "disable", "beta", "--guard", "1d").Stderr)
	mustRun(t, "guard", "cancel", id)
	mustFail(t, failure.ExitPaused, "hoist guard measure "+id, write...)
	mustRun(t, "guard", "accept", id, "--comment", "checked the dashboards")
	mustRun(t, write...)
	assert.Regexp(t, `guard\.accept.*checked the dashboards(?s:.*)guard\.measure`, mustRun(t, "audit", "list", "-o", "wide"))
}

func TestGuard_UnchangedWriteDoesNotWarnOfRevert(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	mustRun(t, "flag", "enable", "beta")
	got := runHoist(t, "flag", "enable", "beta", "--guard", "1s", "--guard-template", "failing")
	assert.Contains(t, got.Stdout, "no change")
	assert.NotContains(t, got.Stderr, "reverts the write")
}

func TestGuard_AcceptNeedsAnotherApproverIfProtected(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	author, editor, approver := createToken(t, "ann", "admin"), createToken(t, "ed", "editor"), createToken(t, "pat", "approver")
	id := parseGuardID(t, runHoist(t, "flag", "enable", "beta", "--guard", "1d", "--token", author).Stderr)
	mustRun(t, "env", "policy", "--protected", "--approvals", "1")
	mustFail(t, failure.ExitDenied, "only its approvers", "guard", "accept", id, "--token", editor)
	mustFail(t, failure.ExitDenied, "your own write", "guard", "accept", id, "--token", author)
	mustRun(t, "guard", "accept", id, "--token", approver)
}

func TestGuard_EditorOfRequestCannotAccept(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	editor, approver := createToken(t, "eve", "admin"), createToken(t, "pat", "approver")
	mustRun(t, "env", "policy", "--protected", "--approvals", "1")
	request := requestChange(t, "flag", "set", "beta", "--description", "draft")
	mustRun(t, "flag", "enable", "beta", "--guard", "1d", "--edit-change", request, "--token", editor)
	approveAsRead(t, request, approver)
	id := parseGuardID(t, runHoist(t, "change", "apply", request).Stderr)
	mustFail(t, failure.ExitDenied, "your own write", "guard", "accept", id, "--token", editor)
	mustRun(t, "guard", "accept", id, "--token", approver)
}

func TestUndo_EmergencyKeepsOwnerOfConfig(t *testing.T) {
	startDevServer(t)
	for _, fields := range []string{"value: 30s, owner: search", "value: 1ms, owner: payments"} {
		mustRun(t, "apply", hoisttest.WriteTempFile(t, "flags.yaml", "flags: [{key: timeout, kind: config, type: string, "+fields+"}]"))
	}
	mustRun(t, "env", "policy", "--protected", "--approvals", "1")
	assert.Contains(t, runHoist(t, "flag", "undo", "timeout", "--comment", "incident").Stderr, "can only reduce exposure")
	assert.Contains(t, mustRun(t, "eval", "timeout"), "1ms")
}

func TestGuard_FutureScheduleIsNotMeasured(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	const flags = "flags: [{key: sale, type: boolean, enabled: true, default: \"off\"}]\n"
	mustRun(t, "apply", hoisttest.WriteTempFile(t, "flags.yaml", flags))
	job := []string{"apply", "--guard", "1d", "--wait", "--token", createToken(t, "ci", "editor"), hoisttest.WriteTempFile(t, "flags.yaml",
		flags+`schedules: [{flag: sale, variant: "on", base: "off", levels: [{at: "2099-12-01T06:00:00.000Z", weight: 100000}]}]`)}
	for range 2 {
		mustRunWithStderr(t, "not measured", job...)
	}
	assert.Contains(t, mustRun(t, "guard", "list"), "NOT_MEASURED")
}

func TestGuard_DryRunWarnsOfMarkedDefinition(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	mustFail(t, failure.ExitRolledBack, "reverted", "flag", "enable", "beta", "--guard", "1s", "--guard-template", "failing", "--wait")
	mustRun(t, "env", "policy", "--guard", "1m")
	mustRunWithStderr(t, "has failed guard", "flag", "enable", "beta", "--dry-run")
	assert.NotContains(t, runHoist(t, "flag", "enable", "beta", "--dry-run", "--guard", "off").Stderr, "has failed guard")
}

func TestGuardGet_PrintsDetailOnItsOwnLine(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	id := parseGuardID(t, runHoist(t, "flag", "enable", "beta", "--guard", "1s", "--guard-template", "empty").Stderr)
	assert.Regexp(t, "NoData\n    \\w", runHoist(t, "guard", "get", id, "--wait").Stdout)
}

func TestRolloutStart_AttachesToSamePlan(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	mustRun(t, "flag", "enable", "beta")
	start := []string{"rollout", "start", "--flag", "beta", "--variant", "off"}
	mustRun(t, start...)
	id := mustRun(t, "rollout", "list", "-o", "name")
	assert.Equal(t, "rollout "+id[:len(id)-1]+" is already running with this plan\n", mustRun(t, start...))
	hoisttest.MustTimeOut(t, []string{"is already running"}, append(start, "--wait")...)
	mustFail(t, failure.ExitConflict, "supersede", append(start, "--template", "empty")...)
}

func TestChange_RepeatedJobAttachesAndReturnsResult(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	for template, code := range map[string]int{"healthy": 0, "failing": failure.ExitRolledBack} {
		files := hoisttest.WriteTempFile(t, "flags.yaml", "flags: [{key: "+template+", kind: config, type: string, value: 60s}]")
		write := []string{"apply", files, "--guard", "1s", "--guard-template", template}
		id := requestChange(t, write...)
		assert.Equal(t, id, requestChange(t, write...))
		assert.NotEqual(t, id, requestChange(t, append(write, "--guard", "2s")...))
		for range 2 {
			got := runHoist(t, "change", "apply", id, "--wait")
			assert.Equal(t, code, got.Code, got.Stderr)
		}
	}
}

func TestChange_UnkillIsHeldByLaterKill(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "on", "--enabled")
	mustRun(t, "flag", "kill", "beta")
	for _, verbs := range [][]string{{"kill"}, {"unkill", "kill"}} {
		id := requestChange(t, "flag", "unkill", "beta")
		for _, verb := range verbs {
			mustRun(t, "flag", verb, "beta")
		}
		mustFail(t, failure.ExitConflict, "held, because flag beta was killed", "change", "apply", id)
	}
	assert.Contains(t, mustRun(t, "flag", "kill", "beta"), "no change")
	mustRun(t, "change", "apply", requestChange(t, "flag", "unkill", "beta"))
}

func TestUndo_WarnsOfAnotherOperatorsKill(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "on", "--enabled")
	mustRun(t, "flag", "kill", "beta", "--token", createToken(t, "olga", "operator"))
	mustRunWithStderr(t, "warning: this ends the kill of flag beta by user:olga", "flag", "undo", "beta", "--yes")
}

func TestUndo_RestoresConfigValueInEmergency(t *testing.T) {
	startDevServer(t)
	for _, value := range []string{"30s", "1ms"} {
		mustRun(t, "apply",
			hoisttest.WriteTempFile(t, "flags.yaml", "flags: [{key: timeout, kind: config, type: string, value: "+value+"}]"))
	}
	mustRun(t, "env", "policy", "--protected", "--approvals", "1")
	undo := []string{"flag", "undo", "timeout", "--comment", "all requests time out"}
	assert.NotZero(t, runHoist(t, append(undo, "--token", createToken(t, "ed", "editor"))...).Code)
	assert.NotZero(t, runHoist(t, "flag", "undo", "timeout").Code, "an emergency needs a reason")
	mustRun(t, undo...)
	assert.Contains(t, mustRun(t, "eval", "timeout"), "30s")
	assert.Contains(t, mustRun(t, "change", "list"), "emergency: flag.restore timeout")
	assert.Contains(t, runHoist(t, append(undo, "--yes")...).Stderr, "can only reduce exposure", "the bad value needs approval")
}

func TestChange_EveryRepeatedWriteAttaches(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	mustRun(t, "flag", "create", "killed")
	mustRun(t, "flag", "kill", "killed")
	mustRun(t, "env", "policy", "--protected", "--approvals", "1")
	editor := createToken(t, "olga", "operator")
	for _, write := range [][]string{
		{"flag", "create", "gamma"},
		{"flag", "enable", "beta"},
		{"flag", "set", "beta", "--description", "one"},
		{"flag", "unkill", "killed"},
		{"flag", "delete", "beta"},
		{"flag", "schedule", "create", "beta", "--enable", "--at", "2099-12-01T06:00:00Z"},
	} {
		write = append(write, "--token", editor, "--wait")
		assert.Equal(t, requestChange(t, write...), requestChange(t, write...), write)
	}
	first := requestChange(t, "flag", "set", "beta", "--description", "one")
	assert.NotEqual(t, first, requestChange(t, "flag", "set", "beta", "--description", "two"))
	mustRun(t, "change", "cancel", first)
	assert.NotEqual(t, first, requestChange(t, "flag", "set", "beta", "--description", "one"))
	requestChange(t, "flag", "enable", "beta")
	mustFail(t, failure.ExitConflict, "revision", "flag", "enable", "beta", "--change", "requested", "--if-revision", "1")
}

func TestWait_RepeatUnderDefaultGuardNeedsNoClusterToken(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	job := []string{"flag", "enable", "beta", "--wait", "--token", createToken(t, "ci", "editor")}
	for range 2 {
		mustRunWithStderr(t, "--wait did not wait for the other servers", job...)
	}
	mustRun(t, "flag", "disable", "beta")
	mustRun(t, "env", "policy", "--guard", "1s")
	mustRunWithStderr(t, "passed", job...)
	assert.Contains(t, mustRun(t, job...), "no change")
}

func TestWait_UnguardedWriteSucceedsWithoutClusterToken(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	mustRun(t, "flag", "enable", "beta")
	mustRun(t, "env", "policy", "--guard", "1h")
	request := requestChange(t, "flag", "disable", "beta")
	operator := createToken(t, "olga", "operator")
	for _, write := range [][]string{
		{"change", "apply", request}, {"flag", "kill", "beta"}, {"flag", "kill", "--all-rollouts"}, {"token", "revoke", operator},
	} {
		got := runHoist(t, append(write, "--wait", "--token", operator)...)
		assert.Zero(t, got.Code, got.Stderr)
		assert.Contains(t, got.Stderr, "--wait did not wait for the other servers", write)
		assert.NotEmpty(t, got.Stdout, write)
	}
	assert.NotContains(t, runHoist(t, "flag", "kill", "beta", "--wait").Stderr, "did not wait")
}

func TestChangeApply_RepeatWaitsForClients(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	id := requestChange(t, "flag", "enable", "beta")
	for range 2 {
		assert.Contains(t, mustRun(t, "change", "apply", id, "--wait-for", "clients"), "no client of dev is known")
	}
}

func TestChangeApply_ReturnsResultOfRollout(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	mustRun(t, "flag", "enable", "beta")
	ci := createToken(t, "ci", "editor")
	startWithHold := func(hold string) []string {
		return []string{"rollout", "start", "--token", ci, "-f", hoisttest.WriteTempFile(t, "plan.yaml",
			"name: beta\nflag: beta\ntarget: {variant: \"off\"}\nanalysis: none\nsteps: [{setWeight: 10}, {hold: "+hold+"}]")}
	}
	start := startWithHold("1h")
	apply := []string{"change", "apply", requestChange(t, start...), "--token", ci}
	mustRun(t, apply...)
	hoisttest.MustTimeOut(t, []string{"the rollout continues"}, append(apply, "--wait")...)
	assert.Contains(t, mustRun(t, append(start, "--change", "requested")...), "is already running with this plan")
	mustRun(t, apply...)
	mustRun(t, "rollout", "abort", strings.TrimSpace(mustRun(t, "rollout", "list", "-o", "name")), "--reason", "errors")
	mustFail(t, failure.ExitRolledBack, "aborted", apply...)
	mustFail(t, failure.ExitRolledBack, "aborted", append(apply, "--wait")...)

	start = startWithHold("1s")
	id := requestChange(t, append(start, "--yes")...)
	for range 2 {
		mustRunWithStderr(t, "completed", "change", "apply", id, "--wait", "--token", ci)
	}
	assert.Contains(t, mustRun(t, append(start, "--change", "requested")...), "nothing to roll out")
	assert.Empty(t, mustRun(t, "change", "list", "--open", "-o", "name"))
}

func TestGuardAccept_ExplainsWriteThatIsNotInEffect(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	id := parseGuardID(t, runHoist(t, "flag", "enable", "beta", "--guard", "1s", "--guard-template", "failing", "--wait").Stderr)
	mustRunWithStderr(t, "stays REVERTED, and accepting restores nothing", "guard", "accept", id)
}
