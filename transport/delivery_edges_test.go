package transport_test

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// requireDelivery makes a write, and checks that a wait, a guard and a delivery gate agree on whether it is delivered.
func (f *fleet) requireDelivery(server string, want bool) *hoistv1.WaitForDeliveryResponse {
	f.t.Helper()
	write := f.node.PutFlagJSON(f.t, apitest.BoolFlagServing("flag-"+time.Now().Format("150405.000"), "on"))
	got := f.waitForDelivery(server, write, time.Second)
	require.Equal(f.t, want, got.GetConfirmed(), "wait: %v", got)
	lagging, err := f.servers[server].AwaitRevision(f.t.Context(), apitest.DevScope, write.Revision, 0)
	require.NoError(f.t, err)
	require.Equal(f.t, want, !lagging, "guard")
	open, why := f.servers[server].AwaitFlag(f.t.Context(), apitest.DevScope, "checkout", 0)
	require.Equal(f.t, want, open, "gate: %s", why)
	return got
}

// connectEdge opens the stream of an edge that never reports. The edge disappears without a closing report when disconnect is called.
func (f *fleet) connectEdge(server, session, instance string) (disconnect func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	stream, err := hoistv1connect.NewSyncServiceClient(f.network.httpClient, "http://"+server).Follow(ctx, &hoistv1.FollowRequest{
		Environment: "dev", ReportsUse: true,
		Client: &hoistv1.ClientInfo{Session: session, Sdk: "edge", Application: "edge", Instance: instance},
	})
	require.NoError(f.t, err)
	go func() {
		defer stream.Close()
		for stream.Receive() { // as the socket's buffer does
		}
	}()
	time.Sleep(time.Second)
	return f.stopAtCleanup(func() { cancel(); time.Sleep(time.Second) })
}

// crashServer stops a server, and leaves its list of clients as a crash would.
func (f *fleet) crashServer(dir string, stop func()) {
	synctest.Wait()
	path := filepath.Join(dir, "clients")
	running, err := os.ReadFile(path)
	require.NoError(f.t, err)
	stop()
	require.NoError(f.t, os.WriteFile(path, running, 0o600))
}

func TestDelivery_LostEdgeBlocksForHalfAnHour(t *testing.T) {
	for name, disturb := range map[string]func(f *fleet, dir string, stop func()){
		"server keeps running": func(*fleet, string, func()) {},
		"server restarts": func(f *fleet, dir string, stop func()) {
			stop()
			f.startServerOnNode("a", f.node, dir)
		},
		"server is removed": func(f *fleet, _ string, stop func()) {
			stop()
			f.mu.Lock()
			defer f.mu.Unlock()
			delete(f.handlers, "a")
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
				stop := f.startServerOnNode("a", f.node, dir)
				f.startServerOnNode("b", f.node, "")
				f.startSDK("one", "http://b", f.newLink())
				f.startSDK("two", "http://b", f.newLink())
				f.connectEdge("a", "lost", "berlin")()
				disturb(f, dir, stop)
				time.Sleep(29 * time.Minute)
				got := f.requireDelivery("b", false)
				require.Equal(t, []string{"lagging: edge on berlin"}, clientStates(got.GetClients()))
				require.Contains(t, got.GetClients()[0].GetReason(), "its token is revoked, or it has not reported for 30m")
				require.Contains(t, f.scrapeMetrics("b"), `hoist_clients{environment="dev",state="lagging",tenant="default"} 1`+"\n")
				time.Sleep(time.Minute)
				require.Empty(t, f.requireDelivery("b", true).GetClients())
			})
		})
	}
}

func TestDelivery_LostEdgeOutlastsCrashesOfOnlyServer(t *testing.T) {
	dir := t.TempDir()
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		stop := f.startServerOnNode("a", f.node, dir)
		f.connectEdge("a", "lost", "berlin")()
		for range 2 {
			f.crashServer(dir, stop)
			stop = f.startServerOnNode("a", f.node, dir)
		}
		time.Sleep(15 * time.Minute)
		require.Equal(t, []string{"lagging: edge on berlin"}, clientStates(f.requireDelivery("a", false).GetClients()))
		f.startEdge("berlin", "a", f.newLink())
		f.requireDelivery("a", true)
	})
}

