package transport_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/federation"
	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/source"
)

// One suite checks values, exposures, usage and the preview on every path that an evaluation can take. The expected results come from the
// evaluator alone, on contexts that no server has parsed.

const (
	pathUserCount = 200 // the maximum that a preview lists
	bulkUserCount = 40  // the last of them request all flags at once
)

// pathFlags are the flags that users request by name, each with the attribute that its experiment splits by, if it has one.
var pathFlags = map[string]string{"by-user": "targetingKey", "by-account": "account", "by-plan": ""}

const planRule = `"rules":[{"id":"pro","if":[{"attribute":"/billing/plan","operator":"in","values":["pro"]}],"then":{"variant":"blue"}}],`

func colourFlagJSON(key, rules, fallback string) string {
	return `{"key":"` + key + `","type":"string","enabled":true,"variants":[{"key":"red","value":"#f00"},{"key":"blue","value":"#00f"},
		{"key":"green","value":"#0f0"}],` + rules + `"default":{"variant":"` + fallback + `"}}`
}

// newNodeWithPathFlags returns a node with pathFlags and one flag that is never requested by name.
func newNodeWithPathFlags(t *testing.T) *apitest.Node {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, colourFlagJSON("unused", "", "red"))
	n.Write(t, fsm.PutMetric{
		Scope:  apitest.DevScope,
		Metric: &model.OutcomeMetric{Key: "sales", Kind: model.OutcomeRate, Event: "purchase", Good: model.GoodUp, Window: 60_000},
	})
	for _, flag := range slices.Sorted(maps.Keys(pathFlags)) {
		if pathFlags[flag] == "" {
			n.PutFlagJSON(t, colourFlagJSON(flag, planRule, "red"))
			continue
		}
		n.PutFlagJSON(t, colourFlagJSON(flag, "", "red"))
		n.Write(t, fsm.PutExperiment{
			Scope: apitest.DevScope, Plan: &model.ExperimentPlan{Key: flag, Flag: flag, Metric: "sales", SplitBy: pathFlags[flag],
				Arms: []model.ExperimentArm{{Variant: "red", Weight: 50_000}, {Variant: "blue", Weight: 50_000}}},
		})
		n.Write(t, fsm.TransitionExperiment{Scope: apitest.DevScope, Key: flag, Action: model.ExperimentStart})
	}
	return n
}

// pathUserContext returns a distinct context for each i. Keys differ in length and in the escapes they need; an account is a string, a
// number or missing.
func pathUserContext(i int) map[string]any {
	keys := []string{"user-%05d", "%d", "größe-%d-😀", `"quoted"\<%d>`, "%d-" + strings.Repeat("long", 100)}
	user := map[string]any{
		"targetingKey": fmt.Sprintf(keys[i%len(keys)], i), "billing": map[string]any{"plan": []string{"pro", "free", "team"}[i%3]},
	}
	switch {
	case i%17 == 0:
	case i%2 == 0:
		user["account"] = float64(1000 + i)
	default:
		user["account"] = fmt.Sprint("account-", i)
	}
	return user
}

// expectedResult evaluates a flag directly on the node's state.
func expectedResult(t *testing.T, n *apitest.Node, flag string, user map[string]any) evaluationResult {
	var attributes []evaluator.Attribute
	for name, value := range user {
		text, err := json.Marshal(value)
		require.NoError(t, err)
		attribute := evaluator.Attribute{Name: name}
		require.NoError(t, json.Unmarshal(text, &attribute.Value))
		attributes = append(attributes, attribute)
	}
	live, _ := n.Store.Live(apitest.DevScope.Tenant, apitest.DevScope.Environment)
	result := live.Snapshot().Evaluate(flag, evaluator.NewContext(user["targetingKey"].(string), attributes...))
	if result.ErrorCode != "" {
		return evaluationResult{Failed: true}
	}
	return evaluationResult{Value: result.Value.AsString(), Variant: result.Variant, Reason: string(result.Reason)}
}

// exposureLog records the exposures that reach a server, from its own evaluations and in batches alike.
type exposureLog struct {
	mu    sync.Mutex
	lines []string
}

func exposureLine(flag, label, variant string, unit any) string {
	return fmt.Sprintf("%s %s %s %v", flag, label, variant, unit)
}

func (l *exposureLog) add(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, line)
}

func (l *exposureLog) Exposed(_ model.Scope, flag string, r *evaluator.Result, c *evaluator.Context) {
	if unit, ok := c.Key(pathFlags[flag]); ok {
		l.add(exposureLine(flag, r.Label, r.Variant, unit))
	}
}

