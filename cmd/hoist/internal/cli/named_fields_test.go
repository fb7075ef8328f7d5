package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// usersWithFeature returns those of the users to whom a boolean flag serves true, separated by spaces.
func usersWithFeature(t *testing.T, flag string, users ...string) string {
	t.Helper()
	var served []string
	for _, user := range users {
		if strings.Contains(runHoist(t, "eval", flag, "--user", user).Stdout, "true") {
			served = append(served, user)
		}
	}
	return strings.Join(served, " ")
}

func TestSegmentSet_ChangesOnlyWhatItNames(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "segment", "create", "staff", "-f", writeTempFile(t, "staff.yaml",
		`{include: [ann], exclude: [qa-eve], rules: [{if: [{attribute: targetingKey, operator: starts-with, values: [qa-]}]}]}`))
	mustRun(t, "flag", "create", "search", "--default", "off", "--enabled")
	mustRun(t, "flag", "rule", "add", "search", "--if", "segment staff", "--then", "on")
	served := func() string { return usersWithFeature(t, "search", "ann", "bob", "qa-cy", "qa-eve") }

	outputOfLines(t, "segment set staff --owner people", "segment set staff --name Staff")
	require.Equal(t, "ann qa-cy", served())
	mustFail(t, failure.ExitConflict, "exists", "segment", "create", "staff", "--include", "bob")
	require.Equal(t, "ann qa-cy", served())
	require.Contains(t, outputOf(t, "segment set staff --include bob"), "keeps its exclude and rules")
	require.Equal(t, "bob qa-cy", served())
	mustRun(t, "segment", "set", "staff", "-f", writeTempFile(t, "open.yaml", "exclude: []"))
	require.Equal(t, "bob qa-cy qa-eve", served())
	outputOf(t, "segment set staff --include ann --members-only=false")
	require.Equal(t, "ann", served())
}

func TestCreate_ReplacesNothing(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "flag create search --enabled")
	plan := writeTempFile(t, "plan.yaml", "{kind: RolloutPlan, steps: [{setWeight: 100}, {hold: 1h}], analysis: none}")
	for noun, options := range map[string][2]string{
		"route":    {"--flag search --user X-User --to on=a,off=b", "--flag search --user X-User --to on=c,off=d"},
		"template": {"-f " + plan, "-f " + plan + " --description other"},
		"metric":   {"--event purchase", "--event visit"},
	} {
		outputOf(t, noun+" create shop "+options[0])
		mustFail(t, failure.ExitConflict, "exists", strings.Fields(noun+" create shop "+options[1])...)
		require.Contains(t, outputOf(t, noun+" set shop "+options[1]), "at revision")
	}
	require.Equal(t, "environment qa created", strings.Split(outputOf(t, "env create qa"), " at ")[0])
	require.Contains(t, outputOf(t, "env create qa"), "exists already")
}

func TestMetricPut_ChangesOnlyWhatItNames(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "metric put sales --event purchase --kind mean --cap 500 --from servers", "metric put sales --window 7d")
	require.Regexp(t, `mean +purchase .* 500 +servers`, outputOf(t, "metric list"))
	outputOf(t, "metric put sales --kind rate")
	require.NotContains(t, outputOf(t, "metric list"), "500")
}

func TestExperimentSet_ChangesOnlyWhatItNames(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const create = "experiment create colour --flag search --split off=80%,on=20% --metric sales"
	outputOfLines(t, "flag create search --default off --enabled", "metric put sales --event purchase", "metric put errors --event error",
		create+" --guardrail errors")
	mustFail(t, failure.ExitConflict, "exists", strings.Fields(create)...)
	outputOf(t, "experiment set colour --hypothesis faster")
	for _, kept := range []string{`"guardrails": *\[\s*"errors"`, `"weight": *20`, `"faster"`} {
		require.Regexp(t, kept, outputOf(t, "experiment get colour -o json"))
	}
}

func TestFlagSet_RemovesOnlyNamedTags(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "flag create search --enabled --tag cart")
	mustFail(t, failure.ExitConflict, "--add-tag", "flag", "set", "search", "--tag", "q3")
	outputOfLines(t, "flag set search --tag cart --tag q3", "flag kill --tag cart")
	require.Empty(t, usersWithFeature(t, "search", "ann"))
	outputOf(t, "flag set search --tag q4 --remove-tag cart --remove-tag q3")
	mustFail(t, failure.ExitNotFound, "has the tag cart", "flag", "kill", "--tag", "cart")
}

func TestKeys_WithCommaNeedQuotes(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "flag create search --default off --enabled", "segment create staff", "flag rule add search --segment staff --then on")
	for _, line := range []string{
		"flag target search on", "segment add staff", "segment remove staff", "segment set staff --include", "segment set staff --exclude",
	} {
		mustFail(t, failure.ExitUsage, `'"a,b"'`, strings.Fields(line+" a,b")...)
	}
	outputOfLines(t, `flag target search on "a,b"`, `segment add staff "c,d"`)
	require.Equal(t, "a,b c,d", usersWithFeature(t, "search", "a", "a,b", "c", "c,d"))
}

func TestFirstRule_ReleasesOnlyToItsUsers(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "segment create staff --include ann")
	for key, c := range map[string]struct{ create, edit, served string }{
		"target":    {"", "flag target target on ann", "ann"},
		"rule":      {"", "flag rule add rule --segment staff --then on", "ann"},
		"exclusion": {"", "flag target exclusion off ann", "bob"},
		"released":  {"--enabled", "flag target released on ann", "ann bob"},
	} {
		outputOfLines(t, "flag create "+key+" "+c.create, c.edit, "flag enable "+key)
		require.Equal(t, c.served, usersWithFeature(t, key, "ann", "bob"), key)
	}
}

func TestFirstRule_LeavesTheDefaultToItsAuthorIfAPlanIsInvolved(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	const choice = "--default off to release it only to its targets"
	servedLater := func(key, user string) string { return outputOf(t, "eval "+key+" -c targetingKey="+user+" --at +26h") }
	for key, launch := range map[string]string{
		"window":  "flag schedule create window --enable --at +24h --until +30h",
		"request": "flag enable request --start-at +24h",
	} {
		outputOfLines(t, "flag create "+key, launch)
		mustFail(t, failure.ExitUsage, choice, "flag", "target", key, "on", "ann")
		mustFail(t, failure.ExitUsage, choice, "flag", "rule", "add", key, "--if", "plan in pro", "--then", "on")
		outputOf(t, "flag target "+key+" on ann --default on")
		require.Contains(t, servedLater(key, "bob"), "true", key)
	}

	outputOfLines(t, "flag create unapproved", "flag enable unapproved --change Launch")
	mustFail(t, failure.ExitUsage, choice, "flag", "target", "unapproved", "on", "ann")

	outputOfLines(t, "flag create sale", "flag schedule create sale --enable --at +24h --until +30h")
	require.Contains(t, outputOf(t, "flag target sale on ann --default off"), "will no longer release flag sale")
	require.Contains(t, servedLater("sale", "bob"), "false")

	outputOf(t, "flag create planned")
	mustFail(t, failure.ExitUsage, choice, "flag", "target", "planned", "on", "ann", "--start-at", "+24h")
	mustFail(t, failure.ExitUsage, choice, "flag", "target", "planned", "on", "ann", "--change", "Pilot")
	outputOfLines(t, "flag target planned on ann --start-at +24h --default on", "flag enable planned")
	require.Contains(t, servedLater("planned", "bob"), "true")
}
