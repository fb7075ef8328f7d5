package transport_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func TestEdge_RespondsLikeServer(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t))
	edge := apitest.StartEdge(t, web.URL)
	second := apitest.StartEdge(t, edge)
	bodies := []string{
		`{"context":{"targetingKey":"user-1","country":"DE"}}`, `{"context":{}}`, `{"context":{"targetingKey":""`,
	}
	for _, body := range bodies {
		for _, path := range []string{"theme", "split", "dark", "legacy", "hidden", "banner", "nothing", ""} {
			path = strings.TrimSuffix("/ofrep/v1/evaluate/flags/"+path, "/")
			want := apitest.Post(t, web.URL+path, body)
			for _, url := range []string{edge, second} {
				got := apitest.Post(t, url+path, body)
				require.Equal(t, want.Status, got.Status, path)
				require.Equal(t, want.Body, got.Body, path)
				for _, name := range []string{"Etag", "Hoist-Epoch", "Hoist-Revision"} {
					require.Equal(t, want.Header.Get(name), got.Header.Get(name), name)
				}
				if tag := want.Header.Get("Etag"); tag != "" {
					require.Equal(t, 304, apitest.Post(t, url+path, body, "If-None-Match", tag).Status)
				}
			}
		}
	}
	all := apitest.Post(t, edge+"/hoist.v1.EvaluationService/EvaluateAll", `{"context":{"targetingKey":"user-1"}}`)
	require.Equal(t, 200, all.Status, all.Body)
	require.Contains(t, all.Body, `"banner"`)
}

func TestEdge_RejectsServerOnlyRequests(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t))
	edge := apitest.StartEdge(t, web.URL)
	write := apitest.Post(t, edge+"/hoist.v1.FlagService/List", `{}`)
	require.Equal(t, 501, write.Status)
	require.Contains(t, write.Body, "send management requests to a server")
	other := apitest.Post(t, edge+"/ofrep/v1/evaluate/flags/x", `{}`, "X-Hoist-Environment", "production")
	require.Equal(t, 404, other.Status)
	require.Contains(t, other.Body, "this edge follows default/dev only")
	past := apitest.Post(t, edge+"/hoist.v1.EvaluationService/Explain", `{"key":"theme","at":"1"}`)
	require.Equal(t, http.StatusNotImplemented, past.Status)
	require.Contains(t, past.Body, "does not keep earlier revisions")
	exact := apitest.Post(t, edge+"/hoist.v1.EvaluationService/Evaluate",
		`{"key":"theme","read":{"consistency":"CONSISTENCY_LINEARIZABLE"}}`)
	require.Equal(t, 400, exact.Status)
	require.Contains(t, exact.Body, "min_revision")
	require.Contains(t, apitest.Do(t, "GET", edge+"/metrics", "").Body, `hoist_edge_connected{environment="dev",tenant="default"} 1`)
	require.Contains(t, apitest.Do(t, "GET", edge+"/readyz?verbose", "").Body, "dev: epoch "+apitest.Epoch)

	_, err := transport.NewEdge(transport.EdgeConfig{})
	require.Error(t, err)
	_, err = transport.NewEdge(transport.EdgeConfig{Followed: []transport.Followed{{Environment: "dev"}}})
	require.Error(t, err)
}

// memoryNetwork connects several named servers inside one synctest bubble.
type memoryNetwork struct {
	mu         sync.Mutex
	servers    map[string]*apitest.PipeListener
	httpClient *http.Client
}

func newMemoryNetwork() *memoryNetwork {
	s := &memoryNetwork{servers: map[string]*apitest.PipeListener{}}
	s.httpClient = &http.Client{
		Transport: &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			name, _, _ := strings.Cut(address, ":")
			s.mu.Lock()
			p := s.servers[name]
			s.mu.Unlock()
			if p != nil {
				return p.Dial(ctx, network, address)
			}
			return nil, net.ErrClosed
		}},
	}
	return s
}

// serverStarter returns a function that adds a cluster server to the network.
func (m *memoryNetwork) serverStarter(t *testing.T, noAuth bool) func(name string, n *apitest.Node) (remove func()) {
	return func(name string, n *apitest.Node) func() {
		server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: noAuth})
		require.NoError(t, err)
		return m.serveAs(t, name, server)
	}
}

// serveAs serves server under name until the returned function is called.
func (m *memoryNetwork) serveAs(t *testing.T, name string, server *transport.Server) func() {
	p := apitest.NewPipeListener()
	m.mu.Lock()
	m.servers[name] = p
	m.mu.Unlock()
	done := make(chan error, 1)
	go func() { done <- server.Serve(p) }()
	return func() {
		require.NoError(t, server.Close())
		require.NoError(t, <-done)
	}
}

