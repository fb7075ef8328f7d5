//go:build unix

package server

import (
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/testsupport/issuertest"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// workloadServer is a server with the bindings of examples/pipeline, whose issuers are mocks. Commands sign in as a GitHub job.
type workloadServer struct {
	t              *testing.T
	github, gitlab *issuertest.Issuer
	url, admin     string
	file, content  string
}

// startWorkloadServer replaces pairs of old and new strings in the example.
func startWorkloadServer(t *testing.T, pairs ...string) *workloadServer {
	isolateConfig(t)
	s := &workloadServer{t: t, github: issuertest.Start(t), gitlab: issuertest.Start(t)}
	example, err := os.ReadFile("../../../../examples/pipeline/workloads.yaml")
	require.NoError(t, err)
	s.content = strings.NewReplacer(append(pairs, "platform: github", "platform: github\n    issuer: "+s.github.URL,
		"https://gitlab.com", s.gitlab.URL, "[production]", "[dev]")...).Replace(string(example))
	s.file = writeTempFile(t, "workloads.yaml", s.content)
	var log *syncBuffer
	s.url, log = startServer(t, "--workloads-file", s.file)
	waitFor(t, "the bindings are published", func() bool { return strings.Contains(log.String(), "workload bindings") })
	s.admin = strings.TrimSpace(mustRun(t, "token", "bootstrap"))
	for name, value := range s.github.GitHubVariables() {
		hoisttest.Setenv(t, name, value)
	}
	return s
}

func (s *workloadServer) runAsAdmin(args ...string) string {
	return mustRun(s.t, append(args, "--token", s.admin)...)
}

// reload replaces pairs of strings in the file, and waits for the audit event with the given reason.
func (s *workloadServer) reload(reason string, pairs ...string) {
	require.NoError(s.t, os.WriteFile(s.file, []byte(strings.NewReplacer(pairs...).Replace(s.content)), 0o600))
	require.NoError(s.t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
	waitFor(s.t, reason, func() bool { return strings.Contains(s.runAsAdmin("audit", "list", "-o", "json"), reason) })
}

// callWithSession sends a Connect request and returns its status.
func (s *workloadServer) callWithSession(session, path string, header ...string) int {
	r, err := http.NewRequest(http.MethodPost, s.url+path, strings.NewReader("{}"))
	require.NoError(s.t, err)
	r.Header = http.Header{"Authorization": {"Bearer " + session}, "Content-Type": {"application/json"}}
	if len(header) > 0 {
		r.Header.Set(header[0], header[1])
	}
	response, err := http.DefaultClient.Do(r)
	require.NoError(s.t, err)
	defer response.Body.Close()
	return response.StatusCode
}

func (s *workloadServer) openSession() string {
	response, err := http.Post(s.url+"/auth/workload", "application/json",
		strings.NewReader(`{"idToken": "`+s.github.Token(issuertest.GitHub())+`"}`))
	require.NoError(s.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(s.t, err)
	return hoisttest.JSONField(s.t, string(body), "token")
}

func TestWorkloads_PipelinesSignInWithoutSecret(t *testing.T) {
	s := startWorkloadServer(t)
	mustRun(t, "flag", "create", "from-github")
	mustFail(t, failure.ExitDenied, "the token is for dev", "flag", "create", "other", "-e", "staging")

	hoisttest.Setenv(t, "HOIST_ID_TOKEN", s.gitlab.Token(issuertest.GitLab()))
	mustFail(t, failure.ExitFailed, "set only one of", "flag", "list")
	hoisttest.Setenv(t, "HOIST_GITHUB_AUDIENCE", "")
	mustRun(t, "flag", "create", "billing-export")
	mustFail(t, failure.ExitDenied, "key:billing-*", "flag", "delete", "from-github", "--yes")
	audit := s.runAsAdmin("audit", "list")
	require.Regexp(t, `(?m)^.*shop-deploy \(acme/shop run 1234\).*from-github|from-github.*shop-deploy \(acme/shop run 1234\)`, audit)
	require.Contains(t, audit, "billing-deploy (acme/billing pipeline 574)")

	hoisttest.Setenv(t, "HOIST_ID_TOKEN", s.gitlab.Token(issuertest.GitLab(), issuertest.Claims{"ref_protected": "false"}))
	denied := mustFail(t, failure.ExitDenied, `needs ref_protected "true", not "false"`, "flag", "create", "billing-other")
	require.NotContains(t, denied.Stderr, "may or may not")
	mustRun(t, "health")
}

func TestWorkloads_TriggeringUserCannotApprove(t *testing.T) {
	s := startWorkloadServer(t)
	s.runAsAdmin("env", "policy", "--protected")
	approver := func(grant ...string) string {
		return strings.TrimSpace(s.runAsAdmin(append([]string{"token", "create", "--role", "approver"}, grant...)...))
	}
	ann, bob := approver("--owner", "Ann"), approver("--owner", "bob", "--email", "robert@example.com")
	hoisttest.Setenv(t, "HOIST_GITHUB_AUDIENCE", "")
	for flag, c := range map[string]struct{ idToken, author, other string }{
		"billing-a": {s.github.Token(issuertest.GitHub(), issuertest.Claims{"actor": "ann"}), ann, bob},
		"billing-b": {s.gitlab.Token(issuertest.GitLab(), issuertest.Claims{"user_email": "robert@example.com"}), bob, ann},
	} {
		hoisttest.Setenv(t, "HOIST_ID_TOKEN", c.idToken)
		mustRun(t, "flag", "create", flag, "--change", "Add it", "--auto-apply")
		id := strings.TrimSpace(s.runAsAdmin("change", "list", "--open", "-o", "name"))
		require.Contains(t, s.runAsAdmin("change", "get", id), "its last approval applies it")
		mustFail(t, failure.ExitDenied, "you triggered the pipeline", "change", "approve", id, "--token", c.author)
		mustRun(t, "change", "approve", id, "--token", c.other)
		waitFor(t, "the approval applies the request", func() bool { return strings.Contains(s.runAsAdmin("flag", "list"), flag) })
	}
}

func TestWorkloads_ReportUnreachableIssuer(t *testing.T) {
	s := startWorkloadServer(t)
	s.github.Down.Store(true)
	mustFail(t, failure.ExitUnavailable, "GitHub Actions returned no ID token", "flag", "list")
	hoisttest.Setenv(t, "HOIST_GITHUB_AUDIENCE", "")
	hoisttest.Setenv(t, "HOIST_ID_TOKEN", s.github.Token(issuertest.GitHub()))
	failed := mustFail(t, failure.ExitUnavailable, "cannot fetch the signing keys", "flag", "create", "a")
	require.NotContains(t, failed.Stderr, "may or may not")
	s.runAsAdmin("flag", "create", "a")
}

func TestWorkloads_ReloadNarrowsAndEndsSessions(t *testing.T) {
	s := startWorkloadServer(t)
	const list, self = "/hoist.v1.FlagService/List", "/hoist.v1.TokenService/Self"
	session := s.openSession()
	require.Equal(t, http.StatusOK, s.callWithSession(session, list))
	require.Equal(t, http.StatusForbidden, s.callWithSession(session, self, "X-User-ID", "ann"))
	require.Equal(t, http.StatusForbidden, s.callWithSession(session, self, "X-User-Email", "ann@example.com"))
	for _, path := range []string{"/ui/session", "/ui/codes", "/hoist.v1.SessionService/Open"} {
		require.Equal(t, http.StatusForbidden, s.callWithSession(session, path), path)
	}

	s.reload("the permissions of binding shop-deploy were changed", "[dev]", "[staging]")
	require.Equal(t, http.StatusOK, s.callWithSession(session, self))
	require.Equal(t, http.StatusForbidden, s.callWithSession(session, list, "X-Hoist-Environment", "dev"))

	s.reload("binding shop-deploy was removed", `repository_id: "74"`, `repository_id: "75"`)
	require.Equal(t, http.StatusUnauthorized, s.callWithSession(session, self))
	mustFail(t, failure.ExitDenied, `has the claim repository_id: "74"`, "flag", "list")
}

func TestWorkloads_HintsFitAWorkload(t *testing.T) {
	s := startWorkloadServer(t)
	session := s.openSession()
	mustRun(t, "flag", "create", "beta", "--change", "add beta")
	id := strings.TrimSpace(mustRun(t, "change", "list", "-o", "name"))
	mustFail(t, failure.ExitDenied, "try: have a user do it with their own token", "change", "approve", id)
	mustFail(t, failure.ExitDenied, "in workloads_file\n", "flag", "list", "-e", "staging")
	mustFail(t, failure.ExitDenied, "in workloads_file\n", "token", "revoke", strings.Split(s.admin, "_")[2])
	require.NotContains(t, s.runAsAdmin("change", "get", id), "cannot be applied")

	s.reload("binding shop-deploy was removed", "shop-deploy", "shop-release")
	ended := mustFail(t, failure.ExitDenied, "its binding was removed", "flag", "list", "--token", session)
	require.Contains(t, ended.Stderr, "try: sign in again with an ID token")
	require.Contains(t, s.runAsAdmin("change", "get", id), "its author no longer has the permission: workload binding shop-deploy "+
		"was removed, or its claims were changed; an approval does not unblock it, so restore the binding, or cancel the request")
	s.runAsAdmin("change", "approve", id)
	mustFail(t, failure.ExitDenied, "try: restore the author's access", "change", "apply", id, "--token", s.admin)

	s.reload("binding shop-release was removed")
	require.NotContains(t, s.runAsAdmin("change", "get", id), "cannot be applied")
	s.runAsAdmin("token", "revoke", session)
	require.Contains(t, s.runAsAdmin("change", "get", id),
		"shop-deploy was revoked; an approval does not unblock it, so cancel the request")
}

func TestWorkloads_RestoreKeepsTheCurrentBindings(t *testing.T) {
	s := startWorkloadServer(t)
	session, backup := s.openSession(), t.TempDir()+"/backup.bin"
	s.runAsAdmin("cluster", "backup", backup)
	s.reload("binding shop-deploy was removed", "shop-deploy", "shop-release")

	revoked := regexp.MustCompile(`(?m)^(\w+) .*workload:billing-deploy`).FindStringSubmatch(s.runAsAdmin("token", "list"))[1]
	s.runAsAdmin("token", "revoke", revoked)

	result := runHoist(t, "cluster", "restore", backup, "--yes", "--token", s.admin)
	require.Zero(t, result.Code, result.Stderr)
	require.NotContains(t, result.Stderr, "revoke them again")
	tokens := s.runAsAdmin("token", "list")
	require.Contains(t, tokens, "workload:shop-release")
	require.NotRegexp(t, "workload:(shop|billing)-deploy", tokens)
	require.Equal(t, http.StatusUnauthorized, s.callWithSession(session, "/hoist.v1.TokenService/Self"), "the backup has this session")
	mustRun(t, "flag", "list")
}

func TestWorkloads_DoctorReportsFailedReload(t *testing.T) {
	s := startWorkloadServer(t)
	doctor := func() string { return runHoist(t, "doctor", "--token", s.admin).Stdout }
	metrics := func() string {
		response, err := http.Get(s.url + "/metrics")
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return string(body)
	}
	require.NotRegexp(t, "reload|workloads_file", doctor())

	require.NoError(t, os.WriteFile(s.file, []byte("issuers: [{platform: jenkins}]"), 0o600))
	require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
	waitFor(t, "the metric reports the failure", func() bool { return strings.Contains(metrics(), "\nhoist_reload_failed 1") })
	require.Regexp(t, `problem +the last reload of .* failed.*invalid platform "jenkins"`, doctor())

	s.reload("binding shop-deploy was removed", "shop-deploy", "shop-release")
	require.Contains(t, metrics(), "\nhoist_reload_failed 0")
	require.NotRegexp(t, "reload|workloads_file", doctor())
}

func TestWorkloads_EmptyIssuersRemoveAllBindings(t *testing.T) {
	s := startWorkloadServer(t)
	require.Contains(t, s.runAsAdmin("token", "list"), "workload:")
	s.reload("binding shop-deploy was removed", s.content, "issuers: []")
	require.NotContains(t, s.runAsAdmin("token", "list"), "workload:")
	mustFail(t, failure.ExitDenied, "this server has no workload bindings", "flag", "list")
}

func TestWorkloads_FiftyParallelJobsKeepTheirSessions(t *testing.T) {
	s := startWorkloadServer(t)
	first := s.openSession()
	var jobs sync.WaitGroup
	for range 50 {
		jobs.Go(func() {
			result := runHoist(t, "flag", "list", "--timeout", "2m")
			assert.Zero(t, result.Code, result.Stderr)
		})
	}
	jobs.Wait()
	require.EqualValues(t, 50, s.github.Requested.Load(), "one sign-in per command")
	require.Equal(t, http.StatusOK, s.callWithSession(first, "/hoist.v1.FlagService/List"))
}

func TestWorkloads_WaitOutlastsItsSession_Long(t *testing.T) {
	s := startWorkloadServer(t, "role: editor", "role: editor\n        lifetime: 3s")
	s.runAsAdmin("flag", "create", "beta", "--default", "off", "--enabled")
	plan := writeTempFile(t, "plan.yaml",
		`{kind: RolloutPlan, name: p, flag: beta, target: {variant: "on"}, analysis: none, steps: [{setWeight: 10}, {hold: 10s}]}`)
	require.Contains(t, mustRun(t, "rollout", "start", "-f", plan, "--wait", "--timeout", "2m"), "completed")
	require.Greater(t, int(s.github.Requested.Load()), 1)
}

func TestWorkloads_ReloadKeepsSigningKeys(t *testing.T) {
	s := startWorkloadServer(t)
	hoisttest.Setenv(t, "HOIST_GITHUB_AUDIENCE", "")
	hoisttest.Setenv(t, "HOIST_ID_TOKEN", s.github.Token(issuertest.GitHub()))
	mustRun(t, "flag", "list")
	s.github.Down.Store(true)
	s.reload("binding billing-deploy was removed", "billing-deploy", "billing-release")
	mustRun(t, "flag", "list")
}

func TestWorkloads_AccessReview(t *testing.T) {
	s := startWorkloadServer(t, "role: editor\n        environments: [production]", "role: admin")
	require.Regexp(t, `admin +admin .*workload:shop-deploy .*never +- .*repository_id=74`, s.runAsAdmin("token", "list"))

	hoisttest.Setenv(t, "HOIST_GITHUB_AUDIENCE", "")
	hoisttest.Setenv(t, "HOIST_ID_TOKEN", s.github.Token(issuertest.GitHub(), issuertest.Claims{"sha": "9fceb02"}))
	key := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "server", "-e", "dev", "--name", "shop"))
	require.Regexp(t, `workload:shop-deploy +shop-deploy +never +\d`, s.runAsAdmin("token", "list"))
	require.NotContains(t, s.runAsAdmin("token", "show", key, "-o", "json"), "lastUsed")
	require.Equal(t, http.StatusOK, s.callWithSession(key, "/hoist.v1.TokenService/Self"))
	require.Contains(t, s.runAsAdmin("token", "show", key, "-o", "json"), "lastUsed")

	for range 5 {
		s.openSession()
	}
	require.Contains(t, s.runAsAdmin("audit", "list", "--limit", "1"), "token.create")
	require.Contains(t, s.runAsAdmin("audit", "list", "--limit", "1", "--all"), "workload.sign-in")
	require.Contains(t, s.runAsAdmin("audit", "export"), "workload.sign-in")
	require.Contains(t, s.runAsAdmin("audit", "list", "--user", "shop-deploy (acme/shop run 1234)", "--verb", "workload.sign-in"),
		"sha=9fceb02 ref=refs/heads/main event_name=push actor=ann address=127.0.0.1:")

	require.NotContains(t, s.runAsAdmin("member", "list"), "workload:")
	rejected := runHoist(t, "member", "offboard", "Workload:shop-deploy", "--token", s.admin)
	require.NotZero(t, rejected.Code)
	require.Contains(t, rejected.Stderr, "remove binding shop-deploy from workloads_file")
	rejected = runHoist(t, "token", "create", "--kind", "admin", "--role", "viewer", "--owner", "workload:x", "--token", s.admin)
	require.Contains(t, rejected.Stderr, "reserved for workload bindings")
}

func TestWorkloads_SignInsDoNotReachEdges(t *testing.T) {
	s := startWorkloadServer(t)
	ctx, call := connect.NewClientContext(t.Context())
	call.RequestHeader().Set("Authorization", "Bearer "+strings.TrimSpace(s.runAsAdmin("token", "create", "--kind", "edge", "-e", "dev")))
	stream, err := hoistv1connect.NewTokenServiceClient(http.DefaultClient, s.url).
		Follow(ctx, &hoistv1.FollowTokensRequest{Environments: []string{"dev"}})
	require.NoError(t, err)
	defer stream.Close()
	nextCount := func() int {
		for stream.Receive() {
			if m := stream.Msg(); m.GetComplete() && m.GetRevision() > 0 {
				return len(m.GetTokens())
			}
		}
		require.FailNow(t, "the stream has ended", "%v", stream.Err())
		return 0
	}
	before := nextCount()
	s.openSession()
	s.runAsAdmin("token", "create", "--kind", "server", "-e", "dev")
	require.Equal(t, before+1, nextCount(), "the next list is that of the new token")
}
