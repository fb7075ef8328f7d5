package operator_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/internal/system/kube/kubetest"
)

const repositoryRoot = "../../../../"

// kubeCluster is a real API server that the test drives with kubectl.
type kubeCluster struct{ *kubetest.Server }

func (k kubeCluster) applyFlagSet(t *testing.T, name, spec string) {
	t.Helper()
	k.Kubectl(t, fmt.Sprintf("apiVersion: hoistflags.github.io/v1\nkind: FlagSet\nmetadata: {name: %s}\nspec: {%s}", name, spec),
		"apply", "-f", "-")
}

// waitForReason waits until the current generation of a FlagSet has the given reason, and returns the message.
func (k kubeCluster) waitForReason(t *testing.T, name, reason string) (message string) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		out, err := k.Try("", "get", "flagset", name, "-o",
			"jsonpath={.metadata.generation}|{.status.observedGeneration}|{.status.conditions[0].reason}|{.status.conditions[0].message}")
		require.NoError(t, err, out)
		parts := strings.SplitN(out, "|", 4)
		require.Equal(t, []string{parts[0], reason}, parts[1:3], out)
		message = parts[3]
	}, time.Minute, 100*time.Millisecond)
	return message
}

// startOperatorWithInterval runs the operator until the test ends, with the permissions that its manifest grants.
func (k kubeCluster) startOperatorWithInterval(t *testing.T, interval string) {
	t.Helper()
	k.startOperatorWithKubeconfig(t, interval, k.KubeconfigOf(t, "default", "hoist-operator"))
}

// startOperatorWithKubeconfig returns a function that stops the operator as SIGTERM does, and waits for its exit.
func (k kubeCluster) startOperatorWithKubeconfig(t *testing.T, interval, kubeconfig string) (stop func()) {
	t.Helper()
	args := []string{"operator", "--kubeconfig", kubeconfig, "--interval", interval,
		"--token", hoisttest.CreateToken(t, "kubernetes", "editor")}
	ctx, cancel := context.WithCancel(context.Background())
	var log hoisttest.SyncBuffer
	done := make(chan int)
	go func() { done <- hoisttest.RunProgram(ctx, t, args, io.Discard, &log) }()
	stop = sync.OnceFunc(func() {
		cancel()
		assert.Zero(t, <-done)
	})
	t.Cleanup(func() {
		stop()
		assert.NotContains(t, log.String(), "forbidden")
		if t.Failed() {
			t.Log(&log)
		}
	})
	return stop
}

func configYAML(key, value string) string {
	return fmt.Sprintf("{key: %s, kind: config, type: string, value: %s}", key, value)
}

func exportEnvironment(t *testing.T, env string) string {
	return hoisttest.MustRun(t, "export", "-e", env)
}

