package transport_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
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

// fleet is a cluster with edges and SDK clients in a synctest bubble.
type fleet struct {
	t       *testing.T
	node    *apitest.Node
	network *memoryNetwork
	servers map[string]*transport.Server

	mu       sync.Mutex
	handlers map[string]map[string]queryHandler // by server and topic
	down     map[string]bool                    // servers that do not respond to queries
}

type queryHandler = func(context.Context, []byte) ([]byte, error)

func withFleetServingCheckout(t *testing.T, test func(t *testing.T, f *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{t: t, node: apitest.NewNodeAtNewestVersion(t), network: newMemoryNetwork(), servers: map[string]*transport.Server{},
			handlers: map[string]map[string]queryHandler{}, down: map[string]bool{}}
		t.Cleanup(func() {
			f.network.httpClient.CloseIdleConnections()
			time.Sleep(time.Minute) // let timers fire
		})
		f.node.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		test(t, f)
	})
}

// fleetMember implements peers.Cluster for one server.
type fleetMember struct {
	*fleet
	name string
}

func (m fleetMember) HandleQuery(topic string, h queryHandler) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.handlers[m.name] == nil {
		m.handlers[m.name] = map[string]queryHandler{}
	}
	m.handlers[m.name][topic] = h
}

func (m fleetMember) QueryServers(ctx context.Context, topic string, request []byte) (map[string][]byte, map[string]string) {
	m.mu.Lock()
	handlers, down := map[string]queryHandler{}, maps.Clone(m.down)
	for name, topics := range m.handlers {
		handlers[name] = topics[topic]
	}
	m.mu.Unlock()
	responses, missing := map[string][]byte{}, map[string]string{}
	for name, h := range handlers {
		if h == nil { // the server is starting
			missing[name] = "does not respond"
		} else if body, err := h(ctx, request); err != nil || down[name] {
			missing[name] = "does not respond"
		} else {
			responses[name] = body
		}
	}
	return responses, missing
}

func (f *fleet) setDown(name string, down bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.down[name] = down
}

func (f *fleet) stopAtCleanup(stop func()) func() {
	stop = sync.OnceFunc(stop)
	f.t.Cleanup(stop)
	return stop
}

func (f *fleet) startServerOnNode(name string, n *apitest.Node, dataDir string) (stop func()) {
	server, err := transport.NewCore(transport.Config{
		Store: n.Store, Node: n, NoAuth: true, Peers: fleetMember{f, name}, DataDir: dataDir,
		StreamAge: 24 * time.Hour, // a client lags while it reconnects, so no stream may end at a random time
	})
	require.NoError(f.t, err)
	f.servers[name] = server
	return f.stopAtCleanup(f.network.serveAs(f.t, name, server))
}

// clientLink is the network connection of one client. While it is cut, requests fail and frames are lost.
type clientLink struct {
	http.RoundTripper
	cut       atomic.Bool
	reports   atomic.Int64
	reportsTo string // if set, a load balancer sends the reports to this host
}

func (l *clientLink) RoundTrip(r *http.Request) (*http.Response, error) {
	if l.cut.Load() {
		return nil, errors.New("the link is cut")
	}
	if r.URL.Path == hoistv1connect.SyncServiceReportUseProcedure {
		if l.reports.Add(1); l.reportsTo != "" {
			r = r.Clone(r.Context())
			r.URL.Host = l.reportsTo
		}
	}
	response, err := l.RoundTripper.RoundTrip(r)
	if err == nil {
		response.Body = clientLinkBody{response.Body, l}
	}
	return response, err
}

type clientLinkBody struct {
	io.ReadCloser
	link *clientLink
}

func (b clientLinkBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.link.cut.Load() {
		_, err = io.Copy(io.Discard, b.ReadCloser)
		return 0, errors.Join(err, io.ErrUnexpectedEOF)
	}
	return n, err
}

func (f *fleet) newLink() *clientLink {
	return &clientLink{RoundTripper: f.network.httpClient.Transport}
}

