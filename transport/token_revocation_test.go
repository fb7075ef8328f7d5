package transport_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// tokenStream is an open stream of one token.
type tokenStream struct {
	name string
	read func() error // reads until the stream ends
}

// openEveryStreamKind opens one stream of every kind and reads them in the background. ended receives each stream when it ends.
func openEveryStreamKind(t *testing.T, web *http.Client, n *apitest.Node) (ended chan tokenStream, count int) {
	t.Helper()
	srv, adm := apitest.ServerGrant(), model.Grant{Role: model.RoleAdmin}
	calls := func(token string) *client.Services {
		c, err := client.OpenServices(client.ServicesConfig{Address: "http://hoist", HTTPClient: web, Token: token})
		require.NoError(t, err)
		return c
	}
	backend, admin := calls(n.CreateToken(t, "srv", srv)), calls(n.CreateToken(t, "adm", adm))
	var all []tokenStream
	follow, err := backend.Sync.Follow(t.Context(), &hoistv1.FollowRequest{})
	require.NoError(t, err)
	all = append(all, tokenStream{"follow", connectStreamDrainer(follow)})
	watch, err := backend.Evaluation.Watch(t.Context(), &hoistv1.WatchRequest{})
	require.NoError(t, err)
	all = append(all, tokenStream{"watch", connectStreamDrainer(watch)})
	tokens, err := admin.Tokens.Follow(t.Context(), &hoistv1.FollowTokensRequest{Environments: []string{"dev"}})
	require.NoError(t, err)
	all = append(all, tokenStream{"tokens", connectStreamDrainer(tokens)})
	inJSON, err := http.NewRequestWithContext(t.Context(), "POST", "http://hoist/hoist.v1.SyncService/Follow",
		strings.NewReader("\x00\x00\x00\x00\x02{}"))
	require.NoError(t, err)
	inJSON.Header.Set("Content-Type", "application/connect+json")
	inJSON.Header.Set("Authorization", "Bearer "+apitest.TokenCredential(model.TokenServer, "srv"))
	all = append(all, tokenStream{"follow in JSON", httpStreamDrainer(t, web, inJSON)})
	bulk, err := http.NewRequestWithContext(t.Context(), "POST", "http://hoist/ofrep/v1/evaluate/flags", strings.NewReader(`{}`))
	require.NoError(t, err)
	bulk.Header.Set("Content-Type", "application/json")
	bulk.Header.Set("Authorization", "Bearer "+apitest.TokenCredential(model.TokenServer, "srv"))
	res, err := web.Do(bulk)
	require.NoError(t, err)
	body, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	require.NoError(t, res.Body.Close())
	events := apitest.JSONField(t, string(body),
		"eventStreams").([]any)[0].(map[string]any)["endpoint"].(map[string]any)["requestUri"].(string)
	sse, err := http.NewRequestWithContext(t.Context(), "GET", "http://hoist"+events, nil)
	require.NoError(t, err)
	all = append(all, tokenStream{"events", httpStreamDrainer(t, web, sse)})

	ended = make(chan tokenStream, len(all))
	for _, s := range all {
		go func() { err := s.read(); ended <- tokenStream{s.name, func() error { return err }} }()
	}
	return ended, len(all)
}

func connectStreamDrainer[T any](s *connect.ServerStreamForClient[T]) func() error {
	return func() error {
		for s.Receive() {
		}
		return s.Err()
	}
}

func httpStreamDrainer(t *testing.T, web *http.Client, r *http.Request) func() error {
	t.Helper()
	res, err := web.Do(r)
	require.NoError(t, err)
	require.Equal(t, 200, res.StatusCode)
	return func() error {
		_, err := io.ReadAll(res.Body)
		return err
	}
}

// The streams of a revoked or expired token are closed within 5 s.
func TestStreams_EndWhenTokenIsRevoked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		web, _, stop := apitest.StartInMemoryServer(t, n, apitest.WithAuth)
		ended, count := openEveryStreamKind(t, web, n)
		time.Sleep(20 * time.Second)
		require.Empty(t, ended, "they live while their token does")
		n.RevokeToken(t, "srv")
		n.RevokeToken(t, "adm")
		time.Sleep(5 * time.Second)
		synctest.Wait()
		require.Len(t, ended, count)
		for range count {
			s := <-ended
			if err := s.read(); err != nil {
				require.Equal(t, connect.CodeUnauthenticated, connect.CodeOf(err), s.name)
			}
		}
		stop()
	})
}

