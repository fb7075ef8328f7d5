package freeport_test

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/freeport"
)

func TestAddresses_AreUnique(t *testing.T) {
	seen := map[string]bool{}
	for range 40 { // several blocks, which no other process can use until this one exits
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

// Go prepares the first child of a process differently from later ones, so each attempt needs a new process.
func TestAddresses_CanBeBoundWhileFirstChildStarts(t *testing.T) {
	const inNewProcess = "HOIST_FREEPORT_NEW_PROCESS"
	if os.Getenv(inNewProcess) == "" {
		for range 40 {
			attempt := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
			attempt.Env = append(os.Environ(), inNewProcess+"=1", "GORACE=atexit_sleep_ms=0")
			out, err := attempt.CombinedOutput()
			require.NoError(t, err, "%s", out)
		}
		return
	}
	child := make(chan error, 1)
	for i := range 100 {
		addresses, err := freeport.Addresses(1)
		require.NoError(t, err)
		l, err := net.Listen("tcp", addresses[0])
		require.NoError(t, err)
		require.NoError(t, l.Close())
		if i == 0 {
			go func() { child <- exec.Command(os.Args[0], "-test.list=^$").Run() }()
		}
	}
	require.NoError(t, <-child)
}

func TestAddresses_ReserveTheirBlock(t *testing.T) {
	addresses, err := freeport.Addresses(1)
	require.NoError(t, err)
	port := netip.MustParseAddrPort(addresses[0]).Port()
	_, err = net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port-port%50))
	require.ErrorContains(t, err, "bind", "another process must not be able to reserve the block")
}
