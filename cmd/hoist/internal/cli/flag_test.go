package cli

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
)

// A new flag serves its off variant until it is enabled.
func TestFlagKill_AcceptsAnyText(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	text := "5xx above 5 %\nservice: caf\xc3" // as `head -c` cuts it
	for i, args := range [][]string{{"kill", "--reason"}, {"kill", "--comment"}, {"disable", "--comment"}} {
		key := fmt.Sprint("flag-", i)
		mustRun(t, "flag", "create", key, "--enabled")
		require.Contains(t, runHoist(t, "flag", args[0], key, args[1], text).Stderr, "warning: text changed: ")
		require.Contains(t, mustRun(t, "eval", key), "false  off")
	}
	listed := mustRun(t, "audit", "list", "-o", "json")
	require.Equal(t, 2*3, strings.Count(listed, "5xx above 5 % service: caf?"), "in each event, and in its evidence")
}

func TestFlag_CreateEnableKillUnkill(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout", "--owner", "payments", "--tag", "shop")
	require.Contains(t, mustRun(t, "eval", "checkout", "-c", "targetingKey=u"), "false  off      DISABLED")

	require.Contains(t, mustRun(t, "flag", "enable", "checkout", "--wait"), "enabled at revision")
	require.Contains(t, mustRun(t, "eval", "checkout"), "true   on       STATIC")
	require.Contains(t, mustRun(t, "flag", "enable", "checkout"), ": no change")

	mustRun(t, "flag", "kill", "checkout", "--reason", "errors")
	require.Contains(t, mustRun(t, "eval", "checkout"), "false  off")
	require.Contains(t, mustRun(t, "flag", "list"), "killed")

	mustRun(t, "flag", "unkill", "checkout")
	require.Contains(t, mustRun(t, "eval", "checkout"), "true   on")

	mustRun(t, "flag", "archive", "checkout")
	mustFail(t, failure.ExitNotFound, "try: hoist flag list", "eval", "checkout")
	require.NotContains(t, mustRun(t, "flag", "list"), "checkout")
	require.Contains(t, mustRun(t, "flag", "list", "--archived"), "archived")
	mustRun(t, "flag", "archive", "checkout", "--undo")

	mustRun(t, "flag", "delete", "checkout")
	mustFail(t, failure.ExitNotFound, "checkout", "flag", "get", "checkout")
}

func TestFlagRestore_DeletedFlag(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "timeout", "--kind", "config", "--type", "string", "--value", "10s")
	mustRun(t, "flag", "set", "timeout", "--value", "60s", "--comment", "slow provider")
	mustRun(t, "flag", "delete", "timeout")

	var history struct {
		Versions []struct {
			Revision uint64
			Verb     string
			Record   json.RawMessage
		}
	}
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "flag", "history", "timeout", "-o", "json")), &history))
	require.Len(t, history.Versions, 3)
	require.Empty(t, history.Versions[0].Record, "the newest version is the deletion")

	first := history.Versions[2]
	require.Contains(t, string(first.Record), `"10s"`)
	mustRun(t, "flag", "restore", "timeout", "--revision", output.Revision(first.Revision))
	require.Contains(t, mustRun(t, "eval", "timeout"), "10s")
}

func TestFlagSet_ChangesOnlyGivenFields(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "theme", "--type", "string", "--variant", "light=bright", "--variant", "dark=dusk",
		"--off", "light", "--default", "dark", "--enabled", "--owner", "web")
	require.Contains(t, mustRun(t, "eval", "theme"), "dusk")

	mustRun(t, "flag", "set", "theme", "--split", "light=25%,dark=75%", "--description", "Colours")
	got := mustRun(t, "flag", "get", "theme", "-o", "yaml")
	require.Contains(t, got, "owner: web")
	require.Contains(t, got, "description: Colours")
	require.Contains(t, got, "salt: theme/default")
	require.Contains(t, mustRun(t, "flag", "get", "theme"), "dark for 75 %")
	require.Contains(t, mustRun(t, "eval", "theme", "-c", "targetingKey=user-1"), "SPLIT")
	mustRun(t, "flag", "set", "theme", "--split", "light=30%,dark=70%")
	require.Contains(t, mustRun(t, "flag", "get", "theme"), "dark for 70 %")
}

func TestFlagWrite_ChecksRevision(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "guarded")

	mustFail(t, failure.ExitConflict, "guarded", "flag", "create", "guarded")
	mustFail(t, failure.ExitConflict, "read it again", "flag", "enable", "guarded", "--if-revision", "1")
	mustFail(t, failure.ExitNotFound, "try:", "flag", "enable", "nobody")
	require.Contains(t, mustRun(t, "flag", "enable", "guarded", "--dry-run"), "nothing changed")
	require.Contains(t, mustRun(t, "flag", "list"), "Nobody", "a dry run changes nothing")
	mustFail(t, failure.ExitFailed, "--default: ",
		"flag", "create", "bad", "--type", "string", "--variant", "a=b", "--default", "nope")
}

