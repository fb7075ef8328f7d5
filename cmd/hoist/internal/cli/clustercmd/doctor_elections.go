package clustercmd

import (
	"github.com/hoistflags/hoist/cluster"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxRecentElections is how many elections in ten minutes are normal: a rolling restart of five servers can cause five. The alert
// HoistFrequentElections has the same limit.
const maxRecentElections = 5

// checkElections warns about frequent elections, as seen by the addressed server.
func (d *diagnosis) checkElections(s *hoistv1.ClusterStatusResponse) {
	if count := s.GetRecentElections(); count > maxRecentElections {
		d.add(
			cluster.SeverityWarning,
			"check the servers for restarts, CPU load and packet loss; replace profile: lan with auto, or with profile: wan for distant servers",
			"the cluster elected a leader %d times in the last 10 minutes: writes and kills wait for each election",
			count,
		)
	}
}
