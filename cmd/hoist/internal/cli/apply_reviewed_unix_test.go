//go:build unix

package cli

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/testsupport/issuertest"
)

const pipelineFiles = `flags:
  - {key: limit, kind: config, type: number, value: 5}
  - {key: pay, owner: pay, type: boolean, enabled: true, default: {split: {"on": 20%, "off": 80%}}}
  - {key: search, owner: search, type: boolean, enabled: true, default: "on"}
  - {key: polls, type: boolean, enabled: true, default: "off"}
`

// pipeline applies one file to protected production with the ID token of GitHub Actions. All other commands have the bootstrap token.
type pipeline struct {
	flagFile
	issuer *issuertest.Issuer
	login  string
	runs   int
}

// startPipeline starts a server with one binding, and applies pipelineFiles. The settings are further lines of workloads_file.
func startPipeline(t *testing.T, bindingSetting, issuerSetting string) *pipeline {
	p := &pipeline{flagFile: flagFile{t, writeTempFile(t, "flags.yaml", pipelineFiles)}, issuer: issuertest.Start(t), login: "ann"}
	startWorkloadServer(t, fmt.Sprintf(`issuers:
  - platform: github
    issuer: %s
    audience: %s
    %s
    bindings:
      - name: deploy
        claims: {repository_id: "74", ref: refs/heads/main, ref_type: branch, ref_protected: "true", event_name: push}
        role: editor
        environments: [production]
        %s
`, p.issuer.URL, issuertest.Audience, issuerSetting, bindingSetting))
	hoisttest.WaitFor(t, "the binding", func() bool { return strings.Contains(mustRun(t, "token", "list"), "workload:") })
	hoisttest.Setenv(t, "HOIST_ENV", "production")
	mustRunLine(t, "env policy --protected=false")
	mustRun(t, "apply", p.path, "--keep-drift")
	mustRunLine(t, "env policy --protected")
	return p
}

func (p *pipeline) run(args ...string) hoisttest.Result {
	p.runs++
	defer useToken(p.t, hoisttest.Getenv(p.t, "HOIST_TOKEN"))
	useToken(p.t, "")
	hoisttest.Setenv(p.t, "HOIST_ID_TOKEN", p.issuer.Token(issuertest.GitHub(),
		issuertest.Claims{"ref_type": "branch", "ref_protected": "true", "actor": p.login, "run_id": strconv.Itoa(p.runs)}))
	return runHoist(p.t, args...)
}

// merge edits the file, and applies it as the examples do.
func (p *pipeline) merge(before, after string) hoisttest.Result {
	p.replace(before, after)
	return p.run("apply", p.path, "--prune", "--keep-drift", "--change", "Flag files", "--auto-apply", "--supersede")
}

func (p *pipeline) requireDirect(before, after string) string {
	p.t.Helper()
	got := p.merge(before, after)
	require.Zero(p.t, got.Code, got.Stderr)
	require.Contains(p.t, got.Stdout, "in production at revision", got.Stderr)
	return got.Stderr
}

// requireRequest returns the ID of the request that a merge opens.
func (p *pipeline) requireRequest(before, after string) string {
	p.t.Helper()
	got := p.merge(before, after)
	require.Zero(p.t, got.Code, got.Stderr)
	require.Regexp(p.t, changeIDPattern, got.Stdout)
	return changeIDPattern.FindStringSubmatch(got.Stdout)[1]
}

func (p *pipeline) requireRejected(words string, args ...string) {
	p.t.Helper()
	got := p.run(args...)
	require.NotZero(p.t, got.Code, args)
	require.Contains(p.t, got.Stderr, words, args)
}

const (
	pollsOff, pollsOn   = `polls, type: boolean, enabled: true, default: "off"`, `polls, type: boolean, enabled: true, default: "on"`
	searchOn, searchOff = "search, type: boolean, enabled: true", "search, type: boolean, enabled: false"
)

