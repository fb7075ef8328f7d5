package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// This file runs the table "What one user can do alone" of docs/guides/approvals.md.

// soloCase is one way to perform the action of a row. Its fields hold commands, separated by semicolons, in which singleUser.expand
// replaces the words in capitals. The flag beta is enabled and serves off, live serves on, and dark is disabled.
type soloCase struct {
	setup    string // run by an admin before production is protected
	approved string // run by an admin under the policy; a request that a command opens is approved, and applied unless its title is Open
	action   string // run by the row's user; "alert ACTION" fires a trigger, and "approve-as USER ID" approves as a gateway
}

const (
	startHeldRollout  = "rollout start -f HELD_PLAN --change Start"
	startTimedRollout = "rollout start -f TIMED_PLAN --change Start"
	createExperiment  = "experiment create x --flag beta --split off,on --metric sales"
	promoteRelease    = "flag create beta --default on --enabled -e staging; " +
		"promotion create --from staging --to production --flag beta --execute"
	createConfig  = "flag create limit --kind config --type number --value 1"
	storeTemplate = "template put standard -f TEMPLATE --default"
)

// soloCases has the cases of each row, by the text of its first column without links.
var soloCases = map[string][]soloCase{
	"Any other edit of flags, segments, schedules, routes or templates; unkill; end an experiment": {
		{action: "flag set beta --default on --comment why"},
		{action: "segment set pilot --include ann --comment why"},
		{action: "flag schedule create beta --value on --at 2099-01-01T00:00Z --comment why"},
		{action: "route create shop --flag beta --user X-User --to off=v1,on=v2 --comment why"},
		{action: storeTemplate + " --comment why"},
		{setup: "flag kill live --reason why", action: "flag unkill live --comment why"},
		{setup: "flag disable live", action: "flag undo live --comment why"},
		{setup: createExperiment + "; experiment start x", action: "experiment ship x on"},
		{
			setup:  "flag create next --default on --enabled --prerequisite live=off",
			action: "flag set live --default off --comment why",
		},
	},
	"Start or retry a rollout that metrics check, even with a new config value or `--supersede`; start an experiment": {
		{action: "rollout start -f HELD_PLAN"},
		{setup: createConfig + ";" + storeTemplate, action: "rollout start limit --value 777"},
		{approved: startHeldRollout, action: "rollout start -f TIMED_PLAN --supersede"},
		{approved: startHeldRollout + "; rollout abort ROLLOUT", action: "rollout retry ROLLOUT"},
		{setup: createExperiment, action: "experiment start x"},
	},
	"Start a rollout with `--enable`, without analysis, or with only dry-run metrics": {
		{action: "rollout start dark --enable"},
		{action: "rollout start beta --no-analysis"},
		{action: "rollout start -f DRY_PLAN"},
	},
	"Pause, abort or dismiss a rollout; pause an experiment": {
		{
			setup:    "segment set staff --include ann",
			approved: "rollout start -f PREVIEW_PLAN --change Start; rollout abort ROLLOUT",
			action:   "rollout dismiss ROLLOUT",
		},
		{approved: startHeldRollout, action: "rollout pause ROLLOUT"},
		{approved: startHeldRollout, action: "rollout abort ROLLOUT"},
		{setup: createExperiment + "; experiment start x", action: "experiment pause x"},
	},
	"Resume an approved rollout or experiment, even if an approver paused it": {
		{approved: startTimedRollout + "; rollout pause ROLLOUT --token APPROVER", action: "rollout resume ROLLOUT"},
		{
			setup:    createExperiment,
			approved: "experiment start x --change Start; experiment pause x --token APPROVER",
			action:   "experiment resume x",
		},
	},
	"Cancel a request or a guard; apply an approved request with `--guard off`": {
		{approved: "flag set beta --default on --change Open", action: "change cancel CHANGE"},
		{setup: storeTemplate, approved: "flag set beta --default on --guard 1h --change Release", action: "guard cancel GUARD"},
		{setup: storeTemplate, approved: "flag set beta --default on --guard 1h --change Open", action: "change apply CHANGE --guard off"},
	},
	"Edit or postpone another user's request; an edit clears its approvals": {
		{approved: "flag set beta --default on --change Open", action: "flag set beta --name Beta --edit-change CHANGE"},
		{approved: "flag set beta --default on --change Open", action: "change schedule CHANGE --at 2099-01-01T00:00Z"},
	},
	"Replace or delete an outcome metric that is not in use; archive an experiment that has ended": {
		{action: "metric put sales --event visit"},
		{action: "metric delete sales"},
		{setup: createExperiment + "; experiment start x; experiment ship x on", action: "experiment archive x"},
	},
	"Reject another user's request": {
		{setup: "env policy --approvals 1; flag set beta --default on --change Open", action: "change reject CHANGE --comment why"},
	},
	"Promote an approved rollout at `hold: {}`": {{approved: startHeldRollout, action: "rollout promote ROLLOUT"}},
	"Promote at any other step, `promote --full`, `skip`": {
		{approved: startTimedRollout, action: "rollout promote ROLLOUT"},
		{approved: startHeldRollout, action: "rollout promote ROLLOUT --full --reason why"},
		{approved: startHeldRollout, action: "rollout skip ROLLOUT --reason why"},
	},
	"`abort --to`, with a reason": {{approved: startHeldRollout, action: "rollout abort ROLLOUT --to 5 --comment why"}},
	"Kill, also with `--update` or `--all-rollouts`; freeze; unfreeze": {
		{action: "flag kill live --reason why"},
		{setup: "flag kill live --reason why; flag set live --off on", action: "flag kill live --update --reason why"},
		{approved: startHeldRollout, action: "flag kill --all-rollouts --reason why"},
		{action: "env freeze --reason why; env unfreeze"},
	},
	"Make an emergency change": {
		{action: "flag disable live --comment why"},
		{action: "flag set live --split on=10%,off=90% --comment why"},
		{setup: createConfig + "; flag set limit --value 2", action: "flag undo limit --comment why"},
		{
			setup: "flag create pool --type number --variant stable=1 --variant canary=2 --variant none=0 --off none " +
				"--split canary=50%,stable=50% --enabled",
			action: "flag set pool --default canary --comment why",
		},
	},
	"Revert a promotion, even over later edits with `--force`": {
		{setup: promoteRelease, action: "promotion rollback PROMOTION"},
		{setup: promoteRelease, approved: "flag set beta --name Beta --change Edit", action: "promotion rollback PROMOTION --force"},
	},
	"Revert a promotion so that users leave an off variant": {{
		setup:  "flag create live --default on -e staging; promotion create --from staging --to production --flag live --execute",
		action: "promotion rollback PROMOTION --yes",
	}},
	"Kill, abort, or make an emergency change": {
		{action: "flag kill live --reason why"},
		{approved: startHeldRollout, action: "rollout abort ROLLOUT --reason why"},
		{action: "flag disable live --comment why"},
	},
	"Kill, pause or abort on an alert": {
		{action: "alert kill"},
		{approved: startHeldRollout, action: "alert pause"},
		{approved: startHeldRollout, action: "alert abort"},
	},
	"Give all approvals on behalf of other users": {{
		setup:  "env policy --approvals 1; flag set beta --default on --change Open",
		action: "approve-as dan CHANGE; approve-as eve CHANGE; change apply CHANGE",
	}},
	"Change settings, such as the policy, the error budget or the order of environments": {
		{action: "env policy --protected=false --team-approval=false; flag set beta --default on"},
		{action: "env budget -f BUDGET"},
		{action: "env order staging dev production"},
	},
	"Create approvers' tokens and approve with them; revoke tokens": {
		{action: "flag set beta --default on --change Mine; change approve CHANGE --token NEW_APPROVER_1; " +
			"change approve CHANGE --token NEW_APPROVER_2; change apply CHANGE"},
		{action: "member offboard bob --reason why"},
	},
	"Restore a backup": {{setup: "cluster backup BACKUP", action: "cluster restore BACKUP --yes"}},
}

