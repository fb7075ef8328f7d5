package transport_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// usageLines returns one line for each application of each flag and unknown key, and for each bulk reader.
func usageLines(got *hoistv1.ListUsageResponse) (rows []string) {
	for _, flag := range got.GetFlags() {
		for _, u := range flag.GetApplications() {
			rows = append(rows, fmt.Sprint(flag.GetKey(), " ", u.GetApplication(), " ", u.GetVariants(),
				map[bool]string{true: " uncounted"}[u.GetUncounted()]))
		}
	}
	for _, key := range got.GetUnknownKeys() {
		for _, u := range key.GetApplications() {
			rows = append(rows, fmt.Sprint("unknown ", key.GetKey(), " ", u.GetApplication(), " ", u.GetEvaluations()))
		}
	}
	for _, r := range got.GetBulkReaders() {
		rows = append(rows, fmt.Sprint("bulk ", r.GetApplication(), " ", r.GetRequests(), r.GetSubscribed()))
	}
	return rows
}

func listUsageREST(t *testing.T, url string, headers ...string) *hoistv1.ListUsageResponse {
	response := apitest.Do(t, http.MethodGet, url, "", headers...)
	require.Equal(t, http.StatusOK, response.Status, response.Body)
	got := &hoistv1.ListUsageResponse{}
	require.NoError(t, protojson.Unmarshal([]byte(response.Body), got))
	return got
}

func TestUsageCounts_AttributesRequestsToApplications(t *testing.T) {
	n := apitest.NewNode(t)
	for _, key := range []string{"checkout", "retired"} {
		n.PutFlagJSON(t, apitest.BoolFlagServing(key, "on"))
	}
	n.Write(t, fsm.SetArchived{Scope: apitest.DevScope, Key: "retired", Archived: true})
	token := func(id, name string, g model.Grant) []string {
		g.Name = name
		return apitest.BearerHeader(n.CreateToken(t, id, g))
	}
	backend, browser := token("backend", "backend", apitest.ServerGrant()), token("browser", "browser", apitest.ClientGrant())
	nameless, operator := token("nameless", "", apitest.ServerGrant()), token("operator", "", model.Grant{Role: model.RoleAdmin})
	named := func(headers []string) []string { return append([]string{"Hoist-Application", "shop"}, headers...) }
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)

	const user = `{"context":{"targetingKey":"u"}}`
	for _, key := range []string{"checkout", "retired", "typo"} {
		apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/"+key, user, named(backend)...)
		apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/"+key, user, named(browser)...)
		apitest.Do(t, http.MethodGet, web.URL+"/decision/"+key, "", named(nameless)...)
		for _, caller := range [][]string{named(backend), operator} {
			apitest.Post(t, web.URL+hoistv1connect.EvaluationServiceEvaluateProcedure, `{"environment":"dev","key":"`+key+`"}`, caller...)
			apitest.Post(t, web.URL+"/flagd.evaluation.v1.Service/ResolveBoolean", `{"flagKey":"`+key+`"}`, caller...)
		}
	}
	first := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags", user, browser...)
	apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags", user, append([]string{"If-None-Match", first.Header.Get("ETag")}, browser...)...)
	apitest.Post(t, web.URL+hoistv1connect.SyncServiceReportUseProcedure, `{"flags":["checkout","gone"],"whole":true}`, backend...)
	apitest.Post(t, web.URL+hoistv1connect.SyncServiceReportUseProcedure,
		`{"flags":["retired"],"status":{"client":{"session":"s"}}}`, backend...)

	require.Equal(t, []string{
		"checkout backend map[] uncounted", "checkout nameless0000 map[on:1]", "checkout shop map[on:3]",
		"retired nameless0000 map[:1]", "retired shop map[:3]",
		"unknown checkout browser 1", "unknown retired browser 1", "unknown typo browser 1",
		"unknown typo nameless0000 1", "unknown typo shop 3",
		"bulk backend 0 true", "bulk browser 2 false",
	}, usageLines(listUsageREST(t, web.URL+"/api/v1/usage?environment=dev&flag=checkout&flag=retired", operator...)))
}