func TestReviewedBinding_SkipsApprovalOnlyForFiles(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "reviewed: true", "")
	require.Contains(t, mustRun(t, "token", "list"), "editor, reviewed")
	p.requireDirect(pollsOff, pollsOn)
	require.Equal(t, "true", servedTo(t, "ann", "polls"))

	p.replace("value: 5", "value: 6")
	mustFail(t, failure.ExitConflict, "is protected", "apply", p.path, "--keep-drift")
	p.requireRejected("is protected", "flag", "set", "limit", "--value", "6")
	p.requireRejected("role editor", "env", "policy", "--protected=false")
	p.requireRejected("role editor", "token", "create", "--kind", "server")
	require.Contains(t, p.run("apply", p.path, "--keep-drift", "--change", "Later").Stdout, "opened", "this request is meant to wait")
	requireLimit(t, "5")
	require.Zero(t, p.run("apply", p.path, "--keep-drift").Code)
	requireLimit(t, "6")
}

func TestReviewedBinding_KeepsKillsAndDrift(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "reviewed: true", "")
	mustRunLine(t, "flag kill polls --reason incident")
	p.requireDirect(pollsOff, pollsOn)
	p.requireRejected("role editor", "flag", "unkill", "polls")
	require.Equal(t, "false", servedTo(t, "ann", "polls"))

	mustRunLine(t, "flag disable search --comment incident")
	for _, option := range []string{"--force", "--keep-drift=false", "--yes"} {
		p.requireRejected("cannot overwrite drift", "apply", p.path, option)
	}
	p.requireDirect("value: 5", "value: 6")
	require.Equal(t, "false", servedTo(t, "ann", "search"))

	mustRunLine(t, "flag set pay --split on=1% --comment incident")
	require.Equal(t, failure.ExitConflict, p.merge(`20%, "off": 80%`, `30%, "off": 70%`).Code)
}

func TestReviewedBinding_ObeysMaxStep(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "reviewed: true", "")
	mustRunLine(t, "env policy --max-step 25")
	p.requireDirect(`20%, "off": 80%`, `45%, "off": 55%`)
	require.Contains(t, p.merge(`45%, "off": 55%`, `71%, "off": 29%`).Stderr, "the policy of production rejects it")
	require.Empty(t, listOpenRequests(t))
}

func TestReviewedBinding_OpensRequestDuringFreeze(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "reviewed: true", "")
	mustRunLine(t, "env freeze --flag polls --reason legal")
	p.requireDirect("value: 5", "value: 6")
	p.requireRequest(pollsOff, pollsOn)
	p.requireRejected("a freeze applies", "apply", p.path, "--keep-drift")
	require.Equal(t, "false", servedTo(t, "ann", "polls"))

	mustRunLine(t, "env freeze --reason incident")
	p.replace(pollsOn, pollsOff)
	require.Contains(t, p.requireDirect(searchOn, searchOff), "cancelled: superseded by the apply")
	require.Equal(t, "false", servedTo(t, "ann", "search"))
	require.Empty(t, listOpenRequests(t))

	mustRunLine(t, "env policy --protected=false")
	p.requireRequest("value: 6", "value: 7")
}

// servesPay reports whether any of some users gets the flag pay, of whom it initially reaches several.
func servesPay(t *testing.T) bool {
	return slices.ContainsFunc(
		strings.Split("abcdefghijklmnopqrst", ""),
		func(user string) bool { return servedTo(t, user, "pay") == "true" },
	)
}

func TestReviewedBinding_StopsAtOnceWhileItsRequestIsOpen(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "reviewed: true", "")
	require.True(t, servesPay(t))
	mustRunLine(t, "env freeze --reason release")
	p.replace(`20%, "off": 80%`, `50%, "off": 50%`)
	p.requireRequest(pollsOff, pollsOn)

	got := p.merge(searchOn, searchOff)
	require.Zero(t, got.Code, got.Stderr)
	require.Contains(t, got.Stderr, "the reduction of flag search needs no approval, and is in effect already")
	require.Equal(t, "false", servedTo(t, "ann", "search"))

	p.requireRequest("pay, type: boolean, enabled: true", "pay, type: boolean, enabled: false")
	require.False(t, servesPay(t))
	require.NotContains(t, mustRun(t, "flag", "get", "pay"), "50", "its raise still waits")
	require.Equal(t, "false", servedTo(t, "ann", "polls"))
	require.Len(t, listOpenRequests(t), 1)

	mustRunLine(t, "env unfreeze")
	mustRunLine(t, "change cancel "+listOpenRequests(t)[0])
	p.requireDirect("value: 5", "value: 6")
	require.Equal(t, "true", servedTo(t, "ann", "polls"))
	require.False(t, servesPay(t))
}

