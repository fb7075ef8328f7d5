package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/restore"
)

const exactBackup = "--keep-mitigations=false"

// takeBackup returns the path and the state of a new backup.
func takeBackup(t *testing.T) (string, *fsm.State) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "backup.bin")
	mustRun(t, "cluster", "backup", path)
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	_, state, err := cluster.ReadBackup(data)
	require.NoError(t, err)
	return path, state
}

func TestClusterRestore_NamesAndKeepsSafetyActions(t *testing.T) {
	startDevServer(t)
	for _, key := range []string{"killed", "unkilled", "disabled", "rolling", "tested", "timed", "requested"} {
		mustRun(t, "flag", "create", key, "--default", "off", "--enabled")
	}
	mustRun(t, "flag", "set", "killed", "--default", "on")
	mustRun(t, "flag", "kill", "unkilled")
	mustRun(t, "rollout", "start", "-f", writeTempFile(t, "plan.yaml",
		"{name: p, flag: rolling, target: {variant: 'on'}, steps: [{setWeight: 100}, {hold: 1h}], analysis: none}"))
	rollout := strings.TrimSpace(mustRun(t, "rollout", "list", "-o", "name"))
	mustRun(t, "metric", "put", "sales", "--event", "purchase")
	mustRun(t, "experiment", "create", "trial", "--flag", "tested", "--split", "off=50%,on=50%", "--metric", "sales")
	mustRun(t, "experiment", "start", "trial")
	inAnHour := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	mustRun(t, "flag", "schedule", "create", "timed", "--percentage", "50%", "--at", inAnHour)
	schedule := strings.TrimSpace(mustRun(t, "flag", "schedule", "list", "-o", "name"))
	mustRun(t, "flag", "set", "requested", "--default", "on", "--change", "new prices")
	request := strings.TrimSpace(mustRun(t, "change", "list", "-o", "name"))
	mustRun(t, "change", "schedule", request, "--at", inAnHour)
	path, backup := takeBackup(t)

	mustRun(t, "flag", "kill", "killed", "--reason", "corrupts carts")
	mustRun(t, "flag", "unkill", "unkilled")
	mustRun(t, "flag", "disable", "disabled")
	mustRun(t, "flag", "create", "newer", "--enabled")
	mustRun(t, "flag", "kill", "newer")
	mustRun(t, "rollout", "abort", rollout, "--reason", "slow")
	mustRun(t, "experiment", "pause", "trial")
	mustRun(t, "flag", "schedule", "delete", schedule)
	mustRun(t, "change", "cancel", request)
	mustRun(t, "env", "freeze", "--whole", "tenant", "--reason", "incident")

	preview := mustFail(t, failure.ExitFailed, "nothing was changed", "cluster", "restore", path, exactBackup).Stderr
	for _, want := range []string{
		`count twice in:\n  experiment trial in default/dev\n`,
		`kills end.*\n  flag killed in default/dev, killed by .*: corrupts carts\n  flag newer \(not in the earlier state\)`,
		`killed again:\n  flag unkilled `,
		`become enabled.*\n  flag disabled `,
		`freezes end.*\n  tenant default, frozen by .*: incident\nthis work resumes:\n`,
		`  rollout ` + rollout + ` of flag rolling at 100% in default/dev, holding \(now aborted\)`,
		`  experiment trial of flag tested in default/dev, running \(now paused\)`,
		`  schedule ` + schedule + ` of flag timed in default/dev, waiting \(now absent\)`,
		`  change request ` + request + ` "new prices" in default/dev, scheduled for .* \(now cancelled\)`,
	} {
		require.Regexp(t, want, preview)
	}
	require.NotContains(t, preview, "overdue")
	lost := strings.Join(restore.Compare(backup, nil, time.Now().UnixMilli()).Resuming, "\n")
	require.Equal(t, 4, strings.Count(lost, "(may have been stopped since)"), "a recovery lists all work: %s", lost)

	_, present := takeBackup(t)
	later := time.Now().Add(2 * time.Hour).UnixMilli()
	overdue := restore.Compare(backup, present, later).Overdue
	require.Regexp(t, "^rollout "+rollout+".*\nschedule "+schedule+".*\nchange request "+request+".*now cancelled.$",
		strings.Join(overdue, "\n"))
	frozen, err := restore.Amend(backup, present, restore.FromBackup(time.Now(), 0), restore.Options{Freeze: true}, later)
	require.NoError(t, err)
	require.Empty(t, restore.Compare(frozen, present, later).Overdue)
	require.Equal(t, overdue, restore.Compare(frozen, present, later).Held)

	served := func(key string) string { return mustRun(t, "eval", key, "-c", "targetingKey=u") }
	got := runHoist(t, "cluster", "restore", path, "--yes", exactBackup, "--keep-kills", "--freeze")
	require.Zero(t, got.Code, got.Stderr)
	require.Regexp(t, `kills are kept:\n  flag killed .*\nthis work is paused.*\n  rollout `+rollout+
		`.*\nthese kills end, because .*\n  flag newer `, got.Stderr)
	require.Equal(t, 1, strings.Count(got.Stderr, "rollout "+rollout))
	require.Contains(t, served("killed"), "false")
	require.Contains(t, served("rolling"), "false")
	require.Contains(t, runHoist(t, "rollout", "retry", rollout).Stderr, "the cluster is frozen by restore")
	mustRun(t, "env", "unfreeze", "--whole", "cluster")
	require.Contains(t, mustRun(t, "audit", "verify"), "complete and unaltered")
	mustRun(t, "flag", "kill", "disabled", "--wait-for", "clients") // the cluster still knows its clients

	mustRun(t, "cluster", "restore", path, "--yes", exactBackup)
	require.Contains(t, served("killed"), "true")
	require.Contains(t, served("rolling"), "true")
}

