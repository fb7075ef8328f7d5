package cli

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clipperhouse/displaywidth"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
)

var updateGolden = flag.Bool("update", false, "rewrite the files in testdata/terminal")

const terminalColumns = 80

// runOnTerminal runs hoist as a process on a pseudo-terminal, and returns its last screen.
func runOnTerminal(t *testing.T, variables []string, args ...string) string {
	t.Helper()
	terminal, master := hoisttest.OpenTerminal(t)
	require.NoError(t, unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: terminalColumns}))
	process := exec.CommandContext(t.Context(), os.Args[0], args...)
	process.Env = append(append(hoisttest.Variables(t).Environ(), "TZ=UTC", "TERM=xterm", "NO_COLOR="), variables...)
	process.Stdout, process.Stderr = terminal, terminal
	require.NoError(t, process.Start())
	require.NoError(t, terminal.Close())
	screen, _ := io.ReadAll(master) // ends with an error when the process exits
	require.NoError(t, process.Wait(), "%s", screen)
	frames := strings.Split(strings.ReplaceAll(string(screen), "\r\n", "\n"), output.ClearScreen)
	return frames[len(frames)-1]
}

// volatile lists the parts of a screen that differ between runs, and their replacements.
var volatile = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`), "0192f000-0000-7000-8000-000000000001"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:`), "2030-03-01 09:"},
	{regexp.MustCompile(`\d\d:\d\d:\d\dZ`), "09:41:07Z"},
	{regexp.MustCompile(`--hash [0-9a-f]{64}`), "--hash HASH"},
	{regexp.MustCompile(`\d+ min ago`), "just now"},
	{regexp.MustCompile(`[█░]{10} [\w ]+ left`), "░░░░░░░░░░ 59 min left"},
	{regexp.MustCompile(`\bcheckout-[0-9a-z]+\b`), "checkout-42"},
	{regexp.MustCompile(`(revision|Guard|guard get) \d+`), "$1 N"},
	{regexp.MustCompile(`(?m)^\d+ +(2030-)`), "N         $1"},
}

// assertScreen compares the output of a command on a terminal with a file in testdata/terminal.
func assertScreen(t *testing.T, name string, args ...string) {
	t.Helper()
	screen := runOnTerminal(t, []string{"NO_COLOR=1"}, args...)
	assert.NotContains(t, screen, "\x1b", name)
	for line := range strings.SplitSeq(screen, "\n") {
		if !strings.Contains(line, " hoist ") { // commands are not wrapped
			assert.LessOrEqual(t, displaywidth.String(line), terminalColumns, "%s: %s", name, line)
		}
	}
	screen = "$ hoist " + strings.Join(args, " ") + "\n" + screen
	for _, v := range volatile {
		screen = v.pattern.ReplaceAllString(screen, v.replacement)
	}
	if strings.Contains(screen, "REVISION\n") {
		screen = regexp.MustCompile(`(?m)\d+$`).ReplaceAllString(screen, "N")
	}
	path := filepath.Join("testdata", "terminal", name+".txt")
	if *updateGolden {
		require.NoError(t, os.WriteFile(path, []byte(screen), 0o600))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	assert.Equal(t, string(want), screen, "if the change is intended: go test ./cmd/hoist/internal/cli -run TestTerminal -update")
}

func TestTerminal_ShowsFlagsAndSegments(t *testing.T) {
	startDevServer(t)
	mustRun(t, "apply", shopExampleDir, "--keep-drift")
	assertScreen(t, "flag-list", "flag", "list")
	assertScreen(t, "flag-get", "flag", "get", "banner-text")
	assertScreen(t, "flag-get-split", "flag", "get", "supplier-limit")
	assertScreen(t, "segment-list", "segment", "list")
	assertScreen(t, "segment-get", "segment", "get", "beta-testers")
	assertScreen(t, "eval", "eval", "-c", "targetingKey=user-7")
	assertScreen(t, "eval-explain", "eval", "banner-text", "-c", "targetingKey=user-7", "-c", "country=DE", "--explain")
	assertScreen(t, "eval-explain-split", "eval", "buy-button", "-c", "targetingKey=user-7", "--explain")
	assertScreen(t, "flag-enable", "flag", "enable", "gift-cards")
	assertScreen(t, "flag-history", "flag", "history", "gift-cards")
	assertScreen(t, "flag-kill", "flag", "kill", "new-checkout", "--reason", "支払いエラー")
	assertScreen(t, "flag-get-killed", "flag", "get", "new-checkout")

	colored := runOnTerminal(t, nil, "segment", "get", "beta-testers")
	assert.Contains(t, colored, "\x1b[1mbeta-testers in dev")
	assert.NotContains(t, runOnTerminal(t, []string{"TERM=dumb"}, "flag", "list"), "\x1b")
	assert.Regexp(t, `^KEY +TYPE +STATE +SERVES +REVISION +OWNER\nbanner-text `,
		mustRun(t, "flag", "get", "banner-text"), "a pipe gets rows")
}

func TestTerminal_ShowsHeldSchedules(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "sale", "--split", "on=10%", "--enabled")
	mustRun(t, "flag", "schedule", "create", "sale", "--percentage", "50", "--at", "2099-01-01T00:00:00Z")
	assert.Regexp(t, `(?m)^ +hoist flag schedule resume s\d+ -e dev$`, runOnTerminal(t, nil, "flag", "kill", "sale"))
	assert.Regexp(t, `Held +s\d+, because flag sale was killed.*\nResume +hoist flag schedule resume s\d+ -e dev\n`,
		runOnTerminal(t, []string{"NO_COLOR=1"}, "flag", "get", "sale"))
}