func TestReviewedBinding_NamesThePlansThatItsStopHolds(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "reviewed: true", "")
	mustRunLine(t, "env policy --protected=false")
	mustRunLine(t, "flag schedule create pay --percentage 90 --at 2099-01-01T09:00Z")
	mustRunLine(t, "env freeze --reason release")
	p.requireRequest(pollsOff, pollsOn)
	got := p.merge("pay, type: boolean, enabled: true", "pay, type: boolean, enabled: false")
	require.Regexp(t, `schedule s\d+ of flag pay is held`, got.Stderr)
	require.False(t, servesPay(t))
}

func TestReviewedBinding_ConditionalApplyWritesNoStopAlone(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "reviewed: true", "")
	mustRunLine(t, "env freeze --reason release")
	p.requireRequest(pollsOff, pollsOn)
	p.replace(searchOn, searchOff)
	p.requireRejected("hoist flag kill search -e production",
		"apply", p.path, "--keep-drift", "--change", "Flag files", "--auto-apply", "--if-revision", "1")
	require.Equal(t, "true", servedTo(t, "ann", "search"))
}

func TestReviewedBinding_CutsARolloutDuringAFreeze(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "reviewed: true", "")
	mustRunLine(t, "env policy --protected=false")
	mustRunLine(t, "rollout start pay --steps 75,100 --hold 1h --no-analysis")
	mustRunLine(t, "env freeze --reason release")
	got := p.merge(`{split: {"on": 20%, "off": 80%}}`, `"off"`)
	require.Zero(t, got.Code, got.Stderr)
	require.False(t, servesPay(t))
	require.Empty(t, listOpenRequests(t))
}

func TestReviewedBinding_FailsIfAStopWaitsWithARelease(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "reviewed: true", "")
	mustRunLine(t, "env freeze --reason release")
	p.replace(pollsOff, pollsOn)
	for _, got := range []hoisttest.Result{p.merge(searchOn, searchOff), p.merge("value: 5", "value: 6")} {
		require.Equal(t, failure.ExitConflict, got.Code, got.Stderr)
		require.Regexp(t, `(?s)because a freeze applies\n.*hoist flag kill search -e production`, got.Stderr)
	}
	p.requireRejected("hoist flag kill search -e production", "apply", p.path, "--keep-drift")
	require.Equal(t, "true", servedTo(t, "ann", "search"), "half of a swap is harmful")
	require.Len(t, listOpenRequests(t), 1)

	mustRunLine(t, "flag kill search -e production")
	require.Equal(t, "false", servedTo(t, "ann", "search"))
	p.requireRequest("value: 6", "value: 7")
}

func TestReviewedBinding_ReleasesNoRejectedEdit(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "reviewed: true", "")
	mustRunLine(t, "env freeze --reason release")
	mustRunLine(t, "change reject "+p.requireRequest(pollsOff, pollsOn)+" --comment no --token "+createToken(t, "bob", "approver"))
	mustRunLine(t, "env unfreeze")
	p.requireRequest("value: 5", "value: 6")
	p.requireRejected("an approver has rejected", "apply", p.path, "--keep-drift")
	require.Equal(t, "false", servedTo(t, "ann", "polls"))

	p.requireDirect(pollsOn, pollsOff)
	requireLimit(t, "6")
}

func TestReviewedBinding_OpensRequestForOtherTeam(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "reviewed: true", "")
	p.requireDirect(`key: search, owner: search,`, `key: search, prerequisites: [{flag: pay, variants: ["on"]}], owner: search,`)
	mustRunLine(t, "env policy --team-approval")
	p.requireDirect("value: 5", "value: 6")
	p.requireRequest(`20%, "off": 80%`, `30%, "off": 70%`)
	p.requireDirect(`30%, "off": 70%`, `10%, "off": 90%`)
	require.Empty(t, listOpenRequests(t))
}

