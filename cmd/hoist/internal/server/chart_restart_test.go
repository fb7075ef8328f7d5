package server

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/kube/kubetest"
)

func TestChart_RejectsRestartWhileAPodIsNotReady_Long(t *testing.T) {
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("helm is not on the PATH; CONTRIBUTING.md says how to get it")
	}
	api := kubetest.Start(t)
	env := append(os.Environ(), "KUBECONFIG="+api.Kubeconfig, "KUBECACHEDIR="+t.TempDir())
	upgrade := func(values string) (string, error) {
		helm := exec.Command("helm", "upgrade", "--install", "flags", "../../../../deploy/helm/hoist", "--reuse-values", "--set", values)
		helm.Env = env
		out, err := helm.CombinedOutput()
		return string(out), err
	}
	accept := func(values string) {
		t.Helper()
		out, err := upgrade(values)
		require.NoError(t, err, out)
	}
	reject := func(values, message string) string {
		t.Helper()
		out, err := upgrade(values)
		require.Error(t, err, out)
		require.Contains(t, out, message)
		return out
	}
	setReady := func(name string, ready int) {
		api.Kubectl(t, "", "patch", "statefulset", name, "--subresource=status", "--type=merge",
			"-p", fmt.Sprintf(`{"status": {"replicas": 4, "readyReplicas": %d}}`, ready))
	}
	accept("replicas=4,tls.enabled=false,edge.enabled=true,edge.tls.enabled=false,edge.tokenSecret=edge,edge.environments={production}")
	setReady("flags-hoist", 3)
	setReady("flags-hoist-edge", 1)
	accept("recovery.enabled=true") // restarts nothing
	reject("settings.log_level=debug", "flags-hoist while only 3 of 4 are ready")
	accept("replicas=3") // removes the server that is not ready
	rejection := reject("edge.podAnnotations.restarted=1", "flags-hoist-edge while only 1 of 2 are ready")
	accept("edge.podAnnotations.restarted=1," + regexp.MustCompile(`forceRestart=\d+`).FindString(rejection))
	reject("image.tag=v1.0.1", "flags-hoist-edge while only 1 of 2 are ready") // the override has applied once
	setReady("flags-hoist-edge", 2)
	accept("image.tag=v1.0.1")
}