// soloRow is a row of the table. The results are Yes, No or Review.
type soloRow struct{ action, user, byDefault, direct string }

// readSoloTable returns the rows of the table.
func readSoloTable(t *testing.T) (rows []soloRow) {
	page, err := os.ReadFile("../../../../docs/guides/approvals.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## What one user can do alone\n")
	section, _, _ = strings.Cut(section, "\n## ")
	section = regexp.MustCompile(`\[([^]]+)\]\([^)]+\)`).ReplaceAllString(section, "$1")
	for line := range strings.Lines(section) {
		if strings.HasPrefix(line, "| ") && !strings.HasPrefix(line, "| Action |") {
			cells := strings.Split(strings.Trim(line, "| \n"), " | ")
			require.Len(t, cells, 4, line)
			rows = append(rows, soloRow{cells[0], strings.Trim(cells[1], "`"), cells[2], cells[3]})
		}
	}
	require.NotEmpty(t, rows)
	return rows
}

func TestSingleUserTable_HasCasesForEveryRow(t *testing.T) {
	rows := readSoloTable(t)
	for _, row := range rows {
		require.NotEmpty(t, soloCases[row.action], "the row %q has no case", row.action)
	}
	require.Len(t, soloCases, len(rows), "a case has no row")
}

func TestSingleUserTable_MatchesServer_Long(t *testing.T) {
	for _, row := range readSoloTable(t) {
		for _, c := range soloCases[row.action] {
			for name, policy := range map[string]struct{ command, want string }{
				"default": {"env policy --defaults", row.byDefault}, "direct": {"env policy --defaults --rollouts direct", row.direct},
			} {
				t.Run(name+"/"+row.user+"/"+c.action, func(t *testing.T) {
					t.Parallel()
					u := startSingleUser(t, c, policy.command)
					require.Equal(t, policy.want, u.attempt(row.user, c.action), row.action)
				})
			}
		}
	}
}