func (f *fleet) startEdge(name, upstream string, l *clientLink) {
	replica, err := client.OpenReplica(client.ReplicaConfig{
		Addresses: []string{"http://" + upstream}, HTTPClient: &http.Client{Transport: l}, Environment: "dev",
		ReportUse: true, Edge: true, Application: "edge", Instance: name,
	})
	require.NoError(f.t, err)
	server, err := transport.NewEdge(transport.EdgeConfig{
		Followed: []transport.Followed{{Environment: "dev", Replica: replica}}, NoAuth: true,
	})
	require.NoError(f.t, err)
	stop := f.network.serveAs(f.t, name, server)
	f.stopAtCleanup(func() { stop(); require.NoError(f.t, replica.Close()) })
	require.NoError(f.t, replica.Ready(f.t.Context()))
}

func (f *fleet) startSDK(instance, addresses string, l *clientLink) (c *client.Client, stop func()) {
	c, err := client.Open(f.t.Context(), client.Config{
		Addr: addresses, HTTPClient: &http.Client{Transport: l}, Application: "shop", Instance: instance,
	})
	require.NoError(f.t, err)
	synctest.Wait()
	return c, f.stopAtCleanup(func() { require.NoError(f.t, c.Close()) })
}

func (f *fleet) killCheckoutFlag() fsm.Receipt {
	return f.node.Write(f.t, fsm.Kill{Scope: apitest.DevScope, Key: "checkout"})
}

func (f *fleet) deliveryService(server string) hoistv1connect.DeliveryServiceClient {
	return hoistv1connect.NewDeliveryServiceClient(f.network.httpClient, "http://"+server)
}

func (f *fleet) waitForDelivery(
	server string, write fsm.Receipt, timeout time.Duration, edit ...func(*hoistv1.WaitForDeliveryRequest),
) *hoistv1.WaitForDeliveryResponse {
	f.t.Helper()
	r := &hoistv1.WaitForDeliveryRequest{Epoch: write.Epoch, Revision: write.Revision, TimeoutMs: uint32(timeout.Milliseconds())}
	for _, e := range edit {
		e(r)
	}
	got, err := f.deliveryService(server).Wait(f.t.Context(), r)
	require.NoError(f.t, err)
	return got
}

func (f *fleet) scrapeMetrics(server string) string {
	response, err := f.network.httpClient.Get("http://" + server + "/metrics")
	require.NoError(f.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(f.t, err)
	return string(text)
}

// reportClientStatus sends a status as a client that is not the Go SDK would.
func (f *fleet) reportClientStatus(server string, s *hoistv1.ClientStatus) {
	_, err := hoistv1connect.NewSyncServiceClient(f.network.httpClient, "http://"+server).ReportUse(f.t.Context(),
		&hoistv1.ReportUseRequest{Status: s})
	require.NoError(f.t, err)
}

// clientStates returns "state: name" for each client.
func clientStates(list []*hoistv1.Client) (out []string) {
	for _, c := range list {
		out = append(out, c.GetState()+": "+c.GetName())
	}
	return out
}

func TestDelivery_ConfirmsThroughChainedEdges(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerOnNode("a", f.node, "")
		f.startServerOnNode("b", f.node, "")
		f.startEdge("outer", "b", f.newLink())
		f.startEdge("inner", "outer", f.newLink())
		near, balanced := f.newLink(), f.newLink()
		balanced.reportsTo = "b"
		f.startSDK("near", "http://a", near)
		f.startSDK("balanced", "http://a", balanced)
		far, _ := f.startSDK("far", "http://inner", f.newLink())
		_, leave := f.startSDK("leaves", "http://inner", f.newLink())
		leave()

		before := near.reports.Load()
		f.node.PutFlagJSON(t, apitest.BoolFlagServing("other", "on"))
		synctest.Wait()
		require.Equal(t, before, near.reports.Load(), "a change is not acknowledged unless a caller waits")

		require.True(t, far.Bool("checkout", false, nil))
		began := time.Now()
		got := f.waitForDelivery("a", f.killCheckoutFlag(), 10*time.Second)
		require.True(t, got.GetConfirmed(), got)
		require.EqualValues(t, 5, got.GetCounts().GetCurrent())
		require.False(t, far.Bool("checkout", false, nil))
		require.Less(t, time.Since(began), 100*time.Millisecond, "no step waits for a periodic report")
		require.Equal(t, before+1, near.reports.Load())

		require.True(t, f.waitForDelivery("a", f.killCheckoutFlag(), 100*time.Millisecond).GetConfirmed(),
			"a write that changes nothing does not wait for a periodic mark")
		near.cut.Store(true)
		require.Equal(t, []string{"lagging: shop on near"},
			clientStates(f.waitForDelivery("a", f.killCheckoutFlag(), time.Second).GetClients()))
		near.cut.Store(false)

		list, err := f.deliveryService("a").ListClients(t.Context(), &hoistv1.ListClientsRequest{})
		require.NoError(t, err)
		require.Equal(t,
			[]string{"current: edge on outer", "current: shop on balanced", "current: shop on near", "current: shop on far via inner",
				"current: edge on inner via outer"}, clientStates(list.GetClients()))
	})
}

