package rollout

import (
	"maps"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
	"github.com/hoistflags/hoist/internal/leader/proposal"
	"github.com/hoistflags/hoist/rollout/provider/access"
)

// guardRun is the run ID in the metricKey of a guard's metric. The runs of rollouts count from 1.
const guardRun = 0

// reconcileGuards ends the guards that have a result, newest first, and starts the measurements that are due for the others.
func (s *session) reconcileGuards(now time.Time, env *fsm.Environment) time.Time {
	next, guards := now.Add(proposal.IdleInterval), env.RunningGuards()
	if len(guards) == 0 {
		return next
	}
	if again := s.storeObservations(now, env, guards); !again.IsZero() {
		maps.Copy(s.guardQueries, s.lastGuardQueries)
		return again
	}
	next = earliest(next, s.checkGuardDelivery(now, env, guards))
	for _, g := range slices.Backward(guards) {
		if s.ctx.Err() != nil {
			break
		}
		at := objectKey{env.Tenant(), env.Key(), g.ID}
		switch end, step := endOfGuard(env, g, now); {
		case end != nil && (end.Verdict != nil && end.Verdict.Failed || !s.awaitsDelivery(g)):
			next = earliest(next, s.endGuard(now, at, *end))
			s.guardWatch(env).resumedRevision = 0 // its override may have ended already
			env = s.currentEnvironment(env)       // a revert can clear the way for that of an earlier write
			continue
		case step.Recheck != nil:
			next = earliest(next, s.startRecheck(now, env, g, step.Recheck))
			continue
		case len(step.Postponed) > 0:
			next = earliest(next, s.postponeRevert(now, env, g, step.Postponed))
			continue
		case step.ExtendTo > 0:
			next = earliest(next, s.proposeObservations(now, env, []fsm.GuardObservation{{Scope: scopeOfEnvironment(env), ID: g.ID,
				Revision: g.Exposure.Revision, ExtendTo: step.ExtendTo}}))
			continue
		case step.Wait != "" && g.Reason == "", step.Blocked && !g.Blocked:
			next = earliest(next, s.proposeObservations(now, env, []fsm.GuardObservation{{Scope: scopeOfEnvironment(env), ID: g.ID,
				Revision: g.Exposure.Revision, Wait: safetext.Sanitize(step.Wait, maxGuardReason), Blocked: step.Blocked}}))
			continue
		case end != nil || g.Decided(now.UnixMilli()): // the wait for clients or for later guards is limited
			next = earliest(next, now.Add(time.Second))
		default:
			next = earliest(next, time.UnixMilli(g.Deadline()))
		}
		for i := range g.Metrics {
			next = earliest(next, s.measureGuardIfDue(now, env, metricKey{at, guardRun, i}, g))
		}
	}
	return next
}

func scopeOfEnvironment(env *fsm.Environment) model.Scope {
	return model.Scope{Tenant: env.Tenant(), Environment: env.Key()}
}

// maxGuardReason limits the bytes of the text that the leader stores in a guard.
const maxGuardReason = 900

// endOfGuard returns the command that ends a guard, or nil if it has no result yet. step is the result of guardrule.Judge.
func endOfGuard(env *fsm.Environment, g *model.Guard, now time.Time) (end *fsm.EndGuard, step guardrule.Decision) {
	end = &fsm.EndGuard{Scope: scopeOfEnvironment(env), ID: g.ID}
	if !guardrule.Applies(g) {
		if env.GuardCanEnd(g.ID, now.UnixMilli()) {
			return end, step
		}
		return nil, step
	}
	step = guardrule.Judge(env, g, now.UnixMilli())
	v := step.Verdict
	if v == nil {
		return nil, step
	}
	v.Reason, v.Conflict, end.Verdict = safetext.Sanitize(v.Reason, maxGuardReason), safetext.Sanitize(v.Conflict, maxGuardReason), v
	v.Concurrent = safetext.Sanitize(v.Concurrent, maxGuardReason)
	return end, step
}

// postponeRevert stores that failed metrics of a guard get time to recover, and returns when to continue.
func (s *session) postponeRevert(now time.Time, env *fsm.Environment, g *model.Guard, list []verdict.Postponement) time.Time {
	for i := range list {
		list[i].Reason = safetext.Sanitize(list[i].Reason, maxGuardReason)
	}
	x := fsm.GuardObservation{Scope: scopeOfEnvironment(env), ID: g.ID, Revision: g.Exposure.Revision, Postponed: list}
	return s.proposeObservations(now, env, []fsm.GuardObservation{x})
}

// endGuard proposes the end of a guard. The state machine rejects a second attempt.
func (s *session) endGuard(now time.Time, at objectKey, end fsm.EndGuard) time.Time {
	if err := s.controller.propose(s.ctx, s.term, nil, end); err != nil {
		if !proposal.IsExpectedRejection(err) {
			s.controller.Logger.Warn("cannot end a guard; trying again", "guard", at.id, "error", err)
		}
		return now.Add(proposal.RetryDelay)
	}
	if _, g, ok := s.controller.Store.State().Guard(at.tenant, at.id); ok {
		log := s.controller.Logger.Warn
		if g.Status == model.GuardPassed {
			log = s.controller.Logger.Info
		}
		log("guard ended", "guard", g.ID, "tenant", at.tenant, "environment", at.environment,
			"status", g.Status, "why", g.Reason, "conflict", g.Conflict)
	}
	return now
}

// measureGuardIfDue starts a measurement that is due. Otherwise it returns when the next one is due, or the zero time.
func (s *session) measureGuardIfDue(now time.Time, env *fsm.Environment, q metricKey, g *model.Guard) time.Time {
	m := &g.Metrics[q.index]
	if !g.Measuring(m, now.UnixMilli()) {
		return time.Time{}
	}
	began, known := s.lastGuardQueries[q]
	if known {
		s.guardQueries[q] = began
	}
	if s.inFlight[q] {
		return time.Time{}
	}
	due := time.UnixMilli(g.Started).Add(m.Spec.InitialDelay.Of())
	if last := m.State.Newest(); last != nil {
		// Count from the start of the query if it is known. The time of the commit would add the latency to every interval.
		if !known {
			began = time.UnixMilli(last.At)
		}
		due = began.Add(m.Spec.Interval.Of())
		if last.Verdict == model.VerdictError {
			due = earliest(due, began.Add(errorRetry))
		}
		due = alignWithStages(due, g, m)
	}
	if due = earliest(due, time.UnixMilli(g.Until)); now.Before(due) {
		return due
	}
	s.guardQueries[q] = now
	s.startQuery(q, &m.Spec, 0, func() model.MetricMeasured {
		ctx := access.ForRunning(s.ctx, q.tenant, g.StartVersion)
		return s.controller.Sources.newGuardQuery(ctx, q.environment, g, q.index).measureWrite(env, now)
	})
	return time.Time{}
}

// failsGuard reports whether the measurement may revert a write. It is committed without waiting for others.
func (p pendingMeasurement) failsGuard() bool {
	return p.run == guardRun && p.failed()
}
