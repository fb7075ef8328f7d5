package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

const teamManifest = `segments:
  - {key: vip, owner: payments, include: [ann]}
flags:
  - {key: fee, type: boolean, owner: payments, default: "on"}
`

const otherTeamFlag = `  - key: rank
    type: boolean
    owner: search
    default: "off"
    rules:
      - {id: vip, if: [{operator: segment, values: [vip]}], then: "on"}
`

func TestScope_TwoTeamsShareAnEnvironment(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	root := hoisttest.Getenv(t, "HOIST_TOKEN")
	output := func(args ...string) string {
		t.Helper()
		got := hoisttest.Run(t, args...)
		require.Zero(t, got.Code, got.Stderr)
		return got.Stdout + got.Stderr
	}
	token := func(owner, role, scope string) string {
		return strings.TrimSpace(mustRun(t, "token", "create", "--kind", "admin", "--role", role, "--owner", owner, "--scope", scope))
	}
	all := hoisttest.WriteTempFile(t, "all.yaml", teamManifest+otherTeamFlag)
	mustRun(t, "apply", "-f", all)
	applied := hoisttest.JSONField(t, mustRun(t, "flag", "get", "rank", "-o", "json"), "state", "revision")
	payments, search := token("pat", "editor", "owner:payments"), token("sam", "approver", "owner:search")
	require.Contains(t, mustRun(t, "token", "list"), "scope owner:payments")
	mustFail(t, failure.ExitUsage, "--scope is empty", "token", "create", "--kind", "admin", "--role", "admin", "--scope", "")
	mustFail(t, failure.ExitFailed, "expected key:PATTERN or owner:NAME",
		"token", "create", "--kind", "admin", "--role", "admin", "--scope", "payments")
	mustRun(t, "flag", "enable", "rank")
	mustRun(t, "flag", "disable", "rank")

	useToken(t, payments)
	mustRun(t, "apply", "-f", all) // rank was edited since, but matches the files again
	mustFail(t, failure.ExitDenied, `flag "rank" (owner search) is outside your scope (owner:payments)`, "flag", "enable", "rank")
	mustFail(t, failure.ExitDenied, "give it a key or an owner in your scope", "flag", "create", "extra")
	mustRun(t, "flag", "create", "extra", "--owner", "payments")
	stolen := hoisttest.WriteTempFile(t, "stolen.yaml", teamManifest+strings.Replace(otherTeamFlag, "search", "payments", 1))
	require.Contains(t, hoisttest.Run(t, "diff", "-f", stolen).Stderr, "you could not apply these changes")
	mustFail(t, failure.ExitDenied, "outside your scope", "apply", "-f", stolen)
	own := hoisttest.WriteTempFile(t, "own.yaml", teamManifest)
	require.NotContains(t, output("apply", "-f", own, "--prune", "--keep-drift=false"), "flag rank")
	require.Contains(t, output("export", "-f", filepath.Dir(own)), "already matches", "it adds no flag of another team")
	require.Contains(t, output("export"), "key: rank")
	require.Equal(t, "fee\nrank\n", mustRun(t, "flag", "list", "-o", "name"))

	const warning = "other teams: segment vip is used by search (rank)"
	require.Contains(t, output("segment", "add", "vip", "bob", "--dry-run", "-o", "json"), warning)
	require.NotContains(t, output("segment", "add", "vip", "bob"), warning, "it is informational")
	require.Contains(t, output("segment", "set", "vip", "--include", "cy", "-o", "json"), warning, "it keeps the owner")
	require.Regexp(t, `key: vip,?\s+owner: payments`, mustRun(t, "export"))

	useToken(t, root)
	mustRun(t, "flag", "enable", "rank")
	useToken(t, payments)
	require.Contains(t, output("env", "revert", "--at", applied, "--yes"), "flag rank is not reverted")
	require.Contains(t, mustRun(t, "segment", "get", "vip", "-o", "json"), "ann")
	require.Contains(t, mustRun(t, "flag", "get", "rank", "-o", "yaml"), "enabled: true")

	useToken(t, root)
	mustRun(t, "env", "policy", "--team-approval", "--approvers", "pay", "--approver-scope", "pay=owner:payments,pay=key:pay.*")
	require.Contains(t, mustRun(t, "env", "policy"), "pay (owner:payments key:pay.*)")
	mustFail(t, failure.ExitUsage, "expected GROUP=key:PATTERN", "env", "policy", "--approver-scope", "owner:payments")
	useToken(t, payments)
	require.Contains(t, hoisttest.Run(t, "segment", "add", "vip", "di").Stderr, "requires the approval of that team")
	require.Regexp(t, `try: .*--change TITLE.*hoist flag kill`, hoisttest.Run(t, "segment", "add", "vip", "di").Stderr)
	id := hoisttest.JSONField(t, mustRun(t, "segment", "add", "vip", "di", "--change", "add di", "-o", "json"), "receipt", "changeId")
	review := output("change", "get", id)
	require.Contains(t, review, warning)
	require.Contains(t, review, "so its team must approve")
	useToken(t, search)
	mustRun(t, "change", "approve", id)
	useToken(t, payments)
	mustRun(t, "change", "apply", id)
	require.Contains(t, mustRun(t, "segment", "get", "vip", "-o", "json"), `"di"`)
}

func TestEnvPolicy_EmptyOptionResetsField(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "env", "policy", "--approvers", "pay", "--approver-scope", "pay=owner:payments", "--guard-template", "strict")
	require.Regexp(t, `(?s)owner:payments.*strict|strict.*owner:payments`, mustRun(t, "env", "policy"))
	mustRun(t, "env", "policy", "--approver-scope", "", "--guard-template", "")
	require.NotRegexp(t, `owner:payments|strict`, mustRun(t, "env", "policy"))
	mustFail(t, failure.ExitUsage, "--guard-template is empty", "flag", "create", "a", "--guard", "1m", "--guard-template", "")
}

