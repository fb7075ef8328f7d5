package bench

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestBenchFanout_ReachesEverySubscriber_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a server process")
	}
	isolateConfig(t)
	var answer struct{ Results []fanoutResult }
	require.NoError(t, json.Unmarshal(
		[]byte(mustRun(t, "bench", "fanout", "--subscribers", "1,50", "--rounds", "3", "--flags", "5", "-o", "json")), &answer))
	require.Len(t, answer.Results, 2)
	require.Equal(t, 50, answer.Results[1].Subscribers)
	require.Positive(t, answer.Results[1].LastP99)
	var confirmed struct{ Results []confirmResult }
	out := mustRun(t, "bench", "fanout", "--confirm", "--subscribers", "10", "--edges", "2", "--rounds", "1", "--flags", "5", "-o", "json")
	require.NoError(t, json.Unmarshal([]byte(out), &confirmed))
	require.Positive(t, confirmed.Results[0].P50)
	var compared struct{ Results []scopesResult }
	out = mustRun(t, "bench", "fanout", "--scopes", "3", "--subscribers", "7", "--rounds", "2", "--flags", "9", "-o", "json")
	require.NoError(t, json.Unmarshal([]byte(out), &compared))
	require.Len(t, compared.Results, 2)
	require.Positive(t, compared.Results[0].ScopedLast)
	for _, options := range [][]string{nil, {"--tls"}, {"--tls", "--sdk", "--reports"}} {
		var baseline struct{ Results []comparisonResult }
		out = mustRun(t, append([]string{
			"bench", "fanout", "--compare-baseline", "--subscribers", "2,9", "--rounds", "2", "--flags", "5", "-o", "json",
		}, options...)...)
		require.NoError(t, json.Unmarshal([]byte(out), &baseline))
		require.Len(t, baseline.Results, 2)
		require.Positive(t, baseline.Results[1].BaselineLast)
		require.Positive(t, baseline.Results[1].Ratio)
	}
	mustFail(t, failure.ExitUsage, "require --compare-baseline", "bench", "fanout", "--tls")
	mustFail(t, failure.ExitUsage, "--scopes must be", "bench", "fanout", "--scopes", "5", "--flags", "5")
	mustFail(t, failure.ExitUsage, "ascending order", "bench", "fanout", "--subscribers", "5,1")
}

func TestBenchReconnect_ReconnectsEverySubscriber_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a server process twice")
	}
	isolateConfig(t)
	for _, how := range []string{"--kill=false", "--kill"} {
		var answer struct{ Results []reconnectResult }
		require.NoError(t, json.Unmarshal(
			[]byte(mustRun(t, "bench", "reconnect", "--subscribers", "50", "--flags", "5", "--rounds", "1", "-o", "json", how)), &answer))
		require.Len(t, answer.Results, 1)
		require.Equal(t, 50, answer.Results[0].Subscribers)
		require.Positive(t, answer.Results[0].Down)
		require.Zero(t, answer.Results[0].Snapshots, "all of them had a position")
	}
	mustFail(t, failure.ExitUsage, "at least 1", "bench", "reconnect", "--subscribers", "0")
}
