package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// minRequests is how many requests a traffic metric needs if its plan does not say.
const minRequests = 20

// reportDelay is how long an edge may take to hear that counts are wanted.
const reportDelay = 3 * time.Second

// measure takes one measurement. What proxies counted is in the state; everything else is asked of the sources.
func (s *session) measure(q question, r *fsm.Rollout, run *fsm.Run, m *fsm.MetricState) fsm.MetricMeasured {
	by := r.Metric(run, m)
	if by.Traffic == nil {
		return s.controller.Sources.Measure(s.ctx, q.environment, r, run, m)
	}
	out := fsm.MetricMeasured{Run: run.ID, Index: m.Index,
		Query: fmt.Sprintf("error rate of variant %s at the proxies of route %s", r.Candidate, by.Traffic.Route)}
	// Proxies count anew after each step. Without waiting for their next reports, every step would begin without data, and pause or fail.
	every := min(cmp.Or(by.Interval, model.SlowestCount), model.SlowestCount)
	ctx, cancel := context.WithTimeout(s.ctx, 2*every.Of()+reportDelay)
	defer cancel()
	for {
		var early bool
		if out.Measurement, early = s.counted(q.place, r, by); !early {
			return out
		}
		select {
		case <-time.After(retryAfter):
		case <-ctx.Done():
			return out
		}
	}
}

// counted judges the counts that are there now. early says that more of them may give a verdict.
func (s *session) counted(at place, r *fsm.Rollout, by *fsm.Metric) (m fsm.Measurement, early bool) {
	state, now := s.controller.Store.State(), s.controller.Cluster.Now()
	read := func(variant string) reply {
		answer, err := errorRate(state, at, r, by.Traffic, variant, now)
		return reply{asked: true, Answer: answer, err: err}
	}
	candidate, stable := read(r.Candidate), reply{}
	if by.GuardStable || comparesStable(by) {
		stable = read(r.Stable)
	}
	m = judge(by, candidate, stable)
	return m, m.Verdict == fsm.VerdictNoData || candidate.err == nil && candidate.Value == nil
}

// errorRate adds up what the proxies of a route counted for a variant. A proxy whose counts are old or missing makes the answer partial.
func errorRate(state *fsm.State, at place, r *fsm.Rollout, by *model.Traffic, variant string, now time.Time) (Answer, error) {
	env, ok := state.Environment(at.tenant, at.environment)
	if !ok {
		return Answer{}, fmt.Errorf("environment %s was deleted", at.environment)
	}
	route, ok := env.Route(by.Route)
	if !ok {
		return Answer{}, fmt.Errorf("route %s was deleted", by.Route)
	}
	if why := route.CannotCount(r.Flag, r.Stable, r.Candidate); why != "" { // it was edited since the start
		return Answer{}, errors.New(why)
	}
	_, since, err := route.Wanted(env.Snapshot())
	if err != nil {
		return Answer{}, err
	}
	sum := model.RouteCount{Target: route.Target(variant)}
	var missing []string
	counting := 0
	for _, o := range route.Outputs {
		if o.Traffic == nil {
			continue
		}
		recent := o.Revision >= since && now.Sub(time.UnixMilli(o.At)) <= 3*model.SlowestCount.Of()
		if o.Traffic.Problem != "" {
			missing = append(missing, o.Name+": "+o.Traffic.Problem)
		} else if !recent {
			missing = append(missing, o.Name+" has no recent counts")
		}
		if i := slices.IndexFunc(o.Traffic.Counts, func(c model.RouteCount) bool { return c.Target == sum.Target }); recent && i >= 0 {
			counting++
			sum.Requests, sum.Errors = sum.Requests+o.Traffic.Counts[i].Requests, sum.Errors+o.Traffic.Counts[i].Errors
		}
	}
	out := Answer{Partial: strings.Join(missing, "; "),
		Note: fmt.Sprintf("%d of %d requests to %s failed; %d of %d proxies counted", sum.Errors, sum.Requests, sum.Target, counting, len(route.Outputs))}
	if least := cmp.Or(by.MinRequests, minRequests); sum.Requests < uint64(least) {
		out.Note += fmt.Sprintf("; a verdict needs %d requests", least)
	} else {
		out.Value = float64(sum.Errors) / float64(sum.Requests)
	}
	return out, nil
}
