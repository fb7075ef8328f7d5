package program

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Every command that connects to a server has the options of writes, unless it is listed here. A new command therefore fails this test
// until it either has them or is declared not to need them.
func TestCommands_WritesHaveTheirOptions(t *testing.T) {
	// These do not write to the replicated state of an environment. A name covers its subcommands, and a last word every noun.
	withoutOptions := []string{"list", "get", "history", "status", "watch", "diff", "drift", "explain", "replay", "stale", "plan", "export",
		"eval", "audit", "clients", "health", "doctor", "ui", "login", "logout", "cluster", "bench", "operator", "token bootstrap",
		"token recover", "token show", "whoami", "context",
		"flag usage", "flag refs", "flag manifest", "metric sources"}
	// These write, but no policy rejects them, so they cannot be part of a change request.
	alwaysDirect := []string{"env", "tenant", "token", "member", "metric", "change", "promotion", "experiment create", "experiment set",
		"experiment delete",
		"rollout pause", "rollout approve", "rollout dismiss", "guard", "notification"}

	writes := 0
	forEachCommand(Commands(), func(c *cobra.Command) {
		path := strings.TrimPrefix(c.CommandPath(), "hoist ")
		listed := func(names []string) bool {
			return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(path+" ", name+" ") || c.Name() == name })
		}
		has := func(option string) bool { return c.Flags().Lookup(option) != nil }
		if !has("addr") || listed(withoutOptions) {
			return
		}
		writes++
		for _, option := range []string{"dry-run", "comment"} {
			assert.True(t, has(option), "%s lacks --%s: use command.App.Changing", path, option)
		}
		for _, option := range []string{"change", "edit-change"} {
			assert.Equal(
				t,
				!listed(alwaysDirect) || path == "env revert" || path == "change resume",
				has(option),
				"%s and --%s",
				path,
				option,
			)
		}
	})
	require.Greater(t, writes, 50)
}

// A command that fills in a command.Writing itself would not pass on an option that is added later.
func TestCommands_TakeWriteOptionsFromOnePlace(t *testing.T) {
	ownOptions := regexp.MustCompile(`command\.Writing\{|Var\(.*"(edit-change|dry-run|comment)"`)
	for _, folder := range []string{"cli", "imports"} {
		files, err := filepath.Glob(filepath.Join("..", folder, "*.go"))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, name := range files {
			source, err := os.ReadFile(name)
			require.NoError(t, err)
			if !strings.HasSuffix(name, "_test.go") {
				assert.Empty(t, ownOptions.FindString(string(source)), name)
			}
		}
	}
}