func TestClusterRestore_KeepsEveryMitigation(t *testing.T) {
	startDevServer(t)
	require.NotRegexp(t, "--join|backup|memory|drain|retention|notification",
		mustRun(t, "doctor"), "the production checklist does not apply")
	for _, key := range []string{"killed", "disabled", "rolling", "tested", "requested"} {
		mustRun(t, "flag", "create", key, "--default", "off", "--enabled")
	}
	mustRun(t, "rollout", "start", "-f", writeTempFile(t, "plan.yaml",
		"{name: p, flag: rolling, target: {variant: 'on'}, steps: [{setWeight: 50}, {hold: 1h}], analysis: none}"))
	rollout := strings.TrimSpace(mustRun(t, "rollout", "list", "-o", "name"))
	mustRun(t, "metric", "put", "sales", "--event", "purchase")
	mustRun(t, "experiment", "create", "trial", "--flag", "tested", "--split", "off=50%,on=50%", "--metric", "sales")
	mustRun(t, "experiment", "start", "trial")
	mustRun(t, "flag", "set", "requested", "--default", "on", "--change", "new prices")
	request := strings.TrimSpace(mustRun(t, "change", "list", "-o", "name"))
	mustRun(t, "change", "schedule", request, "--at", "2099-01-01T00:00:00Z")
	leaked := strings.TrimSpace(mustRun(t, "token", "create", "--kind", "admin", "--role", "viewer", "--owner", "ann"))
	mustRun(t, "env", "policy", "--protected")
	path, backup := takeBackup(t)

	mustRun(t, "flag", "kill", "killed")
	mustRun(t, "flag", "disable", "disabled", "--comment", "corrupts carts")
	mustRun(t, "rollout", "pause", rollout)
	mustRun(t, "experiment", "pause", "trial")
	mustRun(t, "change", "cancel", request)
	backup.EachToken(func(token *fsm.Token) {
		if token.Owner == "ann" {
			mustRun(t, "token", "revoke", token.ID)
		}
	})
	mustRun(t, "env", "freeze", "--whole", "tenant", "--reason", "incident", "--for", "1h")

	_, before := takeBackup(t)
	got := runHoist(t, "cluster", "restore", path, exactBackup, "--dry-run", "--yes")
	require.Zero(t, got.Code, got.Stderr)
	require.Contains(t, got.Stderr, "become enabled; --keep-mitigations prevents that:\n  flag disabled ")
	_, after := takeBackup(t)
	require.Equal(t, before.Epoch(), after.Epoch())

	got = runHoist(t, "cluster", "restore", path, "--yes")
	require.Zero(t, got.Code, got.Stderr)
	require.NotRegexp(t, "kills end|become enabled|freezes end|valid again|work resumes|overdue|cluster is frozen", got.Stderr)
	require.Regexp(t, `freezes are kept:\n  tenant default.*\n`+
		`this work is paused, aborted or cancelled;.*:\n  rollout .*\n  experiment trial .*\n  change request .*\n`+
		`these tokens stay revoked:\n  .* of ann `, got.Stderr)
	require.Contains(t, mustRun(t, "eval", "disabled", "-c", "targetingKey=u"), "DISABLED")
	require.Contains(t, mustRun(t, "eval", "killed", "-c", "targetingKey=u"), "kill")
	require.Contains(t, mustRun(t, "change", "get", request), "CANCELLED")
	require.Contains(t, runHoist(t, "flag", "list", "--token", leaked).Stderr, "revoked")
	_, after = takeBackup(t)
	env, _ := after.Environment("default", "dev")
	require.NotZero(t, env.Frozen().Until)
	require.True(t, env.LiveRollouts()[0].WaitsFor(model.ReasonManual))
	require.Equal(t, model.ExperimentPaused, env.Experiments()[0].State)
	require.Regexp(t, `cluster.restore .*restored from a backup; writes after 20`, mustRun(t, "audit", "list", "-e", "dev"))
	require.Contains(t, mustRun(t, "audit", "verify"), "complete and unaltered")
	require.Contains(t, mustRun(t, "doctor"), "the cluster was restored or recovered at")
}

