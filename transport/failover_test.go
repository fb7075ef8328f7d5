package transport_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/wire"
)

// These tests run real nodes, servers and SDKs in virtual time, so only the rules and the links take time.

const linkDelay = 20 * time.Millisecond // one way, between any two parties

// zonedCluster is three servers in different zones.
type zonedCluster struct {
	*clustertest.Cluster
	t         *testing.T
	listeners map[string]*apitest.PipeListener // by the name of the member
	frozen    atomic.Value                     // the name of the member whose connections deliver nothing
}

func startZonedCluster(t *testing.T) *zonedCluster {
	c := &zonedCluster{t: t, listeners: map[string]*apitest.PipeListener{}}
	c.Cluster = clustertest.Start(t, clustertest.Options{Nodes: 3, Profile: cluster.ProfileAuto, Logger: slog.New(slog.DiscardHandler)})
	for _, from := range c.Names() {
		for _, to := range c.Names() {
			c.Network.Set(from, to, clustertest.Fault{Delay: linkDelay})
		}
	}
	c.WaitLeader()
	c.WaitQuiet()
	for _, m := range c.Members() {
		node, store := m.Running()
		api, err := transport.NewCore(transport.Config{Store: store, Node: node, NoAuth: true})
		require.NoError(t, err)
		c.listeners[m.Name] = apitest.NewPipeListener()
		go api.Serve(c.listeners[m.Name])
		t.Cleanup(func() { require.NoError(t, api.Close()) })
	}
	t.Cleanup(c.Network.Heal)
	flag, err := evaluator.DecodeFlag([]byte(apitest.BoolFlagServing("payments", "on")))
	require.NoError(t, err)
	_, err = c.servicesOf(c.Leader()).Flags.Put(t.Context(), &hoistv1.PutFlagRequest{Flag: wire.EncodeFlag(flag)})
	require.NoError(t, err)
	time.Sleep(2 * time.Second)
	return c
}

// zonedConn delays each request by a round trip, and delivers nothing while its server is frozen.
type zonedConn struct {
	net.Conn
	isFrozen func() bool
}

func (c zonedConn) Write(b []byte) (int, error) {
	time.Sleep(2 * linkDelay)
	if c.isFrozen() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c zonedConn) Read(b []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(b); err != nil || !c.isFrozen() {
			return n, err
		}
	}
}

// httpClient returns a client that asks choose for the member of each connection, given the index of its address.
func (c *zonedCluster) httpClient(choose func(address int) string) *http.Client {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		name := choose(int(address[len(address)-1] - '0'))
		time.Sleep(2 * linkDelay)
		conn, err := c.listeners[name].Dial(ctx, "", "")
		return zonedConn{conn, func() bool { return c.frozen.Load() == name }}, err
	}
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
}

func (c *zonedCluster) servicesOf(m *clustertest.Member) *client.Services {
	services, err := client.OpenServices(client.ServicesConfig{
		Address: "http://localhost:7000", HTTPClient: c.httpClient(func(int) string { return m.Name }),
	})
	require.NoError(c.t, err)
	return services
}

// zonedSubscriber is an SDK, and the members to which it has connected.
type zonedSubscriber struct {
	*client.Client
	mu    sync.Mutex
	dials []string
}

func (s *zonedSubscriber) takeDials() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	dials := s.dials
	s.dials = nil
	return dials
}

