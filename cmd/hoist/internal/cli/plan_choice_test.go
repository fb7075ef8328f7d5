package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// planLaunch creates the flag "next", which serves on to staff and to half of the users in Germany, and plans its launch for 2090.
func planLaunch(t *testing.T) {
	t.Helper()
	outputOf(t, "flag create next --default off --enabled")
	mustRun(t, "flag", "set", "next", "-f", nextWithRules(t, blockedRule+staffRule+betaRule))
	outputOf(t, "flag set next --default on --change Launch --start-at 2090-11-10T00:00Z")
}

const (
	blockedRule = `{id: blocked, if: [{attribute: country, operator: in, values: [KP]}], then: "off"},`
	staffRule   = `{id: staff, if: [{attribute: plan, operator: in, values: [staff, intern]}], then: "on"},`
	betaRule    = `{id: beta, if: [{attribute: country, operator: in, values: [DE]}], then: {split: {"on": 50%, "off": 50%}}},`
)

func nextWithRules(t *testing.T, rules string) (path string) {
	t.Helper()
	return writeTempFile(t, "next.yaml", `{key: next, type: boolean, enabled: true, default: "off", rules: [`+rules+`]}`)
}

// willLaunch reports whether the forecast gives the flag "next" to an ordinary user after its launch.
func willLaunch(t *testing.T) bool {
	t.Helper()
	return strings.Contains(outputOf(t, "eval next --user ann --at 2090-11-11"), "true")
}

func protectDev(t *testing.T) (asApprover string) {
	t.Helper()
	outputOf(t, "env policy --protected --approvals 1")
	return " --token " + hoisttest.CreateToken(t, "bob", "approver")
}

// openedRequest runs a command with --change, and returns the ID of its request.
func openedRequest(t *testing.T, command string) string {
	t.Helper()
	return openRequest(t, strings.Fields(command)...)
}

func TestKeepPlans_AScriptMustChoose(t *testing.T) {
	t.Parallel()
	for options, launches := range map[string]bool{
		"--keep-plans": true, "--keep-plans --comment tidy": true, "--yes": false, "--keep-plans=false": false, "--comment INC-7": false,
	} {
		t.Run(options, func(t *testing.T) {
			t.Parallel()
			startDevServer(t)
			planLaunch(t)
			got := mustFail(t, failure.ExitConflict, `holds request "Launch"`, "flag", "rule", "remove", "next", "staff")
			require.Contains(t, got.Stderr, "--keep-plans")
			require.Contains(t, outputOf(t, "eval next --user ann -c plan=staff"), "true")

			outputOf(t, "flag rule remove next staff "+options)
			require.Contains(t, outputOf(t, "eval next --user ann -c plan=staff"), "false")
			require.Equal(t, launches, willLaunch(t))
		})
	}
}

func TestKeepPlans_AffectsOnlyRemovedOrNarrowedRules(t *testing.T) {
	t.Parallel()
	cutRule := strings.NewReplacer(`"on": 50`, `"on": 5`, `"off": 50`, `"off": 95`).Replace(betaRule)
	for name, c := range map[string]struct {
		rules    string
		launches bool
	}{
		"narrower rule":    {blockedRule + strings.Replace(staffRule, ", intern", "", 1) + betaRule, true},
		"two removed":      {blockedRule, true},
		"removal and cut":  {blockedRule + cutRule, false},
		"renamed and cut":  {blockedRule + staffRule + strings.Replace(cutRule, "beta", "pilot", 1), false},
		"wider block":      {strings.Replace(blockedRule, "KP", "KP, DE", 1) + staffRule + betaRule, false},
		"disabled rule":    {blockedRule + strings.Replace(staffRule, "id: staff", "id: staff, disabled: true", 1) + betaRule, false},
		"rule serving off": {blockedRule + strings.Replace(staffRule, `"on"`, `"off"`, 1) + betaRule, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			startDevServer(t)
			planLaunch(t)
			edit := []string{"flag", "set", "next", "-f", nextWithRules(t, c.rules)}
			question := runHoist(t, append(edit, "--dry-run")...).Stderr
			require.Equal(t, c.launches, strings.Contains(question, "--keep-plans"), question)
			mustRun(t, append(edit, "--keep-plans")...)
			require.Equal(t, c.launches, willLaunch(t))
		})
	}
}