func TestTerminal_ShowsReviews(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "on", "--enabled")
	id := jsonField(t, mustRun(t, "promotion", "create", "--from", "dev", "--to", "staging", "--validate", "-o", "json"), "promotion", "id")
	assertScreen(t, "promotion-get", "promotion", "get", id)
	mustRun(t, "flag", "create", "beta", "--default", "on", "--enabled", "-e", "production", "--change", "Release the beta")
	assertScreen(t, "change-list", "change", "list")
	assertScreen(t, "change-get", "change", "get", strings.TrimSpace(mustRun(t, "change", "list", "-o", "name")))
}

func TestTerminal_ShowsRollouts(t *testing.T) {
	startDevServer(t)
	var errorPercent atomic.Int32
	errorPercent.Store(1)
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"errors": %g}`, float64(errorPercent.Load())/100)
	}))
	t.Cleanup(provider.Close)
	mustRun(t, "flag", "create", "new-checkout", "--default", "off", "--enabled")
	plan := writeTempFile(t, "plan.yaml", `kind: RolloutPlan
name: checkout
flag: new-checkout
target: {variant: "on"}
steps: [{setWeight: 10}, {hold: 1h}, {setWeight: 50}, {hold: 1h}]
analysis:
  background:
    metrics:
      - {name: error-rate, interval: 30m, failureCondition: result > 0.05, web: {url: "`+provider.URL+`/{{args.cohort}}", jsonPath: $.errors}}
`)
	mustRun(t, "rollout", "start", "-f", plan)
	id := strings.TrimSpace(mustRun(t, "rollout", "list", "-o", "name"))
	hoisttest.WaitFor(t, "a measurement", func() bool { return strings.Contains(mustRun(t, "rollout", "status", id), "1 successful") })
	assertScreen(t, "rollout-status", "rollout", "status", id)

	mustRun(t, "rollout", "abort", id, "--reason", "wrong build")
	errorPercent.Store(20)
	mustRun(t, "rollout", "retry", id)
	mustFail(t, failure.ExitRolledBack, "rolled back", "rollout", "status", id, "--wait")
	assertScreen(t, "rollout-watch", "rollout", "watch", id)
	assertScreen(t, "rollout-explain", "rollout", "explain", id)
}

func TestTerminal_ShowsGuards(t *testing.T) {
	startDevServer(t)
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"p99": 182}`) }))
	t.Cleanup(provider.Close)
	mustRun(t, "template", "put", "standard", "--default", "-f", writeTempFile(t, "standard.yaml", `steps: [{setWeight: 100}, {hold: 1h}]
analysis:
  background:
    metrics:
      - {name: latency, scope: global, unit: ms, interval: 10m, failureCondition: result > 300, web: {url: "`+provider.URL+`", jsonPath: $.p99}}
`))
	mustRun(t, "flag", "create", "new-search", "--default", "on", "--enabled", "--guard", "1h")
	id := strings.TrimSpace(mustRun(t, "guard", "list", "-o", "name"))
	hoisttest.WaitFor(t, "a measurement", func() bool { return strings.Contains(mustRun(t, "guard", "get", id), "1 successful") })
	assertScreen(t, "guard-get", "guard", "get", id)
}

func TestTerminal_ShowsExperiments(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "button", "--type", "string", "--variant", "red=red", "--variant", "blue=blue", "--default", "red",
		"--enabled")
	mustRun(t, "metric", "put", "sales", "--event", "purchase")
	mustRun(t, "experiment", "create", "colour", "--flag", "button", "--split", "red,blue", "--metric", "sales")
	mustRun(t, "experiment", "start", "colour")
	assertScreen(t, "flag-get-experiment", "flag", "get", "button")
	assertScreen(t, "experiment-get", "experiment", "get", "colour")
}

func TestAuditList_ShowsChangesOnlyAtTerminal(t *testing.T) {
	startDevServer(t)
	mustRunLine(t, "flag create rows --type number --value 20")
	mustRunLine(t, "flag set rows --value 30 --comment load")
	assert.Regexp(t, `20\s+→\s+30\s+\(load\)`, runOnTerminal(t, []string{"NO_COLOR=1"}, "audit", "list"))
	assert.NotContains(t, mustRun(t, "audit", "list", "--flag", "rows"), "→")
}
