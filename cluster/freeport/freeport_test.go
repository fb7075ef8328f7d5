package freeport_test

import (
	"fmt"
	"net"
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/freeport"
)

func TestAddresses_AreUnique(t *testing.T) {
	seen := map[string]bool{}
	for range 1000 {
		addresses, err := freeport.Addresses(3)
		require.NoError(t, err)
		for _, a := range addresses {
			require.False(t, seen[a], a)
			seen[a] = true
		}
	}
}

func TestAddresses_CanBeBound(t *testing.T) {
	addresses, err := freeport.Addresses(2)
	require.NoError(t, err)
	require.Len(t, addresses, 2)
	for _, a := range addresses {
		l, err := net.Listen("tcp", a)
		require.NoError(t, err)
		require.NoError(t, l.Close())
	}
}

func TestAddresses_ReserveTheirBlock(t *testing.T) {
	addresses, err := freeport.Addresses(1)
	require.NoError(t, err)
	port := netip.MustParseAddrPort(addresses[0]).Port()
	_, err = net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port-port%50))
	require.ErrorContains(t, err, "bind", "another process must not be able to reserve the block")
}
