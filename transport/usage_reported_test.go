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

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// flagsUnevaluatedForDays returns the flags of dev that the stale report lists as not evaluated for the given number of days.
func flagsUnevaluatedForDays(n *apitest.Node, days int) (keys []string) {
	state := n.Store.State()
	env, _ := state.Environment(apitest.DevScope.Tenant, apitest.DevScope.Environment)
	for _, f := range env.Stale(max(state.Now(), time.Now().UnixMilli()), days) {
		if strings.Contains(strings.Join(f.Reasons, ";"), "evaluated") {
			keys = append(keys, f.Flag.Key)
		}
	}
	return keys
}

// reportCountingTransport is a RoundTripper that counts usage reports and fails them while down is set.
type reportCountingTransport struct {
	http.RoundTripper
	reports atomic.Int64
	down    atomic.Bool
}

func (c *reportCountingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, hoistv1connect.SyncServiceReportUseProcedure) {
		if c.down.Load() {
			return nil, errors.New("down")
		}
		c.reports.Add(1)
	}
	return c.RoundTripper.RoundTrip(r)
}

// A flag that an edge, a chained edge or an SDK evaluates is in use. A flag that none of them evaluates is stale, although all of them
// subscribe to it.
func TestUsage_IncludesEdgeAndSDKEvaluations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		for _, key := range []string{"at-edge", "at-second", "in-sdk", "behind", "by-nobody"} {
			n.PutFlagJSON(t, apitest.BoolFlagServing(key, "on"))
		}
		time.Sleep(50 * time.Hour) // skip ahead before any stream is open, since heartbeats would make this slow
		require.Len(t, flagsUnevaluatedForDays(n, 1), 5)
		s := newMemoryNetwork()
		server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true})
		require.NoError(t, err)
		out := s.serveAs(t, "node", server)
		first, leaveFirst := s.startEdgeWithoutAuth(t, "edge", "", "http://node")
		second, leaveSecond := s.startEdgeWithoutAuth(t, "second", "", "http://edge")
		require.NoError(t, first.Ready(t.Context()))
		require.NoError(t, second.Ready(t.Context()))
		near, err := client.Open(t.Context(), client.Config{Addr: "http://node", HTTPClient: s.httpClient})
		require.NoError(t, err)
		far, err := client.Open(t.Context(), client.Config{Addr: "http://second", HTTPClient: s.httpClient})
		require.NoError(t, err)

		near.Bool("in-sdk", false, nil)
		far.Bool("behind", false, nil)
		for url, key := range map[string]string{"http://edge": "at-edge", "http://second": "at-second"} {
			res, err := s.httpClient.Post(url+"/ofrep/v1/evaluate/flags/"+key, "application/json",
				strings.NewReader(`{"context":{"targetingKey":"u"}}`))
			require.NoError(t, err)
			require.NoError(t, res.Body.Close())
			require.Equal(t, http.StatusOK, res.StatusCode)
		}
		time.Sleep(20 * time.Minute)
		synctest.Wait()
		require.Equal(t, []string{"by-nobody"}, flagsUnevaluatedForDays(n, 1))
		env, _ := n.Store.State().Environment(apitest.DevScope.Tenant, apitest.DevScope.Environment)
		_, whole := env.ReadWhole()
		require.False(t, whole, "who reports does not read the whole")

		far.Snapshot() // the caller can read any flag from a snapshot
		time.Sleep(20 * time.Minute)
		synctest.Wait()
		require.Empty(t, flagsUnevaluatedForDays(n, 1), "now nobody knows")
		require.NoError(t, errors.Join(near.Close(), far.Close()))
		leaveSecond()
		leaveFirst()
		out()
		s.httpClient.CloseIdleConnections()
	})
}

// Reports are infrequent, survive an upstream outage, and are flushed on close.
func TestUsage_ReportsAreBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		for _, key := range []string{"often", "late", "last"} {
			n.PutFlagJSON(t, apitest.BoolFlagServing(key, "on"))
		}
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		passing := &reportCountingTransport{RoundTripper: web.Transport}
		passing.down.Store(true)
		c, err := client.Open(t.Context(), client.Config{Addr: "http://node", HTTPClient: &http.Client{Transport: passing}})
		require.NoError(t, err)
		used := func(key string) bool {
			env, _ := n.Store.State().Environment(apitest.DevScope.Tenant, apitest.DevScope.Environment)
			_, ok := env.Used(key)
			return ok
		}
		c.Bool("often", false, nil)
		time.Sleep(10 * time.Minute)
		passing.down.Store(false)
		for range 30 * 60 {
			c.Bool("often", false, nil)
			time.Sleep(time.Second)
		}
		synctest.Wait()
		require.InDelta(t, 80, passing.reports.Load(), 11, "one report in 20 to 25 s")
		require.True(t, used("often"))
		c.Bool("late", false, nil)
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		before := passing.reports.Load()
		c.Bool("last", false, nil)
		require.NoError(t, c.Close())
		require.Equal(t, before+1, passing.reports.Load(), "Close sends a final report")
		time.Sleep(11 * time.Minute)
		synctest.Wait()
		require.True(t, used("last"))
		entries := 0
		for _, p := range n.Proposals {
			if command, err := fsm.DecodeCommand(p.Command); err == nil {
				if _, ok := command.(fsm.RecordUse); ok {
					entries++
				}
			}
		}
		require.LessOrEqual(t, entries, 3)
	})
}

