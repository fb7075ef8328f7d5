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
		{"whoami", "admin"},
		{"token show", "admin"},
		{"token create --role editor --json", `"editor"`},
		{"status", "voters"},
		{"flag create cart --default false --enabled --tags a,b", "created"},
		{"flag set cart --add-tag c --remove-tag a", "changed"},
		{"flag search cart -o wide", " b,c "},
		{"flag set cart --percent 20 --by company --json", `"by": "company"`},
		{"flag diff cart", "on 20%"},
		{"flag target cart --user alice", "changed"},
		{"flag eval cart --context targetingKey=alice --attr plan=pro", "true"},
		{"env policy staging --approvals 0", "staging"},
		{"flag promote cart --from dev --to staging", "executed"},
		{"flag get cart --all-envs -o name", "dev\nstaging"},
		{"flag get cart --all-envs --json", `"staging": {`},
		{"flag rule list cart", "Elsewhere"},
		{"segment create beta --users ann,bob", "beta"},
		{"flag rule add cart --segment beta --serve on", "added"},
		{"eval cart --user bob", "true"},
		{"flag rule add cart --when plan=pro --then on=5% --by team --json", `"by": "team"`},
		{"flag set cart --prerequisite reports", "changed"},
		{"eval cart --user bob", "false"},
		{"flag schedule cart --disable --at 2100-01-01T00:00Z", "created"},
		{"flag create theme --variants red,blue --default red --json", `"value": "blue"`},
		{"flag target theme blue --user cy", "changed"},
		{"audit --flag cart", "flag.put"},
		{"env policy dev --max-step 10% --json", `"maxStep": 10`},
		{"env freeze dev --comment release --until tomorrow --timezone UTC", "frozen until"},
	} {
		require.Contains(t, mustRun(t, strings.Fields(step[0])...), step[1], step[0])
	}
	require.Contains(t, runHoist(t, "env", "diff", "dev", "staging").Stderr, "flag reports is killed in dev")
	require.NotContains(t, runHoist(t, "env", "diff", "dev", "staging", "--pattern", "cart").Stderr, "killed")
	mustRun(t, "env", "policy", "--max-step", "100%")
	mustRun(t, "flag", "rule", "add", "theme", "--if", "email endsWith @example.com", "--then", "blue")
	mustRun(t, "flag", "enable", "theme")
	require.Contains(t, mustRun(t, "eval", "theme", "-c", "email=ann@example.com"), "blue")
}

func TestFirstGuess_NamesTheRemedy(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "reports", "--enabled", "--default", "off")
	for range 2 {
		mustRun(t, "token", "create", "twin", "--kind", "server")
	}
	for line, want := range map[string]string{
		"backup x --yes":   "try: hoist cluster backup",
		"diff dev staging": "hoist promotion diff FROM TO",
		"promotion create reports --from dev --to staging": "--flag KEY",
		"env update dev":                                         "hoist env policy",
		"flag create sizes --variants 1,2":                       "expected type boolean",
		"server --dev":                                           "try: hoist dev",
		"import launchdarkly flags.json":                         "try: hoist import --from SYSTEM FILE",
		"flag rule add reports country==DE":                      "try: hoist flag rule add FLAG --if CONDITION --then VARIANT",
		"flag set reports --split on=25":                         "a single weight needs a percent sign; write on=25%",
		"get flags":                                              "try: hoist flag list",
		"flag set reports --split on=0.5":                        "try: --split on=50%",
		"flag set reports --split on=110%":                       "at most on=100%",
		"flag set reports --by company":                          "--by needs a split",
		"flag set reports --remove-tag x":                        "has no tag",
		"flag rule move reports 2 1":                             "try: hoist flag edit KEY",
		"flag target reports alice":                              "hoist flag target reports on USER",
		"flag get nope --all-envs":                               "not found in any environment",
		"segment set beta --users ,":                             "expected a value",
		"token create x":                                         "--kind is missing",
		"token show twin":                                        "(created 2",
		"token revoke unknown":                                   "no such token",
		"flag set reports --default yes":                         "its variants: on, off",
		"flag restore reports":                                   "hoist flag undo reports -e dev",
		"flag enable reports -e staging":                         "hoist promotion create dev staging --flag reports --validate",
		"token create x --kind admin":                            "needs --role",
		"flag set reports --default nope":                        "--default: ",
		"flag get report":                                        `hoist: flag "report"`,
		"flag create x -e production":                            "--change TITLE",
		"rollout start reports --steps 50,10":                    "--steps: expected rising",
		"flag untarget reports alice":                            "on USER --remove",
		"flag get reports -e all":                                "--all-envs",
		"eval reports --context=user=alice":                      "try: -c NAME=VALUE",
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