// subscribe starts an SDK with a list of addresses, or with one address whose connections reach the members in turn.
func (c *zonedCluster) subscribe(hasList bool, turn int) *zonedSubscriber {
	s, addresses := &zonedSubscriber{}, []string{"http://localhost:7000"}
	if hasList {
		addresses = append(addresses, "http://localhost:7001", "http://localhost:7002")
	}
	web := c.httpClient(func(address int) string {
		s.mu.Lock()
		defer s.mu.Unlock()
		if turn++; !hasList {
			address = turn % 3
		}
		s.dials = append(s.dials, c.Names()[address])
		return c.Names()[address]
	})
	var err error
	s.Client, err = client.Open(c.t.Context(), client.Config{
		Addr: strings.Join(addresses, ","), HTTPClient: web, NoUseReport: true, Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { s.Close() })
	require.True(c.t, s.Bool("payments", false, nil))
	return s
}

// subscribeMany returns SDKs, each with the members of its two streams. The marks of the members are out of phase.
func (c *zonedCluster) subscribeMany() map[*zonedSubscriber][]string {
	members := map[*zonedSubscriber][]string{}
	for i := range 24 {
		members[c.subscribe(i%2 == 0, i/2)] = nil
	}
	time.Sleep(time.Second)
	for s := range members {
		members[s] = s.takeDials()
		require.Len(c.t, slices.Compact(members[s]), 2)
	}
	return members
}

var silentFaults = map[string]func(*zonedCluster, *clustertest.Member){
	"frozen":  func(c *zonedCluster, m *clustertest.Member) { c.frozen.Store(m.Name); c.Network.Pause(m.Name) },
	"cut off": func(c *zonedCluster, m *clustertest.Member) { c.Isolate(m) },
}

// forEachSilentFault runs a test for the leader and for a follower, with faults at several points between two marks.
func forEachSilentFault(t *testing.T, test func(t *testing.T, c *zonedCluster, faulty *clustertest.Member, fail func())) {
	for fault, inject := range silentFaults {
		for _, isLeader := range []bool{true, false} {
			for phase := time.Duration(0); phase < 500*time.Millisecond; phase += 170 * time.Millisecond {
				t.Run(fmt.Sprintf("%s, leader %t, after %s", fault, isLeader, phase), func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) {
						c := startZonedCluster(t)
						at := slices.IndexFunc(c.Members(), func(m *clustertest.Member) bool { return m == c.Leader() == isLeader })
						test(t, c, c.Members()[at], func() { time.Sleep(time.Second + phase); inject(c, c.Members()[at]) })
					})
				})
			}
		}
	}
}

func TestFailover_KillReachesEverySubscriberInTime(t *testing.T) {
	t.Parallel()
	forEachSilentFault(t, func(t *testing.T, c *zonedCluster, faulty *clustertest.Member, fail func()) {
		subscribers := c.subscribeMany()
		healthy := c.Members()[(slices.Index(c.Members(), faulty)+1)%3]
		fail()
		began := time.Now()
		time.Sleep(200 * time.Millisecond) // the CLI has tried the faulty server first
		_, err := c.servicesOf(healthy).Flags.Kill(t.Context(), &hoistv1.KillRequest{Key: "payments"})
		require.NoError(t, err)
		committed := time.Now()
		for s, members := range subscribers {
			for s.Bool("payments", false, nil) && time.Since(began) < time.Minute {
				time.Sleep(10 * time.Millisecond)
			}
			require.LessOrEqual(t, time.Since(committed), 200*time.Millisecond, "with streams to %v", members)
		}
		require.LessOrEqual(t, time.Since(began), 1500*time.Millisecond)
	})
}

// Without a kill, the election takes longer than a stream may be silent.
func TestFailover_OnlyStreamsOfFaultyServerAreReplaced(t *testing.T) {
	t.Parallel()
	forEachSilentFault(t, func(t *testing.T, c *zonedCluster, faulty *clustertest.Member, fail func()) {
		subscribers := c.subscribeMany()
		fail()
		time.Sleep(15 * time.Second)
		for s, members := range subscribers {
			if dials := s.takeDials(); slices.Contains(members, faulty.Name) {
				require.NotEmpty(t, dials)
				require.NotContains(t, members, dials[len(dials)-1], "the last attempt has reached the third server")
			} else {
				require.Empty(t, dials)
			}
		}
	})
}

func TestFailover_SubscribersReturnSoonAfterLongOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		upstream, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		var isDown atomic.Bool
		var connections sync.Map
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			if isDown.Load() || address != "localhost:7000" {
				return nil, syscall.ECONNREFUSED
			}
			conn, err := upstream.Transport.(*http.Transport).DialContext(ctx, network, address)
			connections.Store(conn, nil)
			return conn, err
		}
		var replicas []*client.Replica
		for range 30 {
			replica, err := client.OpenReplica(client.ReplicaConfig{
				Addresses:  []string{"http://localhost:7000", "http://localhost:7001", "http://localhost:7002"},
				HTTPClient: &http.Client{Transport: &http.Transport{DialContext: dial}},
			})
			require.NoError(t, err)
			defer replica.Close()
			require.NoError(t, replica.Ready(t.Context()))
			replicas = append(replicas, replica)
		}
		countConnected := func() int {
			return len(slices.DeleteFunc(slices.Clone(replicas), func(r *client.Replica) bool { return !r.Status().Connected }))
		}
		isDown.Store(true)
		for conn := range connections.Range {
			conn.(net.Conn).Close()
		}
		time.Sleep(5 * time.Minute)
		require.Zero(t, countConnected())
		isDown.Store(false)
		time.Sleep(6 * time.Second)
		require.Equal(t, len(replicas), countConnected())
	})
}
