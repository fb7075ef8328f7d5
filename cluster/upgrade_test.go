package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

// The first server reports the status.
func TestCompareReleases(t *testing.T) {
	older, newer := versionRange{1, 6}, versionRange{1, 7}
	for want, supported := range map[string][]versionRange{
		"complete: servers need a release that supports cluster version 6":                    {older, older, older},
		"you can downgrade to a release of cluster version 6; a newer version waits for a":    {older, newer, newer},
		"you can downgrade to a release of cluster version 6; a newer version waits for a, c": {older, newer, older},
		"you can downgrade to a release of cluster version 6; a newer version waits for b, c": {newer, older, {}},
		"all servers support cluster version 7; the leader will activate it":                  {newer, newer, newer},
	} {
		require.Equal(t, want, compareReleases(6, []string{"a", "b", "c"}, supported).Description())
	}
}

func TestOutdatedServers_NamesOnlyThoseThatResponded(t *testing.T) {
	supported := []versionRange{{1, fsm.StateVersion}, {1, fsm.OldestLiveVersion}, {1, fsm.OldestLiveVersion - 1}, {}}
	require.Equal(t, []string{"old"}, outdatedServers([]string{"new", "previous", "old", "silent"}, supported))
}