// An application that disables reports, or whose token may not report, counts as reading every flag.
func TestUsage_NonReportingSubscriberUsesAllFlags(t *testing.T) {
	for name, c := range map[string]struct {
		cfg   client.Config
		grant model.Grant
		whole bool
	}{
		"opted out":         {client.Config{NoUseReport: true}, apitest.ServerGrant(), true},
		"a token of people": {client.Config{}, model.Grant{Role: model.RoleAdmin}, true},
		"reports":           {client.Config{}, apitest.ServerGrant(), false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := apitest.NewNode(t)
				n.PutFlagJSON(t, apitest.BoolFlagServing("f", "on"))
				web, _, stop := apitest.StartInMemoryServer(t, n, apitest.WithAuth)
				defer stop()
				passing := &reportCountingTransport{RoundTripper: web.Transport}
				c.cfg.Addr, c.cfg.HTTPClient, c.cfg.Token =
					"http://node", &http.Client{Transport: passing}, n.CreateToken(t, "reader", c.grant)
				sdk, err := client.Open(t.Context(), c.cfg)
				require.NoError(t, err)
				for range 30 {
					sdk.Bool("f", false, nil)
					time.Sleep(time.Minute)
				}
				synctest.Wait()
				require.NoError(t, sdk.Close())
				env, _ := n.Store.State().Environment(apitest.DevScope.Tenant, apitest.DevScope.Environment)
				_, whole := env.ReadWhole()
				_, used := env.Used("f")
				require.Equal(t, c.whole, whole)
				require.Equal(t, !c.whole, used)
				if c.whole {
					require.LessOrEqual(t, passing.reports.Load(), int64(1), "a rejected client does not report again")
				}
			})
		})
	}
}

// Only edge and server tokens may report usage, and only for their environments.
func TestUsage_ReportPermissions(t *testing.T) {
	n := apitest.NewGoldenNode(t)
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)
	url := web.URL + hoistv1connect.SyncServiceReportUseProcedure
	report := func(token, body string) apitest.Response {
		return apitest.Post(t, url, body, apitest.BearerHeader(token)...)
	}
	server := n.CreateToken(t, "srv", apitest.ServerGrant())
	edge := n.CreateToken(t, "edg", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}})
	for _, token := range []string{server, edge} {
		require.Equal(t, 200, report(token, `{"flags":["theme","unknown","theme"],"whole":true}`).Status)
		require.Equal(t, 403, report(token, `{"environment":"staging","flags":["theme"]}`).Status)
	}
	tokens := []string{
		n.CreateToken(t, "adm", model.Grant{Role: model.RoleAdmin}), n.CreateToken(t, "cli", apitest.ClientGrant()),
		n.CreateToken(t, "brk", model.Grant{Kind: model.TokenBreakGlass, Environments: []string{"dev"}}),
	}
	for _, token := range tokens {
		got := report(token, `{"flags":["theme"]}`)
		require.Equal(t, 403, got.Status, got.Body)
		require.Contains(t, got.Body, "use a server token")
	}
	many := make([]string, 10_001)
	for i := range many {
		many[i] = fmt.Sprintf(`"f%d"`, i)
	}
	got := report(server, `{"flags":[`+strings.Join(many, ",")+`]}`)
	require.Equal(t, 400, got.Status, got.Body)
	require.Contains(t, got.Body, "flags")
}

// A report can hit a hanging server or a proxy without a backend. Reporting must continue, or the flags would look unused forever.
func TestUsage_ReportsContinueAfterBadResponse(t *testing.T) {
	for name, response := range map[string]roundTripFunc{
		"none": func(r *http.Request) (*http.Response, error) { <-r.Context().Done(); return nil, r.Context().Err() },
		"not found": func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: http.StatusNotFound, Header: http.Header{}, Body: http.NoBody}, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := apitest.NewNode(t)
				n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
				web, _, stop := apitest.StartInMemoryServer(t, n)
				defer stop()
				var reports atomic.Int32
				carrier := roundTripFunc(func(r *http.Request) (*http.Response, error) {
					if strings.HasSuffix(r.URL.Path, hoistv1connect.SyncServiceReportUseProcedure) {
						if reports.Add(1) == 1 {
							return response(r)
						}
					}
					return web.Transport.RoundTrip(r)
				})
				c, err := client.Open(t.Context(), client.Config{Addr: "http://node", HTTPClient: &http.Client{Transport: carrier}})
				require.NoError(t, err)
				for range 90 {
					c.Bool("checkout", false, nil)
					time.Sleep(time.Minute)
				}
				got := reports.Load()
				require.NoError(t, c.Close())
				require.Greater(t, got, int32(1))
			})
		})
	}
}
