package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// createManualRoles runs the manual's example of roles, and returns its tokens by owner.
func createManualRoles(t *testing.T) map[string]string {
	t.Helper()
	page, err := os.ReadFile("../../../../docs/operations/security.md")
	require.NoError(t, err)
	tokens := map[string]string{}
	for line := range strings.Lines(regexp.MustCompile("(?m)^hoist token create --role editor -e[^`]*").FindString(string(page))) {
		args := strings.Fields(line)[1:]
		tokens[args[len(args)-1]] = strings.TrimSpace(mustRun(t, args...))
	}
	return tokens
}

func TestDenial_NamesTheEnvironmentOfTheToken(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	hoisttest.UseToken(t, createManualRoles(t)["on-call"])
	mustFail(t, failure.ExitDenied, "try: the same command with -e production", "flag", "list")
	mustRunLine(t, "flag list -e production")
	mustFail(t, failure.ExitDenied, "try: "+failure.PermissionHint, "flag", "list", "-e", "dev")
}

// The procedures of "Going back" in docs/choosing.md.
func TestIncident_NeedsOnlyRolesInItsEnvironment(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	tokens := createManualRoles(t)
	runAs := func(owner, line string) string {
		t.Helper()
		hoisttest.UseToken(t, tokens[owner])
		return mustRunLine(t, line)
	}
	failAs := func(owner, line string, code int, words string) {
		t.Helper()
		hoisttest.UseToken(t, tokens[owner])
		mustFail(t, code, words, strings.Fields(line)...)
	}
	openRequest := func(owner, line string) string {
		t.Helper()
		runAs(owner, line+" --change incident")
		return strings.Fields(runAs(owner, "change list -o name"))[0]
	}
	approve := func(id string) {
		t.Helper()
		hash := regexp.MustCompile(`"diffHash": *"(\w+)"`).FindStringSubmatch(runAs("reviewer", "change get -o json "+id))[1]
		runAs("reviewer", "change approve "+id+" --hash "+hash)
		runAs("on-call", "change apply "+id)
	}
	requireServed := func(variant string) {
		t.Helper()
		require.Regexp(t, `"variant": *"`+variant+`"`, runAs("developer", "eval checkout -c targetingKey=u1 -o json"))
	}

	hoisttest.Setenv(t, "HOIST_ENV", "staging")
	runAs("developer", "flag create checkout --default off --enabled")
	runAs("developer", "flag set checkout --default on")
	runAs("developer", "flag undo checkout")
	requireServed("off")
	failAs("on-call", "flag undo checkout --yes", failure.ExitDenied, "the token is for production")

	hoisttest.Setenv(t, "HOIST_ENV", "production")
	approve(openRequest("developer", "flag create checkout --default on --enabled"))
	good := regexp.MustCompile(`"revision": *"?(\d+)`).FindStringSubmatch(runAs("on-call", "flag history checkout -o json"))[1]
	approve(openRequest("developer", "flag set checkout --default off"))

	failAs("developer", "flag kill checkout", failure.ExitDenied, "--editors-may-kill")
	runAs("on-call", "flag kill checkout --reason errors")
	require.Contains(t, runAs("on-call", "flag history checkout"), "killed: errors")
	require.Contains(t, runAs("on-call", "audit list -e production"), "only the events of flags, segments, rollouts and experiments")
	failAs("on-call", "audit export", failure.ExitDenied, "-e production")
	failAs("developer", "flag undo checkout --yes", failure.ExitDenied, "operator")
	failAs("on-call", "flag undo checkout --yes", failure.ExitConflict, "--change")
	id := openRequest("on-call", "flag restore checkout --revision "+good)
	runAs("on-call", "flag unkill checkout --edit-change "+id)
	requireServed("off")
	approve(id)
	requireServed("on")

	approve(openRequest("developer", "flag set checkout --default off"))
	approve(openRequest("on-call", "flag undo checkout"))
	requireServed("on")

	approve(openRequest("developer", "flag set checkout --default off"))
	start := "rollout start -f " + hoisttest.WriteTempFile(t, "plan.yaml",
		`{kind: RolloutPlan, name: release, flag: checkout, target: {variant: "on"}, analysis: none,
  steps: [{setWeight: 50}, {hold: 1h}]}`)
	failAs("developer", start, failure.ExitConflict, "--change")
	approve(openRequest("developer", start))
	runAs("on-call", "rollout abort checkout")
	requireServed("off")
}
