package cli

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestSegment_AddAndRemoveMembers(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "segment", "set", "beta", "--include", "u1", "--exclude", "u9")
	mustRun(t, "segment", "add", "beta", "u2", "u3", "u1")
	mustRun(t, "segment", "remove", "beta", "u3")
	got := mustRun(t, "segment", "get", "beta", "-o", "json")
	var answer struct {
		State struct {
			Segment struct{ Include, Exclude []string }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(got), &answer))
	require.Equal(t, []string{"u1", "u2"}, answer.State.Segment.Include)
	require.Equal(t, []string{"u9"}, answer.State.Segment.Exclude)
	require.Equal(t, "beta\n", mustRun(t, "segments", "list", "-o", "name"))
	require.Contains(t, mustRun(t, "segment", "history", "beta"), "segment.put")

	mustRun(t, "flag", "create", "-f", writeTempFile(
		t,
		"f.yaml",
		"key: f\ntype: boolean\nvariants: [{key: t, value: true}, {key: f, value: false}]\nrules: [{id: r, if: [{operator: segment, values: [beta]}], then: {variant: t}}]\ndefault: {variant: t}\n",
	))
	mustFail(t, failure.ExitConflict, "f", "segment", "delete", "beta")
	mustRun(t, "flag", "delete", "f")
	mustRun(t, "segment", "delete", "beta")
	mustFail(t, failure.ExitNotFound, "hoist segment list", "segment", "get", "beta")
}

func TestEnv_CreateAndList(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	require.Equal(t, "dev\nstaging\nproduction\n", mustRun(t, "env", "list", "-o", "name"))
	mustRun(t, "env", "create", "qa", "--name", "Quality")
	require.Contains(t, mustRun(t, "env", "list", "-o", "wide"), "Quality")
	mustRun(t, "flag", "create", "only-here", "-e", "qa")
	hoisttest.Setenv(t, "HOIST_ENV", "qa")
	require.Equal(t, "only-here\n", mustRun(t, "flag", "list", "-o", "name"))
	require.Empty(t, mustRun(t, "flag", "list", "-o", "name", "-e", "dev"), "the flag wins over the variable")
	mustFail(t, failure.ExitNotFound, "nowhere", "flag", "list", "-e", "nowhere")
}

// Invalid durations are rejected during parsing. Otherwise -2h would freeze indefinitely.
func TestDurations_RejectsOutOfRangeValues(t *testing.T) {
	startDevServer(t)
	mustFail(t, failure.ExitUsage, "--for -2h: the minimum is 0s", "env", "freeze", "--reason", "x", "--for", "-2h")
	mustFail(t, failure.ExitUsage, "such as 90s, 1h30m or 7d", "env", "freeze", "--reason", "x", "--for", "2")
	mustFail(t, failure.ExitUsage, "--expires", "token", "create", "--kind", "srv", "--expires", "-1s")
	mustFail(t, failure.ExitUsage, "--timeout", "flag", "list", "--timeout", "0")
	require.NotContains(t, mustRun(t, "env", "list", "-o", "yaml"), "frozen")
}

func TestClusterStatus_SingleServer(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	require.Contains(t, mustRun(t, "cluster", "status"), "quorum     1 of 1 voters; only one server: if it stops, writes stop")
	require.Equal(t, "dev\n", mustRun(t, "cluster", "members", "-o", "name"))
	require.Contains(t, mustRun(t, "cluster", "snapshot"), "snapshot written at revision")
	require.Contains(t, mustRun(t, "health"), `"ready":true`)
	mustRun(t, "health", "--current", "--wait")
}

func TestConnection_NoServer(t *testing.T) {
	isolateConfig(t)
	mustFail(t, failure.ExitUnavailable, "cannot reach a server at 127.0.0.1:1", "flag", "list", "--addr", "127.0.0.1:1")
	mustFail(t, failure.ExitTimeout, "timed out", "health", "--wait", "--timeout", "150ms", "--addr", "127.0.0.1:1")
	mustFail(t, failure.ExitUnavailable, "hoist dev", "health", "--addr", "http://127.0.0.1:1")
	mustFail(t, failure.ExitFailed, "invalid address", "flag", "list", "--addr", "http://")
}

func TestContexts_SelectServerAndEnvironment(t *testing.T) {
	t.Parallel()
	url := startDevServer(t)
	hoisttest.Setenv(t, "HOIST_ADDR", "")
	home := t.TempDir()
	hoisttest.Setenv(t, "XDG_CONFIG_HOME", home)
	require.NoError(t, writeFileInDir(home, "hoist/config.yaml", "current: here\ncontexts:\n  here: {addr: \""+url+"\", env: staging}\n"))
	mustRun(t, "flag", "create", "placed")
	require.Equal(t, "placed\n", mustRun(t, "flag", "list", "-o", "name", "-e", "staging"))
	mustFail(t, failure.ExitFailed, `context "there"`, "flag", "list", "--context", "there")
	require.NoError(t, writeFileInDir(home, "hoist/config.yaml", "contexts: {here: {adr: x}}\n"))
	mustFail(t, failure.ExitFailed, "adr", "flag", "list")
}
