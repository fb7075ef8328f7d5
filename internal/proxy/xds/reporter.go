package xds

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
)

// reporter tracks the open requests of one load reporting stream. Envoy reports a request whose client gives up, or whose stream is
// cancelled, as neither a success nor an error. It only shows as issued and, later, no longer in progress.
type reporter struct {
	dialect dialect
	lossy   bool                    // it omits a locality with no new request, and with it the results of earlier requests
	open    map[string]openRequests // by target
}

// openRequests are the issued requests of one target that have no result.
type openRequests struct {
	pending uint64
	suspect uint64 // of those: how many were not in progress in the last report
}

func newReporter(node *corev3.Node) *reporter {
	v := node.GetUserAgentBuildVersion().GetVersion()
	lossy := v.GetMajorNumber() == 1 && v.GetMinorNumber() >= 34 && v.GetMinorNumber() < 40
	return &reporter{dialect: dialectOf(node), lossy: lossy, open: map[string]openRequests{}}
}

// settle updates the open requests of a target from its report, and returns how many of them were abandoned.
func (r *reporter) settle(cluster *endpointv3.ClusterStats) (abandoned uint64) {
	var issued, ended, inProgress uint64
	for _, locality := range cluster.GetUpstreamLocalityStats() {
		issued += locality.GetTotalIssuedRequests()
		ended += locality.GetTotalSuccessfulRequests() + locality.GetTotalErrorRequests()
		inProgress += locality.GetTotalRequestsInProgress()
	}
	target := cluster.GetClusterName()
	if r.dialect == proxyless || r.lossy && len(cluster.GetUpstreamLocalityStats()) == 0 { // gRPC reports a cancelled call as an error
		r.open[target] = openRequests{pending: inProgress}
		return 0
	}
	// More can end than were issued: a failed connection is an error without an issued request.
	before := r.open[target]
	pending := before.pending + issued - min(ended, before.pending+issued)
	// Envoy does not read its counters atomically, so a request is only abandoned if it is missing from two reports in a row.
	missing := pending - min(inProgress, pending)
	abandoned = min(missing, before.suspect)
	r.open[target] = openRequests{pending: pending - abandoned, suspect: missing - abandoned}
	return abandoned
}