func (l *exposureLog) Record(_ context.Context, _ model.Scope, r *hoistv1.RecordEventsRequest) (*hoistv1.RecordEventsResponse, error) {
	for _, e := range r.GetExposures() {
		l.add(exposureLine(e.GetFlag(), e.GetLabel(), e.GetVariant(), e.GetUnits()[pathFlags[e.GetFlag()]]))
	}
	return &hoistv1.RecordEventsResponse{}, nil
}

func (l *exposureLog) sorted() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(slices.Values(l.lines))
}

// evaluateByName requests each of pathFlags for one user, checks the values, and returns the exposures that must follow.
func evaluateByName(t *testing.T, n *apitest.Node, c evaluationClient, user map[string]any) (exposures []string) {
	for _, flag := range slices.Sorted(maps.Keys(pathFlags)) {
		want := expectedResult(t, n, flag, user)
		require.Equal(t, want, c.evaluate(t, flag, user), "%s for %v", flag, user)
		if unit, ok := user[pathFlags[flag]]; ok {
			exposures = append(exposures, exposureLine(flag, "experiment/"+flag, want.Variant, unit))
		}
	}
	return exposures
}

// waitForPathFlagUsageInLog waits, in virtual time, until usage has passed every edge and reached the log.
func waitForPathFlagUsageInLog(t *testing.T, n *apitest.Node, bulk bool) {
	time.Sleep(11 * time.Minute)
	synctest.Wait()
	env, _ := n.Store.State().Environment(apitest.DevScope.Tenant, apitest.DevScope.Environment)
	for flag := range pathFlags {
		_, used := env.Used(flag)
		require.True(t, used, "usage of %s", flag)
	}
	_, used := env.Used("unused")
	require.False(t, used, "usage of a flag that was never requested by name")
	_, whole := env.ReadWhole()
	require.Equal(t, bulk, whole, "usage of the whole environment")
}

// requireEvaluationCounts checks that the server has counted every request of testEvaluationPath once.
func requireEvaluationCounts(t *testing.T, n *apitest.Node, web *http.Client) {
	got, err := hoistv1connect.NewUsageServiceClient(web, "http://node").List(t.Context(), &hoistv1.ListUsageRequest{})
	require.NoError(t, err)
	require.Len(t, got.GetFlags(), len(pathFlags)+1)
	for _, flag := range got.GetFlags() {
		var want map[string]uint64
		if _, named := pathFlags[flag.GetKey()]; named {
			want = map[string]uint64{}
			for i := range pathUserCount - bulkUserCount {
				want[expectedResult(t, n, flag.GetKey(), pathUserContext(i)).Variant]++
			}
		}
		require.Equal(t, want, flag.GetVariants(), flag.GetKey())
	}
	require.Len(t, got.GetBulkReaders(), 1)
	require.EqualValues(t, bulkUserCount, got.GetBulkReaders()[0].GetRequests())
	var attributes []string
	for _, attribute := range got.GetAttributes() {
		attributes = append(attributes, fmt.Sprint(attribute.GetName(), attribute.GetTypes()))
	}
	require.Equal(t, []string{"account[number string]", "billing[object]", "targetingKey[string]"}, attributes)
	require.Empty(t, got.GetUnknownKeys())
	require.False(t, got.GetCoverage().GetPartial())
}

// previewDraft previews a draft that changes every user's variant, depending on the user's plan.
func previewDraft(t *testing.T, web *http.Client, url string) (status int, preview apitest.PreviewResponse) {
	draft := colourFlagJSON("unused", planRule, "green")
	response, err := web.Post(url+hoistv1connect.EvaluationServicePreviewProcedure, "application/json",
		strings.NewReader(`{"environment":"dev","flag":`+draft+`}`))
	require.NoError(t, err)
	defer response.Body.Close()
	require.NoError(t, json.NewDecoder(response.Body).Decode(&preview))
	return response.StatusCode, preview
}

func requirePreviewOfAllUsers(t *testing.T, preview apitest.PreviewResponse) {
	want, got := map[string]string{}, map[string]string{}
	for i := range pathUserCount {
		user, variant := pathUserContext(i), "green"
		if user["billing"].(map[string]any)["plan"] == "pro" {
			variant = "blue"
		}
		want[user["targetingKey"].(string)] = variant
	}
	for _, example := range preview.Examples {
		got[example.Key] = example.After.Variant
	}
	require.Equal(t, pathUserCount, preview.People, "each user is in the preview once")
	require.Equal(t, want, got)
}