func TestKeepPlans_AnApplyHoldsByDefault(t *testing.T) {
	t.Parallel()
	for options, launches := range map[string]bool{"": false, "--keep-plans": true} {
		t.Run(options, func(t *testing.T) {
			t.Parallel()
			startDevServer(t)
			files := func(rules string) string {
				return writeTempFile(
					t,
					"flags.yaml",
					`flags: [{key: next, type: boolean, enabled: true, default: "off", rules: [`+rules+`]}]`,
				)
			}
			outputOfLines(t, "apply "+files(staffRule), "flag set next --default on --start-at 2090-11-10T00:00Z")
			outputOf(t, "apply "+files("")+" "+options)
			require.Equal(t, launches, willLaunch(t))
		})
	}
}

func TestKeepPlans_IsChosenByTheAuthorOrAnApprover(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		author, approver, review string
		launches                 bool
	}{
		"neither":  {review: `holds request "Launch"`},
		"author":   {author: " --keep-plans", review: `keeps request "Launch" running`, launches: true},
		"approver": {approver: " --keep-plans", review: `holds request "Launch"`, launches: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			startDevServer(t)
			asApprover := protectDev(t)
			create := openedRequest(t, "flag set next -f "+nextWithRules(t, staffRule))
			outputOfLines(t, "change approve "+create+asApprover, "change apply "+create)
			outputOf(t, "flag set next --default on --change Launch --start-at 2090-11-10T00:00Z")
			outputOf(t, "change approve "+mustRun(t, "change", "list", "--open", "-o", "name")+asApprover)

			tidy := openedRequest(t, "flag rule remove next staff --auto-apply"+c.author)
			require.Contains(t, outputOf(t, "change get "+tidy), c.review)
			require.Contains(t, outputOf(t, "change approve "+tidy+asApprover+c.approver), "approved and applied")
			require.Equal(t, c.launches, willLaunch(t))
		})
	}
}

func TestKeepPlans_IsStoredInAPromotion(t *testing.T) {
	t.Parallel()
	for options, launches := range map[string]bool{"": false, "--keep-plans": true} {
		t.Run(options, func(t *testing.T) {
			t.Parallel()
			startDevServer(t)
			const promote = "promotion create --from dev --to staging --flag next --execute "
			outputOfLines(t, "env policy -e staging --approvals 0", "flag set next -f "+nextWithRules(t, staffRule), promote,
				"flag set next --default on --start-at 2090-11-10T00:00Z -e staging", "flag rule remove next staff", promote+options)
			require.Equal(t, launches, strings.Contains(outputOf(t, "eval next --user ann --at 2090-11-11 -e staging"), "true"))
		})
	}
}

func TestKeepPlans_DoesNotApplyToAnEmergencyChange(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "flag set next -f "+nextWithRules(t, staffRule), "rollout start next --no-analysis --hold 24h")
	protectDev(t)
	outputOf(t, "flag rule remove next staff --comment INC-7 --keep-plans")
	require.Contains(t, outputOf(t, "flag schedule list --status held"), "rollout of on")
}

func TestUnkillResume_TakesOneRequestAndOneApproval(t *testing.T) {
	t.Parallel()
	for stop, end := range map[string]string{"kill": "unkill", "disable": "enable"} {
		t.Run(stop, func(t *testing.T) {
			t.Parallel()
			startDevServer(t)
			planLaunch(t)
			outputOfLines(t, "flag create other --default off --enabled", "flag schedule create other --value on --at 2090-11-10T00:00Z",
				"flag set other --prerequisite next=on", "flag "+stop+" next", "env policy --protected --approvals 1")
			require.False(t, willLaunch(t))

			opened := outputOf(t, "flag "+end+" next --resume --change Over --auto-apply")
			require.Regexp(t, `this resumes .*request "Launch"`, opened)
			require.Contains(t, opened, "November 2090")
			outputOf(t, "change approve "+strings.Fields(opened)[2]+" --token "+hoisttest.CreateToken(t, "bob", "approver"))
			require.Contains(t, outputOf(t, "eval next --user ann -c plan=staff"), "true")
			require.NotContains(t, outputOf(t, "flag schedule list"), "held")
			require.Contains(t, outputOf(t, "audit list"), "flag."+end)
		})
	}
}

func TestUnkillResume_LeavesThePlansOfOtherStops(t *testing.T) {
	t.Parallel()
	const kill, cut = "flag kill next", "flag set next --split on=5%"
	plans := map[string]string{
		"request":  "flag set next --default on --start-at 2090-11-10T00:00Z",
		"schedule": "flag schedule create next --value on --at 2090-11-10T00:00Z",
	}
	for name, stops := range map[string][]string{
		"no other stop":         {kill},
		"an earlier cut":        {cut, kill},
		"a later cut":           {kill, cut},
		"a later disable":       {kill, "flag disable next"},
		"an earlier incident":   {kill, "flag unkill next", kill},
		"a killed prerequisite": {kill, "flag kill base"},
	} {
		for kind, plan := range plans {
			t.Run(name+" of a "+kind, func(t *testing.T) {
				t.Parallel()
				startDevServer(t)
				outputOfLines(
					t,
					"flag create base --default on --enabled",
					"flag create next --split on=25% --enabled --prerequisite base=on",
					plan,
				)
				outputOfLines(t, stops...)
				printed := outputOf(t, "flag unkill next --resume")
				require.Equal(t, len(stops) == 1, willLaunch(t), printed)
				require.Equal(t, len(stops) > 1, strings.Contains(outputOf(t, "flag schedule list"), "held"), printed)
			})
		}
	}
}

