package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestHold_IsNamedBeforehandAndInLists(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "flag create search --default off --enabled")
	outputOf(t, "flag create other --default off --enabled")
	mustRun(t, "flag", "rule", "add", "search", "--id", "staff", "--if", "plan in staff", "--then", "on")
	outputOf(t, "rollout start search --no-analysis --hold 24h")
	require.NotContains(t, outputOf(t, "flag set search --description Search --change Describe"), "held")

	const willBeHeld = `rollout search-\S+ will be held`
	opened := outputOf(t, "flag rule disable search staff --change Stop")
	require.Regexp(t, willBeHeld, opened)
	id := regexp.MustCompile(`request (\S+) opened`).FindStringSubmatch(opened)[1]
	require.Regexp(t, willBeHeld, outputOf(t, "change get "+id))
	require.Regexp(t, willBeHeld, outputOf(t, "change get -o markdown "+id))

	outputOf(t, "change apply "+id)
	waitForOutput(t, `paused\(held\)`, "rollout", "list")
	require.Contains(t, outputOf(t, "rollout status search"), "Held, because an edit of flag search took the feature from users")
	require.Equal(t, 1, strings.Count(outputOf(t, "flag list"), "(plan held)"))
	outputOf(t, "rollout resume search")
	require.NotContains(t, outputOf(t, "flag list")+outputOf(t, "rollout list"), "held")
}

func TestApply_ReportsAHeldRampEachTime(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	file := func(isEnabled string) string {
		return writeTempFile(t, "flags.yaml", `flags: [{key: next, type: boolean, enabled: `+isEnabled+`, default: "off"}]
schedules: [{flag: next, variant: "on", base: "off", levels: [{at: "2099-01-01T00:00:00Z", weight: 100000}]}]`)
	}
	require.NotContains(t, outputOf(t, "apply "+file("true")), "held")
	comment := runHoist(t, "diff", file("false"), "-o", "markdown")
	require.Contains(t, comment.Stdout, "schedule next:default of flag next will be held")
	require.NotContains(t, comment.Stderr, "will be held", "a job's log has both streams")

	outputOf(t, "apply "+file("false"))
	waitForOutput(t, "next:default is held", "diff", file("false"))
	require.Contains(t, outputOf(t, "apply "+file("false")), "is held, because flag next was disabled")
}

func TestFreeze_AcceptsPlansAndSaysThatTheyWait(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "flag create a --default off --enabled")
	outputOf(t, "flag create b --default off --enabled")
	outputOf(t, "env freeze --reason incident")
	require.Contains(t, outputOf(t, "flag schedule create b --percentage 20 --at 2099-01-01T09:00Z"), "does not run until the freeze ends")
	require.Contains(t, outputOf(t, "rollout start a --no-analysis --start-at 2099-01-01T09:00Z"), "will wait for the end of the freeze")
	outputOf(t, "change schedule --at 2099-02-01T09:00Z "+mustRun(t, "change", "list", "--open", "-o", "name"))
	mustFail(t, failure.ExitConflict, "frozen", "rollout", "start", "a", "--no-analysis")
}

func TestWrite_NamesItsRequestOnceWithOneNextStep(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "flag create search --default off --enabled")
	outputOf(t, "env policy --protected --approvals 1")
	opened := outputOf(t, "flag set search --default on --change Launch --start-at 2099-01-01T09:00Z")
	id := mustRun(t, "change", "list", "--open", "-o", "name")
	require.Equal(t, 1, strings.Count(opened, strings.TrimSpace(id)))
	require.Contains(t, opened, "next: an approver runs hoist change approve ID (the last approval schedules it)\n")
	require.NotContains(t, outputOf(t, "change schedule --at 2099-02-01T09:00Z "+id), "request-changes")
}
