package model

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// Traffic is a metric provider that needs no metrics server. It reports the fraction of a variant's requests that failed, from the proxies'
// counters.
type Traffic struct {
	// Key of the route whose proxies count the requests.
	Route string `json:"route"`
	// A measurement that is based on fewer requests than this is treated as having no data. Default: 20.
	MinRequests int `json:"minRequests,omitzero"`
}

// RouteTraffic holds one proxy's request counts for the last minute, or since its split changed if that is shorter.
type RouteTraffic struct {
	Until   int64        `json:"until"`             // unix ms by the edge's clock; used only to distinguish reports
	Counts  []RouteCount `json:"counts,omitempty"`  // by target
	Problem string       `json:"problem,omitempty"` // why counts are missing or incomplete
}

// RouteCount is how many requests to a target ended, and how many of them failed.
type RouteCount struct {
	Target   string `json:"target"`
	Requests uint64 `json:"requests"`
	Errors   uint64 `json:"errors"`
}

func (t *RouteTraffic) check(at string) evaluator.Problems {
	if len(t.Counts) > maxTargets {
		return problem(at+"/counts", "route.targets", textf("at most %d", maxTargets))
	}
	problems := CheckText(at+"/problem", t.Problem, maxRouteReport)
	for i, c := range t.Counts {
		problems = append(problems, CheckKey(fmt.Sprintf("%s/counts/%d/target", at, i), c.Target)...)
	}
	return problems
}

func (t *RouteTraffic) equal(other *RouteTraffic) bool {
	if t == nil || other == nil {
		return t == other
	}
	return t.Until == other.Until && t.Problem == other.Problem && slices.Equal(t.Counts, other.Counts)
}

// SlowestCount is the longest time between two counts of a route that a rollout reads.
const SlowestCount Duration = 10_000

// CountEvery returns how often the rollouts need the route's counts, or 0 if none uses them. Each report is a log entry, so proxies report
// only on demand.
func (p *RoutePlan) CountEvery(live []*Rollout) (every Duration) {
	for _, r := range live {
		if r.Flag != p.Flag || !r.Phase.Live() {
			continue
		}
		for _, m := range r.Plan().Metrics() {
			if m.Traffic == nil || m.Traffic.Route != p.Key {
				continue
			}
			if every == 0 {
				every = SlowestCount
			}
			if m.Interval > 0 {
				every = min(every, m.Interval)
			}
		}
	}
	return every
}

// CannotCount returns why the route's counts cannot distinguish two variants of a flag, or "" if they can.
func (p *RoutePlan) CannotCount(flag, stable, candidate string) string {
	switch {
	case p.Flag != flag:
		return recordf("route %q follows flag %q; name a route of flag %q", p.Key, p.Flag, flag)
	case p.Target(candidate) == p.Target(stable):
		return recordf("route %q sends both variants to %s; give %q a target of its own", p.Key, p.Target(stable), candidate)
	}
	return ""
}

// checkTraffic validates a traffic metric. Proxies follow only the flag's default, and always count by variant.
func (c *planChecker) checkTraffic(at string, m *Metric) {
	c.checkKey(at+"/traffic/route", m.Traffic.Route)
	if m.Traffic.MinRequests < 0 {
		c.add(at+"/traffic/minRequests", "plan.count", "expected 1 or more; the default is 20")
	}
	if m.Scope != "" {
		c.add(at+"/scope", "plan.scope", "traffic is always counted by variant; leave scope out")
	}
	if c.plan.Controls != "" && c.plan.Controls != TargetDefault {
		c.add(at+"/traffic", "plan.traffic", "proxies follow the default of a flag, and this plan controls a rule; use another provider")
	}
}