func TestClusterRestore_ListsAndKeepsCuts(t *testing.T) {
	startDevServer(t)
	outputOfLines(t, "segment create staff --include ann", "flag create limit --kind config --type number --value 1",
		"flag set limit --value 99", "flag create ruled --default off --enabled", "flag rule add ruled --id all --segment staff --then on")
	for _, key := range []string{"cut", "moved", "killed", "deleted", "archived", "targeted"} {
		mustRun(t, "flag", "create", key, "--default", "on", "--enabled")
	}
	path, _ := takeBackup(t)
	outputOfLines(t, "flag set cut --default off", "flag rule disable ruled all", "flag undo limit --yes", "flag kill killed",
		"flag delete deleted --yes", "flag archive archived --yes", "flag target targeted off ann",
		"segment create pilot --include bob", "flag rule add moved --segment pilot --then on", "flag set moved --default off",
		"env policy --protected")
	requireServed := func(want map[string]string) {
		t.Helper()
		for key, users := range want {
			require.Equal(t, users, usersWithFeature(t, key, "ann", "bob"), key)
		}
	}

	preview := runForOutput(t, "cluster", "restore", path, "--dry-run")
	require.Regexp(
		t,
		`cuts are kept; --discard-cuts .*:\n  flag cut .*\n  flag limit .*\n  flag moved .*\n  flag ruled .*\n\S`,
		preview+".",
	)
	require.NotContains(t, preview, "cuts end")
	mustRun(t, "cluster", "restore", path, "--yes")
	mustRun(t, "cluster", "restore", path, "--yes") // it must keep what the first has kept
	requireServed(map[string]string{
		"cut": "", "ruled": "", "killed": "", "moved": "bob", "deleted": "ann bob", "archived": "ann bob", "targeted": "ann bob"})
	require.NotContains(t, mustRun(t, "eval", "limit"), "99")

	require.Regexp(t, `cuts end.*:\n  flag cut `, runForOutput(t, "cluster", "restore", path, "--discard-cuts", "--yes"))
	requireServed(map[string]string{"cut": "ann bob", "ruled": "ann", "killed": "", "moved": "ann bob"})
	require.Contains(t, mustRun(t, "eval", "limit"), "99")
}

func TestClusterRestore_NamesFreezeOfBackup(t *testing.T) {
	startDevServer(t)
	mustRun(t, "env", "freeze", "--whole", "cluster", "--reason", "incident")
	path, _ := takeBackup(t)
	mustRun(t, "env", "unfreeze", "--whole", "cluster")
	require.Regexp(t, `(?s)apply again:\n  the cluster, frozen by .*: incident.*hoist env unfreeze --whole cluster`,
		runHoist(t, "cluster", "restore", path, "--yes").Stderr)
}

func TestClusterRestore_KeepsWhatKillsServe(t *testing.T) {
	startDevServer(t)
	apply := func(off string) {
		flags := "flags:\n"
		for _, key := range []string{"later", "updated"} {
			flags += "- {key: " + key + ", type: string, enabled: true, variants: {a: new, b: " + off + "}, 'off': b, default: a}\n"
		}
		mustRun(t, "apply", "-f", writeTempFile(t, "flags.yaml", flags))
	}
	apply("broken")
	mustRun(t, "flag", "kill", "updated")
	path, _ := takeBackup(t)
	apply("safe")
	mustRun(t, "flag", "kill", "later")
	mustRun(t, "flag", "kill", "updated", "--update")

	require.Regexp(t, `serve another result.*\n  flag updated in default/dev, serves "b" = "broken" \(now "b" = "safe"\)`,
		runHoist(t, "cluster", "restore", path, exactBackup, "--dry-run").Stderr)
	got := runHoist(t, "cluster", "restore", path, "--yes", exactBackup, "--keep-kills")
	require.Zero(t, got.Code, got.Stderr)
	require.NotContains(t, got.Stderr, "another result")
	for _, key := range []string{"later", "updated"} {
		require.Contains(t, mustRun(t, "eval", key, "-c", "targetingKey=u"), "safe")
	}
}

