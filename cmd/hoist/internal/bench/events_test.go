package bench

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestBenchEvents_UsesAtMost64BytesPerUser_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a server process")
	}
	isolateConfig(t)
	var got eventsResult
	require.NoError(t, json.Unmarshal(
		[]byte(mustRun(t, "bench", "events", "--people", "200000", "--rounds", "1", "--round", "100ms", "-o", "json")), &got))
	require.Greater(t, got.BytesPerUser, 16.0, "a hash, a time and an arm")
	require.LessOrEqual(t, got.BytesPerUser, 64.0)
	require.Positive(t, min(got.MaxPerSecond, got.PerSecond, got.IdleP99, got.P99WithEvents, got.P99WithCPULoad))
	mustFail(t, failure.ExitUsage, "at most 4000000 events", "bench", "events", "--round", "1h")
}
