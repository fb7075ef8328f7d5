package cli

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

type exportedEvidence struct {
	Authors, Approvers, Changes []string
	Cause, Flag                 string
}

// evidenceOfBeta returns the evidence of the newest event with a verb that --flag beta selects.
func evidenceOfBeta(t *testing.T, verb string) exportedEvidence {
	t.Helper()
	lines := strings.Split(strings.TrimSpace(mustRun(t, "audit", "export", "--flag", "beta", "--verb", verb)), "\n")
	var event struct{ Evidence exportedEvidence }
	require.NoError(t, json.Unmarshal([]byte(lines[len(lines)-1]), &event), verb)
	return event.Evidence
}

func TestAuditExport_NamesWhoStartedAGuardedWrite(t *testing.T) {
	startDevWithBetaAndGuardTemplates(t)
	hoisttest.UseToken(t, hoisttest.CreateToken(t, "dana", "editor"))
	mustFail(t, failure.ExitRolledBack, "reverted", "flag", "enable", "beta", "--guard", "1s", "--guard-template", "failing", "--wait")
	revert := evidenceOfBeta(t, "guard.revert")
	require.Regexp(t, `^guard/.`, revert.Cause)
	require.Equal(t, exportedEvidence{[]string{"dana"}, nil, []string{"enabled true → false"}, revert.Cause, "beta"}, revert)
}

func TestAuditExport_NamesWhoCreatedATrigger(t *testing.T) {
	url := startDevServer(t)
	mustRunLine(t, "flag create beta --enabled")
	hoisttest.UseToken(t, hoisttest.CreateToken(t, "ada", "admin"))
	trigger := mustRun(t, strings.Fields("token create --kind trigger --action kill --flag beta -e dev")...)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/api/v1/trigger", strings.NewReader("{}"))
	require.NoError(t, err)
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(trigger))
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	kill := evidenceOfBeta(t, "flag.kill")
	require.Regexp(t, `^trigger/.`, kill.Cause)
	require.Equal(t, []string{"ada"}, kill.Authors)
}

func TestAuditList_FlagIncludesOnlyItsOwnReleases(t *testing.T) {
	startDevServer(t)
	for _, line := range []string{
		"flag create beta --enabled --default off", "flag create other --enabled --default off", "metric put sales --event purchase",
		"experiment create colour --flag beta --split off,on --metric sales", "experiment start colour",
		"rollout start other --steps 10,100 --hold 1h --no-analysis",
	} {
		mustRunLine(t, line)
	}
	require.Equal(t, "beta", evidenceOfBeta(t, "experiment.start").Flag)
	require.Contains(t, mustRunLine(t, "flag history beta"), "experiment.start colour: default: serves off →")
	require.NotContains(t, mustRunLine(t, "audit list --flag beta"), "rollout")
	require.Contains(t, mustRunLine(t, "audit list --flag other"), "rollout.start")
	require.NotContains(t, mustRunLine(t, "audit list --flag other"), "experiment")
}