func TestDelivery_NamesPartitionedEdgeAndItsClients(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerOnNode("a", f.node, "")
		uplink, healthy := f.newLink(), f.newLink()
		f.startEdge("outer", "a", uplink)
		f.startEdge("inner", "outer", f.newLink())
		f.startSDK("near", "http://a", healthy)
		f.startSDK("far", "http://inner", f.newLink())
		time.Sleep(5 * time.Minute)
		uplink.cut.Store(true)
		behind := []string{"edge on outer", "shop on far via inner", "edge on inner via outer"}
		prefixed := func(state string) (out []string) {
			for _, name := range behind {
				out = append(out, state+": "+name)
			}
			return out
		}

		kill, before := f.killCheckoutFlag(), healthy.reports.Load()
		got := f.waitForDelivery("a", kill, 10*time.Second)
		require.False(t, got.GetConfirmed())
		require.Equal(t, prefixed("lagging"), clientStates(got.GetClients()))
		require.EqualValues(t, 10_000, got.GetClients()[0].GetLagMs())
		require.LessOrEqual(t, healthy.reports.Load(), before+2, "a client that has confirmed is not asked again")

		time.Sleep(2 * time.Minute)
		got = f.waitForDelivery("a", kill, time.Second, func(r *hoistv1.WaitForDeliveryRequest) { r.WaitedMs = 130_000 })
		require.False(t, got.GetConfirmed(), "waiting longer must not confirm")
		require.Equal(t, prefixed("lagging"), clientStates(got.GetClients()))
		got = f.waitForDelivery("a", kill, time.Second)
		require.False(t, got.GetConfirmed(), "an edge that is cut off keeps serving")
		require.Equal(t, prefixed("lagging"), clientStates(got.GetClients()))

		uplink.cut.Store(false)
		time.Sleep(40 * time.Second)
		got = f.waitForDelivery("a", kill, 10*time.Second)
		require.True(t, got.GetConfirmed())
		require.EqualValues(t, 4, got.GetCounts().GetCurrent())
	})
}

// A suspended process keeps its stream open, but does not report.
func TestDelivery_WaitsForSuspendedEdge(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerOnNode("a", f.node, "")
		f.startEdge("outer", "a", f.newLink())
		suspend := func(host, sdk, instance string) (disconnect func()) {
			ctx, cancel := context.WithCancel(t.Context())
			stream, err := hoistv1connect.NewSyncServiceClient(f.network.httpClient, "http://"+host).Follow(ctx,
				&hoistv1.FollowRequest{
					Environment: "dev", ReportsUse: true, Client: &hoistv1.ClientInfo{Session: instance, Sdk: sdk, Instance: instance},
				})
			require.NoError(t, err)
			go func() {
				defer stream.Close()
				for stream.Receive() { // as the socket's buffer does
				}
			}()
			return f.stopAtCleanup(cancel)
		}
		direct, chained := suspend("a", "edge", "direct"), suspend("outer", "edge", "chained")
		suspend("a", "go", "pod")
		time.Sleep(20 * time.Minute)

		kill := f.killCheckoutFlag()
		got := f.waitForDelivery("a", kill, time.Second)
		require.False(t, got.GetConfirmed())
		require.Equal(t, []string{"lagging: edge on direct", "lagging: edge on chained via outer", "silent: SDK on pod"},
			clientStates(got.GetClients()))

		direct()
		chained()
		time.Sleep(61 * time.Second) // a relayed stream counts as open for a minute after its last report
		got = f.waitForDelivery("a", kill, time.Second)
		require.False(t, got.GetConfirmed(), "the end of a stream is not an exit")
		time.Sleep(10 * time.Minute)
		f.startSDK("healthy", "http://outer", f.newLink())
		got = f.waitForDelivery("a", kill, time.Second)
		require.True(t, got.GetConfirmed(), "the edges have not reported for 30 minutes: %v", got)
	})
}