// Expiry must also use the local clock, because the state's time advances only with writes.
func TestStreams_EndWhenTokenExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		web, _, stop := apitest.StartInMemoryServer(t, n, apitest.WithAuth)
		defer stop()
		text := n.CreateExpiringToken(t, "brief", apitest.ServerGrant(), time.Minute)
		calls, err := client.OpenServices(client.ServicesConfig{Address: "http://hoist", HTTPClient: web, Token: text})
		require.NoError(t, err)
		follow, err := calls.Sync.Follow(t.Context(), &hoistv1.FollowRequest{})
		require.NoError(t, err)
		began := time.Now()
		err = connectStreamDrainer(follow)()
		require.Equal(t, connect.CodeUnauthenticated, connect.CodeOf(err))
		require.Equal(t, "AUTH_TOKEN", client.Info(err).GetCode())
		require.InDelta(t, time.Minute, time.Since(began), float64(5*time.Second))
		_, err = calls.Evaluation.Evaluate(t.Context(), &hoistv1.EvaluateRequest{Key: "banner"})
		require.ErrorContains(t, err, "expired")
	})
}

// startEdgeWithAuth starts an edge for dev that authenticates clients with its upstream's tokens.
func (m *memoryNetwork) startEdgeWithAuth(t *testing.T, name, dir, token string, upstreams ...string) (leave func()) {
	t.Helper()
	_, leave = m.serveEdgeWithAuth(t, name, dir, token, upstreams...)
	return leave
}

// serveEdgeWithAuth is startEdgeWithAuth, and also returns the edge.
func (m *memoryNetwork) serveEdgeWithAuth(t *testing.T, name, dir, token string, upstreams ...string) (_ *transport.Server, leave func()) {
	t.Helper()
	replica, err := client.OpenReplica(client.ReplicaConfig{
		Addresses: upstreams, HTTPClient: m.httpClient, Environment: "dev", Token: token,
		CacheFile: filepath.Join(dir, name+".flags"),
	})
	require.NoError(t, err)
	keyring, err := auth.OpenKeyring(auth.KeyringConfig{
		Addresses: upstreams, HTTPClient: m.httpClient, Environments: []string{"dev"}, Token: token,
		CacheFile: filepath.Join(dir, name+".tokens"),
	})
	require.NoError(t, err)
	server, err := transport.NewEdge(transport.EdgeConfig{
		Followed: []transport.Followed{{Environment: "dev", Replica: replica}}, Keyring: keyring,
	})
	require.NoError(t, err)
	out := m.serveAs(t, name, server)
	return server, func() { out(); require.NoError(t, replica.Close()); require.NoError(t, keyring.Close()) }
}

func (m *memoryNetwork) bannerEvaluationStatus(t *testing.T, host, token string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(context.Background(), "POST", "http://"+host+"/ofrep/v1/evaluate/flags/banner",
		strings.NewReader(apitest.OFREPRequestBody))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", "Bearer "+token)
	res, err := m.httpClient.Do(req)
	require.NoError(t, err)
	require.NoError(t, res.Body.Close())
	return res.StatusCode
}

// An edge accepts the same tokens as its upstream and rejects a revoked token within seconds. It keeps authenticating while the upstream is
// down, even across a restart. The same holds for a chained edge.
func TestEdge_AuthenticatesWithUpstreamTokens(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		s := newMemoryNetwork()
		server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n})
		require.NoError(t, err)
		out := s.serveAs(t, "node", server)
		edg := n.CreateToken(t, "edge", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}})
		srv, elsewhere := n.CreateToken(t, "srv", apitest.ServerGrant()),
			n.CreateToken(t, "prod", model.Grant{Kind: model.TokenServer, Environments: []string{"production"}})
		leave := s.startEdgeWithAuth(t, "edge", dir, edg, "http://node")
		last := s.startEdgeWithAuth(t, "last", dir, edg, "http://edge")
		time.Sleep(time.Minute)
		for _, host := range []string{"node", "edge", "last"} {
			require.Equal(t, 200, s.bannerEvaluationStatus(t, host, srv), host)
			require.Equal(t, 401, s.bannerEvaluationStatus(t, host, apitest.TokenCredential(model.TokenServer, "eve")), host)
			require.Equal(t, 403, s.bannerEvaluationStatus(t, host, edg), host)
		}
		require.Equal(t, 401, s.bannerEvaluationStatus(t, "edge", elsewhere),
			"an edge knows no tokens of an environment that it does not follow")
		late := n.CreateToken(t, "late", apitest.ServerGrant())
		time.Sleep(5 * time.Second)
		require.Equal(t, 200, s.bannerEvaluationStatus(t, "last", late), "a new token reaches the last edge")
		n.RevokeToken(t, "late")
		time.Sleep(5 * time.Second)
		require.Equal(t, 401, s.bannerEvaluationStatus(t, "edge", late))
		require.Equal(t, 401, s.bannerEvaluationStatus(t, "last", late))

		out()
		s.httpClient.CloseIdleConnections()
		time.Sleep(time.Hour)
		require.Equal(t, 200, s.bannerEvaluationStatus(t, "edge", srv), "its upstream is gone, its clients are not")
		leave()
		leave = s.startEdgeWithAuth(t, "edge", dir, edg, "http://node")
		require.Equal(t, 200, s.bannerEvaluationStatus(t, "edge", srv), "nor after a restart")
		require.Equal(t, 401, s.bannerEvaluationStatus(t, "edge", late))
		leave()
		file := filepath.Join(dir, "edge.tokens")
		kept, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, bytes.Replace(kept, []byte("dev"), []byte("dew"), 1), 0o600))
		leave = s.startEdgeWithAuth(t, "edge", dir, edg, "http://node")
		require.Equal(t, 503, s.bannerEvaluationStatus(t, "edge", srv), "no token in a damaged file is accepted")
		leave()
		last()
		s.httpClient.CloseIdleConnections()
	})
}

