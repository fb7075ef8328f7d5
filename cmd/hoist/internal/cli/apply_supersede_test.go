package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// writeTwoFlags writes a file with the flags a and b, which serve these variants.
func writeTwoFlags(t *testing.T, a, b string) string {
	t.Helper()
	return hoisttest.WriteTempFile(t, "flags.yaml", fmt.Sprintf(
		`flags: [{key: a, type: boolean, enabled: true, default: %q}, {key: b, type: boolean, enabled: true, default: %q}]`, a, b))
}

func listOpenRequests(t *testing.T) []string {
	t.Helper()
	return strings.Fields(mustRun(t, "change", "list", "--open", "-o", "name"))
}

func TestApplySupersede_KeepsOneRequestThatFollowsFiles(t *testing.T) {
	startDevServer(t)
	mustRun(t, "apply", writeTwoFlags(t, "off", "off"))
	mustRun(t, "env", "policy", "--protected", "--approvals", "1")
	merge := func(a, b string, options ...string) (id, stderr string) {
		t.Helper()
		token := createToken(t, "ci", "editor") // each run has a new token
		got := runHoist(t, append([]string{"apply", writeTwoFlags(t, a, b), "--prune", "--change", "Flag\tfiles", "--supersede",
			"--token", token}, options...)...)
		require.Zero(t, got.Code, got.Stderr)
		assert.NotContains(t, got.Stderr, "differ from the files")
		if found := changeIDPattern.FindStringSubmatch(got.Stdout); found != nil {
			id = found[1]
		}
		return id, got.Stderr
	}

	first, _ := merge("on", "off")
	mustRun(t, "change", "approve", first)
	_, stderr := merge("off", "off", "--dry-run")
	assert.Contains(t, stderr, first+" would be cancelled")
	mustFail(t, failure.ExitFailed, "", "apply", writeTwoFlags(t, "on", "blue"), "--change", "Flag files", "--supersede",
		"--token", createToken(t, "ci", "editor"))
	require.Equal(t, []string{first}, listOpenRequests(t))

	second, stderr := merge("on", "on")
	assert.Contains(t, stderr, first+" cancelled: superseded by change request "+second)
	require.Equal(t, []string{second}, listOpenRequests(t))
	mustRun(t, "change", "approve", second)
	repeated, _ := merge("on", "on", "--comment", "another commit")
	require.Equal(t, second, repeated)
	mustRun(t, "change", "apply", second) // it has kept its approval
	mustRun(t, "diff", writeTwoFlags(t, "on", "on"), "--prune")

	reverted, _ := merge("on", "off")
	none, stderr := merge("on", "on")
	assert.Empty(t, none)
	assert.Contains(t, stderr, reverted+" cancelled: the environment already matches the files")
	assert.Empty(t, listOpenRequests(t))
}

func TestApplySupersede_CancelsOnlyOwnRequestsWithTitle(t *testing.T) {
	startDevServer(t)
	mustRun(t, "apply", writeTwoFlags(t, "off", "off"))
	pipeline := createToken(t, "ci", "editor")
	mustRun(t, "apply", writeTwoFlags(t, "on", "off"), "--change", "other", "--token", pipeline)
	requestChange(t, "apply", writeTwoFlags(t, "on", "off"))
	others := listOpenRequests(t)
	requestChange(t, "apply", writeTwoFlags(t, "on", "off"), "--token", pipeline)
	requestChange(t, "apply", writeTwoFlags(t, "on", "on"), "--token", pipeline)

	got := runHoist(t, "apply", writeTwoFlags(t, "off", "off"), "--change", "requested", "--supersede", "--token", pipeline)
	require.Zero(t, got.Code, got.Stderr)
	assert.Equal(t, others, listOpenRequests(t))
	assert.Equal(t, 2, strings.Count(got.Stderr, "warning: open change request"), got.Stderr)
	mustFail(t, failure.ExitUsage, "--supersede needs --change", "apply", writeTwoFlags(t, "off", "off"), "--supersede")
}