// startEdgeWithoutAuth starts a named edge for dev.
func (m *memoryNetwork) startEdgeWithoutAuth(t *testing.T, name, file string, upstreams ...string) (replica *client.Replica, leave func()) {
	replica, err := client.OpenReplica(client.ReplicaConfig{
		Addresses: upstreams, HTTPClient: m.httpClient, Environment: "dev", CacheFile: file, ReportUse: true,
	})
	require.NoError(t, err)
	server, err := transport.NewEdge(transport.EdgeConfig{
		Followed: []transport.Followed{{Environment: "dev", Replica: replica}}, NoAuth: true,
	})
	require.NoError(t, err)
	out := m.serveAs(t, name, server)
	return replica, func() { out(); require.NoError(t, replica.Close()) }
}

// Behind a load balancer, a page's refetch can reach another edge that lacks the change.
func TestEdge_RepeatsChangeEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, network := apitest.NewGoldenNode(t), newMemoryNetwork()
		defer network.httpClient.CloseIdleConnections()
		defer network.serverStarter(t, true)("upstream", n)()
		replica, leave := network.startEdgeWithoutAuth(t, "node", "", "http://upstream")
		defer leave()
		require.NoError(t, replica.Ready(t.Context()))
		web := network.httpClient
		s := apitest.OpenEventStream(t, web, apitest.StreamURI(t, apitest.EvaluateBulk(t, web, ""))).ReadPreamble()
		defer s.Close()
		keepAlive := []string{":"}
		require.Equal(t, keepAlive, s.ReadBlock())
		n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "theme"})
		event := s.ReadBlock()
		require.NotEqual(t, keepAlive, event)
		for range 10 + 3 { // one for each keep-alive, and three because it is a disable
			require.Equal(t, event, s.ReadBlock())
		}
		require.Equal(t, keepAlive, s.ReadBlock())
	})
}

func TestEdge_StartsWhileUpstreamIsDown(t *testing.T) {
	file := filepath.Join(t.TempDir(), "dev")
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		receipt := n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		s := newMemoryNetwork()
		server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true})
		require.NoError(t, err)
		out := s.serveAs(t, "node", server)
		_, leave := s.startEdgeWithoutAuth(t, "edge", file, "http://node")
		synctest.Wait()
		leave()
		out()
		s.httpClient.CloseIdleConnections()

		time.Sleep(time.Hour)
		_, leave = s.startEdgeWithoutAuth(t, "edge", file, "http://node")
		request := func() (*http.Response, error) {
			return s.httpClient.Post("http://edge/ofrep/v1/evaluate/flags/checkout", "application/json", strings.NewReader(`{}`))
		}
		res, err := request()
		require.NoError(t, err)
		require.Equal(t, 200, res.StatusCode)
		require.Equal(t, fmt.Sprint(receipt.Revision), res.Header.Get("Hoist-Revision"))
		age, err := time.ParseDuration(res.Header.Get("Hoist-Age-Ms") + "ms")
		require.NoError(t, err)
		require.InDelta(t, time.Hour, age, float64(10*time.Second))
		require.NoError(t, res.Body.Close())
		res, err = s.httpClient.Get("http://edge/readyz?verbose&current")
		require.NoError(t, err)
		require.Equal(t, 503, res.StatusCode)
		require.NoError(t, res.Body.Close())

		server, err = transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true})
		require.NoError(t, err)
		out = s.serveAs(t, "node", server)
		time.Sleep(40 * time.Second)
		res, err = s.httpClient.Get("http://edge/readyz?current")
		require.NoError(t, err)
		require.Equal(t, 200, res.StatusCode, "it found back by itself")
		require.NoError(t, res.Body.Close())
		leave()
		out()
		s.httpClient.CloseIdleConnections()
	})
}

// Chained edges report current data both when the flags are idle and when they change constantly.
func TestEdge_ChainStaysCurrent(t *testing.T) {
	for name, busy := range map[string]bool{"nothing changes": false, "a change every second": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := apitest.NewNode(t)
				n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
				s := newMemoryNetwork()
				server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true})
				require.NoError(t, err)
				out := s.serveAs(t, "node", server)
				_, first := s.startEdgeWithoutAuth(t, "first", "", "http://node")
				time.Sleep(1300 * time.Millisecond) // offset the heartbeats of the streams
				_, second := s.startEdgeWithoutAuth(t, "second", "", "http://first")
				time.Sleep(time.Second)
				old := ""
				for i := range 40 {
					if busy {
						n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", []string{"on", "off"}[i%2]))
					}
					time.Sleep(time.Second)
					res, err := s.httpClient.Get("http://second/readyz?verbose&current")
					require.NoError(t, err)
					body, err := io.ReadAll(res.Body)
					require.NoError(t, err)
					require.NoError(t, res.Body.Close())
					if res.StatusCode != 200 {
						old = fmt.Sprintf("after %d s: %s", i+1, body)
					}
				}
				second()
				first()
				out()
				s.httpClient.CloseIdleConnections()
				require.Empty(t, old)
			})
		})
	}
}