func TestReviewedBinding_EndsNoHold(t *testing.T) {
	t.Parallel()
	const ramp = `schedules: [{flag: polls, variant: "on", base: "off", levels: [{at: "2099-01-01T00:00:00Z", weight: 50%}]}]` + "\n"
	isHeld := func(t *testing.T, line string) func() bool {
		return func() bool { return strings.Contains(strings.ToLower(mustRunLine(t, line)), "held") }
	}
	t.Run("of a ramp", func(t *testing.T) {
		t.Parallel()
		p := startPipeline(t, "reviewed: true", "")
		p.requireDirect("flags:\n", ramp+"flags:\n")
		p.requireDirect("weight: 50%", "weight: 60%")
		mustRunLine(t, "flag kill polls --reason incident")
		waitForOutput(t, `schedule\.hold`, "audit", "list") // a list of schedules shows the hold before it is stored
		p.requireDirect("key: polls,", "key: polls, description: Polls,")
		p.requireRequest("weight: 60%", "weight: 70%")
		p.replace("weight: 70%", "weight: 50%")
		p.requireRequest(ramp, "")
	})
	t.Run("of its own request", func(t *testing.T) {
		t.Parallel()
		p := startPipeline(t, "reviewed: true", "")
		mustRunLine(t, "env freeze --reason release")
		id := p.requireRequest(pollsOff, pollsOn)
		mustRunLine(t, "env unfreeze")
		mustRunLine(t, "flag kill polls --reason incident")
		hoisttest.WaitFor(t, "the hold", isHeld(t, "change get "+id))
		require.True(t, isHeld(t, "change get "+p.requireRequest("value: 5", "value: 6"))())
		requireLimit(t, "5")
		p.replace("value: 6", "value: 5")
		p.replace(pollsOn, pollsOff)
		p.requireDirect("key: search,", "key: search, description: Search,")
		require.Empty(t, listOpenRequests(t))
	})
}

func TestPipeline_AuthorCannotApproveOwnMerge(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "", "logins: {Ann: ann@example.com}")
	ann, bob, cid := createToken(t, "ann@example.com", "approver"), createToken(t, "bob@example.com", "approver"),
		createToken(t, "cid@example.com", "approver")
	approve := func(id, token string) string { return mustRunLine(t, "change approve "+id+" --yes --token "+token) }

	id := p.requireRequest("value: 5", "value: 6")
	require.Contains(t, mustRun(t, "change", "get", id), "triggered by ann")
	mustFail(t, failure.ExitDenied, "you triggered the pipeline", "change", "approve", id, "--token", ann)
	approve(id, bob)
	requireLimit(t, "6")

	p.login = "bob"
	require.Contains(t, p.merge("value: 6", "value: 7").Stderr, "under logins in workloads_file")
	id = listOpenRequests(t)[0]
	require.Contains(t, approve(id, bob), "needs two approvers, because bob")
	require.Contains(t, mustRunLine(t, "change get "+id), "needs two approvers, because bob")
	mustFail(t, failure.ExitConflict, "1 of 2 approvals", "change", "apply", id)
	approve(id, cid)
	requireLimit(t, "7")

	approve(p.requireRequest("value: 7", "value: 8"), ann) // she has another login
	requireLimit(t, "8")
}

func TestPipeline_BindingCanAllowUnknownUsers(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "allow_unknown_users: true", "")
	mustRun(t, "change", "approve", p.requireRequest("value: 5", "value: 6"), "--yes")
	requireLimit(t, "6")
}

func TestReviewedBinding_AppliesFilesThatExceedLogEntry(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, "reviewed: true", "")
	var keys []string
	for i := range 8000 {
		keys = append(keys, fmt.Sprintf("u%x", sha256.Sum256([]byte(strconv.Itoa(i)))))
	}
	p.requireDirect("flags:\n", "segments: [{key: all, include: ["+strings.Join(keys, ",")+"]}]\nflags:\n")
	require.Contains(t, mustRun(t, "segment", "get", "all", "-o", "json"), keys[0])
}
