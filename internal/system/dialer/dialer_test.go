package dialer

import (
	"context"
	"net"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Virtual time stands still during a connection attempt, so a busy machine cannot let the next address overtake it.
func TestDialer_BeginsEachConnectionAtTheNextAddress(t *testing.T) {
	synctest.Test(t, requireTurnsAndFallback)
}

func requireTurnsAndFallback(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	second, err := net.Listen("tcp", "127.0.0.2:"+port)
	if err != nil {
		t.Skipf("this machine has no second loopback address: %v", err)
	}
	defer second.Close()
	d, addresses := New(time.Minute), []string{"127.0.0.1", "127.0.0.2"}
	d.lookup = func(context.Context, string) ([]string, error) {
		slices.Reverse(addresses) // as a resolver that rotates them does
		return slices.Clone(addresses), nil
	}
	dial := func() string {
		conn, err := d.DialContext(t.Context(), "tcp", "flags.test:"+port)
		require.NoError(t, err)
		defer conn.Close()
		return conn.RemoteAddr().String()
	}
	require.ElementsMatch(t, []string{listener.Addr().String(), second.Addr().String()}, []string{dial(), dial()})

	require.NoError(t, listener.Close())
	require.Equal(t, []string{second.Addr().String(), second.Addr().String()}, []string{dial(), dial()})

	require.NoError(t, second.Close())
	_, err = d.DialContext(t.Context(), "tcp", "flags.test:"+port)
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
}