// startEdgeChain starts edges that follow each other, the first of them http://node. It returns them with the URL of the last server.
func startEdgeChain(t *testing.T, network *memoryNetwork, length int, fastPath bool) (edges []*transport.Server, url string) {
	url = "http://node"
	for i := range length {
		replica, err := client.OpenReplica(client.ReplicaConfig{
			Addresses: []string{url}, HTTPClient: network.httpClient, Environment: "dev", ReportUse: true,
		})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, replica.Close()) })
		require.NoError(t, replica.Ready(t.Context()))
		edge, err := transport.NewEdge(transport.EdgeConfig{
			Followed: []transport.Followed{{Environment: "dev", Replica: replica}}, NoAuth: true, NoFastPath: !fastPath,
		})
		require.NoError(t, err)
		name := fmt.Sprint("edge-", i)
		t.Cleanup(network.serveAs(t, name, edge))
		edges, url = append(edges, edge), "http://"+name
	}
	return edges, url
}

func TestPaths_GiveTheSameResults_Long(t *testing.T) {
	for edges, topology := range []string{"server", "edge", "chain"} {
		for _, protocol := range evaluationProtocols {
			for speed, fastPath := range map[string]bool{"fast": true, "plain": false} {
				t.Run(topology+"/"+protocol.name+"/"+speed, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { testEvaluationPath(t, edges, protocol, fastPath) })
				})
			}
		}
	}
}

func testEvaluationPath(t *testing.T, chainLength int, protocol evaluationProtocol, fastPath bool) {
	n, exposures, network := newNodeWithPathFlags(t), &exposureLog{}, newMemoryNetwork()
	server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true, Events: exposures, NoFastPath: !fastPath})
	require.NoError(t, err)
	t.Cleanup(network.httpClient.CloseIdleConnections)
	t.Cleanup(network.serveAs(t, "node", server))
	edges, url := startEdgeChain(t, network, chainLength, fastPath)

	// Use a new connection, because one that has carried a stream or a report has left the fast path permanently.
	carrier := &http.Transport{DialContext: network.httpClient.Transport.(*http.Transport).DialContext, Protocols: new(http.Protocols)}
	carrier.Protocols.SetHTTP1(!protocol.http2)
	carrier.Protocols.SetUnencryptedHTTP2(protocol.http2)
	t.Cleanup(carrier.CloseIdleConnections)
	c := protocol.dial(&http.Client{Transport: carrier}, url)
	const pause = 101 * time.Millisecond // after which the preview, which samples under load, takes contexts again

	var want []string
	for i := range pathUserCount - bulkUserCount {
		want = append(want, evaluateByName(t, n, c, pathUserContext(i))...)
		time.Sleep(pause)
	}
	slices.Sort(want)
	waitForPathFlagUsageInLog(t, n, false)
	require.Equal(t, want, exposures.sorted())

	for i := pathUserCount - bulkUserCount; i < pathUserCount; i++ {
		all := map[string]evaluationResult{"unused": expectedResult(t, n, "unused", pathUserContext(i))}
		for flag := range pathFlags {
			all[flag] = expectedResult(t, n, flag, pathUserContext(i))
		}
		require.Equal(t, all, c.evaluateAll(t, pathUserContext(i)))
		time.Sleep(pause)
	}
	waitForPathFlagUsageInLog(t, n, true)
	requireEvaluationCounts(t, n, network.httpClient)
	require.Equal(t, want, exposures.sorted(), "a request for all flags is not an exposure")

	status, preview := previewDraft(t, network.httpClient, "http://node")
	require.Equal(t, http.StatusOK, status)
	if chainLength == 0 {
		requirePreviewOfAllUsers(t, preview)
		return
	}
	require.Zero(t, preview.People, "contexts do not leave an edge")
	status, _ = previewDraft(t, network.httpClient, url)
	require.Equal(t, http.StatusNotImplemented, status)
	for _, edge := range edges {
		require.Zero(t, len(edge.RecentContexts(apitest.DevScope)), "an edge has no preview, so it keeps no contexts")
	}
}

