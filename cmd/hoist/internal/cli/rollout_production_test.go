package cli

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/transport/client"
)

// production is a protected environment that is not the default one. It has the disabled flag beta.
type production struct {
	t             *testing.T
	url, approver string
}

func startProduction(t *testing.T) production {
	p := production{t: t, url: startDevServer(t)}
	p.approver = createToken(t, "bob", "approver")
	p.complete("flag create beta --default off --change New -e production")
	return p
}

// complete runs a command that must succeed, and approves and applies the request that it opens, if any. It returns standard error.
func (p production) complete(line string) string {
	p.t.Helper()
	got := runHoist(p.t, strings.Fields(line)...)
	require.Zero(p.t, got.Code, "%s: %s", line, got.Stderr)
	if found := regexp.MustCompile(`(?m)^change request (\S+) opened`).FindStringSubmatch(got.Stdout); found != nil {
		mustRun(p.t, "change", "approve", found[1], "--token", p.approver)
		mustRun(p.t, "change", "apply", found[1])
	}
	return got.Stderr
}

// advice runs a command that must fail, and returns the group of a pattern in its message.
func (p production) advice(line, pattern string) string {
	p.t.Helper()
	got := runHoist(p.t, strings.Fields(line+" -e production")...)
	require.NotZero(p.t, got.Code, line)
	found := regexp.MustCompile(pattern).FindStringSubmatch(got.Stderr)
	require.NotNil(p.t, found, got.Stderr)
	return found[1]
}

// followHint runs a command that must fail, and then the advised commands that start with some words, exactly as they are printed.
func (p production) followHint(line, words string) {
	p.t.Helper()
	for command := range strings.SplitSeq(p.advice(line, "hoist ("+words+"[^`;\n]*)"), " && hoist ") {
		p.complete(command)
	}
}

func (p production) requireServed(variant string) {
	p.t.Helper()
	require.Equal(
		p.t,
		variant,
		strings.Fields(strings.Split(mustRun(p.t, "eval", "beta", "--user", "ann", "-e", "production"), "\n")[1])[2],
	)
}

func TestRolloutHints_WorkAsPrintedInProduction(t *testing.T) {
	t.Parallel()
	p := startProduction(t)
	start := "rollout start beta --steps 100 --hold 1h "
	start += p.advice(start+"--change First", "start with (--enable) --change TITLE") + " "
	p.complete(start + p.advice(start, "by time alone, use (.*)") + " -e production")
	p.requireServed("on")

	start += "--no-analysis"
	for _, conflict := range []string{
		"flag set beta --default off --start-at +1d --change Later", "rollout start beta --variant off --change Back",
		"rollout retry beta --change Again",
	} {
		p.followHint(conflict, "rollout abort")
		p.requireServed("off")
		p.followHint("rollout retry beta", "rollout retry")
		p.requireServed("on")
	}
	p.complete("rollout pause beta -e production")
	p.followHint("rollout status beta --wait", "rollout abort")
	p.followHint("rollout status beta --wait", "rollout explain")
	p.followHint("rollout status beta-999", "rollout list")
	p.followHint("rollout start beta --template none", "template list")

	p.complete("flag target beta on ann --change Early -e production")
	require.Equal(t, "ann still gets “on”.", p.advice("rollout status beta --wait", `at 100 %\. (.*)`))
	p.followHint("rollout status beta --wait", "flag kill")
	p.requireServed("off")
	p.followHint(start+" --change Again", "flag unkill")
	p.followHint(start+" --yes", "rollout start")

	plan := writeBetaPlanFile(t, "steps: [setWeight: 100, hold: {}]\nanalysis: none\n")
	p.followHint("rollout start --supersede "+plan, "rollout start")
	p.followHint("rollout status beta --wait", "rollout promote")
	p.followHint("rollout abort beta", "flag undo")
	require.Contains(t, mustRun(t, "eval", "beta", "--user", "cy", "-e", "production"), "false")
	require.Contains(t, p.complete(start+" --change Again -e production"), "a later edit reverted it")
}

