package xds

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/proxy"
	"github.com/hoistflags/hoist/internal/system/freeport"
)

// snapshotWithEvenSplit returns a snapshot in which half of all users get the canary.
func snapshotWithEvenSplit(t *testing.T) *evaluator.Snapshot {
	flag, err := evaluator.DecodeFlag([]byte(`{"key":"checkout","type":"string","enabled":true,
		"variants":[{"key":"stable","value":"s"},{"key":"canary","value":"c"}],
		"default":{"split":{"salt":"s","weights":[{"variant":"stable","weight":50000},{"variant":"canary","weight":50000}]}}}`))
	require.NoError(t, err)
	flag.Default.Split.Ranges = evaluator.Reallocate(nil, flag.Default.Split.Weights)
	compiled, err := evaluator.Compile(flag)
	require.NoError(t, err)
	return evaluator.EmptySnapshot("one").With(evaluator.Changes{Revision: 3, Flags: []*evaluator.Compiled{compiled}})
}

// gRPC does not report calls that find no connection, so the counts of a crashed canary would still look healthy.
func TestLoad_ReportsUnreachableTarget(t *testing.T) {
	free, err := freeport.Addresses(1)
	require.NoError(t, err)
	v1, _ := startBackend(t)
	v2, crash := startBackend(t)
	file, err := proxy.Parse(fmt.Appendf(nil, `web-1: {kind: xds, listen: %q, folder: %q, routes: [shop], targets: {v1: [%q], v2: [%q]}}`,
		free[0], t.TempDir(), v1, v2), map[string]proxy.Kind{"xds": Kind(nil)})
	require.NoError(t, err)
	require.NoError(t, file.Open())
	defer file.Close()

	var traffic atomic.Pointer[model.RouteTraffic]
	route := &model.Route{RoutePlan: model.RoutePlan{Key: "shop", Flag: "checkout", User: "X-User",
		Targets: []model.RouteTarget{{Variant: "stable", Target: "v1"}, {Variant: "canary", Target: "v2"}}}}
	reconciler := &proxy.Reconciler{
		Proxies: *file, Live: evaluator.NewLive(snapshotWithEvenSplit(t)), Logger: slog.New(slog.DiscardHandler),
		Exchange: func(_ context.Context, reports []fsm.RouteReport) ([]proxy.Route, error) {
			for _, r := range reports {
				traffic.Store(r.Traffic)
			}
			return []proxy.Route{{Route: route, CountEvery: time.Millisecond}}, nil
		},
	}
	ctx, cancel := context.WithCancel(t.Context())
	var working sync.WaitGroup
	defer working.Wait()
	defer cancel()
	working.Go(func() { reconciler.Run(ctx) })

	client := dialThroughXDS(t, free[0])
	callUntil := func(holds func(*model.RouteTraffic) bool) {
		t.Helper()
		require.Eventually(t, func() bool {
			_, _ = client.Check(ctx, &healthv1.HealthCheckRequest{}) // the result is checked through the counts
			got := traffic.Load()
			return got != nil && len(got.Counts) == 2 && holds(got)
		}, time.Minute, time.Millisecond)
	}
	callUntil(func(got *model.RouteTraffic) bool { return got.Counts[1].Requests >= 20 && got.Problem == "" })
	crash()
	callUntil(func(got *model.RouteTraffic) bool { return got.Problem != "" })
	require.Contains(t, traffic.Load().Problem, "no requests reach v2")
}
