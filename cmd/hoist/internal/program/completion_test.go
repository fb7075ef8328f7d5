package program

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
)

// shellCompletions returns what the shell would offer after these words.
func shellCompletions(t *testing.T, words ...string) []string {
	t.Helper()
	out, _, _ := strings.Cut(mustRun(t, append([]string{"__complete"}, words...)...), ":")
	return strings.Fields(out)
}

func TestCompletion_OffersServerAndStaticValues(t *testing.T) {
	url := startDevServer(t)
	mustRun(t, "flag", "create", "banner", "--default", "off", "--enabled")
	mustRun(t, "segment", "set", "staff", "--include", "user-1")
	mustRun(t, "flag", "schedule", "create", "banner", "--enable", "--at", "2040-01-01T09:00Z")
	plan := writeTempFile(
		t,
		"plan.yaml",
		"{kind: RolloutPlan, name: go, flag: banner, target: {variant: \"on\"}, steps: [{setWeight: 10}, {hold: {}}, {setWeight: 100}, {hold: 1m}], analysis: none}",
	)
	mustRun(t, "rollout", "start", "-f", plan)
	ended := strings.TrimSpace(mustRun(t, "rollout", "list", "-o", "name"))
	mustRun(t, "rollout", "abort", ended)
	mustRun(t, "rollout", "start", "-f", plan, "--yes")
	live := strings.TrimSpace(mustRun(t, "rollout", "list", "--live", "-o", "name"))

	for line, want := range map[string][]string{
		"flag get ":                           {"banner"},
		"flag get x":                          {},
		"eval ":                               {"banner"},
		"segment get ":                        {"staff"},
		"segment delete ":                     {"staff"},
		"flag schedule create ":               {"banner"},
		"flag schedule pause ":                strings.Fields(mustRun(t, "flag", "schedule", "list", "-o", "name")),
		"rollout abort ":                      {live},
		"rollout explain ":                    {live, ended},
		"token show ":                         strings.Fields(mustRun(t, "token", "list", "-o", "name")),
		"cluster transfer ":                   {"dev"},
		"env order staging ":                  {"dev", "production"},
		"flag list --env ":                    {"dev", "staging", "production"},
		"promotion create --from dev --to st": {"staging"},
		"token create --role ":                {"viewer", "editor", "approver", "operator", "admin"},
		"flag create x --type ":               {"boolean", "string", "number", "object"},
		"flag get --addr " + url + " ":        {"banner"},
		"flag get --addr 127.0.0.1:1 ":        {},
		"flag get --ca-file /nowhere ":        {},
		"flag get banner ":                    {},
		"validate --format ":                  {"hoist", "cloudbees"},
		"env freeze --whole ":                 {"tenant", "cluster"},
	} {
		t.Run(line, func(t *testing.T) { require.Equal(t, want, shellCompletions(t, strings.Split(line, " ")...)) })
	}
}

// Renaming a command or option must also update the completion tables.
func TestCompletion_TablesReferToExistingOptions(t *testing.T) {
	known := map[string]bool{}
	forEachCommand(newRootCommand((&command.App{})), func(c *cobra.Command) {
		known[c.CommandPath()] = true
		for path := range optionValues {
			if at, option, _ := strings.Cut(path, "--"); at == "" || strings.TrimSpace(at) == c.CommandPath() {
				known[path] = known[path] || c.Flags().Lookup(option) != nil
			}
		}
	})
	for path := range listFilters {
		require.True(t, known[path], path)
	}
	for path := range optionValues {
		require.True(t, known[path], path)
	}
}