func TestScope_WarnsAboutTermsThatMatchNothing(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "apply", "-f", hoisttest.WriteTempFile(t, "all.yaml", teamManifest+otherTeamFlag))
	mustRun(t, "env", "create", "empty")
	stderr := func(args ...string) string {
		t.Helper()
		got := hoisttest.Run(t, args...)
		require.Zero(t, got.Code, got.Stderr)
		return got.Stderr
	}
	create := func(env, term string) string {
		return stderr("token", "create", "--kind", "server", "-e", env, "--scope", "key:rank", "--scope", term)
	}
	const hint = `matches no flag or segment in dev; did you mean "owner:payments"?`
	require.Contains(t, create("dev", "owner:paymnets"), `"owner:paymnets" `+hint)
	require.Contains(t, create("dev", "owner:PAYMENTS"), hint)
	require.Contains(t, create("dev", "key:pya.*"), `"key:pya.*" matches no flag or segment in dev; check its spelling`)
	require.Contains(t, create("empty", "owner:payments"), `"owner:payments" matches no flag or segment in empty`)
	require.NotContains(t, create("dev", "owner:payments"), "warning")
	require.NotContains(t, create("dev", "key:vi*"), "warning", "it matches a segment")
	require.Contains(t, stderr("env", "policy", "--approvers", "pay", "--approver-scope", "pay=owner:paymnets"), hint)
}

func TestScope_OwnerlessFlagAndLapsedApproval(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	root := hoisttest.Getenv(t, "HOIST_TOKEN")
	token := func(owner, role, scope string) string {
		return strings.TrimSpace(mustRun(t, "token", "create", "--kind", "admin", "--role", role, "--owner", owner, "--scope", scope))
	}
	mustRun(t,
		"apply", "-f", hoisttest.WriteTempFile(t, "all.yaml", teamManifest+strings.Replace(otherTeamFlag, "    owner: search\n", "", 1)))
	require.Regexp(t, `OWNER\n.* payments\n`, mustRun(t, "flag", "get", "fee"))
	require.Regexp(t, `OWNER\n.* payments\n`, mustRun(t, "segment", "get", "vip"))
	pat, pam, sam :=
		token("pat", "editor", "owner:payments"), token("pam", "approver", "owner:payments"), token("sam", "approver", "key:rank")
	mustRun(t, "env", "policy", "--team-approval", "--approvals", "1")
	useToken(t, pat)
	id := hoisttest.JSONField(t, mustRun(t, "segment", "add", "vip", "di", "--change", "add di", "-o", "json"), "receipt", "changeId")
	useToken(t, pam)
	mustRun(t, "change", "approve", id)
	require.Contains(t, mustRun(t, "change", "get", id),
		"give that flag an owner and ask that team, or ask an approver whose scope matches its key, such as key:rank")
	useToken(t, sam)
	mustRun(t, "change", "approve", id)
	require.NotContains(t, mustRun(t, "change", "get", id), "no longer")

	useToken(t, root)
	mustRun(t, "member", "offboard", "sam")
	review := mustRun(t, "change", "get", id)
	require.Regexp(t, `1 of 1 approvals: pam[^;]*; sam.*\(no longer counts\)`, review)
	require.Regexp(t, `cannot be applied: .*approvals by sam no longer count`, review)
	require.Contains(t, mustRun(t, "change", "list"), " 1/1 ")
}

func TestScope_EditorKillsOnlyWhereThePolicyAllowsIt(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	root := hoisttest.Getenv(t, "HOIST_TOKEN")
	mustRun(t, "apply", "-e", "staging", "-f", hoisttest.WriteTempFile(t, "all.yaml", teamManifest+otherTeamFlag))
	editor := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "admin", "--role", "editor", "--owner", "pat",
		"--scope", "owner:payments"))
	useToken(t, editor)
	mustFail(t, failure.ExitDenied, "this needs operator", "flag", "kill", "fee", "-e", "staging")

	useToken(t, root)
	mustRun(t, "env", "policy", "-e", "staging", "--editors-may-kill", "--protected")
	require.Regexp(t, `editors may kill +yes`, mustRun(t, "env", "policy", "-e", "staging"))

	useToken(t, editor)
	mustFail(t, failure.ExitDenied, "outside your scope", "flag", "kill", "rank", "-e", "staging")
	mustFail(t, failure.ExitDenied, "this needs operator", "flag", "kill", "fee", "-e", "dev")
	mustRun(t, "flag", "kill", "fee", "-e", "staging", "--reason", "errors")
	require.Contains(t, mustRun(t, "flag", "get", "fee", "-e", "staging"), "killed")
	mustFail(t, failure.ExitDenied, "this needs operator", "flag", "kill", "fee", "-e", "staging", "--update")
	mustFail(t, failure.ExitDenied, "propose the unkill", "flag", "unkill", "fee", "-e", "staging")
	mustFail(t, failure.ExitDenied, "outside your scope", "flag", "unkill", "rank", "-e", "staging", "--change", "Fixed")
	mustRun(t, "flag", "unkill", "fee", "-e", "staging", "--change", "Fixed")
	id := strings.TrimSpace(mustRun(t, "change", "list", "-o", "name"))
	require.Contains(t, mustRun(t, "change", "get", id), "an operator")

	useToken(t, root)
	mustRun(t, "change", "approve", id)
	useToken(t, editor)
	mustRun(t, "change", "apply", id)
	require.NotContains(t, mustRun(t, "flag", "list", "-e", "staging"), "killed")
}