// A replica that switches between a server and edges that restart and lag always holds exactly the server's state at the replica's
// position.
func TestReplica_HasNoGapsBehindEdges_Long(t *testing.T) {
	dir := t.TempDir()
	run := 0
	proptest.Check(t, func(rt *rapid.T) {
		run++
		synctest.Test(t, func(t *testing.T) {
			n := apitest.NewNode(t)
			s := newMemoryNetwork()
			server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true, StreamAge: 20 * time.Second})
			require.NoError(t, err)
			out := s.serveAs(t, "node", server)
			file := filepath.Join(dir, fmt.Sprint(run))
			_, leave := s.startEdgeWithoutAuth(t, "edge", file, "http://node")
			time.Sleep(time.Minute)
			replica, err := client.OpenReplica(client.ReplicaConfig{
				Addresses: []string{"http://node", "http://edge"}, HTTPClient: s.httpClient,
			})
			require.NoError(t, err)
			past := map[uint64][]string{}
			env := func() *evaluator.Snapshot {
				live, _ := n.Store.Live("default", "dev")
				return live.Snapshot()
			}
			remember := func() { past[env().Revision()] = snapshotDefinitions(env()) }
			remember()
			last := uint64(0)
			inspect := func() {
				p := replica.Position()
				require.GreaterOrEqual(t, p.Revision, last, "never back")
				last = p.Revision
				at := p.Revision
				for past[at] == nil && at > 0 {
					at--
				}
				if p.Epoch != "" {
					require.Equal(t, past[at], snapshotDefinitions(replica.Live().Snapshot()), "at %d", p.Revision)
				}
			}
			for range rapid.IntRange(1, 20).Draw(rt, "steps") {
				key := rapid.SampledFrom([]string{"a", "b"}).Draw(rt, "key")
				switch rapid.IntRange(0, 4).Draw(rt, "step") {
				case 0, 1:
					n.PutFlagJSON(t, apitest.BoolFlagServing(key, rapid.SampledFrom([]string{"on", "off"}).Draw(rt, "variant")))
				case 2:
					if now, _ := n.Store.State().Environment("default", "dev"); hasFlag(now, key) {
						n.Write(t, fsm.DeleteFlag{Scope: apitest.DevScope, Key: key})
					}
				case 3:
					time.Sleep(time.Duration(rapid.IntRange(1, 30_000).Draw(rt, "ms")) * time.Millisecond)
				case 4:
					leave()
					s.httpClient.CloseIdleConnections()
					_, leave = s.startEdgeWithoutAuth(t, "edge", file, "http://node")
				}
				remember()
				if rapid.Bool().Draw(rt, "settle") {
					synctest.Wait()
					inspect()
				}
			}
			time.Sleep(2 * time.Minute)
			synctest.Wait()
			inspect()
			require.Equal(t, snapshotDefinitions(env()), snapshotDefinitions(replica.Live().Snapshot()))
			require.Equal(t, env().ScopeRevision(false), replica.Live().Snapshot().ScopeRevision(false))
			require.NoError(t, replica.Close())
			leave()
			out()
			s.httpClient.CloseIdleConnections()
		})
	})
}

// A deletion reaches a subscriber even if the edge never had the deleted flag.
func TestEdge_ForwardsDeletionsOfUnseenFlags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		n.PutFlagJSON(t, apitest.BoolFlagServing("first", "on"))
		web, frozen, stop := startFreezableServer(t, n)
		defer stop()
		replica, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://node"}, HTTPClient: web, Environment: "dev"})
		require.NoError(t, err)
		require.NoError(t, replica.Ready(t.Context()))
		server, err := transport.NewEdge(transport.EdgeConfig{
			Followed: []transport.Followed{{Environment: "dev", Replica: replica}}, NoAuth: true,
		})
		require.NoError(t, err)
		s := newMemoryNetwork()
		out := s.serveAs(t, "edge", server)

		frozen(true)
		between := n.PutFlagJSON(t, apitest.BoolFlagServing("fleeting", "on")) // the subscriber gets this flag from another server
		n.Write(t, fsm.DeleteFlag{Scope: apitest.DevScope, Key: "fleeting"})
		time.Sleep(20 * time.Second)
		frozen(false)
		time.Sleep(time.Minute)
		require.Equal(t, n.Store.State().Index(), replica.Position().Revision)

		f := openFollowStream(t, s.httpClient, "http://edge",
			&hoistv1.FollowRequest{Environment: "dev", Epoch: apitest.Epoch, Revision: between.Revision})
		require.Equal(t, "fleeting", f.nextFrame().GetDifference().GetRemovals()[0].GetKey())
		f.stop()
		out()
		s.httpClient.CloseIdleConnections()
		require.NoError(t, replica.Close())
	})
}

func TestEdge_DoesNotConfirmDeliveryToClients(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewNode(t))
	replica, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{web.URL}, Environment: "dev"})
	require.NoError(t, err)
	defer replica.Close()
	server, err := transport.NewEdge(transport.EdgeConfig{
		Followed: []transport.Followed{{Environment: "dev", Replica: replica}}, NoAuth: true,
	})
	require.NoError(t, err)
	defer server.Close()
	confirmed, why := server.AwaitFlag(t.Context(), apitest.DevScope, "checkout", 0)
	require.False(t, confirmed)
	require.Contains(t, why, "an edge does not know the clients")
}
