package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

// The first server reports the status.
func TestCompareReleases(t *testing.T) {
	older, newer := versionRange{1, 16}, versionRange{1, 17}
	for want, supported := range map[string][]versionRange{
		"complete: servers need a release that supports cluster version 16":                    {older, older, older},
		"you can downgrade to a release of cluster version 16; a newer version waits for a":    {older, newer, newer},
		"you can downgrade to a release of cluster version 16; a newer version waits for a, c": {older, newer, older},
		"you can downgrade to a release of cluster version 16; a newer version waits for b, c": {newer, older, {}},
		"all servers support cluster version 17; the leader will activate it":                  {newer, newer, newer},
	} {
		require.Equal(t, want, compareReleases(16, []string{"a", "b", "c"}, supported).Description())
	}
}

func TestOutdatedServers_NamesOnlyThoseThatResponded(t *testing.T) {
	supported := []versionRange{{1, fsm.StateVersion}, {1, fsm.OldestLiveVersion}, {1, fsm.OldestLiveVersion - 1}, {}}
	require.Equal(t, []string{"old"}, outdatedServers([]string{"new", "previous", "old", "silent"}, supported))
}

func TestUpgrade_DescriptionOffersNoRollingUpgradeOfOldData(t *testing.T) {
	old := Upgrade{Version: fsm.OldestLiveVersion - 1, Next: fsm.OldestLiveVersion - 1, Lacking: []string{"b", "c"}}
	require.Contains(t, old.Description(), "stop all servers, upgrade b, c, and start them")
	old.Version, old.Next = fsm.OldestLiveVersion, fsm.OldestLiveVersion
	require.Contains(t, old.Description(), "you can downgrade")
}
