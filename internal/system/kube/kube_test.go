package kube_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/kube"
)

func TestConnect_LoadsKubeconfigOrReportsError(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	const two = `clusters: [{name: c, cluster: {server: "https://127.0.0.1:1"}}]
contexts: [{name: a, context: {cluster: c}}, {name: b, context: {cluster: c, namespace: shop}}]
current-context: a
`
	for name, c := range map[string]struct{ file, context, namespace, problem string }{
		"current context": {file: two, namespace: "default"},
		"named context":   {file: two, context: "b", namespace: "shop"},
		"unknown context": {file: two, context: "x", problem: `context "x" does not exist`},
		"empty":           {problem: "no Kubernetes cluster is configured"},
		"no YAML":         {file: "{", problem: "cannot read the kubeconfig"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "config")
			require.NoError(t, os.WriteFile(path, []byte(c.file), 0o600))
			cluster, err := kube.Connect(path, c.context)
			if c.problem != "" {
				require.ErrorContains(t, err, c.problem)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.namespace, cluster.Namespace)
		})
	}
}