// singleUser is a server on which one case runs.
type singleUser struct {
	t     *testing.T
	url   string
	words map[string]string // the files and tokens of expand
}

func startSingleUser(t *testing.T, c soloCase, policy string) *singleUser {
	prometheus := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[%d,"0"]}]}}`, time.Now().Unix())
	}))
	t.Cleanup(prometheus.Close)
	u := &singleUser{t: t, url: startDevServer(t)}
	const metrics = "background: {metrics: [{name: buys, interval: 30s, outcomes: {metric: sales}}]}"
	const lastSteps = "{setWeight: 50}, {hold: 1h}]\nanalysis: {" + metrics + "}\n"
	query := `prometheus: {address: "` + prometheus.URL + `", query: errors}`
	u.words = map[string]string{
		"HELD_PLAN":  writeBetaPlanFile(t, "steps: [{setWeight: 10}, {hold: {}}, "+lastSteps),
		"TIMED_PLAN": writeBetaPlanFile(t, "steps: [{setWeight: 20}, {hold: 1h}, "+lastSteps),
		"PREVIEW_PLAN": writeBetaPlanFile(t, "strategy: blueGreen\nblueGreen: {preview: {segments: [staff]}, previewOnAbort: keep}\n"+
			"analysis: none\n"),
		"DRY_PLAN": writeBetaPlanFile(t, "steps: [{setWeight: 99}, {hold: 1h}]\nanalysis: {dryRun: ['.*'], "+metrics+"}\n"),
		"TEMPLATE": writeTempFile(t, "template.yaml", "steps: [{setWeight: 10}, {hold: 1h}]\nanalysis: {background: {metrics: [{"+
			"name: errors, scope: global, interval: 10m, failureCondition: 'result[0] > 1', "+query+"}]}}\n"),
		"BUDGET": writeTempFile(t, "budget.yaml", "{objective: 0.99, period: 30d, interval: 1m, address: '"+prometheus.URL+
			"', bad: 'bad[{{window}}]', total: 'all[{{window}}]'}"),
		"BACKUP":   filepath.Join(t.TempDir(), "backup"),
		"APPROVER": createToken(t, "bob", "approver"),
	}
	hoisttest.Setenv(t, "HOIST_ENV", "production")
	for _, args := range commandsOf("env policy --protected=false --approvals 0; flag create beta --default off --enabled; " +
		"flag create live --default on --enabled; flag create dark --default off; metric put sales --event purchase;" +
		c.setup + ";" + policy) {
		mustRun(t, u.expand(args)...)
	}
	second := createToken(t, "cy", "approver")
	for _, args := range commandsOf(c.approved) {
		if opened := regexp.MustCompile(`change request (\S+) opened`).FindStringSubmatch(mustRun(t, u.expand(args)...)); opened != nil {
			mustRun(t, "change", "approve", opened[1], "--token", u.words["APPROVER"])
			mustRun(t, "change", "approve", opened[1], "--token", second)
			if args[len(args)-1] != "Open" {
				mustRun(t, "change", "apply", opened[1])
			}
			if args[0] == "rollout" {
				u.awaitSecondStep()
			}
		}
	}
	return u
}

// awaitSecondStep waits until the leader has moved the newest rollout past the step that sets its first users.
func (u *singleUser) awaitSecondStep() {
	hoisttest.WaitFor(u.t, "the second step", func() bool {
		var got struct{ Step int }
		require.NoError(u.t, json.Unmarshal([]byte(mustRun(u.t, u.expand([]string{"rollout", "get", "ROLLOUT", "-o", "json"})...)), &got))
		return got.Step > 0
	})
}

func commandsOf(list string) (commands [][]string) {
	for command := range strings.SplitSeq(list, ";") {
		if args := strings.Fields(command); len(args) > 0 {
			commands = append(commands, args)
		}
	}
	return commands
}

// expand replaces the words in capitals with files, tokens, or the ID of the newest object of that kind.
func (u *singleUser) expand(args []string) (expanded []string) {
	for _, word := range args {
		switch {
		case word == "ROLLOUT", word == "CHANGE", word == "PROMOTION", word == "GUARD":
			word = strings.Fields(mustRun(u.t, strings.ToLower(word), "list", "-o", "name"))[0]
		case strings.HasPrefix(word, "NEW_APPROVER"):
			word = createToken(u.t, strings.ToLower(word), "approver")
		case u.words[word] != "":
			word = u.words[word]
		}
		expanded = append(expanded, word)
	}
	return expanded
}

// attempt performs an action with a new token, and returns the result as the table names it.
func (u *singleUser) attempt(user, action string) string {
	t, admin := u.t, hoisttest.Getenv(u.t, "HOIST_TOKEN")
	grant := []string{"--role", user, "--owner", "solo"}
	switch user {
	case "trigger":
		grant = []string{"--kind", user, "--action", strings.TrimPrefix(action, "alert "), "--flag", "beta", "--name", "alert"}
	case "break-glass":
		grant = []string{"--kind", user, "--owner", "solo"}
	case "--act-as":
		grant = []string{"--role", "approver", "--owner", "solo", user}
	case "--everywhere":
		grant = []string{"--role", "admin", "--owner", "solo", user}
	}
	token := strings.TrimSpace(mustRun(t, append([]string{"token", "create"}, grant...)...))
	definitions := func() string { return mustRun(t, "export") }
	newestEvent := func() string { return mustRun(t, "audit", "list", "--limit", "1", "-o", "json") }
	definedBefore, eventBefore := definitions(), newestEvent()

	useToken(t, token)
	got := u.perform(token, action)
	useToken(t, admin)
	if got.Code != 0 {
		require.Contains(t, []int{failure.ExitConflict, failure.ExitPaused}, got.Code, got.Stderr)
		require.Regexp(t, `--change TITLE|hoist change approve`, got.Stderr, "the error names the way out")
		require.Equal(t, definedBefore, definitions())
		return "No"
	}
	require.NotEqual(t, eventBefore, newestEvent(), "the action changed nothing")
	if !strings.Contains(mustRun(t, "change", "list", "--open"), "emergency: ") {
		return "Yes"
	}
	require.Contains(t, got.Stderr, "opened review")
	return "Review"
}

// perform returns the result of the last command of an action, or of the first that fails.
func (u *singleUser) perform(token, action string) (got hoisttest.Result) {
	for _, args := range commandsOf(action) {
		switch args = u.expand(args); args[0] {
		case "alert":
			u.mustPost("/api/v1/trigger", token, "", "{}")
		case "approve-as":
			u.mustPost("/hoist.v1.ChangeService/Move", token, args[1], `{"move":"approve","id":"`+args[2]+`"}`)
		default:
			if got = runHoist(u.t, args...); got.Code != 0 {
				return got
			}
		}
	}
	return got
}

// mustPost sends a request that the CLI cannot send. user is the user for whom a gateway acts, or "".
func (u *singleUser) mustPost(path, token, user, body string) {
	request, err := http.NewRequestWithContext(u.t.Context(), http.MethodPost, u.url+path, strings.NewReader(body))
	require.NoError(u.t, err)
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", "application/json")
	if user != "" {
		request.Header.Set("X-User-ID", user)
	}
	response, err := http.DefaultClient.Do(request)
	require.NoError(u.t, err)
	require.NoError(u.t, response.Body.Close())
	require.Equal(u.t, http.StatusOK, response.StatusCode)
}

func TestProtectedError_NamesTheObject(t *testing.T) {
	t.Parallel()
	u := startSingleUser(t, soloCase{setup: createExperiment + "; experiment start x"}, "env policy --defaults")
	for command, subject := range map[string]string{
		"flag enable dark":     "its flags and segments change",
		storeTemplate:          "its templates change",
		"experiment ship x on": "its experiments end",
		"flag schedule create dark --enable --at 2099-01-01T00:00Z":     "its schedules change",
		"route create shop --flag live --user X-User --to off=v1,on=v2": "its routes change",
	} {
		got := mustFail(t, failure.ExitConflict, "production is protected: "+subject+" through", u.expand(strings.Fields(command))...)
		require.Equal(t, command == "flag enable dark", strings.Contains(got.Stderr, "open a promotion"), got.Stderr)
	}
}

func TestSingleUser_RejectionsNameTheExposedFlag(t *testing.T) {
	t.Parallel()
	u := startSingleUser(t, soloCase{
		setup: promoteRelease + "; flag create next --default on --enabled --prerequisite beta=off",
	}, "env policy --defaults")
	useToken(t, createToken(t, "otto", "operator"))
	got := mustFail(t, failure.ExitConflict, "the dependent flag next", "flag", "set", "beta", "--default", "off", "--comment", "errors")
	require.Contains(t, got.Stderr, "hoist flag kill beta or hoist flag disable beta --comment REASON")
	got = mustFail(t, failure.ExitPaused, "hoist change approve", u.expand([]string{"promotion", "rollback", "PROMOTION"})...)
	require.Contains(t, got.Stderr, "this rollback can move users of next away from its off variant")
	mustRun(t, "flag", "disable", "beta", "--comment", "errors")
	mustRun(t, "flag", "kill", "beta", "--reason", "errors")
	require.Contains(t, mustRun(t, "eval", "next", "--user", "ann"), "false")
}