func TestDelivery_PartialViewNeverConfirms(t *testing.T) {
	t.Run("unreachable server", func(t *testing.T) {
		withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
			f.startServerOnNode("a", f.node, "")
			f.startServerOnNode("b", f.node, "")
			f.setDown("b", true)
			got := f.waitForDelivery("a", f.killCheckoutFlag(), time.Second)
			require.False(t, got.GetConfirmed())
			require.Equal(t, []string{"server b does not respond"}, got.GetPartial())
		})
	})
	t.Run("server that lacks the write", func(t *testing.T) {
		withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
			f.startServerOnNode("a", f.node, "")
			f.startServerOnNode("b", f.node.RestartedCopy(t), "")
			kill := f.killCheckoutFlag()
			got := f.waitForDelivery("a", kill, time.Second)
			require.False(t, got.GetConfirmed())
			require.Equal(t, []string{fmt.Sprint("server b has applied only revision ", kill.Revision-1)}, got.GetPartial())
		})
	})
	for name, content := range map[string]func(running []byte) []byte{
		"crash":        func(running []byte) []byte { return running },
		"damaged file": func([]byte) []byte { return []byte("damaged") },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
				stop := f.startServerOnNode("a", f.node, dir)
				require.True(t, f.waitForDelivery("a", f.killCheckoutFlag(), 0).GetConfirmed(), "a new server has lost no client")
				running, err := os.ReadFile(filepath.Join(dir, "clients"))
				require.NoError(t, err)
				stop()
				require.NoError(t, os.WriteFile(filepath.Join(dir, "clients"), content(running), 0o600))
				f.startServerOnNode("a", f.node, dir)() // a clean restart does not bring the lost clients back
				time.Sleep(20 * time.Second)
				f.startServerOnNode("a", f.node, dir)
				got := f.waitForDelivery("a", f.killCheckoutFlag(), 0)
				require.False(t, got.GetConfirmed())
				require.Equal(t, []string{"server a restarted or was restored without its list of clients, which is complete again in 40s"},
					got.GetPartial())
				for _, pause := range []time.Duration{40 * time.Second, 8 * time.Minute} {
					time.Sleep(pause)
					got = f.waitForDelivery("a", f.killCheckoutFlag(), 0)
					require.True(t, got.GetConfirmed())
					require.Equal(t, []string{"silent: unknown clients of server a"}, clientStates(got.GetClients()))
				}
				time.Sleep(time.Minute)
				require.Empty(t, f.waitForDelivery("a", f.killCheckoutFlag(), 0).GetClients())
			})
		})
	}
}

func TestDelivery_RemovedServerLeavesGaps(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		dir := t.TempDir()
		withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
			stopA, stopB := f.startServerOnNode("a", f.node, dir), f.startServerOnNode("b", f.node, "")
			time.Sleep(6 * time.Second)
			exited := &hoistv1.ClientInfo{Session: "exited"}
			f.reportClientStatus("a", &hoistv1.ClientStatus{Client: exited, Sequence: 1})
			f.reportClientStatus("b", &hoistv1.ClientStatus{Client: exited, Sequence: 2, Closing: true})
			stopB()
			f.mu.Lock()
			delete(f.handlers, "b")
			f.mu.Unlock()
			if replaced {
				f.startServerOnNode("b", f.node, "")
			}
			stopA()
			f.startServerOnNode("a", f.node, dir)
			f.startServerOnNode("c", f.node, "") // it has never seen the old server
			gaps := func(server, window string) (found []string) {
				got, err := hoistv1connect.NewUsageServiceClient(f.network.httpClient, "http://"+server).Get(t.Context(),
					&hoistv1.GetUsageRequest{Key: "checkout", Window: window})
				require.NoError(t, err)
				for _, gap := range got.GetCoverage().GetGaps() {
					if gap.GetKind() != "started" {
						found = append(found, gap.GetKind()+" "+gap.GetServer())
					}
				}
				return found
			}
			time.Sleep(9 * time.Minute)
			got := f.waitForDelivery("c", f.killCheckoutFlag(), 0)
			require.True(t, got.GetConfirmed())
			require.Equal(t, []string{"silent: unknown clients of server b"}, clientStates(got.GetClients()))
			time.Sleep(2 * time.Minute)
			require.Empty(t, f.waitForDelivery("c", f.killCheckoutFlag(), 0).GetClients())
			for _, server := range []string{"a", "c"} {
				require.Equal(t, []string{"lost b"}, gaps(server, "1h"))
				require.Empty(t, gaps(server, "5m"))
			}
		})
	}
}

