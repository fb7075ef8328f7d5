package cluster_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/fsm"
)

// installLoopbackResolver installs a DNS resolver for the test process that resolves every IPv4 query to 127.0.0.1 and has no other
// records.
func installLoopbackResolver(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() {
		b := make([]byte, 512)
		for n, from, err := server.ReadFrom(b); err == nil; n, from, err = server.ReadFrom(b) {
			end := 12
			for b[end] != 0 {
				end += int(b[end]) + 1
			}
			end += 5 // skip the terminating zero, type and class
			response := append([]byte{b[0], b[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, b[12:end]...)
			if b[end-3] == 1 && n >= end {
				response[7] = 1
				response = append(response, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1)
			}
			_, _ = server.WriteTo(response, from)
		}
	}()
	before := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", server.LocalAddr().String())
	}}
	t.Cleanup(func() {
		net.DefaultResolver = before
		require.NoError(t, server.Close())
	})
}

func TestGossip_ResolvesHostNames(t *testing.T) {
	installLoopbackResolver(t)
	for _, c := range []cluster.Config{
		{GossipAddr: "node-1.example.:0"},
		{GossipAddr: "localhost:0"},
		{GossipAddr: "127.0.0.1:0", GossipAdvertise: "node-1.example.:7702"},
		{GossipAddr: "0.0.0.0:0", GossipAdvertise: "node-1.example.:7702"},
	} {
		c.Store, c.PeerAddr, c.Insecure, c.Logger = fsm.NewStore(), "127.0.0.1:0", true, testLogger()
		node, err := cluster.Open(t.Context(), c)
		require.NoError(t, err)
		host, _, err := net.SplitHostPort(node.Status().GossipAddr)
		require.NoError(t, err)
		require.Equal(t, "127.0.0.1", host, "%s, %s", c.GossipAddr, c.GossipAdvertise)
		require.NoError(t, node.Close())
	}
}

// An address that peers cannot use is rejected instead of being advertised as a local one.
func TestGossip_RejectsUnusableAddress(t *testing.T) {
	for words, c := range map[string]cluster.Config{
		"gossip address":                        {GossipAddr: "127.0.0.1"},
		"use IP:PORT":                           {GossipAddr: "127.0.0.1:gossip"},
		"has no meaning on other machines":      {GossipAddr: "[fe80::1%lo]:0"},
		`gossip advertise address "[::]:7702"`:  {GossipAddr: "127.0.0.1:0", GossipAdvertise: "[::]:7702"},
		`gossip advertise address "10.0.0.1"`:   {GossipAddr: "127.0.0.1:0", GossipAdvertise: "10.0.0.1"},
		`peer advertise address "0.0.0.0:7701"`: {GossipAddr: "127.0.0.1:0", PeerAdvertise: "0.0.0.0:7701"},
	} {
		c.Store, c.PeerAddr, c.Insecure, c.Logger = fsm.NewStore(), "127.0.0.1:0", true, testLogger()
		_, err := cluster.Open(t.Context(), c)
		require.ErrorIs(t, err, cluster.ErrConfig)
		require.ErrorContains(t, err, words)
	}
}

// The gossip metadata must still fit after the cluster ID is added.
func TestGossip_AcceptsLongestName(t *testing.T) {
	for _, letter := range []string{"n", "ü", `"`} {
		config := func(length int) cluster.Config {
			return cluster.Config{
				Store: fsm.NewStore(), PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", BootstrapExpect: 1, Logger: testLogger(),
				PeerAdvertise: "127.0.0.1:7701", NodeName: strings.Repeat(letter, length),
			}
		}
		_, err := cluster.Open(t.Context(), config(1000))
		require.ErrorIs(t, err, cluster.ErrConfig)
		var most int
		_, scanned := fmt.Sscanf(err.Error(), cluster.ErrConfig.Error()+": node_name has 1000 characters; at most %d fit", &most)
		require.NoError(t, scanned, err)
		_, err = cluster.Open(t.Context(), config(most+1))
		require.ErrorIs(t, err, cluster.ErrConfig)

		node, err := cluster.Open(t.Context(), config(most))
		require.NoError(t, err)
		require.Eventually(t, func() bool { return node.Status().ClusterID != "" }, time.Minute, time.Millisecond)
		require.NoError(t, node.Close()) // also waits for the goroutine that publishes the cluster ID
	}
	for words, c := range map[string]cluster.Config{
		"cluster_name has 256 bytes; use at most 255": {ClusterName: strings.Repeat("c", 256)},
		"addresses are too long":                      {PeerAdvertise: strings.Repeat("a", 500) + ":7701"},
	} {
		c.Store, c.PeerAddr, c.GossipAddr = fsm.NewStore(), "127.0.0.1:0", "127.0.0.1:0"
		_, err := cluster.Open(t.Context(), c)
		require.ErrorIs(t, err, cluster.ErrConfig)
		require.ErrorContains(t, err, words)
	}
}

// An operator who set the key on only one server must not be led to suspect the network.
func TestGossip_ReportsKeyMismatch(t *testing.T) {
	open := func(c cluster.Config) *cluster.Node {
		c.Store, c.PeerAddr, c.GossipAddr, c.Logger = fsm.NewStore(), "127.0.0.1:0", "127.0.0.1:0", testLogger()
		node, err := cluster.Open(t.Context(), c)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, node.Close()) })
		return node
	}
	keyed := open(cluster.Config{GossipKey: []byte(strings.Repeat("k", 32))})
	plain := open(cluster.Config{Insecure: true, Join: []string{keyed.Status().GossipAddr}})
	require.Eventually(t, func() bool { return strings.Contains(plain.Waiting(), "set gossip_key_file on both") },
		time.Minute, 10*time.Millisecond)
}
