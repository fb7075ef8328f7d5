package transport_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// securedFleet is a fleet with one server, which requires tokens.
type securedFleet struct {
	*fleet
	admin string
}

func withSecuredFleet(t *testing.T, test func(t *testing.T, f securedFleet)) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		server, err := transport.NewCore(transport.Config{Store: f.node.Store, Node: f.node, StreamAge: 24 * time.Hour})
		require.NoError(t, err)
		f.servers["a"] = server
		f.stopAtCleanup(f.network.serveAs(t, "a", server))
		test(t, securedFleet{f, f.node.CreateToken(t, "admin", model.Grant{Kind: model.TokenAdmin, Role: model.RoleAdmin, Owner: "ann"})})
	})
}

// tokenSender adds a token to every request.
type tokenSender struct {
	http.RoundTripper
	token string
}

func (s tokenSender) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+s.token)
	return s.RoundTripper.RoundTrip(r)
}

func (f securedFleet) httpClientWith(token string) *http.Client {
	return &http.Client{Transport: tokenSender{f.newLink(), token}}
}

func (f securedFleet) createShopToken(kind model.TokenKind) string {
	return f.node.CreateToken(f.t, "shop", model.Grant{Kind: kind, Name: "shop", Environments: []string{"dev"}})
}

// startReplica starts a subscriber without waiting for its flags, like an SDK that has a cache file.
func (f securedFleet) startReplica(instance, host, token string) (stop func()) {
	replica, err := client.OpenReplica(client.ReplicaConfig{
		Addresses: []string{"http://" + host}, HTTPClient: f.httpClientWith(token), Environment: "dev",
		ReportUse: true, Application: "shop", Instance: instance,
	})
	require.NoError(f.t, err)
	time.Sleep(time.Second)
	return f.stopAtCleanup(func() { require.NoError(f.t, replica.Close()) })
}

func (f securedFleet) revokeShopToken(r *hoistv1.RevokeTokenRequest) (warnings []string) {
	r.Id = apitest.TokenID("shop")
	got, err := hoistv1connect.NewTokenServiceClient(f.httpClientWith(f.admin), "http://a").Revoke(f.t.Context(), r)
	require.NoError(f.t, err)
	return got.GetReceipt().GetWarnings()
}

// waitForWrite makes a write, and waits for its delivery.
func (f securedFleet) waitForWrite() *hoistv1.WaitForDeliveryResponse {
	write := f.node.PutFlagJSON(f.t, apitest.BoolFlagServing("flag-"+time.Now().Format("150405.000"), "on"))
	got, err := hoistv1connect.NewDeliveryServiceClient(f.httpClientWith(f.admin), "http://a").Wait(f.t.Context(),
		&hoistv1.WaitForDeliveryRequest{Environment: "dev", Epoch: write.Epoch, Revision: write.Revision, TimeoutMs: 1000})
	require.NoError(f.t, err)
	return got
}

func (f securedFleet) requireOnlyRejected(name, reason string) {
	f.t.Helper()
	got := f.waitForWrite()
	require.Equal(f.t, []string{"rejected: " + name}, clientStates(got.GetClients()))
	require.False(f.t, got.GetConfirmed())
	require.EqualValues(f.t, 1, got.GetCounts().GetRejected())
	require.Contains(f.t, got.GetClients()[0].GetReason(), reason)
}

func TestDelivery_RejectedClientBlocksWhileItCalls(t *testing.T) {
	withSecuredFleet(t, func(t *testing.T, f securedFleet) {
		stop := f.startReplica("pod-1", "a", f.createShopToken(model.TokenServer))
		f.startReplica("pod-2", "a", f.node.CreateToken(t, "next", model.Grant{Kind: model.TokenServer, Environments: []string{"dev"}}))
		for _, dryRun := range []bool{true, false} {
			require.True(t, f.waitForWrite().GetConfirmed())
			warnings := f.revokeShopToken(&hoistv1.RevokeTokenRequest{Write: &hoistv1.WriteOptions{DryRun: dryRun}})
			require.Len(t, warnings, 1)
			require.Contains(t, warnings[0], "cuts off shop on pod-1")
		}
		f.requireOnlyRejected("shop on pod-1", "its token shop ["+apitest.TokenID("shop")+"] was revoked at ")
		time.Sleep(time.Hour)
		f.requireOnlyRejected("shop on pod-1", "its token shop ["+apitest.TokenID("shop")+"] was revoked at ")
		monitoring := f.node.CreateToken(t, "monitoring", model.Grant{Role: model.RoleViewer, Everywhere: true})
		require.Contains(t, f.network.getWithToken(t, "http://a/metrics", monitoring), `state="rejected",tenant="default"} 1`)
		open, why := f.servers["a"].AwaitFlag(t.Context(), apitest.DevScope, "checkout", 0)
		require.False(t, open)
		require.Contains(t, why, "shop on pod-1 (its token shop")
		stop()
		require.True(t, f.waitForWrite().GetConfirmed(), "it has exited")
	})
}

func TestDelivery_ClientThatStartsWithEndedTokenIsRejectedUntilDismissed(t *testing.T) {
	withSecuredFleet(t, func(t *testing.T, f securedFleet) {
		token := f.createShopToken(model.TokenServer)
		f.revokeShopToken(&hoistv1.RevokeTokenRequest{})
		require.True(t, f.waitForWrite().GetConfirmed())
		f.startReplica("pod-1", "a", token)
		f.requireOnlyRejected("shop on pod-1", "its token shop ["+apitest.TokenID("shop")+"] was revoked at ")
		f.revokeShopToken(&hoistv1.RevokeTokenRequest{DismissClients: true})
		for range 2 {
			got := f.waitForWrite()
			require.True(t, got.GetConfirmed())
			require.Empty(t, got.GetClients())
			time.Sleep(time.Minute)
		}
	})
}

func TestDelivery_ListsRejectedCallersOfEveryProtocol(t *testing.T) {
	for name, c := range map[string]struct {
		path   string
		kind   model.TokenKind
		listed string
	}{
		"OFREP":        {"/ofrep/v1/evaluate/flags", model.TokenServer, "ofrep callers with token shop"},
		"Connect":      {hoistv1connect.EvaluationServiceEvaluateAllProcedure, model.TokenServer, "connect callers with token shop"},
		"flagd":        {"/flagd.evaluation.v1.Service/ResolveAll", model.TokenServer, "flagd-rpc callers with token shop"},
		"Unleash":      {"/api/client/register", model.TokenServer, "unleash client with token shop"},
		"public token": {"/ofrep/v1/evaluate/flags", model.TokenClient, ""},
		"management":   {hoistv1connect.FlagServiceListProcedure, model.TokenServer, ""},
	} {
		t.Run(name, func(t *testing.T) {
			withSecuredFleet(t, func(t *testing.T, f securedFleet) {
				token := f.createShopToken(c.kind)
				f.node.Write(t, fsm.RevokeToken{Tenant: "default", ID: apitest.TokenID("shop")})
				response, err := f.httpClientWith(token).Post("http://a"+c.path, "application/json", strings.NewReader("{}"))
				require.NoError(t, err)
				require.NoError(t, response.Body.Close())
				require.Equal(t, http.StatusUnauthorized, response.StatusCode)
				if c.listed != "" {
					f.requireOnlyRejected(c.listed, "was revoked")
					time.Sleep(time.Minute)
				}
				require.True(t, f.waitForWrite().GetConfirmed())
			})
		})
	}
}
