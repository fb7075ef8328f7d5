package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// runSuggestion runs a command that must fail, and then the command that its error suggests. It returns the output of the latter.
func runSuggestion(t *testing.T, code int, args ...string) string {
	t.Helper()
	stderr := mustFail(t, code, "try: hoist ", args...).Stderr
	_, suggestion, _ := strings.Cut(stderr, "try: hoist ")
	suggestion, _, _ = strings.Cut(suggestion, "\n")
	return mustRun(t, strings.Fields(suggestion)...)
}

func TestFailure_SuggestsCommandThatWorks(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled", "-e", "staging")
	start := []string{"rollout", "start", "-f", writeBetaPlanFile(t, tenPercentPlan), "-e", "staging"}

	require.Contains(t, runSuggestion(t, failure.ExitNotFound, "flag", "get", "bet", "-e", "staging"), "beta")
	require.Contains(t, runSuggestion(t, failure.ExitNotFound, "flag", "list", "-e", "stage"), "staging")

	runSuggestion(t, failure.ExitConflict, "flag", "create", "checkout", "-e", "production")
	id := strings.TrimSpace(mustRun(t, "change", "list", "-e", "production", "-o", "name"))
	require.Contains(t, runSuggestion(t, failure.ExitConflict, "change", "apply", id), "+ flag checkout", "it lacks an approval")

	outdated := []string{"flag", "disable", "beta", "--if-revision", "1", "-e", "staging"}
	require.Contains(t, runSuggestion(t, failure.ExitConflict, outdated...), "beta")

	for _, scope := range [][]string{nil, {"--flag", "beta"}, {"--whole", "tenant"}} {
		mustRun(t, append([]string{"env", "freeze", "--reason", "incident", "-e", "staging"}, scope...)...)
		runSuggestion(t, failure.ExitConflict, start...)
		mustRun(t, append(start, "--dry-run")...)
	}

	mustRun(t, "flag", "kill", "beta", "--reason", "incident", "-e", "staging")
	runSuggestion(t, failure.ExitFailed, start...)
	mustRun(t, append(start, "--dry-run")...)

	mustRun(t, "flag", "create", "gone", "--default", "off")
	id = jsonField(t, mustRun(t, "flag", "set", "gone", "--default", "on", "--change", "launch", "-o", "json"), "receipt", "changeId")
	mustRun(t, "flag", "delete", "gone")
	require.Contains(t, runSuggestion(t, failure.ExitConflict, "change", "apply", id), "cannot be applied")
}

// runAdvice runs the command that follows the words in an output, up to a comma, a semicolon or the end of the line.
func runAdvice(t *testing.T, output, words string) string {
	t.Helper()
	found := regexp.MustCompile(regexp.QuoteMeta(words) + ` +hoist ([^,;\n]+)`).FindStringSubmatch(output)
	require.NotNil(t, found, "no command after %q in: %s", words, output)
	return mustRun(t, strings.Fields(found[1])...)
}

func TestPromotion_SuggestsRemedyForEarlierRequest(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "env", "policy", "staging", "--approvals", "0")
	mustRun(t, "flag", "create", "beta", "--enabled")
	mustRun(t, "flag", "create", "beta", "-e", "staging")
	openRequest(t, "flag", "set", "beta", "--owner", "ann", "-e", "staging", "--start-at", "2090-01-01T00:00Z")
	mustRun(t, "promotion", "create", "dev", "staging", "--validate")
	schedule := []string{
		"promotion",
		"schedule",
		strings.TrimSpace(mustRun(t, "promotion", "list", "-o", "name")),
		"--at",
		"2090-02-01T00:00Z",
	}
	runAdvice(t, mustFail(t, failure.ExitConflict, "runs first", schedule...).Stderr, "either run")
	mustRun(t, schedule...)
}

func TestFailure_NamesEmergencyChangeOnlyIfAccepted(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--enabled")
	mustRun(t, "env", "policy", "--protected")
	const advice = "--comment REASON"
	for _, rejected := range [][]string{
		{"flag", "set", "beta", "--owner", "ann"},
		{"flag", "disable", "beta", "--token", createToken(t, "bob", "editor")},
	} {
		require.NotContains(t, mustFail(t, failure.ExitConflict, "is protected", rejected...).Stderr, advice)
	}
	for _, write := range []string{"flag set beta --default off", "flag disable beta"} {
		stderr := mustFail(t, failure.ExitConflict, advice, strings.Fields(write)...).Stderr
		require.Contains(t, stderr, "try: hoist "+write+" "+advice+"\n")
		require.Contains(t, stderr, "or: hoist "+write+" --change TITLE\n")
		require.Contains(t, mustRun(t, strings.Fields(write+" "+advice)...), "at revision")
	}
}
