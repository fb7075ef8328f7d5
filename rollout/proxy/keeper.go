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
	*fsm.Route
	CountEvery time.Duration // how often its counts are wanted; 0: never
}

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
	changed chan struct{}                 // closes when routes are replaced
	reports map[[2]string]fsm.RouteReport // by proxy and route
	news    chan struct{}                 // capacity 1: a report changed
}

// Run works until ctx ends. The proxies keep what they have then.
func (k *Keeper) Run(ctx context.Context) {
	k.changed, k.news, k.reports = make(chan struct{}), make(chan struct{}, 1), map[[2]string]fsm.RouteReport{}
	var working sync.WaitGroup
	for _, p := range k.Proxies {
		working.Go(func() { k.keep(ctx, p) })
	}
	k.exchange(ctx)
	working.Wait()
}

// exchange talks with the servers: at once when a proxy has something new to say, else now and then.
func (k *Keeper) exchange(ctx context.Context) {
	lost, first := false, true
	for ctx.Err() == nil {
		k.mu.Lock()
		reports := make([]fsm.RouteReport, 0, len(k.reports))
		for _, r := range k.reports {
			reports = append(reports, r)
		}
		k.mu.Unlock()
		routes, err := k.Exchange(ctx, reports)
		if err == nil {
			k.take(routes)
			if first {
				k.warnOfUnknown(routes)
			}
			first = false
		} else if !lost && ctx.Err() == nil {
			k.Logger.Warn("cannot fetch routes from any server; the known routes stay and still follow their flags", "error", err)
		}
		lost = err != nil
		pause := time.NewTimer(askEvery)
		select {
		case <-k.news:
		case <-pause.C:
		case <-ctx.Done():
		}
		pause.Stop()
	}
}

// warnOfUnknown names the routes that the file lists and the servers do not have. No status could show such a misspelling.
func (k *Keeper) warnOfUnknown(routes []Route) {
	for _, p := range k.Proxies {
		for _, key := range p.Routes {
			if !slices.ContainsFunc(routes, func(r Route) bool { return r.Key == key }) {
				k.Logger.Warn("the --proxies-file names a route that does not exist; create it, or correct the file", "proxy", p.Name, "route", key)
			}
		}
	}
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
func (k *Keeper) report(r fsm.RouteReport) {
	k.mu.Lock()
	defer k.mu.Unlock()
	at := [2]string{r.Name, r.Route}
	old, known := k.reports[at]
	if known && old.Same(r.RouteOutput) {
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
