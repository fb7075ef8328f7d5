package xds

import (
	"context"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	grpcxds "google.golang.org/grpc/xds"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/proxy"
	"github.com/hoistflags/hoist/internal/system/freeport"
)

func startBackend(t *testing.T) (address string, stop func()) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := grpc.NewServer()
	healthv1.RegisterHealthServer(s, health.NewServer())
	go s.Serve(listener)
	t.Cleanup(s.Stop)
	return listener.Addr().String(), s.Stop
}

// dialThroughXDS connects with the example's configuration.
func dialThroughXDS(t *testing.T, edge string) healthv1.HealthClient {
	bootstrap, err := os.ReadFile("../../../examples/proxies/grpc-bootstrap.json")
	require.NoError(t, err)
	resolver, err := grpcxds.NewXDSResolverWithConfigForTesting([]byte(strings.Replace(string(bootstrap), "127.0.0.1:18000", edge, 1)))
	require.NoError(t, err)
	connection, err := grpc.NewClient("xds:///shop", grpc.WithResolvers(resolver), grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	t.Cleanup(func() { connection.Close() })
	return healthv1.NewHealthClient(connection)
}

func TestServer_GRPCClientsFollowSplit(t *testing.T) {
	free, err := freeport.Addresses(1)
	require.NoError(t, err)
	v1, _ := startBackend(t)
	v2, _ := startBackend(t)
	s, err := open(proxy.Settings{Listen: free[0], Folder: t.TempDir(), Routes: []string{"shop"},
		Targets: map[string][]string{"v1": {v1}, "v2": {strings.Replace(v2, "127.0.0.1", "localhost", 1)}, "own": {}}}, nil)
	require.NoError(t, err)
	stop := sync.OnceValue(s.Close)
	defer stop()
	write := func(pieces string) error {
		split, err := proxy.ParseLine("shop", "1|one|X-User||v1|"+pieces)
		require.NoError(t, err)
		split.Targets = []string{"v1", "v2"}
		return s.Write(t.Context(), split)
	}
	state := func() proxy.State {
		states, _ := s.Read(t.Context())
		return states["shop"]
	}
	soon := func(holds func() bool) {
		t.Helper()
		require.Eventually(t, holds, time.Minute, time.Millisecond)
	}
	require.NoError(t, write("0,v1,3865470567,v2|X-Canary,always,v2,cookie:beta,1,v2"))
	require.ErrorContains(t, state().Problem, "no xDS client")

	client := dialThroughXDS(t, free[0])
	call := func(headers ...string) string {
		var from peer.Peer
		_, err := client.Check(metadata.AppendToOutgoingContext(t.Context(), headers...), &healthv1.HealthCheckRequest{}, grpc.Peer(&from))
		if !assert.NoError(t, err) {
			return ""
		}
		return from.Addr.String()
	}
	calls := map[string]int{}
	for i := 0; i < 10_000 && !t.Failed(); i++ {
		calls[call()]++
	}
	require.InDelta(t, 1000, calls[v2], 180, "six standard deviations, since the client draws without a seed")
	soon(func() bool { return state().Problem == nil })
	require.Equal(t, model.KeepsShare, state().Stickiness)
	for range 10 {
		require.Equal(t, v2, call("x-canary", "always"))
		require.Equal(t, v2, call("cookie", "a=b; beta=1"))
		require.Equal(t, v2, call("cookie", `beta = "1" ; a=b`))
	}
	_, err = client.Check(metadata.AppendToOutgoingContext(t.Context(), "x-canary", "always"),
		&healthv1.HealthCheckRequest{Service: "unknown"})
	require.Error(t, err)
	soon(func() bool {
		totals, _ := s.Count(t.Context())
		return totals["v2"] == proxy.Count{Requests: uint64(calls[v2]) + 31, Errors: 1}
	})

	// No call fails while all traffic moves back and forth.
	var load sync.WaitGroup
	flipping, flipped := context.WithCancel(t.Context())
	defer load.Wait()
	defer flipped()
	load.Go(func() {
		for flipping.Err() == nil && !t.Failed() {
			call()
		}
	})
	for range 30 {
		require.NoError(t, write("0,v1"))
		soon(func() bool { return call() == v1 })
		require.NoError(t, write("0,v2"))
		soon(func() bool { return call() == v2 })
	}

	require.ErrorContains(t, write("0,v3"), "target v3 not found")
	require.NoError(t, write("0,own"))
	require.ErrorContains(t, state().Problem, `gRPC client "cart-1" needs addresses of target own`)
	require.NoError(t, stop())
	require.Equal(t, v2, call(), "while the edge is gone")
}

func TestOpen_ReportsInvalidSettings(t *testing.T) {
	target := func(addresses ...string) proxy.Settings {
		return proxy.Settings{Targets: map[string][]string{"v1": addresses}}
	}
	for want, settings := range map[string]proxy.Settings{
		"is not HOST:PORT":    target("http://127.0.0.1:1"),
		"one host name alone": target("localhost:1", "127.0.0.1:1"),
		"is listed twice":     target("127.0.0.1:1", "127.0.0.1:1"),
		"is not among routes": {Listeners: map[string]string{"shop": "127.0.0.1:1"}},
		"is not IP:PORT":      {Routes: []string{"shop"}, Listeners: map[string]string{"shop": "8000"}},
		`:0" is not IP:PORT`:  {Routes: []string{"shop"}, Listeners: map[string]string{"shop": "127.0.0.1:0"}},
		"missing port":        {Listen: "18000"},
		"is not on loopback":  {Listen: ":0"},
		"give all three":      {Listen: "127.0.0.1:0", TLSCertFile: "c", TLSKeyFile: "k"},
	} {
		settings.Folder = t.TempDir()
		_, err := open(settings, nil)
		require.ErrorContains(t, err, want)
	}
}
