package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
)

func TestToken_CreateListRevoke(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	root := hoisttest.Getenv(t, "HOIST_TOKEN")
	mustRun(t, "flag", "create", "checkout", "--enabled")
	editor := strings.TrimSpace(
		mustRun(t, "token", "create", "--kind", "adm", "--role", "editor", "--owner", "ann", "-e", "dev", "--name", "laptop"))
	require.Regexp(t, `^hst_adm_[A-Za-z0-9]{12}_[A-Za-z0-9]{49}$`, editor)
	require.Contains(t, mustRun(t, "token", "list"), "laptop")
	var shown struct{ Token map[string]any }
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "token", "show", editor, "-o", "json")), &shown), "a whole token stands for its id")
	require.Equal(t, "ann", shown.Token["owner"])
	require.Equal(t, []any{"dev"}, shown.Token["environments"])

	useToken(t, editor)
	mustRun(t, "flag", "disable", "checkout")
	mustFail(t, failure.ExitDenied, "needs operator", "flag", "kill", "checkout")
	mustFail(t, failure.ExitDenied, "not for \"production\"", "flag", "create", "x", "-e", "production")
	mustFail(t, failure.ExitDenied, "needs admin", "token", "list")
	mustFail(t, failure.ExitDenied, "needs admin", "token", "create", "--kind", "srv")
	mustFail(t, failure.ExitNotFound, "no tenant", "flag", "list", "--tenant", "acme")
	require.Equal(t, "dev\n", mustRun(t, "env", "list", "-o", "name"), "others are not its business")

	useToken(t, root)
	require.Contains(t, mustRun(t, "token", "revoke", editor, "--reason", "lost"), "revoked at revision")
	require.Contains(t, mustRun(t, "token", "list", "--all"), "lost")
	require.NotContains(t, mustRun(t, "token", "list"), "laptop")
	useToken(t, editor)
	mustFail(t, failure.ExitDenied, "was revoked", "flag", "list")
	useToken(t, "hst_adm_typo")
	mustFail(t, failure.ExitDenied, "was truncated", "flag", "list")
}

func TestTokenBootstrap_WorksOnce(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	useToken(t, "")
	mustFail(t, failure.ExitConflict, "hoist token create", "token", "bootstrap")
	hoisttest.Setenv(t, "XDG_CONFIG_HOME", t.TempDir())
	mustFail(t, failure.ExitDenied, "hoist token bootstrap", "flag", "list")
}

func TestDev_SavesTokenForOtherCommands(t *testing.T) {
	t.Parallel()
	url := startDevServer(t)
	useToken(t, "")
	mustRun(t, "flag", "list")
	path := remote.SavedTokenPath(hoisttest.Variables(t), url)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode().Perm())
	require.Equal(t, filepath.Join(hoisttest.Getenv(t, "XDG_CONFIG_HOME"), "hoist", "tokens"), filepath.Dir(path))
	require.Empty(t, remote.SavedTokenPath(hoisttest.Variables(t), "http://flags.example.com"),
		"a token is not sent where others may answer")
}

func TestDev_KeepsTokensWithDataDir(t *testing.T) {
	data := t.TempDir()
	var first string
	t.Run("first start", func(t *testing.T) {
		startDevServer(t, "--data-dir", data)
		first = hoisttest.Getenv(t, "HOIST_TOKEN")
		mustRun(t, "flag", "create", "kept")
	})
	require.Empty(t, remote.SavedToken(hoisttest.Variables(t), "127.0.0.1:7700"))
	t.Run("second start", func(t *testing.T) {
		startDevServer(t, "--data-dir", data)
		require.Equal(t, first, hoisttest.Getenv(t, "HOIST_TOKEN"))
		mustRun(t, "flag", "get", "kept")
	})
}

func TestInsecureNoAuth_RequiresNoToken(t *testing.T) {
	t.Parallel()
	startDevServer(t, "--insecure-no-auth")
	mustRun(t, "flag", "create", "checkout")
	// recovery after losing the first token
	mustRun(t, "token", "create", "--kind", "adm", "--role", "admin", "--everywhere", "--owner", "ann")
	mustFail(t, failure.ExitConflict, "hoist token create", "token", "bootstrap")
}

func TestBreakGlassToken_RequiresReason(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout", "--enabled")
	useToken(t, strings.TrimSpace(mustRun(t, "token", "create", "--kind", "brk", "--owner", "ann")))
	mustRun(t, "flag", "get", "checkout")
	mustFail(t, failure.ExitFailed, "reason", "flag", "kill", "checkout")
	mustRun(t, "flag", "kill", "checkout", "--reason", "payment errors")
	mustFail(t, failure.ExitDenied, "a break-glass token", "flag", "unkill", "checkout", "--comment", "fixed")
}

func TestTokenRevoke_PrintsCommandThatRevokesCreatedTokens(t *testing.T) {
	t.Parallel()
	url := startDevServer(t)
	leaked := createToken(t, "ann", "admin")
	var created []string
	for _, owner := range []string{"bob", "cy"} {
		created = append(created, strings.TrimSpace(mustRun(t, "token", "create", "--role", "editor", "--owner", owner, "--token", leaked)))
	}
	_, chain, found := strings.Cut(runHoist(t, "token", "revoke", leaked, "--addr", url).Stderr, "revoke those of operators: hoist ")
	require.True(t, found)
	for i, command := range strings.Split(chain, " && hoist ") {
		require.Contains(t, command, "--addr")
		mustRun(t, "flag", "list", "--token", created[i])
		mustRunLine(t, command)
		mustFail(t, failure.ExitDenied, "revoked", "flag", "list", "--token", created[i])
	}
}

func TestToken_KindAndRoleHaveTheirOwnColumns(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "checkout")
	mustRun(t, "token", "create", "--kind", "trigger", "--action", "kill", "--flag", "checkout", "-e", "dev")
	mustRunWithStderr(t, "(kind admin, role editor, scope owner:shop)",
		"token", "create", "--kind", "admin", "--role", "editor", "--scope", "owner:shop", "--owner", "ann")
	list := mustRun(t, "token", "list")
	require.Regexp(t, `^ID +KIND +ROLE +FOR `, list)
	require.Regexp(t, ` admin +editor, scope owner:shop +every environment`, list)
	require.Regexp(t, ` trigger, kill checkout +- +dev `, list)
	require.Regexp(t, `^USER +KIND +ROLE +FOR .*\nadmin +admin +admin +every tenant`, mustRun(t, "whoami"))
}
