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
	"github.com/hoistflags/hoist/fsm/definitions/pageerrors"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/proposal"
	"github.com/hoistflags/hoist/rollout/internal/condition"
	"github.com/hoistflags/hoist/rollout/provider/access"
)

// minRequests is the default number of requests that a traffic metric needs for a verdict.
const minRequests = 20

// edgeSubscriptionDelay is how long an edge may take to learn that a rollout needs its counts.
const edgeSubscriptionDelay = 3 * time.Second

// measure takes one measurement. The servers collect the counts of requests and traffic metrics, and all others come from Sources.
func (s *session) measure(q metricKey, r, predecessor *model.Rollout, run *model.Run, m *model.MetricState) model.MetricMeasured {
	spec := r.Metric(run, m)
	if spec.Requests != nil {
		return s.measureRequests(q, r, spec)
	}
	if spec.Traffic == nil {
		out := s.controller.Sources.measureAfter(access.ForRunning(s.ctx, q.tenant, r.StartVersion), q.environment, r, predecessor, run, m)
		if pageerrors.Is(spec) {
			s.notifyOfPageWait(q.objectKey, r, spec, &out.Measurement)
		} else if spec.Outcomes != nil {
			s.withholdDuringCrashes(q.objectKey, r, spec, s.readRequestHealth(q.objectKey, r), &out.Measurement)
		}
		s.notifyOfBlindness(q.objectKey, r, spec, &out.Measurement)
		s.warnOfDoubtfulPass(q.objectKey, r, spec, &out.Measurement)
		return out
	}
	out := model.MetricMeasured{Run: run.ID, Index: m.Index,
		Query: fmt.Sprintf("error rate of variant %s at the proxies of route %s", r.Candidate, spec.Traffic.Route)}
	// Proxies restart their counts after each step. Without waiting for their next reports, every step would begin without data, and pause
	// or fail.
	every := min(cmp.Or(spec.Interval, model.SlowestCount), model.SlowestCount)
	ctx, cancel := context.WithTimeout(s.ctx, 2*every.Of()+edgeSubscriptionDelay)
	defer cancel()
	for {
		if early := s.measureTraffic(q.objectKey, r, spec, &out); !early {
			return out
		}
		select {
		case <-time.After(proposal.RetryDelay):
		case <-ctx.Done():
			return out
		}
	}
}

// measureTraffic evaluates the current proxy counts. early reports that later counts may allow a verdict.
func (s *session) measureTraffic(at objectKey, r *model.Rollout, spec *model.Metric, out *model.MetricMeasured) (early bool) {
	state, now := s.controller.Store.State(), s.controller.Cluster.Now()
	read := func(variant string) queryResult {
		response, err := errorRate(state, at, r, spec.Traffic, variant, now)
		return queryResult{queried: true, Response: response, err: err}
	}
	candidate, stable := read(r.Candidate), queryResult{}
	if spec.GuardStable || condition.ComparesStable(spec) {
		stable = read(r.Stable)
	}
	out.Measurement, out.Reference = evaluateAtWeight(r, spec, candidate, stable)
	return out.Measurement.Verdict == model.VerdictNoData || candidate.err == nil && candidate.Value == nil
}

// errorRate returns a variant's error rate over all proxies of a route. The result is partial if a proxy's counts are stale or incomplete.
func errorRate(state *fsm.State, at objectKey, r *model.Rollout, spec *model.Traffic, variant string, now time.Time) (Response, error) {
	env, ok := state.Environment(at.tenant, at.environment)
	if !ok {
		return Response{}, fmt.Errorf("environment %s was deleted", at.environment)
	}
	route, ok := env.Route(spec.Route)
	if !ok {
		return Response{}, fmt.Errorf("route %s was deleted", spec.Route)
	}
	if why := route.CannotCount(r.Flag, r.Stable, r.Candidate); why != "" { // the route was edited after the rollout started
		return Response{}, errors.New(why)
	}
	_, since, err := route.DesiredSplit(env.Snapshot())
	if err != nil {
		return Response{}, err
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
	out := Response{Partial: strings.Join(missing, "; "),
		Note: fmt.Sprintf("%d of %d requests to %s failed; %d of %d proxies counted", sum.Errors,
			sum.Requests, sum.Target, counting, len(route.Outputs))}
	if least := cmp.Or(spec.MinRequests, minRequests); sum.Requests < uint64(least) {
		out.Note += fmt.Sprintf("; a verdict needs %d requests", least)
	} else {
		out.Value = float64(sum.Errors) / float64(sum.Requests)
	}
	return out, nil
}
