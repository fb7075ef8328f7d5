package transport_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// Servers end streams every half hour. An address that drops all packets must not make the data stale during the reconnect.
func TestSDK_StaysCurrentWithUnreachableAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		carrier := roundTripFunc(func(r *http.Request) (*http.Response, error) {
			if r.URL.Host == "gone" {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			return web.Transport.RoundTrip(r)
		})
		c, err := client.Open(t.Context(), client.Config{Addr: "http://node,http://gone", HTTPClient: &http.Client{Transport: carrier}})
		require.NoError(t, err)
		oldest := time.Duration(0)
		for range 12 * 3600 {
			time.Sleep(time.Second)
			oldest = max(oldest, c.Status().Age())
		}
		require.NoError(t, c.Close())
		require.Less(t, oldest, 15*time.Second, "the default of StaleAfter")
	})
}

// A partitioned server keeps sending progress frames with its growing age. Another server may have newer data.
func TestSDK_LeavesStaleServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		cut := n.RestartedCopy(t)
		cut.DataAge = time.Minute
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "off"))
		s := newMemoryNetwork()
		open := s.serverStarter(t, true)
		outCut := open("cut", cut)
		c, err := client.Open(t.Context(), client.Config{Addr: "http://cut,http://node", HTTPClient: s.httpClient})
		require.NoError(t, err)
		require.Equal(t, "on", c.BoolDetails("checkout", false, nil).Variant, "better than nothing")
		out := open("node", n)
		time.Sleep(time.Minute)
		d := c.BoolDetails("checkout", false, nil)
		require.NoError(t, c.Close())
		out()
		outCut()
		s.httpClient.CloseIdleConnections()
		require.Equal(t, "off", d.Variant)
		require.False(t, d.Stale)
	})
}

// An edge does not evict its subscribers, so they keep looking for another one. Without the edge's pace, they would open 9,000 streams.
func TestReplica_PacesAttemptsAtStaleEdge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const replicas = 1000
		web := startStaleEdge(t)
		connections := &connectionFreezer{}
		connections.attachTo(web)
		for range replicas {
			r, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://node"}, HTTPClient: web})
			require.NoError(t, err)
			defer r.Close()
		}
		time.Sleep(10 * time.Second)
		attempts := connections.dialCount() - replicas
		require.Greater(t, attempts, replicas)
		require.Less(t, attempts, 3*replicas)
	})
}

// Each hop adds to the age of the flags, which must not make a healthy stream late.
func TestReplica_KeepsHealthyStreamBehindEdges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web, _, stop := apitest.StartInMemoryServer(t, apitest.NewNode(t))
		defer stop()
		for hop := 1; hop <= 3; hop++ {
			connections := &connectionFreezer{}
			connections.attachTo(web)
			r, err := client.OpenReplica(client.ReplicaConfig{Addresses: []string{"http://node"}, HTTPClient: web, Environment: "dev"})
			require.NoError(t, err)
			defer r.Close()
			time.Sleep(time.Second) // an edge may be one of several, so the replica has looked for a second one
			dials := connections.dialCount()
			time.Sleep(time.Minute + 450*time.Millisecond) // the next hop's marks come just before this one's
			require.Equal(t, dials, connections.dialCount())
			require.Equal(t, time.Duration(hop)*time.Second, r.LateAfter())
			var stopEdge func()
			web, stopEdge = startEdgeOf(t, r)
			defer stopEdge()
		}
	})
}

// Data that was current a second ago keeps that age, however stale the next server is.
func TestSDK_AgeDoesNotJumpOnStalerServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		old := n.RestartedCopy(t)
		old.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "off"))
		old.DataAge = time.Hour
		s := newMemoryNetwork()
		open := s.serverStarter(t, true)
		out := open("node", n)
		c, err := client.Open(t.Context(), client.Config{Addr: "http://node,http://old", HTTPClient: s.httpClient})
		require.NoError(t, err)
		outOld := open("old", old)
		out()
		s.httpClient.CloseIdleConnections()
		time.Sleep(10 * time.Second)
		status, served := c.Status(), c.BoolDetails("checkout", false, nil)
		require.NoError(t, c.Close())
		outOld()
		s.httpClient.CloseIdleConnections()
		require.Equal(t, "off", served.Variant, "it has followed the stale server, which may have evicted it since")
		require.False(t, served.Stale)
		require.Less(t, status.Age(), 15*time.Second)
	})
}

// Applications often pass an HTTP client with an overall request timeout, which must not end the stream.
func TestSDK_StreamOutlivesHTTPClientTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		var log bytes.Buffer
		c, err := client.Open(t.Context(), client.Config{
			Addr: "http://node", HTTPClient: &http.Client{Transport: web.Transport, Timeout: 5 * time.Second},
			Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		require.NoError(t, err)
		time.Sleep(10 * time.Minute)
		require.NoError(t, c.Close())
		require.NotContains(t, log.String(), "failed")
	})
}

