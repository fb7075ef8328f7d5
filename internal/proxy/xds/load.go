package xds

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	loadv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/hoistflags/hoist/internal/proxy"
)

// load aggregates the reports of the load reporting service (LRS). Unlike Envoy's admin port, LRS covers all clients, including gRPC.
type load struct {
	loadv3.UnimplementedLoadReportingServiceServer
	targets []string

	mu        sync.Mutex
	totals    map[string]proxy.Count // by target, without Pending
	reporters map[*reporter]bool
}

func newLoad(t *topology) *load {
	return &load{targets: slices.Sorted(maps.Keys(t.targets)), totals: map[string]proxy.Count{}, reporters: map[*reporter]bool{}}
}

// StreamLoadStats requests a report every second, and receives reports until the client disconnects.
func (l *load) StreamLoadStats(stream loadv3.LoadReportingService_StreamLoadStatsServer) error {
	first, err := stream.Recv() // the first message only identifies the client
	if err != nil {
		return err
	}
	// Request all clusters, because Envoy ignores a named cluster that it does not have yet.
	response := &loadv3.LoadStatsResponse{SendAllClusters: true, LoadReportingInterval: durationpb.New(time.Second)}
	if err := stream.Send(response); err != nil {
		return err
	}
	r := l.join(first.GetNode())
	defer l.leave(r)
	for {
		report, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		l.add(r, report)
	}
}

func (l *load) join(node *corev3.Node) *reporter {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := newReporter(node)
	l.reporters[r] = true
	return r
}

func (l *load) leave(r *reporter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.reporters, r)
}

// add accumulates a report, which holds only the requests since the previous one. Dropped and abandoned requests count as errors.
func (l *load) add(r *reporter, report *loadv3.LoadStatsRequest) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, cluster := range report.GetClusterStats() {
		if !slices.Contains(l.targets, cluster.GetClusterName()) {
			continue
		}
		good, bad := uint64(0), cluster.GetTotalDroppedRequests()+r.settle(cluster)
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
	if len(l.reporters) == 0 {
		return nil, errors.New("no xDS client reports its load; give Envoy cluster_manager.load_stats_config")
	}
	totals := maps.Clone(l.totals)
	for r := range l.reporters {
		for target, open := range r.open {
			total := totals[target]
			total.Pending += open.pending
			totals[target] = total
		}
	}
	return totals, nil
}
