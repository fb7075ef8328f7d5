// Package clustertime reports a cluster time that is ahead of the wall clocks of its servers.
package clustertime

import (
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm/replay/duration"
)

// tolerance is the largest offset that is not reported. The alert HoistClusterTimeWrong has the same limit.
const tolerance = 5 * time.Second

// Remedy is the advice for a wrong cluster time.
const Remedy = "synchronize the servers' clocks, then follow docs/operations/operations.md#wrong-cluster-time"

// DescribeOffset describes the cluster's time minus the wall clocks. It returns "" for an offset within the tolerance, and for a time that
// is behind, which the leader corrects within seconds.
func DescribeOffset(offset time.Duration) string {
	if offset <= tolerance {
		return ""
	}
	return fmt.Sprintf("the cluster's time is %s ahead of the servers' clocks, so scheduled work runs early",
		duration.Format(offset.Round(time.Second)))
}
