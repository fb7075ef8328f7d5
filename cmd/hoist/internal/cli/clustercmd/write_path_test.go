package clustercmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestDoctor_ReportsFailingWritePath(t *testing.T) {
	for want, m := range map[string]*hoistv1.Member{
		"node-2 cannot connect to the leader": {CannotForward: true},
		"node-2 cannot append to its log":     {AppendsFail: true},
	} {
		m.Name, m.Role, m.Health = "node-2", "voter", "alive"
		d := &diagnosis{}
		d.checkMember(m, true)
		require.Len(t, d.findings, 1)
		require.Equal(t, cluster.SeverityProblem, d.findings[0].Severity)
		require.Contains(t, d.findings[0].What, want)
	}
}

func TestDescribeUpgrade_IsNotCompleteWhileReleasesDiffer(t *testing.T) {
	const complete = "complete: servers need a release that supports cluster version 6"
	s := &hoistv1.ClusterStatusResponse{Upgrade: complete, ClusterVersion: 6,
		Members: []*hoistv1.Member{{Version: "v1.0.0"}, {Version: "v1.0.0"}, {}}}
	require.Equal(t, complete, describeUpgrade(s))
	s.Members[2].Version = "v1.1.0"
	require.Equal(t, "in progress: the servers run v1.0.0 and v1.1.0; cluster version 6 is active", describeUpgrade(s))
	s.Upgrade = "you can downgrade"
	require.Equal(t, s.GetUpgrade(), describeUpgrade(s))
}