func TestDelivery_DistinguishesClientsWithOneName(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerOnNode("a", f.node, "")
		for session, instance := range map[string]string{"crashed": "pod-1", "restarted": "pod-1", "other": "pod-2"} {
			f.reportClientStatus("a", &hoistv1.ClientStatus{
				Client: &hoistv1.ClientInfo{Session: session, Application: "shop", Instance: instance}, Sequence: 1,
			})
		}
		got := clientStates(f.waitForDelivery("a", f.killCheckoutFlag(), 0).GetClients())
		require.Regexp(t, `^\[(lagging: shop on pod-1 #\w{6} ){2}lagging: shop on pod-2]$`, fmt.Sprint(got))
		require.NotEqual(t, got[0], got[1])
	})
}

func TestDelivery_RollingRestart(t *testing.T) {
	dirs := map[string]string{"a": t.TempDir(), "b": t.TempDir()}
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		stops := map[string]func(){"a": f.startServerOnNode("a", f.node, dirs["a"]), "b": f.startServerOnNode("b", f.node, dirs["b"])}
		stuck := f.newLink()
		f.startSDK("moves", "http://a,http://b", f.newLink())
		f.startSDK("stuck", "http://a,http://b", stuck)
		stuck.cut.Store(true)
		for _, name := range []string{"a", "b"} {
			stops[name]()
			time.Sleep(5 * time.Second)
			f.startServerOnNode(name, f.node, dirs[name])
		}
		got := f.waitForDelivery("b", f.killCheckoutFlag(), 10*time.Second)
		require.False(t, got.GetConfirmed())
		require.Empty(t, got.GetPartial())
		require.Equal(t, []string{"lagging: shop on stuck"}, clientStates(got.GetClients()))
		require.EqualValues(t, 1, got.GetCounts().GetCurrent(), "a client that moved counts once")
	})
}

