package upstream

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

func TestFollowTokensProcedure_MatchesGeneratedCode(t *testing.T) {
	require.Equal(t, hoistv1connect.TokenServiceFollowProcedure, followTokensProcedure)
}