func TestApplyAndDiff_NameRequestsThatLeaveFiles(t *testing.T) {
	startDevServer(t)
	mustRun(t, "apply", writeTwoFlags(t, "off", "off"), "-e", "staging")
	mustRun(t, "apply", writeTwoFlags(t, "on", "off"))
	mustRun(t, "flag", "create", "unlisted", "-e", "staging")
	files := writeTwoFlags(t, "off", "on")
	request := func(write ...string) string { return requestChange(t, append(write, "-e", "staging")...) }
	mustRun(t, "promotion", "create", "dev", "staging", "--flag", "a", "--validate")
	promotion := strings.TrimSpace(mustRun(t, "promotion", "list", "-o", "name"))
	revision := regexp.MustCompile(`at revision (\d+)`).FindStringSubmatch(mustRun(t, "flag", "set", "a", "--name", "A", "-e", "staging"))[1]
	mustRun(t, "flag", "undo", "a", "-e", "staging")
	named := []string{
		request("env", "revert", "--at", revision, "--yes"),
		promotion,
		request("flag", "set", "a", "--default", "on"),
		request("flag", "disable", "a", "--start-at", "2099-01-01T00:00Z"),
		request("flag", "delete", "b"),
	}
	namedIfPruning := request("flag", "create", "c")
	unnamed := []string{
		request("flag", "set", "b", "--default", "on"), // as in the files
		request("flag", "kill", "b"),
		request("flag", "enable", "unlisted"),
	}
	for _, args := range [][]string{
		{"diff"}, {"diff", "--prune"}, {"apply", "--change", "files", "--dry-run"}, {"apply", "--prune", "--dry-run"}, {"apply"},
	} {
		var warnings string
		got := runHoist(t, append(args, files, "-e", "staging", "-o", "json", "--keep-drift=false")...)
		assert.Contains(t, got.Stderr, named[len(named)-1]+` ("requested") would make flag b differ`, args)
		assert.NotContains(t, got.Stderr, "would make flag a differ", "the apply does not write that flag")
		for warning := range strings.Lines(got.Stdout) {
			if strings.Contains(warning, "differ from the files") {
				warnings += warning
			}
		}
		for _, id := range named {
			assert.Contains(t, warnings, id, args)
		}
		for _, id := range unnamed {
			assert.NotContains(t, warnings, id, args)
		}
		assert.Equal(t, strings.Contains(strings.Join(args, " "), "--prune"), strings.Contains(warnings, namedIfPruning), args)
	}
}

func TestApplySupersede_ReportsRequestThatItMayNotCancel(t *testing.T) {
	startDevServer(t)
	mustRun(t, "apply", writeTwoFlags(t, "on", "on"))
	mustRun(t, "env", "policy", "--protected", "--approvals", "1")
	pipeline := createToken(t, "ci", "editor")
	end := requestChange(t, "apply", writeTwoFlags(t, "on", "off"), "--start-at", "2099-01-01T00:00Z", "--token", pipeline)
	mustRun(t, "change", "approve", end)

	revert := []string{"apply", writeTwoFlags(t, "on", "on"), "--change", "requested", "--supersede", "--token", pipeline}
	mustFail(t, failure.ExitDenied, end+" is still open", revert...)
	require.Equal(t, []string{end}, listOpenRequests(t))
	mustRun(t, "change", "cancel", end)
	mustRun(t, revert...)
}

func TestApplySupersede_ReplacesRequestThatWouldKeepLaterEdit(t *testing.T) {
	startDevServer(t)
	write := func(keys string) string {
		return hoisttest.WriteTempFile(t, "flags.yaml", `flags: [{key: a, type: boolean, enabled: true, default: "off",
  rules: [{id: countries, if: [{attribute: country, operator: in, values: [`+keys+`]}], then: "on"}]}]`)
	}
	mustRun(t, "apply", write("DE"))
	files := write("DE, IT")
	first := requestChange(t, "apply", files, "--supersede")
	mustRun(t, "apply", write("DE, ES"))

	second := requestChange(t, "apply", files, "--supersede")
	require.NotEqual(t, first, second)
	require.Equal(t, second, requestChange(t, "apply", files, "--supersede"))
	require.Equal(t, []string{second}, listOpenRequests(t))
	mustRun(t, "change", "apply", second)
	mustRun(t, "diff", files)
}

func TestApplySupersede_WarnsOnlyOfDuplicateThatStaysOpen(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	files := writeTwoFlags(t, "on", "off")
	first := requestChange(t, "apply", files)
	apply := []string{"apply", files, "--supersede", "--start-at", "2099-01-01T00:00Z", "--change"}
	mustRunWithStderr(t, "duplicate: the open change request "+first, append(apply, "other", "--dry-run")...)
	for _, dryRun := range []string{"--dry-run=true", "--dry-run=false"} {
		stderr := mustRunWithStderr(t, "change request "+first, append(apply, "requested", dryRun)...).Stderr
		assert.NotContains(t, stderr, "duplicate:")
		assert.Contains(t, stderr, "from 1 January 2099", "the effect")
	}
}
