package program

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/build"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func forEachCommand(c *cobra.Command, visit func(*cobra.Command)) {
	visit(c)
	for _, child := range c.Commands() {
		if child.Name() != "help" {
			forEachCommand(child, visit)
		}
	}
}

func TestHelp_EveryCommandHasSummaryAndExample(t *testing.T) {
	forEachCommand(newRootCommand((&command.App{Stdout: io.Discard, Stderr: io.Discard})), func(c *cobra.Command) {
		require.NotEmpty(t, c.Short, c.CommandPath())
		require.NotEmpty(t, c.Example, c.CommandPath())
	})
}

func TestHelp_GroupsCommandsByTask(t *testing.T) {
	overview := mustRun(t, "--help")
	require.Less(t, strings.Count(overview, "\n"), 36)
	for _, common := range commonCommands {
		require.Contains(t, mustRun(t, strings.Fields(common[0]+" --help")...), "Usage:\n  hoist "+common[0])
	}
	help := mustRun(t, "help")
	require.NotContains(t, help, "Additional Commands")
	require.Regexp(t, `Release safely:\n(  .*\n)*  rollout `, help)
	for _, hint := range []string{"hoist token create --kind trigger", "hoist flag schedule", "hoist flag create --kind config"} {
		require.Contains(t, help, hint)
	}
}

// Every example in the help, the README and the manual must parse as a hoist command line.
func TestExamples_AreValidCommandLines(t *testing.T) {
	var lines []string
	forEachCommand(newRootCommand((&command.App{Stdout: io.Discard, Stderr: io.Discard})), func(c *cobra.Command) {
		lines = append(lines, strings.Split(c.Example, "\n")...)
	})
	for _, page := range readManualPages(t) {
		lines = append(lines, shellLines(page)...)
	}
	found := 0
	for _, line := range lines {
		for _, args := range findHoistCalls(line) {
			found++
			requireValidCommandLine(t, line, args)
		}
	}
	require.Greater(t, found, 60)
}

var shellBlockPattern = regexp.MustCompile("(?s)```(sh|console)\n(.*?)```")

// shellLines returns the command lines of a page's sh and console blocks.
func shellLines(page string) []string {
	var lines []string
	for _, block := range shellBlockPattern.FindAllStringSubmatch(page, -1) {
		for line := range strings.SplitSeq(strings.ReplaceAll(block[2], "\\\n", " "), "\n") {
			if typed, prompted := strings.CutPrefix(line, "$ "); prompted || block[1] == "sh" {
				lines = append(lines, typed)
			}
		}
	}
	return lines
}

var redirectionPattern = regexp.MustCompile(`\d?>\s*[^\s;]+`)

// singleQuotedPattern matches text in which brackets have no meaning to a shell, such as a query.
var singleQuotedPattern = regexp.MustCompile(`'[^']*'`)

// findHoistCalls finds the calls of hoist in a line of shell; pipes and substitutions separate them.
func findHoistCalls(line string) [][]string {
	line, _, _ = strings.Cut(line, "  #")
	line = singleQuotedPattern.ReplaceAllStringFunc(line, strings.NewReplacer("(", "_", ")", "_").Replace)
	line = redirectionPattern.ReplaceAllString(line, "")
	var calls [][]string
	for _, part := range strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune("|;&()<>", r) }) {
		words := splitShellWords(part)
		for i, word := range words {
			if word == "hoist" || word == "bin/hoist" {
				calls = append(calls, words[i+1:])
				break
			}
			if !strings.Contains(word, "=") {
				break // another program runs here, and hoist can only be its argument
			}
		}
	}
	return calls
}

var shellWordPattern = regexp.MustCompile(`(?:[^\s"']|"[^"]*"|'[^']*')+`)

func splitShellWords(text string) []string {
	words := shellWordPattern.FindAllString(text, -1)
	for i := range words {
		words[i] = strings.NewReplacer(`"`, "", `'`, "").Replace(words[i])
	}
	return words
}

// requireValidCommandLine parses the call as cobra would, without running it.
func requireValidCommandLine(t *testing.T, line string, args []string) {
	t.Helper()
	root := newRootCommandFor(&command.App{Stdout: io.Discard, Stderr: io.Discard}, args)
	command, rest, err := root.Find(args)
	require.NoError(t, err, line)
	require.NoError(t, command.ParseFlags(rest), line)
	if help, err := command.Flags().GetBool("help"); err == nil && help || command == root && len(args) == 0 {
		return
	}
	require.NoError(t, command.ValidateArgs(command.Flags().Args()), line)
	require.True(t, command.HasParent() || len(args) > 0, line)
	require.False(t, command.HasSubCommands() && len(command.Flags().Args()) > 0, "%s: %q is no command", line, command.Flags().Args())
}

func TestUsageErrors_SuggestNextStep(t *testing.T) {
	isolateConfig(t)
	mustFail(t, failure.ExitUsage, "try: hoist flag list", "flag", "lst")
	mustFail(t, failure.ExitUsage, "try: hoist flag", "frag")
	mustFail(t, failure.ExitUsage, "KEY is missing", "flag", "get")
	mustFail(t, failure.ExitUsage, "unexpected argument", "flag", "get", "a", "b")
	mustFail(t, failure.ExitUsage, "unknown option --nope", "flag", "get", "a", "--nope")
	mustFail(t, failure.ExitUsage, "--threshold much: expected a number such as 0.5",
		"metric", "put", "a", "--event", "b", "--threshold", "much")
	mustFail(t, failure.ExitUsage, "--margin 1x: expected a percentage such as 2.5", "metric", "put", "a", "--event", "b", "--margin", "1x")
	mustFail(t, failure.ExitUsage, `--timeout 5: invalid duration "5": use a number and a unit`, "flag", "list", "--timeout", "5")
	mustFail(t, failure.ExitUsage, "--revision is missing", "flag", "restore", "a")
	mustFail(t, failure.ExitUsage, "-c x", "eval", "a", "-c", "x")
	require.Contains(t, mustRun(t, "version"), "hoist "+build.Version)
	require.Contains(t, mustRun(t, "completion", "bash"), "__start_hoist")
}

func TestHelp_ListsOwnOptionsFirst(t *testing.T) {
	help := mustRun(t, "flag", "set", "--help")
	require.Regexp(t, `(?s)^[^\n]*\n\nExamples:.*\nOptions:\n.*--split .*\nWrite options: --dry-run[^\n]*\nConnection options: `, help)
	require.NotContains(t, help, "--ca-file")
	require.Regexp(t, `(?s)With -f the file.*--wait-for .*--ca-file`, mustRun(t, "help", "flag", "set"))
}

func TestReflow_WrapsOnlyProse(t *testing.T) {
	require.Equal(t, "one two\nthree four\n\n  an indented line", reflow("one two three\nfour\n\n  an indented line", 10))
}

func TestHelp_OfNounAcceptsOptionsOfItsCommands(t *testing.T) {
	require.Equal(t, mustRun(t, "cluster", "--help"), mustRun(t, "--addr", "127.0.0.1:1", "cluster", "--help"))
	require.Contains(t, runHoist(t, "cluster", "--typo").Stderr, "--typo")
}