func TestDelivery_SuccessorReplacesCrashedEdge(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerOnNode("a", f.node, "")
		f.startServerOnNode("b", f.node, "")
		f.connectEdge("a", "crashed", "berlin")()
		f.startEdge("paris", "b", f.newLink())
		f.requireDelivery("b", false)
		f.startEdge("berlin", "b", f.newLink())
		synctest.Wait()
		for _, server := range []string{"a", "b"} {
			require.EqualValues(t, 2, f.requireDelivery(server, true).GetCounts().GetCurrent())
			time.Sleep(5 * time.Minute)
		}
	})
}

func TestDelivery_ConcurrentEdgeOnSameHostIsNoSuccessor(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerOnNode("a", f.node, "")
		f.startServerOnNode("b", f.node, "")
		disconnect := f.connectEdge("a", "cut-off", "berlin")
		f.startEdge("berlin", "b", f.newLink())
		synctest.Wait()
		disconnect()
		time.Sleep(5 * time.Minute)
		f.requireDelivery("b", false)
	})
}

func TestDelivery_RevokedTokenDismissesEdge(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerOnNode("a", f.node, "")
		grant := model.Grant{Kind: model.TokenEdge, Name: "berlin", Environments: []string{"dev"}}
		f.node.CreateToken(t, "berlin", grant)
		time.Sleep(time.Second)
		_, err := hoistv1connect.NewSyncServiceClient(&http.Client{Transport: f.newLink()}, "http://a").ReportUse(t.Context(),
			&hoistv1.ReportUseRequest{Downstream: []*hoistv1.ClientStatus{
				{Client: &hoistv1.ClientInfo{Session: "edge", Sdk: "edge", Instance: "berlin"}, TokenName: "berlin", EdgeToken: true},
				{Client: &hoistv1.ClientInfo{Session: "shop"}, Via: "berlin"},
			}})
		require.NoError(t, err)
		before := f.requireDelivery("a", false).GetClients()
		require.Len(t, before, 2)
		require.Contains(t, before[0].GetReason()+before[1].GetReason(), "its token berlin is revoked")
		f.node.CreateToken(t, "successor", grant)
		f.node.Write(t, fsm.RevokeToken{Tenant: "default", ID: apitest.TokenID("berlin")})
		behind := f.requireDelivery("a", false).GetClients()
		require.Len(t, behind, 1, "the client behind the edge still serves its flags")
		require.Equal(t, []string{"lagging", "berlin"}, []string{behind[0].GetState(), behind[0].GetVia()})
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, f.requireDelivery("a", false).GetCounts().GetSilent())
		f.startSDK("redeployed", "http://a", f.newLink())
		f.requireDelivery("a", true)
	})
}

func TestDelivery_SilentSDKsNeedOneConfirmation(t *testing.T) {
	dir := t.TempDir()
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		stop := f.startServerOnNode("a", f.node, dir)
		for _, session := range []string{"one", "two", "three"} {
			f.reportClientStatus("a", &hoistv1.ClientStatus{Client: &hoistv1.ClientInfo{Session: session}, Sequence: 1})
		}
		time.Sleep(2 * time.Minute)
		require.EqualValues(t, 3, f.requireDelivery("a", false).GetCounts().GetSilent())
		f.crashServer(dir, stop)
		f.startServerOnNode("a", f.node, dir)
		time.Sleep(2 * time.Minute)
		f.requireDelivery("a", false)
		f.startSDK("redeployed", "http://a", f.newLink())
		f.requireDelivery("a", true)
	})
}

func TestDelivery_PartialViewBlocksGuardOnlyWithReportingClients(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerOnNode("a", f.node, "")
		f.startServerOnNode("b", f.node, "")
		f.setDown("b", true)
		lagging, err := f.servers["a"].AwaitRevision(t.Context(), apitest.DevScope, f.killCheckoutFlag().Revision, 0)
		require.NoError(t, err)
		require.False(t, lagging)
		f.startSDK("near", "http://a", f.newLink())
		f.requireDelivery("a", false)
		f.setDown("b", false)
		f.requireDelivery("a", true)
	})
}