// A partitioned server or edge still has a token that has since been revoked.
func TestEdge_LaggingUpstreamDoesNotRestoreRevokedToken(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		edg := n.CreateToken(t, "edge", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}})
		srv := n.CreateToken(t, "srv", apitest.ServerGrant())
		behind := n.RestartedCopy(t)
		behind.NoLeader = true
		s := newMemoryNetwork()
		open := s.serverStarter(t, false)
		out := open("node", n)
		leave := s.startEdgeWithAuth(t, "edge", dir, edg, "http://node", "http://behind")
		last := s.startEdgeWithAuth(t, "last", dir, edg, "http://edge", "http://behind")
		time.Sleep(time.Minute)
		require.Equal(t, 200, s.bannerEvaluationStatus(t, "last", srv))
		n.RevokeToken(t, "srv")
		time.Sleep(5 * time.Second)
		outBehind := open("behind", behind)
		out()
		s.httpClient.CloseIdleConnections()
		time.Sleep(time.Minute)
		first := s.bannerEvaluationStatus(t, "edge", srv)
		leave()
		s.httpClient.CloseIdleConnections()
		time.Sleep(time.Minute)
		second := s.bannerEvaluationStatus(t, "last", srv)
		last()
		outBehind()
		s.httpClient.CloseIdleConnections()
		require.Equal(t, 401, first)
		require.Equal(t, 401, second, "an edge behind an edge knows the cluster's revision too")
	})
}

// A server that missed a restore or a recovery still has the tokens of the previous epoch.
func TestEdge_TakesTokensOfAnotherEpochOnlyFromCurrentUpstream(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		grant := model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}}
		restored, missed := apitest.NewNodeWithEpoch(t, "restored"), apitest.NewNode(t)
		missed.NoLeader, missed.DataAge = true, time.Hour
		s := newMemoryNetwork()
		open := s.serverStarter(t, false)
		epochAfterFollowing := func(name string, n *apitest.Node, token string) string {
			defer s.httpClient.CloseIdleConnections()
			defer open(name, n)()
			k, err := auth.OpenKeyring(auth.KeyringConfig{
				Addresses: []string{"http://" + name}, HTTPClient: s.httpClient, Token: token, Environments: []string{"dev"},
				CacheFile: filepath.Join(dir, "edge.tokens"),
			})
			require.NoError(t, err)
			time.Sleep(time.Minute)
			require.NoError(t, k.Close())
			epoch, _ := k.Position(auth.New(k, nil, false, nil).Current())
			return epoch
		}
		missedToken := missed.CreateToken(t, "edge", grant)
		require.Equal(t, apitest.Epoch, epochAfterFollowing("first", missed, missedToken), "stale tokens are better than none")
		require.Equal(t, "restored", epochAfterFollowing("restored", restored, restored.CreateToken(t, "edge", grant)))
		require.Equal(t, "restored", epochAfterFollowing("missed", missed, missedToken))
	})
}

// Revocations do not reach a partitioned server, so its edges must switch to another server.
func TestEdge_LeavesPartitionedUpstreamToLearnRevocation(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		edg := n.CreateToken(t, "edge", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}})
		srv := n.CreateToken(t, "srv", apitest.ServerGrant())
		cut := n.RestartedCopy(t)
		cut.DataAge = time.Minute
		s := newMemoryNetwork()
		open := s.serverStarter(t, false)
		outCut := open("cut", cut)
		leave := s.startEdgeWithAuth(t, "edge", dir, edg, "http://cut", "http://node")
		time.Sleep(time.Minute)
		before := s.bannerEvaluationStatus(t, "edge", srv)
		n.RevokeToken(t, "srv")
		out := open("node", n)
		time.Sleep(time.Minute)
		after := s.bannerEvaluationStatus(t, "edge", srv)
		leave()
		out()
		outCut()
		s.httpClient.CloseIdleConnections()
		require.Equal(t, 200, before)
		require.Equal(t, 401, after)
	})
}