func TestDelivery_ChecksPositionAndReadability(t *testing.T) {
	const newer = `{"key":"newer","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off",
		"default":{"variant":"off"},"rules":[{"id":"r","if":[{"attribute":"plan","operator":"share","salt":"s","values":["20%"]}],"then":{"variant":"on"}}]}`
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerOnNode("a", f.node, "")
		sequence := uint64(0)
		// reason reports a status at the head, and returns why it does not confirm the write.
		reason := func(write fsm.Receipt, edit func(*hoistv1.ClientStatus), flags ...string) string {
			t.Helper()
			live, _ := f.node.Store.Live("default", "dev")
			sequence++
			s := &hoistv1.ClientStatus{
				Client: &hoistv1.ClientInfo{Session: "s"}, Sequence: sequence, Epoch: apitest.Epoch,
				Revision: f.node.Store.State().Index(), Form: 99,
				LastChange: &hoistv1.LastChange{Revision: live.Snapshot().Revision(), ChangedAt: live.Snapshot().ChangedAt()},
			}
			edit(s)
			f.reportClientStatus("a", s)
			got := f.waitForDelivery("a", write, 0, func(r *hoistv1.WaitForDeliveryRequest) { r.Flags = flags })
			require.Equal(t, got.GetConfirmed(), len(got.GetClients()) == 0)
			if got.GetConfirmed() {
				return ""
			}
			return got.GetClients()[0].GetReason()
		}
		oldFormat := func(s *hoistv1.ClientStatus) { s.Form = 1 }

		put := f.node.PutFlagJSON(t, newer)
		require.Empty(t, reason(put, func(*hoistv1.ClientStatus) {}))
		require.Empty(t, reason(put, func(s *hoistv1.ClientStatus) { s.Sequence, s.Revision = 0, 1 }), "an overtaken report is ignored")
		require.Equal(t, "serves another epoch", reason(put, func(s *hoistv1.ClientStatus) { s.Epoch, s.Revision = "before-restore", 999 }))
		require.Contains(t, reason(put, func(s *hoistv1.ClientStatus) { s.LastChange.ChangedAt-- }), "not in this server's history")
		require.Contains(t, reason(put, func(s *hoistv1.ClientStatus) { s.Revision, s.LastChange.Revision = 999, 900 }),
			"not in this server's history")
		require.Contains(t, reason(put, oldFormat), "cannot read newer")
		require.Contains(t, reason(put, func(s *hoistv1.ClientStatus) { s.Unreadable = []string{"newer"} }), "cannot read newer")
		require.Contains(t, reason(put, func(s *hoistv1.ClientStatus) { s.UnreadableCount = 101 }), "cannot read 101 definitions")

		require.Empty(t, reason(f.node.PutFlagJSON(t, apitest.BoolFlagServing("other", "on")), oldFormat), "an unrelated flag is delivered")
		again := f.node.PutFlagJSON(t, newer)
		require.False(t, again.Changed)
		require.Contains(t, reason(again, oldFormat), "cannot read newer", "repeating the write does not deliver it")
		require.Empty(t, reason(again, oldFormat, "other"))
		require.Empty(t, reason(f.node.Write(t, fsm.Kill{Scope: apitest.DevScope, Key: "newer"}), oldFormat),
			"every format can express a kill")

		_, err := f.deliveryService("a").Wait(t.Context(), &hoistv1.WaitForDeliveryRequest{Epoch: "before-restore", Revision: 2})
		apitest.RequireConnectError(t, err, connect.CodeAborted, "RESTORED")
	})
}

func TestDelivery_MetricsAndGateSeeSuspendedClient(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerOnNode("a", f.node, "")
		f.startSDK("healthy", "http://a", f.newLink())
		f.startEdge("edge", "a", f.newLink())
		// A suspended process keeps its stream open, and reports nothing.
		frames, err := hoistv1connect.NewSyncServiceClient(f.network.httpClient, "http://edge").Follow(t.Context(),
			&hoistv1.FollowRequest{ReportsUse: true, Client: &hoistv1.ClientInfo{Session: "s"}})
		require.NoError(t, err)
		go func() {
			for frames.Receive() {
			}
		}()
		f.reportClientStatus("edge", &hoistv1.ClientStatus{
			Client: &hoistv1.ClientInfo{Session: "s"}, Sequence: 1, Epoch: apitest.Epoch, Revision: f.node.Index,
		})

		kill := f.killCheckoutFlag()
		const dev = `environment="dev",`
		text := f.scrapeMetrics("a")
		require.Contains(t, text, `hoist_client_lag_seconds{`+dev+`tenant="default"} 0`+"\n", "periodic reports are not due yet")
		require.Contains(t, text,
			fmt.Sprintf(`hoist_flag_change_timestamp_seconds{action="flag.kill",%sflag="checkout",revision="%d",tenant="default"} %g`,
				dev, kill.Revision, float64(time.Now().Unix())))

		time.Sleep(20 * time.Minute)
		text = f.scrapeMetrics("a")
		require.Contains(t, text, `hoist_client_lag_seconds{`+dev+`tenant="default"} 1200`+"\n")
		require.Contains(t, text, `hoist_clients{`+dev+`state="lagging",tenant="default"} 1`+"\n")
		require.Contains(t, text, `hoist_clients{`+dev+`state="current",tenant="default"} 2`+"\n")
		require.NotContains(t, text, "hoist_flag_change_timestamp_seconds")

		open, why := f.servers["a"].AwaitFlag(t.Context(), apitest.DevScope, "checkout", 0)
		require.False(t, open, "a suspended client keeps a rollout's gate closed")
		require.Equal(t, "lagging: SDK via edge", why)
		f.reportClientStatus("edge", &hoistv1.ClientStatus{Client: &hoistv1.ClientInfo{Session: "s"}, Sequence: 2, Closing: true})
		open, why = f.servers["a"].AwaitFlag(t.Context(), apitest.DevScope, "checkout", 0)
		require.True(t, open)
		require.Equal(t, "served by 2 of 2 clients", why)

		for i := range 150 {
			f.node.PutFlagJSON(t, apitest.BoolFlagServing(fmt.Sprint("f", i), "on"))
		}
		require.Equal(t, 100, strings.Count(f.scrapeMetrics("a"), "\nhoist_flag_change_timestamp_seconds"))
	})
}