func TestDelivery_EdgeAloneConfirmsOnlyWithoutApplications(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerOnNode("a", f.node, "")
		f.startEdge("berlin", "a", f.newLink())
		f.requireDelivery("a", true)
		f.reportClientStatus("a", &hoistv1.ClientStatus{Client: &hoistv1.ClientInfo{Session: "suspended"}, Sequence: 1})
		time.Sleep(80 * time.Second)
		counts := f.requireDelivery("a", false).GetCounts()
		require.Equal(t, []uint32{1, 0, 1}, []uint32{counts.GetCurrent(), counts.GetLagging(), counts.GetSilent()})
		f.startSDK("redeployed", "http://berlin", f.newLink())
		f.requireDelivery("a", true)
	})
}

func TestDelivery_EdgesDoNotOutvoteLaggingApplications(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerOnNode("a", f.node, "")
		f.startEdge("berlin", "a", f.newLink())
		f.startSDK("current", "http://a", f.newLink())
		for i, session := range []string{"one", "two"} {
			f.reportClientStatus("a", &hoistv1.ClientStatus{Client: &hoistv1.ClientInfo{Session: session}, Sequence: 1})
			lagging, err := f.servers["a"].AwaitRevision(t.Context(), apitest.DevScope, f.killCheckoutFlag().Revision, 0)
			require.NoError(t, err)
			require.Equal(t, i == 1, lagging, session)
		}
	})
}

func TestDelivery_ReleaseToleratesLossOfOneServer(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		for _, name := range []string{"a", "b", "c"} {
			f.startServerOnNode(name, f.node, "")
		}
		f.startSDK("near", "http://a", f.newLink())
		lag := func() string {
			write := f.node.PutFlagJSON(t, apitest.BoolFlagServing("flag-"+time.Now().Format("150405.000"), "on"))
			reason, err := f.servers["a"].DescribeLag(t.Context(), apitest.DevScope, write.Revision, 0)
			require.NoError(t, err)
			open, why := f.servers["a"].AwaitFlag(t.Context(), apitest.DevScope, "checkout", 0)
			require.Equal(t, reason == "", open, why)
			return reason
		}
		f.setDown("c", true)
		require.Empty(t, lag())
		f.setDown("b", true)
		require.Regexp(t, "partial: server b .*; server c ", lag())

		f.setDown("b", false)
		f.setDown("c", false)
		f.connectEdge("c", "cut-off", "berlin")
		time.Sleep(time.Minute) // the other servers get a copy of the edge
		f.setDown("c", true)
		require.Regexp(t, "not confirmed by .*berlin.*; server c ", lag())
	})
}

func TestKill_NamesLostEdgeOfAnyServer(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerOnNode("a", f.node, "")
		f.startServerOnNode("b", f.node, "")
		warnings := func() string {
			time.Sleep(2 * time.Second)
			synctest.Wait() // the servers check their edges at this very instant
			killed, err := hoistv1connect.NewFlagServiceClient(f.network.httpClient, "http://b").
				Kill(t.Context(), &hoistv1.KillRequest{Environment: "dev", Key: "checkout"})
			require.NoError(t, err)
			require.ElementsMatch(t, killed.GetReceipt().GetWarnings(), f.servers["b"].DescribeUndelivered(apitest.DevScope, 1))
			return strings.Join(killed.GetReceipt().GetWarnings(), "\n")
		}
		disconnect := f.connectEdge("a", "lost", "berlin")
		require.Empty(t, warnings())
		time.Sleep(time.Minute)
		require.Contains(t, warnings(), "edge on berlin has not reported for 1m")
		disconnect()
		require.Contains(t, warnings(), "edge on berlin is not connected")
		f.startEdge("berlin", "a", f.newLink())
		require.Empty(t, warnings())
	})
}
