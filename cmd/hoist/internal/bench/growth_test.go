package bench

import (
	"encoding/json"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestSimulateTree_SumsLatenciesOfAllLevels_Long(t *testing.T) {
	const ms = time.Millisecond
	server, edge := deliveryLatencies{{1 * ms, 2 * ms, 3 * ms}}, deliveryLatencies{{10 * ms, 20 * ms, 30 * ms}}
	for _, want := range []struct {
		subscribers, edges int
		last               time.Duration
	}{{2, 0, 3 * ms}, {4, 2, 33 * ms}, {9, 3, 35 * ms}, {27, 12, 66 * ms}} {
		last, edges := simulateTree(server, edge, want.subscribers, rand.New(rand.NewPCG(1, 1)))
		require.Equal(t, want.last, last)
		require.Equal(t, want.edges, edges)
	}
}

func TestBenchGrowth_MeasuresEveryRow_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("starts server processes, and waits until they are at rest")
	}
	isolateConfig(t)
	var answer struct{ Results []figure }
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "bench", "growth", "--flags", "100", "--members", "2000", "--environments", "10",
		"--subscribers", "20", "-o", "json")), &answer))
	measured := map[string]bool{}
	for _, f := range answer.Results {
		measured[f.Row] = true
		require.True(t, f.Value > 0 || f.Unit == "kB", f.Description)
		require.True(t, f.Value < 200 || f.Unit != "bytes", f.Description)
	}
	require.Len(t, measured, len(growthScenarios)-1, "all but the row that needs root")
	mustFail(t, failure.ExitUsage, "one or more of apply,", "bench", "growth", "--rows", "aply")
	mustFail(t, failure.ExitUsage, "at least 10", "bench", "growth", "--flags", "0")
}