func TestFlagList_FiltersAndOutputFormats(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "one", "--tag", "red")
	mustRun(t, "flag", "create", "two", "--owner", "web")

	require.Equal(t, "one\ntwo\n", mustRun(t, "flags", "list", "-o", "name"))
	require.Equal(t, "one\n", mustRun(t, "flag", "list", "--tag", "red", "-o", "name"))
	require.Equal(t, "two\n", mustRun(t, "flag", "list", "--owner", "web", "-o", "name"))
	require.Equal(t, "two\n", mustRun(t, "flag", "list", "--query", "tw", "-o", "name"))
	require.Contains(t, mustRun(t, "flag", "list", "-o", "wide"), "OWNER")
	require.NotContains(t, mustRun(t, "flag", "list"), "OWNER")
	var list struct{ Flags []any }
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "flag", "list", "-o", "json")), &list))
	require.Len(t, list.Flags, 2)
	mustFail(t, failure.ExitUsage, `invalid -o "xml"`, "flag", "list", "-o", "xml")
}

func TestFlagCreate_FromFile(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	path := writeTempFile(t, "flag.yaml",
		"key: from-file\ntype: number\nenabled: true\nvariants: [{key: few, value: 3}]\noff: few\ndefault: {variant: few}\n")
	mustRun(t, "flag", "create", "-f", path)
	require.Contains(t, mustRun(t, "eval", "from-file"), "3")
	mustFail(t, failure.ExitUsage, "not \"other\"", "flag", "set", "other", "-f", path)
	mustFail(t, failure.ExitFailed, "colour", "flag", "create", "-f", writeTempFile(t, "bad.yaml", "key: x\ntype: boolean\ncolour: red\n"))
}

func TestParseWeights(t *testing.T) {
	got, err := input.ParseWeights("on=10%, off=0.9")
	require.NoError(t, err)
	require.Equal(t, "on", got[0].GetVariant())
	require.EqualValues(t, 10_000, got[0].GetWeight())
	require.EqualValues(t, 90_000, got[1].GetWeight())
	for _, bad := range []string{"", "on", "on=x", "on=-1%", "on=0.0001%", "on=101%", "on=10"} {
		_, err := input.ParseWeights(bad)
		require.Error(t, err, bad)
	}
	_, err = input.ParseWeights("on=10,off=80")
	require.ErrorContains(t, err, "for a percentage write on=10%")
}

func TestFlagList_FilterArguments(t *testing.T) {
	t.Parallel()
	startDevServer(t, shopExampleDir)
	all := mustRun(t, "flag", "list", "-o", "name")
	require.Equal(t, all, mustRun(t, "flag", "list", "key:*", "-o", "name"))
	require.Equal(t, "new-checkout\n", mustRun(t, "flag", "list", "key:new-check???", "kind:flag", "-o", "name"))
	require.Equal(t, "new-checkout\n", mustRun(t, "flag", "list", "new-checkout", "-o", "name"))
	require.Empty(t, mustRun(t, "flag", "list", "key:new-checkout", "owner:nobody", "-o", "name"))
	require.Empty(t, mustRun(t, "flag", "list", "tag:none", "-o", "name"))
	mustFail(t, failure.ExitUsage, `invalid kind "flags": expected flag or config`, "flag", "list", "--kind", "flags")
	mustFail(t, failure.ExitUsage, `invalid kind "x"`, "flag", "list", "kind:x")
	mustFail(t, failure.ExitUsage, "cannot be combined with filters", "flag", "list", "--watch", "--tag", "beta")
	mustFail(t, failure.ExitUsage, `invalid filter "colour:red"`, "flag", "list", "colour:red")
	mustFail(t, failure.ExitUsage, "duplicate filter for key", "flag", "list", "key:a", "key:b")
}

func TestHints_KeepConnectionOptions(t *testing.T) {
	t.Parallel()
	url := startDevServer(t, shopExampleDir)
	hoisttest.Setenv(t, "HOIST_ADDR", "127.0.0.1:1")
	got := runHoist(t, "flag", "enable", "gift-cards", "--addr", url, "--change", "sell them")
	require.Zero(t, got.Code, got.Stderr)
	require.Regexp(t, "hoist change apply ID --addr "+url+"\n", got.Stderr)
}

func TestErrors_PrintEachProblemOnce(t *testing.T) {
	t.Parallel()
	startDevServer(t, shopExampleDir)
	got := mustFail(t, failure.ExitFailed, "expected five", "flag", "schedule", "create", "gift-cards", "--enable", "--cron", "x x")
	require.Equal(t, 1, strings.Count(got.Stderr, "expected five"), got.Stderr)
}

func TestFlagStale_ExplainsEmptyList(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	require.Contains(t, runHoist(t, "flag", "stale").Stderr, "dev has no flags")
	mustRun(t, "flag", "create", "young")
	got := runHoist(t, "flag", "stale")
	require.Contains(t, got.Stderr, "none of the 1 flags of dev is past its expiry, or unused for 30 days since its last change; young")
}
