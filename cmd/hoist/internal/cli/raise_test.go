package cli

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// outputOf runs a command that must succeed, and returns both its streams. No argument may contain a space.
func outputOf(t *testing.T, command string) string {
	t.Helper()
	result := mustRunWithStderr(t, "", strings.Fields(command)...)
	return result.Stdout + result.Stderr
}

func createFlagWithSplitInRule(t *testing.T) {
	mustRun(t, "apply", writeTempFile(t, "flags.yaml", `flags: [{key: search, type: boolean, enabled: true, default: "off",
  rules: [{id: pro, if: [{attribute: plan, operator: in, values: [pro]}], then: {split: {"on": 10%, "off": 90%}}}]}]`))
}

func TestRolloutStart_NoticesAnEarlierAbort(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	createFlagWithSplitInRule(t)
	const start = "rollout start search --no-analysis --controls rule:pro"
	require.Contains(t, outputOf(t, start), "keeping the users")

	outputOf(t, "rollout abort search --reason corrupts-totals")
	const abort = `was aborted by \w+ at .* \(“corrupts-totals”\)`
	require.Regexp(t, abort, outputOf(t, start+" --change Again --yes"))
	require.Regexp(t, abort, outputOf(t, "change get "+mustRun(t, "change", "list", "--open", "-o", "name")))
	require.Regexp(t, abort, outputOf(t, start+" --yes"))
}

func TestRolloutAbort_AdvisesMovingOnlyTheRemainingUsers(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "flag create search --type string --variant v1=a --variant v2=b --variant v3=c --off v1 --split v3=20%,v2=80% --enabled")
	outputOf(t, "rollout start search --variant v3 --no-analysis --steps 50,100")
	outputOf(t, "env policy --protected")
	advice := regexp.MustCompile(`flag set search .*`).FindString(outputOf(t, "rollout abort search"))
	require.Regexp(t, `aborted at 20%\n +20.% of all users still get`, outputOf(t, "rollout status search"))
	require.Contains(t, outputOf(t, "rollout list"), "20%")
	outputOf(t, advice)
	require.Contains(t, outputOf(t, "flag list"), "v2 for everyone")
	require.NotContains(t, outputOf(t, "rollout list"), "20%")
}

func TestFlagSet_NamesAFreezeOnlyForARaise(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "flag create search --split on=20% --enabled")
	outputOf(t, "env freeze --reason sale")
	require.NotContains(t, outputOf(t, "flag set search --split on=10%"), "frozen")
	require.Contains(t, outputOf(t, "flag set search --default on --change All"), "environment is frozen")
	require.Contains(t, outputOf(t, "change get "+mustRun(t, "change", "list", "--open", "-o", "name")), "environment is frozen")
	require.Contains(t, outputOf(t, "flag set search --split on=50%"), "environment is frozen")
}

func TestScheduleList_NamesPlannedWritesAndOvertakenRaises(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "flag create search --split on=10% --enabled")
	outputOf(t, "flag create other --default off --enabled")
	outputOf(t, "flag schedule create search --percentage 20 --at 2099-01-01T09:00Z")
	require.Contains(t, outputOf(t, "flag set search --split on=50% --change More"), "will be skipped")
	outputOf(t, "flag set search --split on=25% --start-at 2099-02-01T09:00Z")
	outputOf(t, "rollout start other --no-analysis --start-at 2099-03-01T09:00Z")
	require.Regexp(t, `other +request .* waiting +2099-03`, outputOf(t, "flag schedule list other"))
	require.Contains(t, outputOf(t, "rollout start search --no-analysis"), "the request is overtaken")
	require.Contains(t, outputOf(t, "flag schedule list search"), "rollout of on")

	outputOf(t, "rollout promote search --full --reason ready")
	list := outputOf(t, "flag schedule list search")
	require.Regexp(t, `(?s)search +request .* blocked +2099-02.*will be skipped`, list)
	require.NotContains(t, list, "2099-03")
	require.Regexp(t, `^s\d+\n$`, mustRun(t, "flag", "schedule", "list", "-o", "name"), "the other commands accept only schedules")
	require.NotContains(t, outputOf(t, "eval search --user ann --at 2099-04-01T09:00Z"), "SPLIT")
}

func TestFlagSet_KeepsTheUsersOfAnAbortedRollout(t *testing.T) {
	t.Parallel()
	p := startProduction(t)
	servedUsers := func() (served []bool) {
		for user := 'a'; user <= 't'; user++ {
			served = append(served, strings.Contains(outputOf(t, "eval beta -e production --user "+string(user)), "true"))
		}
		return served
	}
	p.complete("rollout start beta --enable --no-analysis --hold 1h --steps 40,100 --change Start -e production")
	before := servedUsers()
	const raise = "flag set beta --split on=60% --change More"
	p.complete(p.advice(raise, "try: hoist (rollout status .*)"))
	p.complete("flag set beta --split on=20% --change Less -e production")
	require.NotEqual(t, before, servedUsers())

	p.complete("flag set beta --split on=40% --change Again -e production")
	require.Equal(t, before, servedUsers())
}

func TestFlagSet_CutsUnderAScheduleInAnEmergency(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "flag create search --split on=0.002% --enabled")
	outputOf(t, "flag schedule create search --percentage 100 --at +3s")
	outputOf(t, "env policy --protected")
	isServed := func() bool { return strings.Contains(outputOf(t, "eval search --user ann"), "true") }
	require.Eventually(t, isServed, time.Minute, 100*time.Millisecond)
	require.Contains(t, outputOf(t, "flag set search --split on=0.001% --comment errors"), "is held")
	require.False(t, isServed())
}

func TestRolloutStart_NamesTheSupersededRolloutInItsEffect(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "flag create search --default off --enabled")
	const start = "rollout start search --no-analysis --steps "
	outputOf(t, start+"50,100 --hold 1h") // no step of the next rollout may coincide with its completion
	require.Contains(t, outputOf(t, start+"30,70,100 --hold 70m --supersede --change Slower"),
		"the superseded rollout would have completed")
}
