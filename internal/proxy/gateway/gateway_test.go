package gateway

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/proxy"
	"github.com/hoistflags/hoist/internal/system/kube"
	"github.com/hoistflags/hoist/internal/system/kube/kubetest"
)

// httpRouteCRDPath returns the CRD file for HTTPRoutes, from the release channel that has sessionPersistence.
func httpRouteCRDPath(t *testing.T) string {
	download := exec.Command("go", "mod", "download", "-json", "sigs.k8s.io/gateway-api@v1.3.0")
	download.Dir = t.TempDir()
	message, err := download.Output()
	require.NoError(t, err, "%s", message)
	var module struct{ Dir string }
	require.NoError(t, json.Unmarshal(message, &module))
	return filepath.Join(module.Dir, "config/crd/experimental/gateway.networking.k8s.io_httproutes.yaml")
}

// The test uses a real API server with the example's manifest and RBAC rules. It writes the status, as a gateway would.
func TestOutput_SetsHTTPRouteWeights_Long(t *testing.T) {
	k := kubetest.Start(t)
	k.Define(t, httpRouteCRDPath(t))
	k.Kubectl(t, "", "create", "-f", "../../../examples/proxies/kubernetes.yaml")
	k.Kubectl(t, "", "create", "service", "clusterip", "shop-v1", "--clusterip=None")
	cluster, err := kube.Connect(k.KubeconfigOf(t, "default", "hoist-gateway"), "")
	require.NoError(t, err)
	o := &output{Namespace{cluster, cluster.Namespace, kube.FieldManager}, map[string]string{"shop": "shop", "cart": "cart"}, apiMaxWeight}

	const tenth, none = "0,shop-v1,3865470567,shop-v2", "0,shop-v1"
	split := func(revision int, pieces string) *proxy.Split {
		s, err := proxy.ParseLine("shop", fmt.Sprintf("%d|one|cookie:uid||shop-v1|%s", revision, pieces))
		require.NoError(t, err)
		s.Targets = []string{"shop-v1", "shop-v2"}
		return s
	}
	state := func() proxy.State {
		states, err := o.Read(t.Context())
		require.NoError(t, err)
		require.ErrorContains(t, states["cart"].Problem, "forbidden")
		return states["shop"]
	}
	weights := func() string {
		return k.Kubectl(t, "", "get", "httproute", "shop", "-o", "jsonpath={.spec.rules[*].backendRefs[*].weight}")
	}
	edit := func(op, path, value string, options ...string) {
		patch := fmt.Sprintf(`[{"op": %q, "path": %q, "value": %s}]`, op, path, value)
		k.Kubectl(t, "", append([]string{"patch", "httproute", "shop", "--type=json", "-p", patch}, options...)...)
	}
	gatewaySays := func(generation int, status, reason string) {
		edit("add", "/status", fmt.Sprintf(
			`{"parents": [{"parentRef": {"name": "web"}, "controllerName": "example.com/test", "conditions": [{"type": "Accepted",
			"observedGeneration": %d, "status": %q, "reason": %q, "message": "why", "lastTransitionTime": "2026-01-01T00:00:00Z"}]}]}`,
			generation, status, reason), "--subresource=status")
	}

	require.ErrorContains(t, o.Write(t.Context(), split(5, tenth)), "Service default/shop-v2 does not exist")
	require.Nil(t, state().Split)
	withRetired := split(5, tenth)
	withRetired.Targets = append(withRetired.Targets, "retired")
	has, err := o.CheckTargets(t.Context(), withRetired)
	require.NoError(t, err)
	require.Equal(t, map[string]bool{"shop-v1": true, "shop-v2": false, "retired": false}, has)
	k.Kubectl(t, "", "create", "service", "clusterip", "shop-v2", "--clusterip=None")
	require.NoError(t, o.Write(t.Context(), split(5, tenth)))
	require.Equal(t, "1 9 1", weights(), "the rule for testers stays")
	require.ErrorContains(t, o.Write(t.Context(), split(4, none)), "revision 5")

	require.ErrorContains(t, state().Problem, "no gateway has accepted")
	gatewaySays(1, "True", "Accepted")
	require.EqualError(t, state().Problem, "gateway web has not accepted the new weights yet")
	gatewaySays(2, "False", "NotAllowedByListeners")
	require.EqualError(t, state().Problem, "gateway web reports NotAllowedByListeners: why")
	gatewaySays(2, "True", "Accepted")
	require.Equal(t, proxy.State{Split: split(5, tenth), Shares: split(5, tenth).Shares(), Stickiness: model.KeepsShare}, state())

	edit("add", "/spec/parentRefs/1", `{"name": "second"}`)
	gatewaySays(3, "True", "Accepted")
	require.ErrorContains(t, state().Problem, "gateway second has not accepted")
	edit("replace", "/spec/parentRefs", `[{"name": "web"}]`)

	edit("add", "/spec/rules/1/sessionPersistence", `{"type": "Cookie", "absoluteTimeout": "1h"}`)
	require.False(t, state().Rewrite, "other fields are not hoist's")
	edit("replace", "/spec/rules/1/backendRefs/1/weight", "9")
	edited := state()
	require.Equal(t, "true kubectl-patch [{shop-v1 50%} {shop-v2 50%}]",
		fmt.Sprintf("%v %s %v", edited.Rewrite, edited.Editor, edited.Shares))
	require.NoError(t, o.Write(t.Context(), split(5, tenth)))
	require.False(t, state().Rewrite)
	require.Equal(t, model.KeepsSessions, state().Stickiness, "and they stay")

	// Another client inserts a backend between the read and the patch.
	read, err := o.get(t.Context(), "shop")
	require.NoError(t, err)
	changes, err := read.changes(split(6, none))
	require.NoError(t, err)
	late, err := read.patch(split(6, none), changes)
	require.NoError(t, err)
	edit("add", "/spec/rules/1/backendRefs/1", `{"name": "legacy", "port": 80, "weight": 1}`)
	_, err = k.Try("", "patch", "httproute", "shop", "--type=json", "-p", string(late))
	require.Error(t, err)
	require.ErrorContains(t, state().Problem, "edited by kubectl-patch: HTTPRoute shop, rules[1]: backend legacy is not a target")
	require.ErrorContains(t, o.Write(t.Context(), split(6, tenth)), "backend legacy is not a target")
	require.NoError(t, o.Write(t.Context(), split(7, none)), "a rollback goes through")
	require.Equal(t, "1 10 1 0", weights())

	k.Kubectl(t, "", "delete", "httproute", "shop")
	require.ErrorContains(t, o.Write(t.Context(), split(8, none)), `"shop" not found`)
}
