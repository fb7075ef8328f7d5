package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestFlagKill_NamesHeldSchedules(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "sale", "--split", "on=10%", "--enabled")
	mustRun(t, "flag", "create", "other", "--enabled")
	mustRun(t, "flag", "schedule", "create", "sale", "--percentage", "50", "--at", "2099-01-01T00:00:00Z")
	const note = `schedule (s\d+) of flag sale (is|stays) held.*hoist flag schedule resume s\d+`
	require.Regexp(t, note, runForOutput(t, "flag", "kill", "sale"))
	require.Regexp(t, note, runForOutput(t, "flag", "undo", "sale", "--yes"))
	mustRun(t, "flag", "schedule", "resume", strings.TrimSpace(mustRun(t, "flag", "schedule", "list", "-o", "name")))
	require.Regexp(t, note, runForOutput(t, "flag", "kill", "sale", "other"))
	require.Regexp(t, note, runForOutput(t, "flag", "unkill", "sale"))
	require.NotContains(t, runForOutput(t, "flag", "unkill", "other"), "held")
}

func TestFlagTarget_ReportsDisabledFlagInChangeRequest(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "sale", "--default", "off")
	mustRun(t, "flag", "create", "other", "--enabled")
	const note = "flag sale is disabled in dev"
	require.Contains(t, runForOutput(t, "flag", "target", "sale", "on", "acme", "--change", "Pilot"), note)
	require.Contains(t, runForOutput(t, "flag", "rule", "add", "sale", "--if", "plan in pro", "--then", "on", "--change", "Pro"), note)
	require.NotContains(t, runForOutput(t, "flag", "target", "sale", "on", "acme"), note, "the warning already names --enabled")
	require.NotContains(t, runForOutput(t, "flag", "target", "other", "off", "acme", "--change", "Opt out"), "disabled in")
}

func TestEval_InvalidTimeNamesFutureSyntax(t *testing.T) {
	startDevServer(t)
	mustFail(t, failure.ExitUsage, "+3d", "eval", "sale", "--at", "soon")
}