func TestSDK_ReportsCauseOfMissingData(t *testing.T) {
	rejects := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusUnauthorized)
		w.Write([]byte(`{"code":"unauthenticated","message":"the token is revoked"}`))
	}))
	defer rejects.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	damaged := filepath.Join(t.TempDir(), "flags")
	require.NoError(t, os.WriteFile(damaged, []byte("hoist cache 1\n{}"), 0o600))
	_, err := client.Open(ctx, client.Config{Addr: rejects.URL, Token: "old", CacheFile: damaged})
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.ErrorContains(t, err, "no flags yet")

	c, err := client.Open(ctx, client.Config{Addr: rejects.URL, Token: "old", StartEmpty: true})
	require.NoError(t, err)
	require.ErrorContains(t, c.BoolDetails("x", false, nil).Err(), "PROVIDER_NOT_READY")
	for event := range c.Events(t.Context()) {
		require.Equal(t, client.EventError, event.Kind)
		require.ErrorContains(t, event.Err, "unauthenticated")
		break
	}
	require.NoError(t, c.Close())
	configs := []client.Config{
		{}, {Addr: "ftp://x"}, {Addr: "http://x", StaleAfter: -1}, {Addr: "http://x", StaleAfter: 30, StartEmpty: true},
		{Addr: "http://x", WhenStale: 9},
	}
	for _, cfg := range configs {
		_, err := client.Open(t.Context(), cfg)
		require.Error(t, err)
	}
}

func TestSDK_EventsListChangedFlags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		n.PutFlagJSON(t, apitest.BoolFlagServing("base", "on"))
		n.PutFlagJSON(t, apitest.BoolFlagServing("other", "on"))
		n.PutFlagJSON(t, `{"key":"above","type":"string","enabled":true,"variants":[{"key":"on","value":"x"},{"key":"off","value":"y"}],
			"prerequisites":[{"flag":"base","variants":["on"]}],"off":"off","default":{"variant":"on"}}`)
		web, frozen, stop := startFreezableServer(t, n)
		defer stop()
		c, err := client.Open(t.Context(), client.Config{Addr: "http://node", HTTPClient: web})
		require.NoError(t, err)
		defer c.Close()
		var mu sync.Mutex
		var heard []client.Event
		take := func() []client.Event {
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			out := heard
			heard = nil
			return out
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			defer close(done)
			for e := range c.Events(ctx) {
				mu.Lock()
				heard = append(heard, e)
				mu.Unlock()
			}
		}()
		require.Equal(t, client.EventReady, take()[0].Kind)

		n.PutFlagJSON(t, apitest.BoolFlagServing("base", "off"))
		changed := take()
		require.Len(t, changed, 1)
		require.Equal(t, []string{"above", "base"}, changed[0].Flags, "what refers to it counts")

		frozen(true) // half-open: connected, but nothing arrives
		time.Sleep(14 * time.Second)
		require.Empty(t, take())
		time.Sleep(3 * time.Second)
		kinds := []client.EventKind{}
		for _, e := range take() {
			kinds = append(kinds, e.Kind)
		}
		require.Contains(t, kinds, client.EventStale)
		require.Contains(t, kinds, client.EventError)
		frozen(false)
		n.PutFlagJSON(t, apitest.BoolFlagServing("other", "off"))
		time.Sleep(time.Minute)
		back := take()
		back = back[len(back)-2:] // skip the errors of the attempts while frozen
		require.Equal(t, []string{"other"}, back[0].Flags)
		require.Equal(t, client.EventReady, back[1].Kind, "once a node has said that there is nothing else")
		cancel()
		<-done
	})
}

// startFreezableServer is like bubble, with a switch that stalls all connections without closing them.
func startFreezableServer(
	t *testing.T, n *apitest.Node, edit ...func(*transport.Config),
) (web *http.Client, frozen func(bool), stop func()) {
	web, _, stop = apitest.StartInMemoryServer(t, n, edit...)
	carrier := web.Transport.(*http.Transport)
	dial := carrier.DialContext
	var mu sync.Mutex
	ice := false
	carrier.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		mu.Lock()
		cold := ice
		mu.Unlock()
		if cold {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &freezableConn{
			Conn: conn, isFrozen: func() bool { mu.Lock(); defer mu.Unlock(); return ice }, closed: make(chan struct{}),
		}, nil
	}
	return web, func(on bool) { mu.Lock(); defer mu.Unlock(); ice = on }, stop
}

type freezableConn struct {
	net.Conn
	isFrozen func() bool
	once     sync.Once
	closed   chan struct{}
}

func (f *freezableConn) Read(b []byte) (int, error) {
	n, err := f.Conn.Read(b)
	if err == nil && f.isFrozen() {
		<-f.closed // data that arrives while frozen is lost
		return 0, errors.New("closed")
	}
	return n, err
}

func (f *freezableConn) Close() error {
	f.once.Do(func() { close(f.closed) })
	return f.Conn.Close()
}

func TestSDK_CloseLeaksNothing(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	n := apitest.NewNode(t)
	n.PutFlagJSON(t, apitest.BoolFlagServing("checkout", "on"))
	server, err := transport.NewCore(transport.Config{Store: n.Store, Node: n, NoAuth: true})
	require.NoError(t, err)
	web := httptest.NewServer(server)
	c, err := client.Open(t.Context(), client.Config{Addr: web.URL, CacheFile: filepath.Join(t.TempDir(), "flags")})
	require.NoError(t, err)
	require.NoError(t, c.Close())
	require.NoError(t, c.Close(), "twice is fine")
	require.Equal(t, "on", c.BoolDetails("checkout", false, &evaluator.Context{}).Variant, "what was known is still served")
	require.NoError(t, server.Close())
	web.Close()
}