func TestAuditExport_ReleaseNamesEveryoneWhoPermittedIt(t *testing.T) {
	startDevServer(t)
	admin, tokens := hoisttest.Getenv(t, "HOIST_TOKEN"), map[string]string{}
	for user, role := range map[string]string{"ed": "editor", "olga": "operator", "amy": "approver", "art": "approver", "tom": "approver"} {
		tokens[user] = hoisttest.CreateToken(t, user, role)
	}
	as := func(user, line string) string {
		hoisttest.UseToken(t, cmp.Or(tokens[user], admin))
		return mustRun(t, strings.Fields(line)...)
	}
	newest := func(noun string) string { return " " + strings.Fields(as("ed", noun+" list -o name"))[0] }
	as("admin", "flag create beta --enabled --default off")
	as("admin", "env policy --protected --approvals 1 --rollouts approval")
	plan := hoisttest.WriteBetaPlanFile(t, "analysis: none\nsteps: [{setWeight: 10}, {hold: {}}, {hold: {}}, {hold: 1h}]\n")
	as("ed", "rollout start --change Start -f "+plan)
	as("tom", "change approve"+newest("change"))
	as("admin", "member offboard tom --reason left")
	as("amy", "change approve"+newest("change"))
	as("ed", "change apply"+newest("change"))
	hoisttest.WaitFor(t, "the hold", func() bool { return strings.Contains(as("ed", "rollout list"), "paused") })
	as("olga", "rollout promote"+newest("rollout"))
	planned := evidenceOfBeta(t, "rollout.promote")
	require.Equal(t, [][]string{{"ed"}, {"amy"}}, [][]string{planned.Authors, planned.Approvers}, "the approved plan has this step")

	as("olga", "rollout promote --change Next"+newest("rollout"))
	as("art", "change approve"+newest("change"))
	as("olga", "change apply"+newest("change"))
	requested := evidenceOfBeta(t, "rollout.promote")
	require.Equal(t, [][]string{{"olga"}, {"art"}}, [][]string{requested.Authors, requested.Approvers}, "it has a request of its own")

	as("olga", "rollout promote --full --reason fine --change Finish"+newest("rollout"))
	as("art", "change approve"+newest("change"))
	as("olga", "change apply"+newest("change"))
	release := evidenceOfBeta(t, "rollout.land")
	require.Equal(t, [][]string{{"ed", "olga"}, {"amy", "art"}}, [][]string{release.Authors, release.Approvers})
}

func TestAuditList_UserIncludesWhatAnApproverApplied(t *testing.T) {
	startDevServer(t)
	erin, anna := hoisttest.CreateToken(t, "erin", "editor"), hoisttest.CreateToken(t, "anna", "admin")
	mustRunLine(t, "flag create beta --default off")
	mustRunLine(t, "flag create other --default off")
	mustRunLine(t, "env policy --protected --approvals 1")
	hoisttest.UseToken(t, erin)
	mustRunLine(t, "flag enable beta --change Enable")
	id := strings.TrimSpace(mustRunLine(t, "change list -o name"))
	hoisttest.UseToken(t, anna)
	mustRunLine(t, "change approve "+id)
	mustRunLine(t, "change apply "+id)
	mustRunLine(t, "flag kill other")

	for _, command := range []string{"audit list", "audit export", "audit export -o csv"} {
		events := mustRunLine(t, command+" --user erin")
		require.Equal(t, 1, strings.Count(events, "flag/beta"), events)
		require.NotRegexp(t, `flag/other|change\.approve`, events)
		require.Equal(t, 1, strings.Count(mustRunLine(t, command+" --user anna"), "flag/beta"))
	}
	var paged []string
	for before := "0"; ; {
		before = strings.TrimSpace(mustRun(t, strings.Fields("audit list --user erin -o name --limit 1 --before "+before)...))
		if before == "" {
			break
		}
		paged = append(paged, before)
	}
	require.Equal(t, strings.Fields(mustRunLine(t, "audit list --user erin -o name")), paged)
}

func TestAuditExport_ReportsAFilterThatCanSelectNothing(t *testing.T) {
	startDevServer(t)
	mustRunLine(t, "flag create f1")
	mustFail(t, failure.ExitUsage, "the period is empty", strings.Fields("audit export --since 2026-10-01 --until 2026-10-01")...)
	for _, format := range []string{"json", "csv"} {
		export := "audit export -o " + format
		require.Contains(t, mustRunLine(t, export+" --flag F1"), `no event of flag "F1" at all`)
		require.Contains(t, mustRunLine(t, export+" --user nobody"), `no event of user "nobody" at all`)
		notes := mustRunLine(t, export+" --flag f1 --until 2020-01-01 --timezone UTC")
		require.NotContains(t, notes, "at all")
		require.Contains(t, notes, "exported the events before 2020-01-01T00:00:00Z")
	}
}
