package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// scheduleSoon creates a schedule that is due in about a second.
func scheduleSoon(t *testing.T, flag, option string) {
	t.Helper()
	for soon := time.Second; ; soon *= 2 { // a slow machine may miss the time
		if runHoist(t, "flag", "schedule", "create", flag, option, "--at", time.Now().Add(soon).Format(time.RFC3339Nano)).Code == 0 {
			return
		}
		require.Less(t, soon, time.Minute)
	}
}

func TestFlagDisable_EndsScheduledLaunch(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	stderrOf := func(args ...string) string {
		got := runHoist(t, args...)
		require.Zero(t, got.Code, got.Stderr)
		return got.Stderr
	}
	isOn := func() bool { return strings.Contains(runHoist(t, "eval", "launch", "-o", "json").Stdout, `"on"`) }
	mustRun(t, "flag", "create", "launch", "--default", "on")
	mustRun(t, "flag", "schedule", "create", "launch", "--enable", "--at", "2099-01-01T00:00:00Z")
	scheduleSoon(t, "launch", "--enable")
	require.Eventually(t, isOn, time.Minute, 50*time.Millisecond)

	exported, file := runHoist(t, "export"), filepath.Join(t.TempDir(), "flags.yaml")
	require.Regexp(t, `the export omits the active schedule s\d+ \(ENABLE\) of flag launch`, exported.Stderr)
	require.NoError(t, os.WriteFile(file, []byte(exported.Stdout), 0o600))
	for _, hidden := range [][]string{{"diff", file}, {"apply", file}, {"flag", "set", "launch", "--default", "on"}} {
		got := runHoist(t, append(hidden, "-o", "json")...)
		require.Regexp(t, `flag launch serves on to all users, because schedule s\d+ keeps it enabled`, got.Stdout, hidden)
		require.Equal(t, hidden[0] != "apply", strings.Contains(got.Stderr, "keeps it enabled"), "an apply of unchanged files is silent")
	}

	const ends = `ends the occurrence of schedule s\d+ that kept flag launch enabled`
	require.Regexp(t, ends, stderrOf("flag", "disable", "launch", "--dry-run"))
	require.Regexp(t, ends, stderrOf("flag", "disable", "launch", "--change", "stop"))
	require.True(t, isOn())
	require.Regexp(t, ends+`; no running schedule will enable it again\n.*schedule s\d+ of flag launch is held`,
		stderrOf("flag", "disable", "launch"))
	require.False(t, isOn())
	require.Contains(t, runHoist(t, "flag", "undo", "launch").Stderr, "hoist flag schedule --help")
	require.NotContains(t, mustRun(t, "eval", "launch", "--at", "2099-02-01T00:00:00Z"), "true")
	require.NotContains(t, stderrOf("flag", "enable", "launch"), "scheduled:")
}

func TestFileSchedule_ShowsAndEndsAHold(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf := func(args ...string) string {
		got := runHoist(t, args...)
		require.Zero(t, got.Code, got.Stderr)
		return got.Stdout + got.Stderr
	}
	fileWithYear := func(year string) string {
		file := filepath.Join(t.TempDir(), "flags.yaml")
		require.NoError(t, os.WriteFile(file, []byte(`
flags: [{key: a, type: boolean, enabled: true, default: "off"}]
schedules:
  - flag: a
    variant: "on"
    base: "off"
    levels: [{at: "2020-01-01T00:00:00.000Z", weight: 100000}, {at: "`+year+`-01-01T00:00:00.000Z", weight: 0}]
`), 0o600))
		return file
	}
	file, edited := fileWithYear("2098"), fileWithYear("2099")
	require.NotContains(t, outputOf("apply", file)+outputOf("diff", file), "held")
	mustRun(t, "flag", "kill", "--all-rollouts")
	require.Contains(t, outputOf("flag", "get", "a"), "schedule/default (held)")
	require.Regexp(t, `a:default .* held`, outputOf("flag", "schedule", "list"))
	require.NotContains(t, outputOf("export"), "omits")
	for _, verb := range []string{"diff", "apply"} {
		require.Contains(t, outputOf(verb, file, "-o", "json"), "to resume it: hoist flag schedule resume a:default")
	}

	mustRun(t, "apply", edited)
	require.Regexp(t, `a:default .* held`, outputOf("flag", "schedule", "list"), "postponing a ramp does not resume it")
	require.Contains(t, outputOf("eval", "a", "-o", "json"), `"off"`)

	mustRun(t, "flag", "schedule", "resume", "a:default")
	require.Contains(t, outputOf("eval", "a", "-o", "json"), `"on"`)
}

func TestKillAllRollouts_KeepsRetiredFeaturesOffAndCountsSchedules(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "apply", writeTempFile(t, "flags.yaml", `
flags:
  - {key: retired, type: boolean, enabled: true, default: "on"}
  - {key: retiring, type: boolean, enabled: true, default: "on"}
  - {key: released, type: boolean, enabled: true, default: "off"}
schedules:
  - {flag: retired, variant: "off", base: "on", levels: [&past {at: "2020-01-01T00:00:00Z", weight: 100000}]}
  - {flag: retiring, variant: "off", base: "on", levels: [*past, {at: "2099-01-01T00:00:00Z", weight: 0}]}
  - {flag: released, variant: "on", base: "off", levels: [*past]}
`))
	const counts = "0 rollouts of dev ended, 1 schedule held, 1 schedule held while keeping users off"
	require.Contains(t, mustRun(t, "flag", "kill", "--all-rollouts", "--dry-run"), counts)
	require.Contains(t, mustRun(t, "flag", "kill", "--all-rollouts"), counts)
	mustFail(t, failure.ExitFailed, "hoist flag schedule resume", "flag", "undo", "released")
	for _, key := range []string{"retired", "retiring", "released"} {
		require.Contains(t, mustRun(t, "eval", key), "false", key)
		mustRun(t, "flag", "kill", key)
		notes := runHoist(t, "flag", "unkill", key).Stderr
		require.Equal(t, key != "retired", strings.Contains(notes, "hoist flag schedule resume "+key+":default"), notes)
		require.Contains(t, mustRun(t, "eval", key), "false", key)
	}
}
