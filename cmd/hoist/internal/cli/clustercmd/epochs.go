package clustercmd

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
)

// reportedEpoch finds the epoch in the readiness report of a server or an edge. That report needs no token, which another cluster may
// reject.
var reportedEpoch = regexp.MustCompile(`epoch ([^\s,]+), revision`)

// checkSameEpoch returns an error if the readiness reports of the addresses name more than one epoch. No two clusters have the same epoch.
// Addresses without data or without a report are skipped.
func checkSameEpoch(addresses, reports []string) *failure.Error {
	var epochs []string
	byEpoch := map[string][]string{}
	for i, report := range reports {
		match := reportedEpoch.FindStringSubmatch(report)
		if match == nil {
			continue
		}
		epoch := match[1]
		if byEpoch[epoch] == nil {
			epochs = append(epochs, epoch)
		}
		byEpoch[epoch] = append(byEpoch[epoch], addresses[i])
	}
	if len(epochs) < 2 {
		return nil
	}
	groups := make([]string, len(epochs))
	for i, epoch := range epochs {
		groups[i] = fmt.Sprintf("%s (epoch %s)", strings.Join(byEpoch[epoch], ", "), epoch)
	}
	return &failure.Error{
		Code:    failure.ExitFailed,
		Message: "the addresses serve different clusters or epochs, so a kill may not reach all of them: " + strings.Join(groups, "; "),
		Try: "after a recovery, stop the old members and empty their data directories; " +
			"after a restore, wait until all servers have the backup; otherwise correct --addr",
	}
}

// checkAddresses reports an address list that spans clusters or epochs. The other checks see only the members of one cluster.
func (d *diagnosis) checkAddresses(ctx context.Context, n *remote.Node) {
	if n.Servers() < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	reports, _ := fetchReadiness(ctx, n, "/readyz?verbose", false) // checkMember reports the servers that are down
	if mismatch := checkSameEpoch(remote.Addresses(n.Addr), reports); mismatch != nil {
		d.add(cluster.SeverityProblem, mismatch.Try, "%s", mismatch.Message)
	}
}
