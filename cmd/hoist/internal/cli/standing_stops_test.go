package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// liveRolloutOf returns the row of "rollout list" with the live rollout of a flag, or "".
func liveRolloutOf(t *testing.T, flag string) string {
	t.Helper()
	return regexp.MustCompile(`(?m)^` + flag + `-.*(holding|paused|progressing).*$`).FindString(outputOf(t, "rollout list"))
}

func TestRolloutStart_DoesNotRepeatAnAbortedRollout(t *testing.T) {
	t.Parallel()
	const start = "rollout start cart --no-analysis --steps 10,100 --hold 1h"
	for name, stop := range map[string][]string{
		"abort":         {"rollout abort cart --reason corrupts"},
		"partial abort": {"rollout abort cart --to 5 --reason corrupts"},
		"kill":          {"flag kill cart", "flag unkill cart"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			startDevServer(t)
			outputOfLines(t, "flag create cart --default off --enabled", start)
			outputOfLines(t, stop...)
			for _, options := range []string{"", " --supersede", " --change Release", " --start-at 2099-01-01T00:00:00Z"} {
				got := mustFail(t, failure.ExitConflict, "hoist rollout retry cart-", strings.Fields(start+options)...)
				require.Regexp(t, "corrupts|killed", got.Stderr)
			}
			require.Contains(t, runHoist(t, strings.Fields(start+" --dry-run")...).Stderr, "which was aborted")
			require.Empty(t, liveRolloutOf(t, "cart"))

			outputOfLines(t, "rollout retry cart", start, "rollout abort cart", start+" --yes")
			require.NotEmpty(t, liveRolloutOf(t, "cart"))
			outputOf(t, "rollout start cart --supersede --hold 2h") // the confirmed start has lifted the abort
		})
	}
}

func TestRolloutStart_IgnoresTheAbortOfAnotherCandidateOrADeletedFlag(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const create, start = "flag create cart --default off --enabled", "rollout start cart --no-analysis"
	outputOfLines(t, create, start, "rollout abort cart", "flag delete cart --yes", create, start)
	outputOfLines(t, "flag create theme --type string --variant a=a --variant b=b --variant c=c --default a --enabled",
		"rollout start theme --variant b --no-analysis", "rollout abort theme", "rollout start theme --variant c --no-analysis")
}

func TestSupersede_KeepsTheUsersOfAPausedRollout(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "flag create cart --default off --enabled", "rollout start cart --no-analysis --steps 10,50,100 --hold 1h",
		"rollout pause cart --reason investigating")
	resalted := writeTempFile(t, "plan.yaml",
		`{name: p, flag: cart, target: {variant: "on"}, resalt: true, steps: [{setWeight: 10}, {hold: 1h}], analysis: none}`)
	const supersede = "rollout start --supersede "
	for _, options := range []string{"cart --steps 50,100", "cart --steps 50,100 --yes", "cart --by company", "-f " + resalted} {
		got := mustFail(t, failure.ExitConflict, "hoist rollout resume cart-", strings.Fields(supersede+options)...)
		require.Contains(t, got.Stderr, "investigating")
	}
	outputOf(t, supersede+"cart --steps 5,80,100")
	require.Regexp(t, `paused.* 10 ?%`, liveRolloutOf(t, "cart"))
	outputOfLines(t, "rollout resume cart", supersede+"cart --steps 50,100")
	require.Regexp(t, ` 50 ?%`, liveRolloutOf(t, "cart"))
}

func TestFlagUnkill_NeedsConfirmationForTheKillsOfSeveralWrites(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	for _, key := range []string{"wallet", "pay", "refund"} {
		outputOf(t, "flag create "+key+" --default on --enabled --tag vendor")
	}
	outputOf(t, "flag kill wallet --reason charges-twice")
	for _, selection := range []string{"--tag vendor --dry-run", "pay refund wallet --dry-run", "--tag vendor"} {
		killed := runHoist(t, strings.Fields("flag kill --reason outage "+selection)...)
		require.Zero(t, killed.Code, killed.Stderr)
		require.Regexp(t, `(?s)already killed.*wallet.*charges-twice.*hoist flag unkill pay refund -e dev`, killed.Stderr)
	}
	for _, selection := range []string{"--tag vendor", "--all", "pay wallet", "--all --change over"} {
		got := mustFail(t, failure.ExitConflict, "--yes", strings.Fields("flag unkill "+selection)...)
		require.Regexp(t, `(?s)wallet.*charges-twice.*pay.*outage`, got.Stderr)
	}
	require.Contains(t, runHoist(t, "flag", "unkill", "--all", "--dry-run").Stderr, "charges-twice")
	outputOf(t, "flag unkill --all --change over --yes")
	request := strings.TrimSpace(outputOf(t, "change list -o name"))
	require.Contains(t, outputOf(t, "change get "+request), "charges-twice")

	outputOfLines(t, "change cancel "+request, "flag unkill pay refund")
	require.Equal(t, "ann", usersWithFeature(t, "pay", "ann"))
	require.Empty(t, usersWithFeature(t, "wallet", "ann"))
	outputOfLines(t, "flag kill pay", "flag unkill --tag vendor --yes")
	require.Equal(t, "ann", usersWithFeature(t, "wallet", "ann"))
}

func TestFlagUndo_NeedsConfirmationToRequestTheEndOfAKill(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "flag create cart --enabled", "flag kill cart")
	mustFail(t, failure.ExitConflict, "--yes", "flag", "undo", "cart", "--change", "Undo")
	outputOf(t, "flag undo cart --change Undo --yes")
}

func TestExperiment_PausesOnAGuardrailByDefault(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "flag create button --default off --enabled", "metric put sales --event purchase", "metric put errors --event error")
	for _, step := range []struct {
		line   string
		pauses bool
	}{
		{"create x --flag button --split off,on --metric sales", false}, // it has no guardrail
		{"set x --guardrail errors", true},
		{"set x --pause-on-guardrail=false", false},
		{"set x --name Colour", false},
		{"set x --pause-on-guardrail", true},
	} {
		outputOf(t, "experiment "+step.line)
		stored := outputOf(t, "experiment get x -o json")
		require.Equal(t, step.pauses, regexp.MustCompile(`"pauseOnGuardrail": +true`).MatchString(stored), step.line)
	}
}

func TestEval_ReadsThePastOfTheTokensEnvironments(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "env create staging", "flag create search --default on --enabled", "flag set search --default off")
	token := strings.TrimSpace(mustRun(t, "token", "create", "--role", "viewer", "-e", "dev", "--owner", "on-call"))
	const eval = "eval -c targetingKey=ann --token "
	require.Regexp(t, `true.*false.*flag.put`, outputOf(t, eval+token+" -e dev --since 1h"))
	for _, point := range []string{"--since 1h", "--at 1h"} {
		mustFail(t, failure.ExitDenied, "staging", strings.Fields(eval+token+" -e staging "+point)...)
	}
}
