package gateway

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/hoistflags/hoist/internal/proxy"
)

// routeWithCanaryPercentAndWeights returns an HTTPRoute at generation 2 whose annotation gives shop-v2 the percentage canary. Another rule
// uses the backend "backend".
func routeWithCanaryPercentAndWeights(t *testing.T, canary float64, weights [2]int, parentRefs string, parents ...string) *httpRoute {
	ranges := "0,shop-v1"
	if canary > 0 {
		ranges += fmt.Sprintf(",%.0f,shop-v2", (1-canary/100)*(1<<32))
	}
	split, err := proxy.ParseLine("shop", "5|one|cookie:uid||shop-v1|"+ranges)
	require.NoError(t, err)
	split.Targets = []string{"shop-v1", "shop-v2"}
	document, err := split.JSON()
	require.NoError(t, err)
	h := &httpRoute{maxWeight: apiMaxWeight}
	require.NoError(t,
		json.Unmarshal(fmt.Appendf(nil, `{"metadata": {"name": "shop", "namespace": "default", "generation": 2, "annotations": {%q: %q}},
		"spec": {"parentRefs": [%s], "rules": [{"backendRefs": [{"name": "backend", "weight": 1}]},
			{"backendRefs": [{"name": "shop-v1", "weight": %d}, {"name": "shop-v2", "weight": %d}]}]},
		"status": {"parents": [%s]}}`, annotation, document, parentRefs, weights[0], weights[1], strings.Join(parents, ",")), h))
	return h
}

func parentStatusJSON(ref string, generation int, accepted string) string {
	return fmt.Sprintf(`{"parentRef": %s, "conditions": [{"type": "Accepted", "status": %q, "reason": "Why", "observedGeneration": %d}]}`,
		ref, accepted, generation)
}

const webParentRef = `{"name": "web"}`

func TestState_IgnoresStaleStatusEntries_Long(t *testing.T) {
	const (
		http    = `{"name": "web", "sectionName": "http"}`
		https   = `{"name": "web", "sectionName": "https"}`
		pending = "has not accepted the new weights yet"
		missing = "check that it exists"
	)
	current := parentStatusJSON(webParentRef, 2, "True")
	for name, c := range map[string]struct {
		refs    string
		parents []string
		problem string
	}{
		"former gateway": {webParentRef, []string{current, parentStatusJSON(`{"name": "old"}`, 1, "True")}, ""},
		"former namespace": {webParentRef, []string{
			parentStatusJSON(`{"name": "web", "namespace": "old"}`, 2, "False"), current,
		}, ""},
		"former controller": {webParentRef, []string{
			parentStatusJSON(webParentRef, 1, "False"), current, parentStatusJSON(webParentRef, 1, "True"),
		}, ""},
		"former listener": {https, []string{parentStatusJSON(http, 2, "False"), parentStatusJSON(https, 2, "True")}, ""},
		"one entry for all": {http + "," + https, []string{
			parentStatusJSON(`{"name": "web", "namespace": "default"}`, 2, "True"),
		}, ""},
		"no observedGeneration": {webParentRef, []string{parentStatusJSON(webParentRef, 0, "True")}, ""},
		"one listener lags": {http + "," + https, []string{
			parentStatusJSON(http, 2, "True"), parentStatusJSON(https, 1, "True"),
		}, pending},
		"one listener rejects": {
			webParentRef, []string{parentStatusJSON(http, 2, "True"), parentStatusJSON(https, 2, "False")}, "reports Why",
		},
		"only another port": {`{"name": "web", "port": 443}`,
			[]string{parentStatusJSON(`{"name": "web", "port": 80}`, 2, "True")}, missing},
		"only a Service of the name": {webParentRef, []string{parentStatusJSON(`{"name": "web", "kind": "Service"}`, 2, "True")}, missing},
		"no parentRefs":              {"", []string{current}, "no gateway has accepted"},
	} {
		t.Run(name, func(t *testing.T) {
			if problem := routeWithCanaryPercentAndWeights(
				t,
				10,
				[2]int{9, 1},
				c.refs,
				c.parents...).state("hoist").
				Problem; c.problem == "" {
				require.NoError(t, problem)
			} else {
				require.ErrorContains(t, problem, c.problem)
			}
		})
	}
}

func TestState_UnresolvedBackendBlocksOnlyIfTheSplitMayUseIt_Long(t *testing.T) {
	for _, c := range []struct {
		canary   int
		message  string
		inEffect bool
	}{
		{10, `Service "backend" not found`, true},
		{10, "Failed to process route rule 0 backendRef 0: service default/backend not found.", true},
		{10, "backend(backend.default.svc.cluster.local) not found", true},
		{0, `Service "shop-v2" not found`, true}, // a rollback after the canary was deleted
		{10, `Service "shop-v2" not found`, false},
		{10, "backend(shop-v2.default.svc.cluster.local) not found", false},
		{10, `Service "backend" not found; Service shop-v1 not found`, false},
		{10, "backend not found", false},
		{10, `Service "backend-2" not found`, false},
	} {
		entry := fmt.Sprintf(`{"parentRef": %s, "conditions": [{"type": "Accepted", "status": "True"},
			{"type": "ResolvedRefs", "status": "False", "message": %q}]}`, webParentRef, c.message)
		state := routeWithCanaryPercentAndWeights(t, float64(c.canary), [2]int{100 - c.canary, c.canary}, webParentRef,
			entry).state("hoist")
		require.Equal(t, c.inEffect, state.Problem == nil, c.message)
		require.Contains(t, fmt.Sprint(state.Note, state.Problem), c.message)
	}
}