func TestGuard_AdvisesARolloutOnlyForAReleaseToAllUsers(t *testing.T) {
	t.Parallel()
	p := startProduction(t)
	token := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "server", "-e", "production"))
	sdk, err := client.Open(t.Context(), client.Config{Addr: p.url, Token: token, Environment: "production"})
	require.NoError(t, err)
	require.NoError(t, sdk.CountRequest(t.Context(), func(context.Context) error { return nil }))
	sdk.Close()

	const guarded = " --guard 5m --change Release"
	for _, edit := range []string{"flag set beta --enabled --split on=50%", "flag enable beta", "flag create new --enabled --default on"} {
		require.Equal(t, "template", p.advice(edit+guarded, `try: hoist (\w+)`))
	}
	p.followHint("flag set beta --enabled --default on"+guarded, "rollout start beta --steps 100")
	p.requireServed("on")
}

// runWaiting runs a command until it waits for an approval, calls review with the ID of the request, and returns the command's result.
func (p production) runWaiting(line string, review func(id string)) hoisttest.Result {
	var stdout, stderr hoisttest.SyncBuffer
	done := make(chan int, 1)
	go func() {
		done <- hoisttest.RunProgram(p.t.Context(), p.t, strings.Fields(line+" --wait -e production"), &stdout, &stderr)
	}()
	request := regexp.MustCompile(`hoist change approve (\S+)\n`)
	hoisttest.WaitFor(p.t, "the request", func() bool { return request.MatchString(stderr.String()) || len(done) > 0 })
	require.Regexp(p.t, request, stderr.String())
	review(request.FindStringSubmatch(stderr.String())[1])
	code := <-done
	return hoisttest.Result{Code: code, Stdout: stdout.String(), Stderr: stderr.String()}
}

func TestRolloutStart_WaitsForItsChangeRequest(t *testing.T) {
	t.Parallel()
	p := startProduction(t)
	const start = "rollout start beta --enable --no-analysis --steps 100 --hold 1s --change "
	for ending, review := range map[string]string{
		"was rejected by bob: risky": "change reject ID --comment risky --token " + p.approver,
		"was cancelled":              "change cancel ID",
		"cannot be applied":          "flag target beta on cy --change Early -e production",
		"was edited":                 "flag create more --edit-change ID -e production",
	} {
		got := p.runWaiting(start+"Release", func(id string) { p.complete(strings.Replace(review, " ID", " "+id, 1)) })
		require.Equal(t, failure.ExitConflict, got.Code, got.Stderr)
		require.Contains(t, got.Stderr, ending)
		require.Equal(t, "not_started", jsonField(t, got.Stdout, "verdict"))
		p.requireServed("off")
	}

	first := hoisttest.MustTimeOut(t, []string{"has not been applied"}, strings.Fields(start+"Run1 --wait -e production")...)
	got := p.runWaiting(start+"Run2", func(id string) {
		require.Equal(t, jsonField(t, first.Stdout, "change"), id)
		mustRun(t, "change", "approve", id, "--token", p.approver)
	})
	require.Zero(t, got.Code, got.Stderr)
	require.Equal(t, "completed", jsonField(t, got.Stdout, "verdict"))
	p.requireServed("on")
	require.Contains(t, p.complete(start+"Run3 --wait -e production"), "nothing to roll out")
}

func TestRolloutRetry_WaitsForItsChangeRequest(t *testing.T) {
	t.Parallel()
	p := startProduction(t)
	p.complete(
		"rollout start --enable --change Release -e production " + writeBetaPlanFile(
			t,
			"steps: [setWeight: 100, hold: {}]\nanalysis: none\n",
		),
	)
	p.complete("rollout abort beta -e production")
	got := p.runWaiting("rollout retry beta --change Again", func(id string) { mustRun(t, "change", "approve", id, "--token", p.approver) })
	require.Equal(t, failure.ExitPaused, got.Code, got.Stderr)
	p.requireServed("on")
}
