package clustercmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestCheckBackupSupported_RejectsBackupOfNewerCluster(t *testing.T) {
	status := &hoistv1.ClusterStatusResponse{ClusterVersion: 9}
	require.NoError(t, checkBackupSupported(cluster.Manifest{ClusterVersion: 9}, status))
	require.ErrorContains(t, checkBackupSupported(cluster.Manifest{ClusterVersion: 10}, status), "the servers are too old")
}
