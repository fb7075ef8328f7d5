package requests

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/kube/kubetest"
)

// flagSetCluster is a Kubernetes API server that knows FlagSets.
type flagSetCluster struct{ *kubetest.Server }

func startFlagSetCluster(t *testing.T) *flagSetCluster {
	k := kubetest.Start(t)
	k.Define(t, "../../deploy/kubernetes/flagset-crd.yaml")
	return &flagSetCluster{k}
}

// applyWithOperator updates the FlagSet, and runs the operator until it has a result. The operator does not run between merges, because
// it would race with the checks of other writes.
func (h *gitHistory) applyWithOperator() (reports []string, failed bool) {
	k, spec := h.kubernetes, h.headContent()
	spec["environment"], spec["prune"], spec["keepDrift"] = h.environment, true, h.keepsDrift
	k.Kubectl(h.t, h.encode(object{"apiVersion": "v1", "kind": "List", "items": []object{
		{"apiVersion": "v1", "kind": "Namespace", "metadata": object{"name": h.environment}},
		{
			"apiVersion": "hoistflags.github.io/v1",
			"kind":       "FlagSet",
			"metadata":   object{"name": "shop", "namespace": h.environment},
			"spec":       spec,
		},
	}}), "apply", "--server-side", "--validate=false", "-f", "-")

	var log strings.Builder
	process := h.command(editors[1], "operator", "--kubeconfig", k.Kubeconfig, "--namespace", h.environment, "--interval", "200ms")
	process.Stderr = &log
	require.NoError(h.t, process.Start())
	defer func() {
		process.Process.Kill()
		process.Wait()
		h.t.Log(&log)
	}()
	status := h.awaitStatusOtherThan("")
	if _, review := h.approve(status); h.isProtected {
		reports, status = append(reports, review), h.awaitStatusOtherThan("WaitingForApproval")
	}
	require.Regexp(h.t, "^(Applied|Reverted|Conflict):", status)
	h.outcome = status
	events := "/api/v1/namespaces/" + h.environment + "/events"
	return append(
			reports,
			k.Kubectl(h.t, "", "delete", "--raw", events),
		), !strings.HasPrefix(
			status,
			"Applied",
		) // it prints what it deletes
}

// awaitStatusOtherThan returns the reason and the message of the FlagSet's current generation, once it has another reason.
func (h *gitHistory) awaitStatusOtherThan(reason string) (status string) {
	require.Eventually(h.t, func() bool {
		out, err := h.kubernetes.Try("", "get", "flagset", "shop", "-n", h.environment, "-o",
			"jsonpath={.metadata.generation}|{.status.observedGeneration}|{.status.conditions[0].reason}: {.status.conditions[0].message}")
		fields := strings.SplitN(out, "|", 3)
		status = fields[len(fields)-1]
		return err == nil && fields[0] == fields[1] && !strings.HasPrefix(status, reason+":")
	}, time.Minute, 200*time.Millisecond)
	return status
}
