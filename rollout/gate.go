package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/proposal"
	"github.com/hoistflags/hoist/internal/schedules/calendar"
	"github.com/hoistflags/hoist/internal/schedules/zone"
	"github.com/hoistflags/hoist/rollout/internal/condition"
	"github.com/hoistflags/hoist/rollout/provider/access"
)

// gateInterval is the default polling interval of a URL or query gate.
const gateInterval = 30 * time.Second

// gateWatch holds this leader's observations of the gates of one rollout's current step.
type gateWatch struct {
	attempt, step int
	probes        []gateProbe // by gate index
}

// gateProbe polls one gate.
type gateProbe struct {
	last     *model.GateObservation     // nil before the first result
	due      time.Time                  // time of the next poll
	response chan model.GateObservation // not nil while a query is in flight
}

// checkGates evaluates the gates of a rollout's step and proposes any changed verdicts. current reports whether the stored verdicts match
// this leader's own observations. The rollout may advance only then, because a previous leader's verdicts may be hours old.
func (s *session) checkGates(now time.Time, at objectKey, r *model.Rollout) (current bool, wake time.Time) {
	if len(r.Gates) == 0 {
		return true, time.Time{}
	}
	w := s.watched[at]
	if w == nil || w.attempt != r.Attempt || w.step != r.Step {
		w = &gateWatch{attempt: r.Attempt, step: r.Step, probes: make([]gateProbe, len(r.Gates))}
	}
	s.watching[at], current = w, true
	c := fsm.EvaluateGates{Scope: model.Scope{Tenant: at.tenant, Environment: at.environment}, ID: r.ID}
	for i, g := range *r.Current().Gates {
		if !g.Observed() {
			continue
		}
		p := &w.probes[i]
		wake = earliest(wake, s.pollGate(now, p, at, r, &g))
		if p.last == nil {
			current = false
		} else {
			c.Observed = append(c.Observed, *p.last)
		}
	}
	if slices.Equal(c.Verdicts(s.controller.Store.State()), r.Gates) {
		return current, wake
	}
	revision := r.Revision
	if err := s.controller.propose(s.ctx, s.term, &revision, c); err != nil && !proposal.IsExpectedRejection(err) {
		s.controller.Logger.Warn("cannot record gate verdicts; they will be evaluated again", "rollout", r.ID, "error", err)
	}
	return false, now.Add(proposal.RetryDelay)
}

// pollGate collects a probe's result, and starts the next poll when due. It returns the time of the next poll, or the zero time while a
// query is in flight.
func (s *session) pollGate(now time.Time, p *gateProbe, at objectKey, r *model.Rollout, g *model.Gate) time.Time {
	select {
	case o := <-p.response:
		p.last, p.due, p.response = &o, now.Add(orElse(g.Interval, gateInterval)), nil
		if g.Delivery != nil && !o.Open {
			p.due = now.Add(deliveryRetry)
		}
	default:
	}
	switch {
	case p.response != nil || now.Before(p.due):
	case g.Window != nil:
		p.last = &model.GateObservation{Name: g.Name}
		p.last.Open, p.last.Why, p.due = evaluateWindow(g.Window, now)
	default:
		response := make(chan model.GateObservation, 1)
		p.response, p.due = response, time.Time{}
		s.working.Go(func() {
			if g.Delivery != nil {
				response <- s.controller.checkDelivery(s.ctx, at, r, g, now)
			} else {
				response <- s.controller.queryGate(access.ForRunning(s.ctx, at.tenant, r.StartVersion), at.environment, r, g)
			}
			s.wake()
		})
	}
	return p.due
}

// queryGate sends a gate's request or query once. Only a success opens the gate; an error, an empty result or a partial result keeps it
// closed.
func (ctl *Controller) queryGate(ctx context.Context, environment string, r *model.Rollout, g *model.Gate) model.GateObservation {
	spec := g.Metric()
	response := ctl.Sources.query(ctx, argumentReplacer(environment, r, r.Candidate), spec)
	if spec.SuccessCondition == "" && response.err == nil {
		return model.GateObservation{Name: g.Name, Open: true, Why: safetext.Clip(response.text + " responds")}
	}
	var stable queryResult
	if condition.ComparesStable(spec) {
		stable = ctl.Sources.query(ctx, argumentReplacer(environment, r, r.Stable), spec)
	}
	m := evaluateMetric(spec, response, stable)
	if ctl.Meters != nil && ctx.Err() == nil {
		ctl.Meters.Queried(spec.Provider().Name, m.Verdict == model.VerdictError)
	}
	why := m.Detail
	if m.Verdict == model.VerdictSuccessful || m.Verdict == model.VerdictFailed {
		why = fmt.Sprintf("the result is %s; the gate opens when %s", formatMeasurement(&m), spec.SuccessCondition)
		if m.Detail != "" {
			why += "; " + m.Detail
		}
	}
	return model.GateObservation{Name: g.Name, Open: m.Verdict == model.VerdictSuccessful, Why: safetext.Sanitize(why, 900)}
}

// evaluateWindow reports whether a time window is open, and when that changes. Skipped and repeated local times are resolved as in
// Calendar.
func evaluateWindow(w *model.WindowGate, now time.Time) (open bool, why string, changes time.Time) {
	location, err := zone.Load(w.Zone)
	if err != nil {
		return false, safetext.Clip(err.Error()), now.Add(proposal.IdleInterval)
	}
	const day, layout = 24 * time.Hour, "Mon 2 Jan 15:04 MST"
	from, until := w.Minutes()
	today := calendar.WallClock(now, location).Truncate(day)
	// Yesterday's window may extend into today, and next week's may fall entirely into an hour that daylight saving time skips.
	for date := today.Add(-day); date.Before(today.Add(15 * day)); date = date.Add(day) {
		opens, closes := calendar.Resolve(date.Add(time.Duration(from)*time.Minute), location),
			calendar.Resolve(date.Add(time.Duration(until)*time.Minute), location)
		switch {
		case !w.OpensOn(int(date.Weekday())) || !closes.After(now) || !closes.After(opens):
		case !opens.After(now) || open && opens.Equal(changes): // consecutive whole days form one window
			open, changes = true, closes
		case !open:
			return false, "opens " + opens.Format(layout), opens
		}
	}
	return open, "closes " + changes.Format(layout), changes
}