// An edge's other sources dial real addresses, so this path runs outside virtual time.
func TestPaths_FederatedSourceGetsTheExposures(t *testing.T) {
	for kind, config := range map[string]string{"hoist": `hoist: {urls: [%q]}`, "ofrep": `ofrep: {url: %q, timeout: 5s}`} {
		for _, protocol := range evaluationProtocols[:2] {
			t.Run(kind+"/"+protocol.name, func(t *testing.T) {
				n, exposures := newNodeWithPathFlags(t), &exposureLog{}
				other, _ := apitest.StartServer(t, n, func(cfg *transport.Config) { cfg.Events = exposures })
				upstream := apitest.NewNode(t)
				application := upstream.CreateToken(t, "app", apitest.ServerGrant())
				url, _ := startFederatedEdge(t, upstream, fmt.Sprintf(`other: {keys: ["*"], `+config+`}`, other.URL))
				c := protocol.dial(httpClientWithToken(application), url)
				var want []string
				for i := range pathUserCount {
					want = append(want, evaluateByName(t, n, c, pathUserContext(i))...)
				}
				slices.Sort(want)
				require.Eventually(t, func() bool { return len(exposures.sorted()) >= len(want) }, time.Minute, 10*time.Millisecond)
				require.Equal(t, want, exposures.sorted())
			})
		}
	}
}

// Evaluations with an operator's token count neither as usage nor as exposures, whichever cluster has the flag.
func TestPaths_OperatorEvaluationsAreNotReportedToAFederatedCluster(t *testing.T) {
	n, exposures, upstream := newNodeWithPathFlags(t), &exposureLog{}, apitest.NewNode(t)
	other, _ := apitest.StartServer(t, n, func(cfg *transport.Config) { cfg.Events = exposures })
	operator, application :=
		upstream.CreateToken(t, "ann", model.Grant{Role: model.RoleViewer}), upstream.CreateToken(t, "app", apitest.ServerGrant())
	url, others := startFederatedEdge(t, upstream, fmt.Sprintf(`other: {keys: ["*"], hoist: {urls: [%q]}}`, other.URL))
	trial := dialConnect()(httpClientWithToken(operator), url)
	evaluateByName(t, n, trial, pathUserContext(1))
	require.Contains(t, trial.evaluateAll(t, pathUserContext(1)), "unused")

	// Exposures are sent in order, so any of the operator's would arrive no later than this one.
	result := dialConnect()(httpClientWithToken(application), url).evaluate(t, "by-user", map[string]any{"targetingKey": "bob"})
	require.Eventually(t, func() bool { return len(exposures.sorted()) > 0 }, time.Minute, 10*time.Millisecond)
	require.Equal(t, []string{exposureLine("by-user", "experiment/by-user", result.Variant, "bob")}, exposures.sorted())
	flags, whole := others.Of("by-user").Provider.(interface{ Use() *client.Use }).Use().Take()
	require.Equal(t, []string{"by-user"}, flags)
	require.False(t, whole)
}

func httpClientWithToken(token string) *http.Client {
	return &http.Client{Transport: roundTripFunc(func(r *http.Request) (*http.Response, error) {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+token)
		return http.DefaultTransport.RoundTrip(r)
	})}
}

// startFederatedEdge starts a server for n and an edge of it with a sources file. It returns the edge's URL and sources once all of
// them are ready.
func startFederatedEdge(t *testing.T, n *apitest.Node, sourcesFile string) (string, *source.FederatedSources) {
	token := n.CreateToken(t, "edge", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}})
	upstream, _ := apitest.StartServer(t, n, apitest.WithAuth)
	keyring, err := auth.OpenKeyring(auth.KeyringConfig{Addresses: []string{upstream.URL}, Environments: []string{"dev"}, Token: token})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, keyring.Close()) })
	replica, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{upstream.URL}, Environment: "dev", Token: token})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, replica.Close()) })
	config, err := federation.Parse([]byte(sourcesFile))
	require.NoError(t, err)
	sources, err := federation.Open(*config, federation.Edge{
		Environments: []string{"dev"}, DataDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, sources.Close()) })
	others := sources.In("dev")
	edge, err := transport.NewEdge(transport.EdgeConfig{
		Followed: []transport.Followed{{Environment: "dev", Replica: replica, Federated: others}}, Keyring: keyring,
	})
	require.NoError(t, err)
	web := httptest.NewServer(edge)
	t.Cleanup(func() {
		require.NoError(t, edge.Close())
		web.Close()
	})
	require.Eventually(t, func() bool {
		return len(others.Problems()) == 0 && apitest.Do(t, http.MethodGet, web.URL+"/readyz", "").Status == http.StatusOK
	}, time.Minute, 10*time.Millisecond)
	return web.URL, others
}