func TestState_ComparesProportions_Long(t *testing.T) {
	for name, c := range map[string]struct {
		canary          float64
		weights         [2]int
		maxWeight       int64
		rewrite, edited bool
		note            string
	}{
		"scale of earlier releases": {10, [2]int{90000, 10000}, apiMaxWeight, false, false, ""},
		"above max_weight":          {10, [2]int{90000, 10000}, 999, true, false, ""},
		"edited":                    {10, [2]int{9, 2}, 999, true, true, ""},
		"all zero":                  {0, [2]int{0, 0}, 999, true, true, ""},
		"rounded":                   {0.01, [2]int{999, 1}, 999, false, false, "the percentages are rounded to fit max_weight 999"},
	} {
		h := routeWithCanaryPercentAndWeights(t, c.canary, c.weights, webParentRef, parentStatusJSON(webParentRef, 2, "True"))
		h.maxWeight = c.maxWeight
		state := h.state("hoist")
		require.Equal(t, []any{c.rewrite, c.edited, c.note}, []any{state.Rewrite, state.Editor != "", state.Note}, name)
	}
}

func TestScaleWeights_FitEveryTwoWaySplit_Long(t *testing.T) {
	for canary := int64(0); canary <= 100_000; canary++ {
		weights := map[string]int64{"stable": 100_000 - canary, "canary": canary}
		exact, rounded := scaleWeights(weights, apiMaxWeight)
		if rounded || gcd(exact["stable"], exact["canary"]) != 1 || exact["canary"]*100_000 != canary*(exact["stable"]+exact["canary"]) {
			t.Fatalf("%v became %v", weights, exact)
		}
		small, rounded := scaleWeights(weights, 999)
		offBy := float64(small["canary"])/float64(small["stable"]+small["canary"]) - float64(canary)/100_000
		tooLarge := max(small["stable"], small["canary"]) > 999
		backendsDiffer := (small["canary"] > 0) != (canary > 0) || (small["stable"] > 0) != (canary < 100_000)
		if tooLarge || backendsDiffer || max(offBy, -offBy) > 0.001 || rounded && canary%100 == 0 {
			t.Fatalf("%v became %v with max_weight 999", weights, small)
		}
	}
}

func TestKind_ValidatesMaxWeight_Long(t *testing.T) {
	kinds := proxy.Builtin()
	kinds["gateway"] = Kind(func(proxy.Settings) (Namespace, error) { return Namespace{}, nil })
	for _, limit := range []string{"-1", "98", "1000001"} {
		file, err := proxy.Parse([]byte("web: {kind: gateway, routes: [shop], max_weight: "+limit+"}"), kinds)
		require.NoError(t, err)
		require.ErrorContains(t, file.Open(), "invalid max_weight "+limit)
	}
	_, err := proxy.Parse([]byte("web: {kind: file, folder: x, max_weight: 999}"), kinds)
	require.ErrorContains(t, err, "max_weight does not apply to kind file")
	opened, err := kinds["gateway"].Open(proxy.Settings{MaxWeight: 999})
	require.NoError(t, err)
	require.EqualValues(t, 999, opened.(*output).maxWeight)
}

func TestState_NamesEditorOfRules_Long(t *testing.T) {
	h := routeWithCanaryPercentAndWeights(t, 10, [2]int{50, 50}, webParentRef, parentStatusJSON(webParentRef, 2, "True"))
	require.NoError(t, json.Unmarshal([]byte(`{"metadata": {"managedFields": [
		{"manager": "hoist", "fieldsV1": {"f:spec": {"f:rules": {}}}},
		{"manager": "controller", "fieldsV1": {"f:status": {}}},
		{"manager": "kubectl", "fieldsV1": {"f:spec": {"f:rules": {}}}}]}}`), h))
	require.Equal(t, "kubectl", h.state("hoist").Editor)
}

func TestOutput_ReportsMissingHTTPRouteAsProblemOfItsRoute_Long(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	client, err := dynamic.NewForConfig(&rest.Config{Host: server.URL})
	require.NoError(t, err)
	o := &output{Namespace: Namespace{Client: client, Name: "default"}, names: map[string]string{"shop": "shop"}}
	states, err := o.Read(t.Context())
	require.NoError(t, err)
	require.ErrorContains(t, states["shop"].Problem, "HTTPRoute default/shop: the server could not find")
}