func TestListClients_IncludesClientsThatCannotConfirm(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	write := n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
	backendGrant, webGrant := apitest.ServerGrant(), apitest.ClientGrant()
	backendGrant.Name, webGrant.Name = "backend", "web"
	backend, browser := n.CreateToken(t, "backend", backendGrant), n.CreateToken(t, "web", webGrant)
	viewer := apitest.BearerHeader(n.CreateToken(t, "viewer", model.Grant{
		Tenant: "default", Kind: model.TokenAdmin, Role: model.RoleViewer, Owner: "ann",
	}))
	web, _ := apitest.StartServer(t, n, apitest.WithAuth)

	quiet, err := client.Open(t.Context(), client.Config{Addr: web.URL, Token: backend, NoUseReport: true})
	require.NoError(t, err)
	defer quiet.Close()
	apitest.EvaluateOverOFREP(t, web.URL, "checkout", browser)
	apitest.EvaluateOverOFREP(t, web.URL, "checkout", browser)
	apitest.Post(t, web.URL+hoistv1connect.EvaluationServiceEvaluateProcedure, `{"key":"checkout"}`, apitest.BearerHeader(backend)...)
	apitest.Post(t, web.URL+"/flagd.sync.v1.FlagSyncService/FetchAllFlags", `{}`, apitest.BearerHeader(backend)...)
	apitest.Post(t, web.URL+"/flagd.evaluation.v1.Service/ResolveBoolean", `{"flagKey":"checkout"}`, apitest.BearerHeader(backend)...)
	apitest.Do(t, "GET", web.URL+"/api/client/features", "", "Authorization", backend,
		"Unleash-Appname", "cart\u202e", "Unleash-Instanceid", "pod-1")

	got := apitest.Do(t, "GET", fmt.Sprintf("%s/api/v1/delivery?epoch=%s&revision=%d", web.URL, write.Epoch, write.Revision), "", viewer...)
	var delivery hoistv1.WaitForDeliveryResponse
	require.NoError(t, protojson.Unmarshal([]byte(got.Body), &delivery), got.Body)
	require.True(t, delivery.GetConfirmed())
	require.ElementsMatch(t, []string{"unconfirmed: SDK at 127.0.0.1 with token backend", "unconfirmed: ofrep callers with token web",
		"unconfirmed: connect callers with token backend", "unconfirmed: flagd client at 127.0.0.1 with token backend",
		"unconfirmed: flagd-rpc callers with token backend", "unconfirmed: cart? on pod-1"}, clientStates(delivery.GetClients()))

	got = apitest.Do(t, "GET", web.URL+"/api/v1/clients?limit=2", "", viewer...)
	require.Len(t, apitest.JSONField(t, got.Body, "clients"), 2)
	require.EqualValues(t, 6, apitest.JSONField(t, got.Body, "counts", "unconfirmed"))

	for _, query := range []string{"revision=2", "epoch=e", "epoch=e&revision=-1", "epoch=e&revision=2&timeoutMs=30001"} {
		require.Equal(t, http.StatusBadRequest, apitest.Do(t, "GET", web.URL+"/api/v1/delivery?"+query, "", viewer...).Status, query)
	}
	require.Equal(t, http.StatusForbidden, apitest.Do(t, "GET", web.URL+"/api/v1/clients", "", apitest.BearerHeader(browser)...).Status)
}