func TestEnableResume_ContinuesARollout(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "flag create cart --default off --enabled", "rollout start cart --no-analysis --hold 24h", "flag disable cart")
	require.Contains(t, outputOf(t, "flag schedule list --status held"), "rollout of on")
	outputOf(t, "flag enable cart --resume")
	waitForOutput(t, `(?m)^cart-.*holding`, "rollout", "list") // the controller begins the step after the write
}

func TestResume_OpensOneRequestForSeveralPlans(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "flag create next --default off --enabled")
	first := openedRequest(t, "flag set next --split on=25% --start-at 2090-11-09T00:00Z")
	second := openedRequest(t, "flag set next --default on --start-at 2090-11-10T00:00Z")
	outputOfLines(t, "flag kill next", "flag unkill next")

	outputOf(t, "change apply "+openedRequest(t, "flag schedule resume "+first+" "+second))
	require.ElementsMatch(t, []string{first, second}, strings.Fields(mustRun(t, "change", "list", "--open", "-o", "name")))
	require.True(t, willLaunch(t))
}

func TestChangeResume_FindsTheEnvironment(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOf(t, "flag create next --default off --enabled -e staging")
	id := scheduleWrite(t, "flag set next --default on -e staging")
	outputOfLines(t, "flag kill next -e staging", "flag unkill next -e staging", "change resume "+id)
	require.Contains(t, outputOf(t, "eval next --user ann --at 2090-11-11 -e staging"), "true")
}

func TestChangeApprove_EndsWithWhetherTheRequestIsInEffect(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	outputOfLines(t, "flag create a --default off --enabled", "flag create b --default off --enabled", "flag create c --enabled")
	asApprover := protectDev(t)
	lastLine := func(id string) string {
		lines := strings.Split(strings.TrimSpace(mustRun(t, strings.Fields("change approve "+id+asApprover)...)), "\n")
		return lines[len(lines)-1]
	}
	plain := openedRequest(t, "flag set a --description plain")
	require.Equal(t, "it is not in effect; to apply it: hoist change apply "+plain, strings.Split(lastLine(plain), " --")[0])
	require.Contains(t, lastLine(openedRequest(t, "flag set a --name automatic --auto-apply")), "approved and applied")
	require.Contains(t, lastLine(openedRequest(t, "flag disable a --start-at 2090-11-10T00:00Z")), "it is scheduled for 2090-11-")

	held := openedRequest(t, "flag set b --default on")
	outputOfLines(t, "flag kill b", "flag kill c")
	require.Contains(t, lastLine(held), "it is not in effect: it is held, because flag b was killed")

	unkill := openedRequest(t, "flag unkill c --token "+hoisttest.CreateToken(t, "eve", "editor"))
	require.Equal(t, "it is not in effect: an operator must approve or apply the unkill", lastLine(unkill))
	require.Contains(t, outputOf(t, "change list --open"), "PENDING(needs-operator)")

	outputOf(t, "env policy --approvals 2")
	require.Equal(t, "it is not in effect: it waits for 1 more approval", lastLine(openedRequest(t, "flag set b --description two")))
}

func TestKeepPlans_TellsRequestsWithOneTitleApart(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	planLaunch(t)
	outputOf(t, "flag set next --split on=10% --comment Ramp --start-at 2090-11-01T00:00Z")
	outputOf(t, "flag set next --split on=20% --comment Ramp --start-at 2090-11-02T00:00Z")
	mustFail(t, failure.ExitConflict,
		`holds request "Ramp" at 2090-11-01T00:00:00Z, request "Ramp" at 2090-11-02T00:00:00Z and request "Launch";`,
		"flag", "rule", "remove", "next", "staff")
	require.Regexp(t, `CREATED +START\n.* Ramp .* 2090-11-0.*\n.* Ramp .* 2090-1`, mustRun(t, "change", "list", "-o", "wide"))
	require.NotContains(t, mustRun(t, "change", "list"), "START", "a pipe has fixed columns")
}