// An edge that has never reached its cluster cannot validate tokens. It must return a retryable error instead of 401.
func TestEdge_ReturnsRetryableErrorBeforeFirstTokens(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := newMemoryNetwork()
		leave := s.startEdgeWithAuth(t, "edge", dir, apitest.TokenCredential(model.TokenEdge, "edge"), "http://node")
		known := s.bannerEvaluationStatus(t, "edge", apitest.TokenCredential(model.TokenServer, "srv"))
		mistyped := s.bannerEvaluationStatus(t, "edge", "hst_srv")
		leave()
		s.httpClient.CloseIdleConnections()
		require.Equal(t, 503, known)
		require.Equal(t, 401, mistyped)
	})
}

// A load balancer must not route to an edge that rejects every request.
func TestEdge_IsNotReadyWithoutTokens(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		s := newMemoryNetwork()
		server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n})
		require.NoError(t, err)
		out := s.serveAs(t, "node", server)
		// may subscribe to flags but not to tokens
		leave := s.startEdgeWithAuth(t, "edge", dir, n.CreateToken(t, "srv", apitest.ServerGrant()), "http://node")
		time.Sleep(time.Minute)
		res, err := s.httpClient.Get("http://edge/readyz?verbose")
		require.NoError(t, err)
		body, err := io.ReadAll(res.Body)
		require.NoError(t, err)
		require.NoError(t, res.Body.Close())
		leave()
		out()
		s.httpClient.CloseIdleConnections()
		require.Equal(t, http.StatusServiceUnavailable, res.StatusCode, string(body))
		require.Contains(t, string(body), "tokens: none are known")
	})
}

// A stream that reaches its maximum age ends normally and must not log a warning every half hour.
func TestEdge_TokenStreamRotationLogsNoWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		edg := n.CreateToken(t, "edge", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}})
		web, _, stop := apitest.StartInMemoryServer(t, n, apitest.WithAuth)
		defer stop()
		var log bytes.Buffer
		k, err := auth.OpenKeyring(auth.KeyringConfig{
			Addresses: []string{"http://node"}, HTTPClient: web, Environments: []string{"dev"}, Token: edg,
			Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		require.NoError(t, err)
		time.Sleep(3 * time.Hour)
		require.NoError(t, k.Close())
		require.Empty(t, log.String())
	})
}

// An edge whose own token is revoked keeps serving its data and reports the problem.
func TestEdge_KeepsServingAfterOwnTokenIsRevoked(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		s := newMemoryNetwork()
		server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n})
		require.NoError(t, err)
		out := s.serveAs(t, "node", server)
		edg := n.CreateToken(t, "edge", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}})
		srv := n.CreateToken(t, "srv", apitest.ServerGrant())
		leave := s.startEdgeWithAuth(t, "edge", dir, edg, "http://node")
		time.Sleep(time.Second)
		require.Equal(t, 200, s.bannerEvaluationStatus(t, "edge", srv))
		n.RevokeToken(t, "edge")
		n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "banner"})
		time.Sleep(time.Minute)
		require.Equal(t, 200, s.bannerEvaluationStatus(t, "edge", srv))
		require.Contains(t, s.getWithToken(t, "http://edge/readyz?verbose", srv), "the token was revoked")
		leave()
		out()
		s.httpClient.CloseIdleConnections()
	})
}

func TestEdge_ReportsRevokedTokenLikeAServer(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		edg := n.CreateToken(t, "edge", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}})
		srv := n.CreateToken(t, "srv", apitest.ServerGrant())
		s := newMemoryNetwork()
		defer s.httpClient.CloseIdleConnections()
		defer s.serverStarter(t, false)("node", n)()
		defer s.startEdgeWithAuth(t, "edge", dir, edg, "http://node")()
		defer s.startEdgeWithAuth(t, "last", dir, edg, "http://edge")()
		time.Sleep(time.Minute)
		n.RevokeToken(t, "srv")
		time.Sleep(5 * time.Second)
		for _, host := range []string{"node", "edge", "last"} {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPost,
				"http://"+host+"/hoist.v1.EvaluationService/Evaluate", strings.NewReader(`{}`))
			require.NoError(t, err)
			req.Header = http.Header{"Authorization": {"Bearer " + srv}, "Content-Type": {"application/json"}}
			res, err := s.httpClient.Do(req)
			require.NoError(t, err)
			body, err := io.ReadAll(res.Body)
			require.NoError(t, err)
			require.NoError(t, res.Body.Close())
			require.Equal(t, http.StatusUnauthorized, res.StatusCode, host)
			require.Contains(t, string(body), "the token was revoked", host)
		}
	})
}
