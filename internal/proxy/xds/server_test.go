package xds

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/proxy"
)

func TestCheckTargets_CannotTellForClusterOfEnvoy(t *testing.T) {
	s := &server{topology: &topology{targets: map[string][]address{"listed": {{"127.0.0.1", 80}}, "own": nil}}}
	has, err := s.CheckTargets(t.Context(), &proxy.Split{Targets: []string{"listed", "own", "retired"}})
	require.NoError(t, err)
	require.Equal(t, map[string]bool{"listed": true, "retired": false}, has)
}

func TestReadTimeouts_RejectsInvalidEntries(t *testing.T) {
	for route, timeout := range map[string]string{"shop": "15", "cart": "-1s", "search": "1us", "unlisted": "1s"} {
		_, err := readTimeouts(proxy.Settings{Routes: []string{"shop", "cart", "search"}, Timeouts: map[string]string{route: timeout}})
		require.ErrorContains(t, err, route)
	}
}
