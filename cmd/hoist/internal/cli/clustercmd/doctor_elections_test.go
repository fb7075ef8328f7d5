package clustercmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestCheckElections_WarnsOnlyBeyondRollingRestart(t *testing.T) {
	d := &diagnosis{}
	d.checkElections(&hoistv1.ClusterStatusResponse{RecentElections: 5})
	require.Empty(t, d.findings)

	d.checkElections(&hoistv1.ClusterStatusResponse{RecentElections: 6})
	require.Len(t, d.findings, 1)
	require.Equal(t, cluster.SeverityWarning, d.findings[0].Severity, "the exit code stays 0")
	require.Contains(t, d.findings[0].What, "6 times in the last 10 minutes")
	require.Contains(t, d.findings[0].Fix, "profile: wan")
}
