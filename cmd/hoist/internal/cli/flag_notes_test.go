package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestFlagKill_NamesSuspendedSchedules(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "sale", "--enabled")
	mustRun(t, "flag", "create", "other", "--enabled")
	mustRun(t, "flag", "schedule", "create", "sale", "--disable", "--at", "2099-01-01T00:00:00Z")
	const note = `schedule (s\d+) of flag sale is suspended.*hoist flag schedule resume s\d+`
	require.Regexp(t, note, runForOutput(t, "flag", "kill", "sale"))
	require.Regexp(t, note, runForOutput(t, "flag", "undo", "sale", "--yes"))
	require.Regexp(t, note, runForOutput(t, "flag", "kill", "sale", "other"))
	require.Regexp(t, note, runForOutput(t, "flag", "unkill", "sale"))
	require.NotContains(t, runForOutput(t, "flag", "unkill", "other"), "suspended")
}

func TestFlagTarget_ReportsDisabledFlagInChangeRequest(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "sale")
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
