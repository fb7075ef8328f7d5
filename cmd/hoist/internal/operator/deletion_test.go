package operator_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// testOnlyUsersPrune deletes the CRD, so it must be the last test of an API server.
func (k kubeCluster) testOnlyUsersPrune(t *testing.T) {
	hoisttest.MustRun(t, "env", "create", "teams")
	requireServed := func(key string) {
		t.Helper()
		require.Contains(t, hoisttest.MustRun(t, "eval", key, "-e", "teams"), "served")
	}
	install := func(namespace string) (stop func()) {
		k.Kubectl(t, "", "create", "namespace", namespace)
		k.Kubectl(t, "", "apply", "-n", namespace, "-f", repositoryRoot+"deploy/kubernetes")
		stop = k.startOperatorWithKubeconfig(t, "200ms", k.KubeconfigOf(t, namespace, "hoist-operator"))
		k.Kubectl(t, "", "config", "set-context", "--current", "--namespace", namespace)
		k.applyFlagSet(t, namespace, "environment: teams, prune: true, flags: ["+configYAML(namespace, "served")+"]")
		k.waitForReason(t, namespace, "Applied")
		return stop
	}

	stop := install("restarted")
	stop()
	require.Contains(t, k.Kubectl(t, "", "get", "flagset", "restarted", "-o", "jsonpath={.metadata.finalizers}"), "prune")
	k.Kubectl(t, "", "patch", "flagset", "restarted", "--type=merge", "-p", `{"metadata":{"finalizers":null}}`)

	// The namespace controller stops the pods first, and deletes the FlagSets when the pods are gone.
	stop = install("ordered")
	k.Kubectl(t, "", "delete", "namespace", "ordered", "--wait=false")
	require.Eventually(t, func() bool { // the API server learns of the deletion from a cache
		probe := exec.Command("kubectl", "create", "configmap", "probe", "--dry-run=server", "--kubeconfig", k.Kubeconfig)
		out, err := probe.CombinedOutput()
		return err != nil && strings.Contains(string(out), "being terminated")
	}, time.Minute, 50*time.Millisecond)
	stop()
	require.Empty(t, k.Kubectl(t, "", "get", "flagset", "ordered", "-o", "jsonpath={.metadata.finalizers[*]}"))
	k.Kubectl(t, "", "delete", "flagsets", "--all", "--timeout=40s")
	requireServed("ordered")

	install("preview")
	k.Kubectl(t, "", "delete", "namespace", "preview", "--wait=false")
	k.Kubectl(t, "", "delete", "flagsets", "--all", "--timeout=40s") // as the namespace controller does
	requireServed("preview")

	install("shop")
	k.Kubectl(t, "", "patch", "flagset", "shop", "--type=merge", "-p", `{"spec":{"flags":null,"flgas":[]}}`)
	require.Contains(t, k.waitForReason(t, "shop", "Invalid"), "write flags: []")
	requireServed("shop")

	// Earlier tests have left a FlagSet with the finalizer in this namespace, which would block the deletion of the CRD.
	page, err := os.ReadFile(repositoryRoot + "docs/operations/operator.md")
	require.NoError(t, err)
	steps := regexp.MustCompile("(?s)```sh\n(kubectl delete -n shop.*?)```").FindStringSubmatch(string(page))[1]
	uninstall := exec.Command("sh", "-ec", strings.ReplaceAll(steps, "shop", "default"))
	uninstall.Dir, uninstall.Env = repositoryRoot, append(os.Environ(), "KUBECONFIG="+k.Kubeconfig, "KUBECACHEDIR="+t.TempDir())
	out, err := uninstall.CombinedOutput()
	require.NoError(t, err, "%s", out)

	k.Kubectl(t, "", "create", "namespace", "blog")
	k.Kubectl(t, "", "apply", "-n", "blog", "-f", repositoryRoot+"deploy/kubernetes")
	k.Kubectl(t, "", "delete", "-n", "blog", "-f", repositoryRoot+"deploy/kubernetes", "--timeout=40s")
	requireServed("shop")
}
