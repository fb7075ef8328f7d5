// Package clustertime reports a difference between the cluster's time and the wall clocks of its servers.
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

// DescribeOffset describes the cluster's time minus the wall clocks. It returns "" for an offset within the tolerance.
func DescribeOffset(offset time.Duration) string {
	if offset.Abs() <= tolerance {
		return ""
	}
	direction, effect := "ahead of", "early"
	if offset < 0 {
		direction, effect = "behind", "late"
	}
	return fmt.Sprintf("the cluster's time is %s %s the servers' clocks, so scheduled work runs %s",
		duration.Format(offset.Abs().Round(time.Second)), direction, effect)
}
