package proxy

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Route is a route as a server sends it to an edge.
type Route struct {
	*model.Route               // only Name and At of its outputs are used
	CountEvery   time.Duration // interval for reporting request counts; 0: no counts are needed

	ReportsTargets bool // the cluster accepts reports with model.RouteOutput.HasTarget
}

// report is the status of one route on one proxy.
type report struct {
	fsm.RouteReport
	routeRevision uint64 // revision of the route
}

type reportKey struct{ proxy, route string }

// Polling intervals: for reading a proxy, which detects its restart, and for fetching routes from the servers.
const (
	pollInterval     = time.Second
	exchangeInterval = 2 * time.Second
)

// Reconciler keeps the proxies of an environment in sync with its routes.
type Reconciler struct {
	Proxies []Proxy
	Live    *evaluator.Live
	// Current reports whether Live is connected to a server, as opposed to loaded from a cache file.
	Current func() bool
	// Exchange sends the proxies' reports to a server, and returns the current routes.
	Exchange func(ctx context.Context, reports []fsm.RouteReport) ([]Route, error)
	Logger   *slog.Logger

	mu            sync.Mutex
	routes        []Route
	changed       chan struct{}        // closed when routes is replaced
	reports       map[reportKey]report // the latest report per proxy and route
	reportChanged chan struct{}        // capacity 1; signals a changed report
}

// Run reconciles the proxies until ctx is done. They keep their last splits afterwards.
func (rec *Reconciler) Run(ctx context.Context) {
	rec.changed, rec.reportChanged, rec.reports = make(chan struct{}), make(chan struct{}, 1), map[reportKey]report{}
	var working sync.WaitGroup
	for _, p := range rec.Proxies {
		working.Go(func() { rec.runProxy(ctx, p) })
	}
	(&exchanger{Reconciler: rec, conflicts: map[reportKey]time.Time{}}).run(ctx)
	working.Wait()
}

// setRoutes stores the routes and wakes the reconcilers if any route has changed.
func (rec *Reconciler) setRoutes(routes []Route) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	if slices.EqualFunc(routes, rec.routes, func(a, b Route) bool {
		return a.Key == b.Key && a.Revision == b.Revision && a.CountEvery == b.CountEvery &&
			slices.Equal(a.Targets, b.Targets) && slices.Equal(a.Fallbacks, b.Fallbacks) // servers derive both from the flag
	}) {
		return
	}
	rec.routes = routes
	close(rec.changed)
	rec.changed = make(chan struct{})
}

// runProxy reconciles one proxy until ctx is done.
func (rec *Reconciler) runProxy(ctx context.Context, p Proxy) {
	r := newReconciler(rec, p)
	for ctx.Err() == nil {
		rec.mu.Lock()
		routes, changed := rec.routes, rec.changed
		rec.mu.Unlock()
		now := rec.Live.Snapshot()
		if now.Epoch() != "" {
			r.runPass(ctx, routes, now)
		}
		rec.wait(ctx, now, changed)
	}
}

// wait blocks until the flags or the routes change, or for at most pollInterval.
func (rec *Reconciler) wait(ctx context.Context, seen *evaluator.Snapshot, changed <-chan struct{}) {
	ctx, stop := context.WithTimeout(ctx, pollInterval)
	defer stop()
	go func() {
		select {
		case <-changed:
			stop()
		case <-ctx.Done():
		}
	}()
	_, _ = rec.Live.Wait(ctx, seen) // the only error is the end of ctx
}

// report stores the status of a route on a proxy, and wakes the exchanger if it changed.
func (rec *Reconciler) report(r report) {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	at := reportKey{r.Name, r.Route}
	old, known := rec.reports[at]
	if known && old.routeRevision == r.routeRevision && old.Same(r.RouteOutput) {
		return
	}
	if r.Problem != "" && old.Problem != r.Problem {
		rec.Logger.Warn("a proxy is out of sync with its route", "proxy", r.Name, "route", r.Route, "problem", r.Problem)
	}
	rec.reports[at] = r
	select {
	case rec.reportChanged <- struct{}{}:
	default: // a wake-up is already pending
	}
}
