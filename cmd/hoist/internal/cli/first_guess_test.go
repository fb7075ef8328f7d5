package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestFirstGuess_Works(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	for _, step := range [][2]string{
		{"--version", "state version"},
		{"flag create reports --split on=10% --reason trial --environment dev", "created"},
		{"flag on reports", "enabled"},
		{"flag describe reports -o wide", "90 % off"},
		{"flag update reports --split on=20,off=80 --json", "80000"},
		{"flag rule add reports --if plan=pro --then on=30% --json", "70000"},
		{"flag target reports on acme --until 2100-01-15 --timezone Europe/Berlin --json", "2100-01-15T23:00:00"},
		{"eval reports --user acme", "true"},
		{"flag disable reports --start-at 2100-01-15 --timezone Europe/Berlin", "2100-01-15T00:00:00+01:00"},
		{"flag create limits --type json --value {} --json", `"config"`},
		{"kill reports --reason incident", "killed"},
		{"token create app --kind server --expires 2100-01-15T12:00:30Z --json", "2100-01-15T12:00"},
		{"token revoke app", "revoked"},
		{"env policy dev --max-step 10% --json", `"maxStep": 10`},
		{"env freeze dev --comment release --until tomorrow --timezone UTC", "frozen until"},
	} {
		require.Contains(t, mustRun(t, strings.Fields(step[0])...), step[1], step[0])
	}
}

func TestFirstGuess_NamesTheRemedy(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "reports", "--enabled", "--default", "off")
	for range 2 {
		mustRun(t, "token", "create", "twin", "--kind", "server")
	}
	for line, want := range map[string]string{
		"status":                                                 "try: hoist cluster status",
		"backup x --yes":                                         "try: hoist cluster backup",
		"get flags":                                              "try: hoist flag list",
		"flag set reports --percentage 5":                        "try: --split on=10%",
		"flag set reports --split on=0.5":                        "try: --split on=50%",
		"flag set reports --split on=110%":                       "at most on=100%",
		"flag set reports --default true":                        "its variants: on, off",
		"flag restore reports":                                   "hoist flag undo reports -e dev",
		"flag enable reports -e staging":                         "hoist promotion create dev staging --flag reports --validate",
		"token create x --kind admin":                            "needs --role",
		"flag set reports --default nope":                        "--default: ",
		"flag get report":                                        `hoist: flag "report"`,
		"flag create x -e production":                            "--change TITLE",
		"rollout start reports --steps 50,10":                    "--steps: expected rising",
		"eval reports --context user=alice":                      "try: -c NAME=VALUE",
		"token revoke twin":                                      "is ambiguous",
		"token revoke nope":                                      "try: hoist token list",
		"token create --kind server --expires 2001-01-01T00:00Z": "in the future",
		"flag target reports on acme --until 2100-01-15":         "--timezone UTC",
	} {
		result := runHoist(t, strings.Fields(line)...)
		require.NotZero(t, result.Code, line)
		require.Contains(t, result.Stderr, want, line)
		require.NotRegexp(t, `(flag|token|rollout)\.[a-z]| /[a-z]|REST|named`, result.Stderr, line)
	}
}

func TestContextSet_SavesAddressAndKeepsTheFile(t *testing.T) {
	t.Parallel()
	addr := startDevServer(t)
	hoisttest.Setenv(t, "HOIST_ADDR", "")
	mustRun(t, "context", "set", "local", "--addr", addr)
	path := filepath.Join(hoisttest.Getenv(t, "XDG_CONFIG_HOME"), "hoist", "config.yaml")
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, append([]byte("# my servers\n"), text...), 0o600))
	mustRun(t, "context", "set", "next", "--addr", addr, "-e", "staging")
	require.Contains(t, mustRun(t, "flag", "create", "a"), "in staging")
	mustRun(t, "context", "use", "local")
	require.Contains(t, mustRun(t, "flag", "create", "a"), "in dev")
	mustFail(t, failure.ExitNotFound, "hoist context list", "context", "use", "nope")
	text, err = os.ReadFile(path)
	require.NoError(t, err)
	require.Contains(t, string(text), "# my servers")
}

func TestTokenCreate_PrintsExpiry(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRunWithStderr(t, "valid in dev until 2100-01-1", "token", "create", "--kind", "server", "--expires", "2100-01-15T12:00:30Z")
}
