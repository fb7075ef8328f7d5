package xds

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/rollout/proxy"
)

func TestCheckTargets_CannotTellForClusterOfEnvoy(t *testing.T) {
	s := &server{topology: &topology{targets: map[string][]address{"listed": {{"127.0.0.1", 80}}, "own": nil}}}
	has, err := s.CheckTargets(t.Context(), &proxy.Split{Targets: []string{"listed", "own", "retired"}})
	require.NoError(t, err)
	require.Equal(t, map[string]bool{"listed": true, "retired": false}, has)
}
