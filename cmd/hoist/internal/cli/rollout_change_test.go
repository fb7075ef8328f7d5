package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func writeSearchFile(t *testing.T, serve string) string {
	return writeTempFile(t, "flags.yaml", `flags: [{key: search, type: boolean, enabled: true, default: `+serve+`}]`)
}

func TestDiff_CheckFailsOnlyIfAnApplyWould(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "apply", writeSearchFile(t, `"off"`))
	edited := writeSearchFile(t, `{split: {"on": 40%, "off": 60%}}`)
	require.Equal(t, 8, runHoist(t, "diff", edited).Code)

	outputOf(t, "rollout start search --no-analysis")
	require.Equal(t, 8, runHoist(t, "diff", edited, "--check=false").Code)
	result := runHoist(t, "diff", edited, "-o", "markdown")
	require.Equal(t, 5, result.Code)
	require.Regexp(t, "^### .*\n\n\\*\\*Applying these files would fail.*\n\n```text\n.* controls its default", result.Stdout)
}

func TestRequestedAbort_PromisesNothingLater(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "flag create search --default off --enabled", "rollout start search --no-analysis --steps 50,100",
		"rollout abort search --to 20 --change Lower")
	id := strings.TrimSpace(mustRun(t, "change", "list", "-o", "name"))
	require.NotContains(t, outputOf(t, "change get "+id+" --impact -o json"), "changedLater")
	require.NotContains(t, outputOf(t, "change apply "+id), "rollout watch")
}

func TestRolloutAbort_KeepsAPercentageAcrossAnApply(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	file := writeSearchFile(t, `"off"`)
	mustRun(t, "apply", file)
	outputOf(t, "rollout start search --no-analysis --steps 25,100")
	aborted := outputOf(t, "rollout abort search --to 10%")
	require.Contains(t, aborted, "no metric watches")
	mustRun(t, "apply", file)
	require.Contains(t, outputOf(t, "rollout status search"), "aborted at 10%")
	outputOf(t, regexp.MustCompile(`rollout retry \S+`).FindString(aborted))
	require.Contains(t, outputOf(t, "rollout start search --supersede --steps 10,50,100"), "--to PERCENT")
}

func TestRolloutAbort_StatesWhatAPercentageKeeps(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "flag create search --split on=20%,off=80% --enabled", "rollout start search --no-analysis --steps 50,100",
		"rollout abort search --to 5%", "flag create cart --default off --enabled", "rollout start cart --no-analysis --steps 50,100")
	require.Contains(t, outputOf(t, "rollout status search"), "was lowered to 5")
	again := mustFail(t, failure.ExitConflict, "has ended", "rollout", "abort", "search", "--to", "2%")
	require.Contains(t, outputOf(t, regexp.MustCompile(`flag set .*`).FindString(again.Stderr)), "2 % of all users get on")
	require.NotContains(t, outputOf(t, "rollout abort cart --to 0"), "keep")
}

func TestEnvBudget_SuggestsTheFractionForAPercentage(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustFail(t, failure.ExitUsage, "the fraction 0.999", "env", "budget", "-f", writeTempFile(t, "budget.yaml", "objective: 99.9%\n"))
}
