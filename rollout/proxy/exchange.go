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

// rivalFor is how long a proxy counts as failing after another edge has reported under its name.
const rivalFor = time.Minute

// exchanger is the goroutine of a Keeper that talks with the servers.
type exchanger struct {
	*Keeper
	started bool                    // routes have arrived once
	stored  map[reportKey]int64     // the time that a server gave each output, when it took the last reports
	rivals  map[reportKey]time.Time // when another edge was last seen to report under the same name
}

// run talks at once when a proxy has something new to say, else now and then.
func (e *exchanger) run(ctx context.Context) {
	for lost := false; ctx.Err() == nil; {
		err := e.once(ctx)
		if err != nil && !lost && ctx.Err() == nil {
			e.Logger.Warn("cannot fetch routes or report on them; the known routes stay and still follow their flags", "error", err)
		}
		lost = err != nil
		select {
		case <-e.news:
		case <-time.After(askEvery):
		case <-ctx.Done():
		}
	}
}

// once fetches the routes before it reports. Flags arrive sooner than routes, and the split of a new flag and an old route has the
// revision that the server waits for.
func (e *exchanger) once(ctx context.Context) error {
	made := e.made()
	routes, err := e.Exchange(ctx, nil)
	if err != nil {
		return err
	}
	e.take(routes)
	if !e.started {
		e.started = true
		e.warnOfUnknown(routes)
	}
	var reports []fsm.RouteReport
	times := e.timesOf(routes)
	for _, route := range routes {
		for _, p := range e.Proxies {
			at := reportKey{p.Name, route.Key}
			if r, ok := made[at]; ok && r.of == route.Revision {
				reports = append(reports, e.withRival(r.RouteReport, at, times[at]))
			}
		}
	}
	e.stored = nil // after an error nobody knows what was stored
	if len(reports) == 0 {
		return nil
	}
	if routes, err = e.Exchange(ctx, reports); err != nil {
		return err
	}
	e.take(routes)
	e.stored = e.timesOf(routes)
	return nil
}

func (e *exchanger) made() map[reportKey]report {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.reports)
}

// timesOf says when the outputs with the names of this edge's proxies were stored.
func (e *exchanger) timesOf(routes []Route) map[reportKey]int64 {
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

// withRival adds a problem where another edge reports under the same name: one proxy that works would speak for all that fail.
func (e *exchanger) withRival(r fsm.RouteReport, at reportKey, stored int64) fsm.RouteReport {
	if own, known := e.stored[at]; known && stored > own {
		e.rivals[at] = time.Now()
	}
	if seen, ok := e.rivals[at]; ok && time.Since(seen) < rivalFor {
		problem := fmt.Sprintf("another edge reports as %s too; give each proxy its own name in the --proxies-file; %s", r.Name, r.Problem)
		r.Problem = short(strings.TrimSuffix(problem, "; "))
	}
	return r
}

// warnOfUnknown names the routes that the file lists and the servers do not have. No status could show such a misspelling.
func (e *exchanger) warnOfUnknown(routes []Route) {
	for _, p := range e.Proxies {
		for _, key := range p.Routes {
			if !slices.ContainsFunc(routes, func(r Route) bool { return r.Key == key }) {
				e.Logger.Warn("the --proxies-file names a route that does not exist; create it, or correct the file", "proxy", p.Name, "route", key)
			}
		}
	}
}
