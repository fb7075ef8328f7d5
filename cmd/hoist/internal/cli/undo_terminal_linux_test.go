package cli

import (
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// undoOnTerminal runs "flag undo checkout" on a pseudo-terminal with a typed reply, and returns the screen.
func undoOnTerminal(t *testing.T, reply string) string {
	t.Helper()
	return replyOnTerminal(t, reply, "flag", "undo", "checkout")
}

// replyOnTerminal runs a command that succeeds only if the typed reply is "y", and returns the screen.
func replyOnTerminal(t *testing.T, reply string, args ...string) string {
	t.Helper()
	screen, err := typeOnTerminal(t, reply, args...)
	require.Equal(t, reply == "y", err == nil, screen)
	return screen
}

// typeOnTerminal runs a command at a terminal, and types lines. It returns the screen and the error of the process.
func typeOnTerminal(t *testing.T, reply string, args ...string) (string, error) {
	t.Helper()
	terminal, master := hoisttest.OpenTerminal(t)
	process := exec.CommandContext(t.Context(), os.Args[0], args...)
	process.Env = append(hoisttest.Variables(t).Environ(), "CI=", "NO_COLOR=1")
	process.Stdin, process.Stdout, process.Stderr = terminal, terminal, terminal
	require.NoError(t, process.Start())
	require.NoError(t, terminal.Close())
	_, err := master.WriteString(reply + "\n")
	require.NoError(t, err)
	screen, _ := io.ReadAll(master) // ends with an error when the process exits
	return string(screen), process.Wait()
}

func TestFlagUndo_AsksAtTerminalAndNamesTheRestore(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	served := func() string { return mustRun(t, "eval", "checkout", "-o", "json") }
	followAdvice := func(screen string) {
		require.Contains(t, screen, "Continue? [y/N]")
		advice := regexp.MustCompile(`flag restore checkout --revision \d+ -e dev`).FindString(screen)
		require.NotEmpty(t, advice, screen)
		mustRun(t, strings.Fields(advice)...)
	}
	mustRun(t, "flag", "create", "checkout", "--default", "off", "--enabled", "--owner", "first")
	mustRun(t, "flag", "set", "checkout", "--owner", "second")
	mustRun(t, "flag", "set", "checkout", "--default", "on")
	mustRun(t, "flag", "kill", "checkout")

	followAdvice(undoOnTerminal(t, ""))
	require.Contains(t, mustRun(t, "flag", "get", "checkout"), "killed")
	followAdvice(undoOnTerminal(t, "")) // it would bring back the bad edit
	require.Contains(t, mustRun(t, "flag", "get", "checkout"), "first")
	mustRun(t, "flag", "unkill", "checkout")
	require.Contains(t, served(), `"off"`)

	mustRun(t, "flag", "set", "checkout", "--default", "on")
	for _, undo := range []func(){func() { undoOnTerminal(t, "y") }, func() { mustRun(t, "flag", "undo", "checkout", "-y") }} {
		mustRun(t, "flag", "kill", "checkout")
		undo()
		require.Contains(t, served(), `"on"`)
	}
}

func TestFlagTarget_AsksAtTerminalBeforePastEndDate(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "reports", "--enabled", "--default", "off")
	mustRun(t, "flag", "target", "reports", "on", "acme")
	for _, step := range [][2]string{{"n", "true"}, {"y", "false"}} {
		require.Contains(t, replyOnTerminal(t, step[0], "flag", "target", "reports", "on", "acme", "--until", "2020-01-15"), "has passed")
		require.Contains(t, mustRun(t, "eval", "reports", "--user", "acme"), step[1])
	}
}

func TestClusterRemove_AsksAtTerminalIfTheServerIsAlive(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	name := strings.TrimSpace(mustRun(t, "cluster", "members", "-o", "name"))
	require.Regexp(t, `(?s)is alive.*Continue\?.*not confirmed`, replyOnTerminal(t, "n", "cluster", "remove", name))
	// The server rejects the removal of the only member.
	require.NotContains(t, replyOnTerminal(t, "n", "cluster", "remove", name, "--yes"), "Continue?")
	require.NotContains(t, runHoist(t, "cluster", "remove", name).Stderr, "is alive")
}