func TestUsageCounts_ReadsUnleashMetrics(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
	n.PutFlagJSON(t, colourFlagJSON("checkout.variant", `"prerequisites":[{"flag":"checkout","variants":["on"]}],"off":"red",`, "blue"))
	n.PutFlagJSON(t, colourFlagJSON("colour", `"metadata":{"unleash.name":"Button Colour","unleash.name.red":"Dark Red"},`, "red"))
	web, _ := apitest.StartServer(t, n)
	response := apitest.Post(t, web.URL+"/api/client/metrics",
		`{"appName":"legacy","instanceId":"1","bucket":{"start":"2026-01-01T00:00:00Z","toggles":{
		"checkout":{"yes":5,"no":2,"variants":{"blue":3}},
		"Button Colour":{"yes":9,"no":1,"variants":{"Dark Red":4,"green":2,"disabled":1}},
		"typo":{"yes":0,"no":6},"*":{"yes":1}}}}`)
	require.Equal(t, http.StatusAccepted, response.Status, response.Body)
	apitest.Do(t, http.MethodGet, web.URL+"/api/client/features", "", "Unleash-Appname", "legacy")
	require.Equal(t, []string{
		"checkout legacy map[off:2 on:5]", "checkout.variant legacy map[blue:3]", "colour legacy map[:4 green:2 red:4]",
		"unknown typo legacy 6", "bulk legacy 0 true",
	},
		usageLines(listUsageREST(t, web.URL+"/api/v1/usage?flag=checkout&flag=checkout.variant&flag=colour")))
}

func TestUsageCounts_FlagOmittedFromUnleashHasNoVariant(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
	n.PutFlagJSON(t, strings.Replace(apitest.BoolFlagServing("wallet", "on"), `"default"`,
		`"prerequisites":[{"flag":"checkout","variants":["on"]}],"off":"on","default"`, 1))
	web, _ := apitest.StartServer(t, n)
	require.Contains(t, apitest.Do(t, http.MethodGet, web.URL+"/api/client/features", "").Body, `"hoistLeftOut":{"wallet"`)
	apitest.Post(t, web.URL+"/api/client/metrics", `{"appName":"legacy","bucket":{"toggles":{"wallet":{"yes":1,"no":6}}}}`)
	require.Contains(t, usageLines(listUsageREST(t, web.URL+"/api/v1/usage?flag=wallet")), "wallet legacy map[:7]")
}

func TestUsageCounts_QuotesNamesThatImitateLabels(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
	web, _ := apitest.StartServer(t, n)
	for i, name := range []string{"(other)", "(unnamed)", "shop (eu)", "web [client token]"} {
		apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags/checkout", apitest.OFREPRequestBody, "Hoist-Application", name)
		apitest.Post(t, web.URL+"/api/client/metrics", `{"appName":"`+name+`","bucket":{"toggles":{"checkout":{"yes":1}}}}`)
		_, err := hoistv1connect.NewSyncServiceClient(http.DefaultClient, web.URL).ReportUse(t.Context(), &hoistv1.ReportUseRequest{
			Status: &hoistv1.ClientStatus{Client: &hoistv1.ClientInfo{Session: "s", Sdk: "go"}},
			Usage: &hoistv1.UsageBatch{Id: &hoistv1.UsageBatchId{Session: "s", Sequence: uint64(i + 1)},
				Applications: []*hoistv1.ApplicationUsage{
					{Application: name, Counts: []*hoistv1.VariantCount{{Flag: "checkout", Variant: "on", Count: 1}}},
				}}})
		require.NoError(t, err)
	}
	got := listUsageREST(t, web.URL+"/api/v1/usage?flag=checkout")
	require.Equal(t, []string{`checkout "(other)" map[on:3]`, `checkout "(unnamed)" map[on:3]`, `checkout "web [client token]" map[on:3]`,
		"checkout shop (eu) map[on:3]"}, usageLines(got))
	for _, gap := range got.GetCoverage().GetGaps() {
		require.NotEqual(t, "limit", gap.GetKind())
	}
}

func TestUsageCounts_RejectsInvalidRequests(t *testing.T) {
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
	web, _ := apitest.StartServer(t, n)
	for query, problem := range map[string]string{
		"?window=31d": "from 1m to 30d", "?window=-1h": "from 1m to 30d", "/checkout?window=soon": "from 1m to 30d",
		"/checkout?step=7m": "invalid step", "/checkout?step=30s": "invalid step",
		"/checkout?step=5h": "invalid step", "/checkout?step=0s": "invalid step",
		"/checkout?window=2d&step=1m": "minutes are kept for 24 hours", "?include=keys": "expected flags",
		"?include=attributes&flag=checkout": "add flags",
		"/typo":                             "not found", "?flag=typo": "not found",
	} {
		response := apitest.Do(t, http.MethodGet, web.URL+"/api/v1/usage"+query, "")
		require.Contains(t, []int{http.StatusBadRequest, http.StatusNotFound}, response.Status, query)
		require.Contains(t, response.Body, problem, query)
	}
	require.Contains(t, apitest.Post(t, web.URL+hoistv1connect.SyncServiceReportUseProcedure, `{"usage":{}}`).Body, "needs a session")
}