func TestClusterRestore_KeepsLastManagingToken(t *testing.T) {
	startDevServer(t)
	path, backup := takeBackup(t)
	old := hoisttest.Getenv(t, "HOIST_TOKEN")
	successor := mustRun(t, "token", "create", "--kind", "admin", "--role", "admin", "--everywhere", "--owner", "ann")
	hoisttest.Setenv(t, "HOIST_TOKEN", strings.TrimSpace(successor))
	backup.EachToken(func(token *fsm.Token) { mustRun(t, "token", "revoke", token.ID) })
	require.Regexp(t, "(?s)become valid again.*the token that you are using stops working",
		runHoist(t, "cluster", "restore", path, "--yes").Stderr)
	mustRun(t, "cluster", "status", "--token", old)
}

func TestClusterRestore_CancelsUnkillOfKeptKill(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "beta", "--default", "on", "--enabled")
	mustRun(t, "flag", "kill", "beta")
	mustRun(t, "flag", "unkill", "beta", "--change", "release")
	request := strings.TrimSpace(mustRun(t, "change", "list", "-o", "name"))
	mustRun(t, "change", "schedule", request, "--at", "2099-01-01T00:00:00Z")
	path, _ := takeBackup(t)
	mustRun(t, "cluster", "restore", path, "--yes", exactBackup, "--keep-kills")
	require.Contains(t, mustRun(t, "change", "get", request), "SCHEDULED")

	mustRun(t, "change", "cancel", request)
	require.Contains(t, runHoist(t, "cluster", "restore", path, exactBackup).Stderr, `"release" (ends the kill of beta)`)
	mustRun(t, "cluster", "restore", path, "--yes", exactBackup, "--keep-kills")
	require.Contains(t, mustRun(t, "change", "get", request), "CANCELLED")
}

func TestClusterRestore_NamesRevertedWrite(t *testing.T) {
	startDevServer(t)
	var errors atomic.Int32
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, errors.Load()) }))
	defer source.Close()
	mustRun(t, "template", "put", "standard", "--default",
		"-f", writeTempFile(t, "plan.yaml", `{steps: [{setWeight: 50}, {hold: 1m}], analysis: {background: {metrics: [
        {name: errors, scope: global, interval: 1s, failureCondition: result > 0.05, web: {url: "`+source.URL+`"}}]}}}`))
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "flag", "set", "beta", "--default", "on", "--guard", "1h")
	guard := strings.TrimSpace(mustRun(t, "guard", "list", "-o", "name"))
	path, _ := takeBackup(t)
	errors.Store(1)
	runHoist(t, "guard", "get", guard, "--wait")
	require.Regexp(t, "reverted by their guards.*\n  guard "+guard+" of flag/beta",
		runHoist(t, "cluster", "restore", path, exactBackup).Stderr)

	got := runHoist(t, "cluster", "restore", path, "--yes")
	require.Zero(t, got.Code, got.Stderr)
	require.Contains(t, got.Stderr, "these writes stay reverted:\n  guard "+guard)
	require.Contains(t, mustRun(t, "eval", "beta", "-c", "targetingKey=u"), "false")
	require.Contains(t, runHoist(t, "guard", "get", guard).Stdout, "REVERTED")
}

func TestClusterRestore_NewClusterLacksSourcesAndClients(t *testing.T) {
	url, _ := startErrorRateSource(t)
	startDevServer(t, "--metrics-file", writeTempFile(t, "metrics.yaml", "rates: {url: '"+url+"'}"))
	plan := writeTempFile(t, "plan.yaml", `{steps: [{setWeight: 50}, {hold: {}}], analysis: {args: {source: none}, background: {metrics: [
        {name: errors, scope: global, interval: 1m, failureCondition: result > 0.05, web: {source: rates, path: /shop, jsonPath: $.rate}}]}}}`)
	mustRun(t, "flag", "create", "beta", "--default", "off", "--enabled")
	mustRun(t, "template", "put", "standard", "--default", "-f", plan)
	mustRun(t, "template", "put", "spare", "-f", plan)
	mustRun(t, "rollout", "start", "--flag", "beta", "--variant", "on")
	mustRun(t, "env", "policy", "--guard", "15m")
	require.NotContains(t, mustRun(t, "doctor"), "source")
	path, _ := takeBackup(t)
	token := hoisttest.Getenv(t, "HOIST_TOKEN")

	startDevServer(t)
	mustRun(t, "cluster", "restore", path, "--yes")
	hoisttest.Setenv(t, "HOIST_TOKEN", token)
	findings := mustFail(t, failure.ExitFailed, "2 of", "doctor").Stdout
	patterns := []string{
		`problem +the default guard \(template standard\)`, `warning +template spare`, `problem +rollout \S+ of flag beta`,
	}
	for _, object := range patterns {
		require.Regexp(t, object+` in dev cannot measure: the metric source "rates" is missing on `, findings)
	}
	mustFail(t, failure.ExitTimeout, "was restored without its list of clients",
		"flag", "kill", "beta", "--wait-for", "clients", "--timeout", "3s")
}
