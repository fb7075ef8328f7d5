package xds

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	loadv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/hoistflags/hoist/rollout/proxy"
)

// load adds up what clients say over the load reporting service. Unlike Envoy's admin port, that reaches all clients, of gRPC too.
type load struct {
	loadv3.UnimplementedLoadReportingServiceServer
	targets []string

	mu        sync.Mutex
	totals    map[string]proxy.Count // by target
	reporting int                    // clients
}

func newLoad(t *topology) *load {
	return &load{targets: slices.Sorted(maps.Keys(t.targets)), totals: map[string]proxy.Count{}}
}

// StreamLoadStats asks a client for a report every second, and takes them until it leaves.
func (l *load) StreamLoadStats(stream loadv3.LoadReportingService_StreamLoadStatsServer) error {
	if _, err := stream.Recv(); err != nil { // the first only names the client
		return err
	}
	// All clusters, because Envoy passes over a named one that it does not have yet.
	if err := stream.Send(&loadv3.LoadStatsResponse{SendAllClusters: true, LoadReportingInterval: durationpb.New(time.Second)}); err != nil {
		return err
	}
	l.join(1)
	defer l.join(-1)
	for {
		report, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		l.add(report)
	}
}

func (l *load) join(clients int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reporting += clients
}

// add accumulates a report, which holds only the requests since the previous one. Dropped requests count as errors.
func (l *load) add(report *loadv3.LoadStatsRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, cluster := range report.GetClusterStats() {
		if !slices.Contains(l.targets, cluster.GetClusterName()) {
			continue
		}
		good, bad := uint64(0), cluster.GetTotalDroppedRequests()
		for _, locality := range cluster.GetUpstreamLocalityStats() {
			good, bad = good+locality.GetTotalSuccessfulRequests(), bad+locality.GetTotalErrorRequests()
		}
		total := l.totals[cluster.GetClusterName()]
		l.totals[cluster.GetClusterName()] = proxy.Count{Requests: total.Requests + good + bad, Errors: total.Errors + bad}
	}
}

// Count returns the totals of all clients since the start.
func (l *load) Count(context.Context) (map[string]proxy.Count, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reporting == 0 {
		return nil, errors.New("no xDS client reports its load; give Envoy cluster_manager.load_stats_config")
	}
	return maps.Clone(l.totals), nil
}
