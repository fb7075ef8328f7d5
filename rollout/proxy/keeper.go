package proxy

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
)

// Route is a route as a server tells it to an edge.
type Route struct {
	*fsm.Route               // of its outputs only Name and At are needed
	CountEvery time.Duration // how often its counts are wanted; 0: never
}

// report is what a proxy has made of a route.
type report struct {
	fsm.RouteReport
	of uint64 // revision of the route
}

type reportKey struct{ proxy, route string }

// How often proxies are looked at without a change, to find one that was restarted, and how often servers are asked for routes.
const (
	lookEvery = time.Second
	askEvery  = 2 * time.Second
)

// Keeper keeps the proxies of an environment at what its routes want.
type Keeper struct {
	Proxies []Proxy
	Live    *evaluator.Live
	// Current tells whether Live comes from a server that is there, and not from a file of the past.
	Current func() bool
	// Exchange tells a server what the proxies have made of the routes, and returns the routes there are.
	Exchange func(ctx context.Context, reports []fsm.RouteReport) ([]Route, error)
	Logger   *slog.Logger

	mu      sync.Mutex
	routes  []Route
	changed chan struct{}        // closes when routes are replaced
	reports map[reportKey]report // the newest
	news    chan struct{}        // capacity 1: a report changed
}

// Run works until ctx ends. The proxies keep what they have then.
func (k *Keeper) Run(ctx context.Context) {
	k.changed, k.news, k.reports = make(chan struct{}), make(chan struct{}, 1), map[reportKey]report{}
	var working sync.WaitGroup
	for _, p := range k.Proxies {
		working.Go(func() { k.keep(ctx, p) })
	}
	(&exchanger{Keeper: k, rivals: map[reportKey]time.Time{}}).run(ctx)
	working.Wait()
}

// take replaces the routes and wakes the proxies if one is another.
func (k *Keeper) take(routes []Route) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if slices.EqualFunc(routes, k.routes, func(a, b Route) bool {
		return a.Key == b.Key && a.Revision == b.Revision && a.CountEvery == b.CountEvery
	}) {
		return
	}
	k.routes = routes
	close(k.changed)
	k.changed = make(chan struct{})
}

// keep keeps one proxy at what is wanted, until ctx ends.
func (k *Keeper) keep(ctx context.Context, p Proxy) {
	r := newReconciler(k, p)
	for ctx.Err() == nil {
		k.mu.Lock()
		routes, changed := k.routes, k.changed
		k.mu.Unlock()
		now := k.Live.Snapshot()
		if now.Epoch() != "" {
			r.pass(ctx, routes, now)
		}
		k.wait(ctx, now, changed)
	}
}

// wait returns when the flags or the routes have changed, or when it is time to look at the proxy again.
func (k *Keeper) wait(ctx context.Context, seen *evaluator.Snapshot, changed <-chan struct{}) {
	ctx, stop := context.WithTimeout(ctx, lookEvery)
	defer stop()
	go func() {
		select {
		case <-changed:
			stop()
		case <-ctx.Done():
		}
	}()
	_, _ = k.Live.Wait(ctx, seen) // an error says that the time is over
}

// report notes what a proxy has made of a route, and wakes the exchange if that is new.
func (k *Keeper) report(r report) {
	k.mu.Lock()
	defer k.mu.Unlock()
	at := reportKey{r.Name, r.Route}
	old, known := k.reports[at]
	if known && old.of == r.of && old.Same(r.RouteOutput) {
		return
	}
	if r.Problem != "" && old.Problem != r.Problem {
		k.Logger.Warn("a proxy is out of sync with its route", "proxy", r.Name, "route", r.Route, "problem", r.Problem)
	}
	k.reports[at] = r
	select {
	case k.news <- struct{}{}:
	default: // the exchange is awake already
	}
}