func TestOperator_WithRealAPIServer_Long(t *testing.T) {
	k := kubeCluster{kubetest.Start(t)}
	hoisttest.StartDevServer(t)
	hoisttest.MustFail(t, 1, "kubectl apply -f deploy/kubernetes/flagset-crd.yaml", "operator", "--kubeconfig", k.Kubeconfig)
	k.Define(t, repositoryRoot+"deploy/kubernetes/flagset-crd.yaml")
	k.Kubectl(t, "", "apply", "-f", repositoryRoot+"deploy/kubernetes")
	hoisttest.MustFail(t, 1, "ClusterRole", "operator", "-A", "--kubeconfig", k.KubeconfigOf(t, "default", "hoist-operator"))
	finishTokenRotation := k.startTokenRotation(t)

	t.Run("the example of the manual is applied, a kill stays, also when the FlagSet is deleted", func(t *testing.T) {
		k.startOperatorWithInterval(t, "200ms")
		page, err := os.ReadFile(repositoryRoot + "docs/operations/operator.md")
		require.NoError(t, err)
		k.Kubectl(t, strings.TrimPrefix(strings.Split(string(page), "```")[1], "yaml"), "apply", "-f", "-")
		require.Equal(t, "1 flag and 1 segment applied to dev", k.waitForReason(t, "checkout", "Applied"))
		k.Kubectl(t, "", "wait", "flagset/checkout", "--for=condition=Ready")
		require.Contains(t, hoisttest.MustRun(t, "eval", "new-checkout", "-c", "targetingKey=user-7"), "true")

		require.NotContains(t, hoisttest.Run(t, "flag", "disable", "new-checkout").Stderr, "FlagSet")
		k.Kubectl(t, "", "patch", "flagset", "checkout", "--type=json", "-p", `[{"op":"add","path":"/spec/flags/0/name","value":"New"}]`)
		require.Contains(t, k.waitForReason(t, "checkout", "Applied"), "is kept") // in the message of the write, or of a later comparison
		require.Contains(t, hoisttest.MustRun(t, "eval", "new-checkout", "-c", "targetingKey=user-7"), "false")
		k.Kubectl(t, "", "patch", "flagset", "checkout", "--type=merge", "-p", `{"spec":{"keepDrift":false}}`)
		k.waitForReason(t, "checkout", "Applied")
		require.Contains(t, hoisttest.MustRun(t, "eval", "new-checkout", "-c", "targetingKey=user-7"), "true")

		hoisttest.MustRun(t, "flag", "kill", "new-checkout", "--reason", "errors")
		require.Contains(t, hoisttest.Run(t, "flag", "disable", "new-checkout", "--comment", "double charges").Stderr,
			"FlagSet default/checkout manages flag new-checkout")
		hoisttest.WaitFor(t, "an event names the edit", func() bool {
			return strings.Contains(k.Kubectl(t, "", "describe", "flagset", "checkout"), "double charges")
		})
		hoisttest.WaitFor(t, "the edit by hand is overwritten", func() bool {
			return strings.Contains(exportEnvironment(t, "dev"), "enabled: true")
		})
		require.Contains(t, hoisttest.MustRun(t, "eval", "new-checkout", "-c", "targetingKey=user-7"), "false")

		k.Kubectl(t, "", "patch", "flagset", "checkout", "--type=merge", "-p", `{"spec":{"flags":[],"segments":[]}}`)
		require.Contains(t, k.waitForReason(t, "checkout", "Applied"), "are not pruned: new-checkout")
		k.Kubectl(t, "", "delete", "flagset", "checkout", "--timeout=40s")
		require.Contains(t, hoisttest.MustRun(t, "eval", "new-checkout", "-c", "targetingKey=user-7"), "false")

		k.Kubectl(t, strings.TrimPrefix(strings.Split(string(page), "```")[1], "yaml"), "apply", "-f", "-")
		k.waitForReason(t, "checkout", "Applied")
		require.Contains(t, hoisttest.MustRun(t, "eval", "new-checkout", "-c", "targetingKey=user-7"), "false")
		hoisttest.MustRun(t, "flag", "unkill", "new-checkout", "--yes")
		k.Kubectl(t, "", "delete", "flagset", "checkout", "--timeout=40s")
		require.NotContains(t, exportEnvironment(t, "dev"), "beta")
	})

	t.Run("a flag that is in use is not pruned", func(t *testing.T) {
		k.startOperatorWithInterval(t, "1h")
		k.applyFlagSet(t, "usage", "environment: dev, prune: true, flags: ["+configYAML("used", "x")+", "+configYAML("idle", "x")+"]")
		k.waitForReason(t, "usage", "Applied")
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
			hoisttest.Getenv(t, "HOIST_ADDR")+"/ofrep/v1/evaluate/flags/used", strings.NewReader(`{"context":{"targetingKey":"ann"}}`))
		require.NoError(t, err)
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(hoisttest.MustRun(t, "token", "create", "--kind", "server", "-e", "dev")))
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		k.applyFlagSet(t, "usage", "environment: dev, prune: true, flags: []")
		require.Contains(t, k.waitForReason(t, "usage", "Applied"), "are not pruned: used")
		require.NotContains(t, exportEnvironment(t, "dev"), "idle")
		hoisttest.MustRun(t, "flag", "delete", "used", "--yes")
		k.Kubectl(t, "", "delete", "flagset", "usage", "--timeout=40s")
	})

	t.Run("a flag that may be in use is not pruned", func(t *testing.T) {
		k.startOperatorWithInterval(t, "1h")
		k.applyFlagSet(t, "bulk", "environment: dev, prune: true, flags: ["+configYAML("fetched", "x")+", "+configYAML("idle", "x")+"]")
		k.waitForReason(t, "bulk", "Applied")
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
			hoisttest.Getenv(t, "HOIST_ADDR")+"/ofrep/v1/evaluate/flags", strings.NewReader(`{"context":{"targetingKey":"ann"}}`))
		require.NoError(t, err)
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set(
			"Authorization",
			"Bearer "+strings.TrimSpace(hoisttest.MustRun(t, "token", "create", "--kind", "server", "-e", "dev", "--scope", "key:fetched")),
		)
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		k.applyFlagSet(t, "bulk", "environment: dev, prune: true, flags: []")
		require.Contains(t, k.waitForReason(t, "bulk", "Applied"), "are not pruned: fetched")
		require.NotContains(t, exportEnvironment(t, "dev"), "idle")
		hoisttest.MustRun(t, "flag", "delete", "fetched", "--yes")
		k.Kubectl(t, "", "delete", "flagset", "bulk", "--timeout=40s")
	})

	t.Run("it signs in with its service account", k.testWorkloadIdentity)

	t.Run("an error or suspend changes nothing, and without prune nothing is deleted", func(t *testing.T) {
		k.startOperatorWithInterval(t, "1h")
		k.applyFlagSet(t, "a", "environment: dev, flags: ["+configYAML("a", "first")+"]")
		k.waitForReason(t, "a", "Applied")
		k.applyFlagSet(t,
			"a", "environment: dev, prune: true, flags: ["+configYAML("b", "second")+", {key: c, kind: config, type: string, valeu: x}]")
		require.Regexp(t, "flag c: .*valeu", k.waitForReason(t, "a", "Invalid"))
		k.applyFlagSet(t, "a", "environment: dev, suspend: true, flags: ["+configYAML("a", "second")+"]")
		k.waitForReason(t, "a", "Suspended")
		k.applyFlagSet(t, "a", "environment: dev, flags: [{key: position, kind: config, type: object, value: {x: 1, y: 2}}]")
		require.Contains(t, k.waitForReason(t, "a", "Applied"), `warning: flag position /value has the key "true"`)
		k.applyFlagSet(t, "a", "environment: dev")
		k.waitForReason(t, "a", "Applied")
		require.Contains(t, exportEnvironment(t, "dev"), "first")
		require.NotContains(t, exportEnvironment(t, "dev"), "second")

		out, _ := k.Try("", "patch", "flagset", "a", "--type=merge", "-p", `{"spec":{"environment":"staging"}}`)
		require.Contains(t, out, "cannot be changed")
		k.applyFlagSet(t, "lost", "environment: nowhere, prune: true, flags: ["+configYAML("a", "x")+"]")
		require.Contains(t, k.waitForReason(t, "lost", "Failed"), "nowhere")
		k.Kubectl(t, "", "delete", "flagset", "a", "lost", "--timeout=40s")
	})

	t.Run("a flag has one owner and moves to another without being deleted", func(t *testing.T) {
		k.startOperatorWithInterval(t, "1h")
		k.applyFlagSet(t, "from", "environment: staging, prune: true, flags: ["+configYAML("shared", "mine")+"]")
		k.waitForReason(t, "from", "Applied")
		k.applyFlagSet(t, "to", "environment: staging, flags: ["+configYAML("shared", "yours")+"]")
		require.Contains(t, k.waitForReason(t, "to", "Conflict"), "flag shared is managed by FlagSet default/from")
		require.Contains(t, exportEnvironment(t, "staging"), "mine")
		k.Kubectl(t, "", "delete", "flagset", "from", "--timeout=40s")
		k.waitForReason(t, "to", "Applied")
		require.Contains(t, exportEnvironment(t, "staging"), "yours")
		require.NotContains(t, hoisttest.MustRun(t, "audit", "list", "-e", "staging"), "delete")
	})

	t.Run("a spec that a guard reverted is not applied again", func(t *testing.T) {
		var errorCount atomic.Int32 // a default guard ignores a metric that failed before the write
		failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, errorCount.Load()) }))
		defer failing.Close()
		hoisttest.MustRun(t, "env", "create", "guarded")
		hoisttest.MustRun(t, "template", "put", "standard", "-e", "guarded", "--default",
			"-f", hoisttest.WriteTempFile(t, "plan.yaml", fmt.Sprintf(
				`{steps: [{setWeight: 100}, {hold: 1m}], analysis: {background: {metrics: [{name: m, scope: global, interval: 1s, successCondition: "result < 1", web: {url: %q}}]}}}`,
				failing.URL,
			)))
		hoisttest.MustRun(t, "env", "policy", "-e", "guarded", "--guard", "1m")
		k.startOperatorWithInterval(t, "200ms")
		k.applyFlagSet(t, "bad", "environment: guarded, flags: ["+configYAML("a", "harmful")+"]")
		k.waitForReason(t, "bad", "Applied")
		errorCount.Store(1)
		require.Contains(t, k.waitForReason(t, "bad", "Reverted"), "metric m failed")
		require.NotContains(t, exportEnvironment(t, "guarded"), "harmful")
		k.Kubectl(t, "", "delete", "flagset", "bad", "--timeout=40s")
	})

	t.Run("a flag that another owner took over is not reclaimed", func(t *testing.T) {
		k.startOperatorWithInterval(t, "1h")
		k.applyFlagSet(t, "first", "environment: dev, flags: ["+configYAML("both", "mine")+"]")
		k.waitForReason(t, "first", "Applied")
		k.applyFlagSet(t, "first", "environment: dev, suspend: true")
		k.waitForReason(t, "first", "Suspended")
		k.applyFlagSet(t, "second", "environment: dev, flags: ["+configYAML("both", "yours")+"]")
		k.waitForReason(t, "second", "Applied")
		k.applyFlagSet(t, "first", "environment: dev, flags: ["+configYAML("both", "mine")+"]")
		require.Contains(t, k.waitForReason(t, "first", "Conflict"), "flag both is managed by FlagSet default/second")
		require.Contains(t, exportEnvironment(t, "dev"), "yours")
		k.Kubectl(t, "", "delete", "flagset", "first", "second", "--timeout=40s")
	})

	t.Run("a protected environment changes with an approval only", func(t *testing.T) {
		k.startOperatorWithInterval(t, "200ms")
		propose := func(flags string) string {
			k.applyFlagSet(t, "live", "environment: production, prune: true, keepDrift: false, flags: ["+flags+"]")
			return strings.Fields(k.waitForReason(t, "live", "WaitingForApproval"))[2]
		}
		outdated := propose(configYAML("old", "first"))
		rejected := propose(configYAML("old", "second"))
		require.Contains(t, hoisttest.MustRun(t, "change", "get", outdated, "-o", "json"), "CANCELLED")
		hoisttest.MustRun(t, "change", "reject", rejected, "--comment", "no")
		k.waitForReason(t, "live", "Rejected")
		require.NotContains(t, exportEnvironment(t, "production"), "old")

		approveAsRead(t, propose(configYAML("old", "third")))
		k.waitForReason(t, "live", "Applied")
		both := propose(configYAML("new", "fourth"))
		require.Contains(t, exportEnvironment(t, "production"), "third")
		approveAsRead(t, both)
		k.waitForReason(t, "live", "Applied")
		require.Contains(t, exportEnvironment(t, "production"), "fourth")
		require.NotContains(t, exportEnvironment(t, "production"), "third")

		overtaken := propose(configYAML("new", "fifth"))
		hoisttest.MustRun(t, "env", "policy", "production", "--protected=false")
		hoisttest.MustRun(t,
			"apply", "-e", "production", hoisttest.WriteTempFile(t, "urgent.yaml", "flags: ["+configYAML("new", "urgent")+"]"))
		hoisttest.MustRun(t, "env", "policy", "production", "--protected=true")
		approveAsRead(t, overtaken)
		hoisttest.WaitFor(t, "the one that cannot be applied is cancelled", func() bool {
			return strings.Contains(hoisttest.MustRun(t, "change", "get", overtaken, "-o", "json"), "CANCELLED")
		})
		require.Contains(t, exportEnvironment(t, "production"), "urgent")
		var again string
		hoisttest.WaitFor(t, "another one is opened", func() bool {
			again = strings.Fields(k.waitForReason(t, "live", "WaitingForApproval"))[2]
			return again != overtaken
		})
		approveAsRead(t, again)
		k.waitForReason(t, "live", "Applied")
		require.Contains(t, exportEnvironment(t, "production"), "fifth")
	})

	t.Run("edits are applied after a token rotation and an expired watch", finishTokenRotation)

	t.Run("nothing is pruned if Kubernetes deletes a FlagSet or drops its flags", k.testOnlyUsersPrune)
}

// approveAsRead approves a change request with the hash of its diff, which a request needs once the operator has updated it.
func approveAsRead(t *testing.T, id string) {
	t.Helper()
	hash := regexp.MustCompile(`"diffHash": *"(\w+)"`).FindStringSubmatch(hoisttest.MustRun(t, "change", "get", id, "-o", "json"))[1]
	hoisttest.MustRun(t, "change", "approve", id, "--hash", hash)
}