func TestUsageCounts_LaggingServerWaitsForNewFlag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		report := &hoistv1.ReportUseRequest{
			Status: &hoistv1.ClientStatus{Client: &hoistv1.ClientInfo{Session: "s"}, Sequence: 1, Epoch: apitest.Epoch, Revision: 2},
			Usage: &hoistv1.UsageBatch{Id: &hoistv1.UsageBatchId{Session: "s", Sequence: 1},
				Applications: []*hoistv1.ApplicationUsage{
					{Application: "shop", Counts: []*hoistv1.VariantCount{{Flag: "checkout", Variant: "on", Count: 7}}},
				}},
		}
		_, err := hoistv1connect.NewSyncServiceClient(web, "http://node").ReportUse(t.Context(), report)
		require.ErrorContains(t, err, "has applied 1 so far")
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		_, err = hoistv1connect.NewSyncServiceClient(web, "http://node").ReportUse(t.Context(), report)
		require.NoError(t, err)
		got, err := hoistv1connect.NewUsageServiceClient(web, "http://node").Get(t.Context(), &hoistv1.GetUsageRequest{Key: "checkout"})
		require.NoError(t, err)
		require.EqualValues(t, 7, got.GetFlag().GetEvaluations())
	})
}

// responseDroppingTransport delivers every second usage report but loses its response.
type responseDroppingTransport struct {
	http.RoundTripper
	reports atomic.Int64
}

func (rdt *responseDroppingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := rdt.RoundTripper.RoundTrip(r)
	if err == nil && strings.HasSuffix(r.URL.Path, "/ReportUse") && rdt.reports.Add(1)%2 == 0 {
		return nil, errors.Join(errors.New("connection reset"), response.Body.Close())
	}
	return response, err
}

func TestUsageCounts_ExactThroughEdgeWithLostResponsesAndRestart(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n, network := apitest.NewNode(t), newMemoryNetwork()
		defer network.httpClient.CloseIdleConnections()
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		start := func() (stop func()) {
			server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true, DataDir: dir})
			require.NoError(t, err)
			return network.serveAs(t, "node", server)
		}
		stop := start()
		_, stopEdge := network.startEdgeWithoutAuth(t, "edge", "", "http://node")
		defer func() { stopEdge(); stop() }()
		var clients []*client.Client
		for _, upstream := range []string{"node", "edge"} {
			c, err := client.Open(t.Context(), client.Config{Addr: "http://" + upstream, Application: "via-" + upstream,
				HTTPClient: &http.Client{Transport: &responseDroppingTransport{RoundTripper: network.httpClient.Transport}}})
			require.NoError(t, err)
			defer c.Close()
			clients = append(clients, c)
		}
		for i := range 30 {
			for _, c := range clients {
				c.Bool("checkout", false, nil)
				c.Bool("typo", false, nil)
			}
			if time.Sleep(7 * time.Second); i%10 == 5 {
				stop()
				time.Sleep(time.Minute)
				stop = start()
			}
		}
		time.Sleep(10 * time.Minute)
		got, err := hoistv1connect.NewUsageServiceClient(network.httpClient, "http://node").List(t.Context(),
			&hoistv1.ListUsageRequest{Keys: []string{"checkout"}})
		require.NoError(t, err)
		require.Equal(t, []string{
			"checkout via-edge map[on:30]", "checkout via-node map[on:30]", "unknown typo via-edge 30", "unknown typo via-node 30",
		}, usageLines(got))
		require.Empty(t, got.GetCoverage().GetGaps())
	})
}

// The log records a flag's day of use up to ten minutes late.
func TestUsageCounts_AppearInStaleListImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		n.PutFlagJSON(t, colourFlagJSON("base", planRule, "red"))
		n.PutFlagJSON(t, colourFlagJSON("used", planRule+`"prerequisites":[{"flag":"base","variants":["red"]}],"off":"red",`, "red"))
		n.PutFlagJSON(t, colourFlagJSON("unused", planRule, "red"))
		time.Sleep(40 * 24 * time.Hour)
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		staleAfter := func(path string) (keys []string, readWhole bool) {
			response, err := web.Post("http://node/ofrep/v1/evaluate/flags"+path, "application/json", strings.NewReader(`{"context":{}}`))
			require.NoError(t, errors.Join(err, response.Body.Close()))
			got, err := hoistv1connect.NewFlagServiceClient(web, "http://node").Stale(t.Context(), &hoistv1.StaleRequest{})
			require.NoError(t, err)
			for _, flag := range got.GetFlags() {
				keys = append(keys, flag.GetKey())
			}
			return keys, got.GetReadWhole()
		}
		keys, readWhole := staleAfter("/used")
		require.Equal(t, []string{"unused"}, keys)
		require.False(t, readWhole)
		keys, readWhole = staleAfter("")
		require.Empty(t, keys)
		require.True(t, readWhole)
	})
}
