package proxy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
)

// nameConflictTTL is how long a proxy counts as failing after another edge has reported under its name.
const nameConflictTTL = time.Minute

// exchanger is the goroutine of a Reconciler that fetches routes from the servers and sends them reports.
type exchanger struct {
	*Reconciler
	started   bool                    // routes were fetched at least once
	stored    map[reportKey]int64     // the server's timestamp of each output after this edge's last report
	conflicts map[reportKey]time.Time // when another edge last reported under the same name
}

// run exchanges immediately when a report changes, and otherwise every exchangeInterval.
func (e *exchanger) run(ctx context.Context) {
	for lost := false; ctx.Err() == nil; {
		err := e.exchangeOnce(ctx)
		if err != nil && !lost && ctx.Err() == nil {
			e.Logger.Warn("cannot fetch routes or report on them; the known routes stay and still follow their flags", "error", err)
		}
		lost = err != nil
		select {
		case <-e.reportChanged:
		case <-time.After(exchangeInterval):
		case <-ctx.Done():
		}
	}
}

// exchangeOnce fetches the routes and then sends the reports that match their revisions. Flags arrive sooner than routes, and a split from
// a new flag and an old route would have the revision that the server waits for.
func (e *exchanger) exchangeOnce(ctx context.Context) error {
	made := e.snapshotReports()
	routes, err := e.Exchange(ctx, nil)
	if err != nil {
		return err
	}
	e.setRoutes(routes)
	if !e.started {
		e.started = true
		e.warnUnknownRoutes(routes)
	}
	var reports []fsm.RouteReport
	times := e.reportTimes(routes)
	for _, route := range routes {
		for _, p := range e.Proxies {
			at := reportKey{p.Name, route.Key}
			if r, ok := made[at]; ok && r.routeRevision == route.Revision {
				if !route.ReportsTargets {
					r.HasTarget = nil
				}
				reports = append(reports, e.markNameConflict(r.RouteReport, at, times[at]))
			}
		}
	}
	e.stored = nil // unknown after an error
	if len(reports) == 0 {
		return nil
	}
	if routes, err = e.Exchange(ctx, reports); err != nil {
		return err
	}
	e.setRoutes(routes)
	e.stored = e.reportTimes(routes)
	return nil
}

func (e *exchanger) snapshotReports() map[reportKey]report {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.reports)
}

// reportTimes returns when the server stored the outputs that have the names of this edge's proxies.
func (e *exchanger) reportTimes(routes []Route) map[reportKey]int64 {
	times := map[reportKey]int64{}
	for _, route := range routes {
		for _, p := range e.Proxies {
			if i, ok := route.Output(p.Name); ok {
				times[reportKey{p.Name, route.Key}] = route.Outputs[i].At
			}
		}
	}
	return times
}

// markNameConflict adds a problem if another edge reports under the same name. Otherwise one healthy proxy would mask the failing ones.
func (e *exchanger) markNameConflict(r fsm.RouteReport, at reportKey, stored int64) fsm.RouteReport {
	if own, known := e.stored[at]; known && stored > own {
		e.conflicts[at] = time.Now()
	}
	if seen, ok := e.conflicts[at]; ok && time.Since(seen) < nameConflictTTL {
		problem := fmt.Sprintf("another edge reports as %s too; give each proxy its own name in the --proxies-file; %s", r.Name, r.Problem)
		r.Problem = sanitize(strings.TrimSuffix(problem, "; "))
	}
	return r
}

// warnUnknownRoutes logs the routes that the file lists and the servers do not have. No route status could show such a misspelling.
func (e *exchanger) warnUnknownRoutes(routes []Route) {
	for _, p := range e.Proxies {
		for _, key := range p.Routes {
			if !slices.ContainsFunc(routes, func(r Route) bool { return r.Key == key }) {
				e.Logger.Warn("the --proxies-file names a route that does not exist; create it, or correct the file",
					"proxy", p.Name, "route", key)
			}
		}
	}
}
