package proxy

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// fakeUpstream is a fake server with the route shop, which stores one output.
type fakeUpstream struct {
	mu          sync.Mutex
	route       model.Route
	stored      []model.RouteOutput // every reported output that differed from the previous one
	reportError error               // returned for reports
}

func (u *fakeUpstream) exchange(_ context.Context, reports []fsm.RouteReport) ([]Route, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, r := range reports {
		if u.reportError != nil {
			return nil, u.reportError
		}
		if len(u.stored) == 0 || !u.route.Outputs[0].Same(r.RouteOutput) {
			r.At = int64(len(u.stored) + 1)
			u.stored, u.route.Outputs = append(u.stored, r.RouteOutput), []model.RouteOutput{r.RouteOutput}
		}
	}
	return []Route{{Route: new(u.route)}}, nil
}

// setRouteRevisionAndCanary sets the canary's target.
func (u *fakeUpstream) setRouteRevisionAndCanary(revision uint64, canary string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.route.Revision, u.route.RoutePlan = revision, model.RoutePlan{Key: "shop", Flag: "checkout", User: "cookie:uid",
		Targets: []model.RouteTarget{{Variant: "stable", Target: "v1"}, {Variant: "canary", Target: canary}}}
}

// storedOutputsAfter lets time pass, and returns what was stored until then.
func (u *fakeUpstream) storedOutputsAfter(d time.Duration) []model.RouteOutput {
	time.Sleep(d) // virtual time
	synctest.Wait()
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Clone(u.stored)
}

// runReconciler runs a Reconciler for a proxy named web-1 until ctx is done.
func (u *fakeUpstream) runReconciler(ctx context.Context, live *evaluator.Live, at Output) {
	k := &Reconciler{Proxies: []Proxy{{Name: "web-1", output: at}}, Live: live, Current: func() bool { return true },
		Logger: slog.New(slog.DiscardHandler), Exchange: u.exchange}
	go k.Run(ctx)
}

// An edge receives flags immediately but polls for routes, so a split can combine a new flag with an old route.
func TestExchange_SkipsSplitOfOutdatedRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u, live := &fakeUpstream{}, evaluator.NewLive(snapshotWithCheckoutServing(t, "one", 3, "stable"))
		u.setRouteRevisionAndCanary(2, "v2")
		u.runReconciler(t.Context(), live, &memoryOutput{lines: map[string]string{}})
		require.Len(t, u.storedOutputsAfter(exchangeInterval/4), 1)
		u.setRouteRevisionAndCanary(4, "v3")
		live.Publish(snapshotWithCheckoutServing(t, "one", 5, "canary"))
		stored := u.storedOutputsAfter(time.Minute)
		require.Equal(t, "v3 100%", sharesText(stored[1].Shares))
		require.Empty(t, stored[1].Note, "the proxy was not edited")
		require.Len(t, stored, 2)
	})
}

func TestExchange_FetchesRoutesWhileReportsAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u, at := &fakeUpstream{reportError: errors.New("no leader")}, &memoryOutput{lines: map[string]string{}}
		u.setRouteRevisionAndCanary(2, "v2")
		u.runReconciler(t.Context(), evaluator.NewLive(snapshotWithCheckoutServing(t, "one", 3, "canary")), at)
		u.storedOutputsAfter(time.Minute)
		u.setRouteRevisionAndCanary(4, "v3")
		u.storedOutputsAfter(time.Minute)
		states, err := at.Read(t.Context())
		require.NoError(t, err)
		require.Equal(t, "v3 100%", sharesText(states["shop"].Shares))
	})
}

// One proxies file was copied to two machines. The healthy proxy must not mask the failing one.
func TestExchange_ReportsNameConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u, live := &fakeUpstream{}, evaluator.NewLive(snapshotWithCheckoutServing(t, "one", 3, "canary"))
		u.setRouteRevisionAndCanary(2, "v2")
		u.runReconciler(t.Context(), live, &memoryOutput{lines: map[string]string{}})
		u.storedOutputsAfter(exchangeInterval / 4)
		second, stop := context.WithCancel(t.Context())
		u.runReconciler(second, live, &memoryOutput{failure: errors.New("no backend v2")})
		noticed := len(u.storedOutputsAfter(2 * exchangeInterval))
		later := u.storedOutputsAfter(10 * time.Minute)[noticed-1:]
		for _, o := range later {
			require.Contains(t, o.Problem, "another edge reports as web-1")
		}
		stop()
		stored := u.storedOutputsAfter(10 * time.Minute)
		require.Empty(t, stored[len(stored)-1].Problem)
	})
}
