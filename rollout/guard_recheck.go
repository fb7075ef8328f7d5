package rollout

import (
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
)

// This file times the recheck with which a guard continues after the revert of another release; see internal/leader/guardrule/stages.go.

// maxRevertDelivery limits how long a recheck waits for the clients to get the revert.
const maxRevertDelivery = time.Minute

// revertDelivery is what the checks of the clients have shown about the reverts of one environment.
type revertDelivery struct {
	checking  bool
	delivered uint64    // the newest revision that the clients are known to have
	laggedAt  time.Time // when a check last showed that they lack a revert, or failed
}

// startRecheck stores the recheck of a guard once the revert is delivered, and returns when to continue.
func (s *session) startRecheck(now time.Time, env *fsm.Environment, g *model.Guard, r *guardrule.Recheck) time.Time {
	lag, isDelivered := s.checkRevertDelivery(now, env, r)
	if !isDelivered {
		return now.Add(deliveryRetry)
	}
	x := fsm.GuardObservation{Scope: scopeOfEnvironment(env), ID: g.ID, Revision: g.Exposure.Revision, Recheck: r.GuardRecheck}
	x.Recheck.From, x.Recheck.Until = r.From+lag.Milliseconds(), r.Until+lag.Milliseconds()
	return s.proposeObservations(now, env, []fsm.GuardObservation{x})
}

// checkRevertDelivery reports whether the clients have a revert, and for how long they lacked it. If that is not known yet, it starts a
// check when one is due.
func (s *session) checkRevertDelivery(now time.Time, env *fsm.Environment, r *guardrule.Recheck) (lag time.Duration, isDelivered bool) {
	clients, canCheck := s.controller.Clients.(revisionWaiter)
	w, revertedAt := s.guardWatch(env), time.UnixMilli(r.From)
	w.mu.Lock()
	defer w.mu.Unlock()
	d, revision := &w.reverts, min(r.Revision, env.Revision()) // the guard of an undone write ends without a new revision for clients
	if !canCheck || d.delivered >= revision || now.Sub(revertedAt) >= maxRevertDelivery {
		return max(d.laggedAt.Sub(revertedAt), 0), true
	}
	if d.checking || now.Before(d.laggedAt.Add(deliveryRetry)) {
		return 0, false
	}
	d.checking = true
	s.working.Go(func() {
		defer s.wake()
		found, err := checkClients(s.ctx, clients, scopeOfEnvironment(env), revision, now.Sub(revertedAt))
		if err != nil && s.ctx.Err() == nil {
			s.controller.Logger.Warn("cannot check whether clients have a revert; trying again", "environment", env.Key(), "error", err)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		d.checking = false
		if err == nil && found.state == model.GuardDelivered {
			d.delivered = revision
		} else {
			d.laggedAt = s.controller.Cluster.Now()
		}
	})
	return 0, false
}

// alignWithStages moves the next measurement of a metric that has been measured before to a time at which a stage is decided. All guards
// of a recheck measure at the same times, so none waits long for a newer one.
func alignWithStages(due time.Time, g *model.Guard, m *model.GuardMetric) time.Time {
	last := m.State.Newest()
	switch first := time.UnixMilli(g.Recheck.From).Add(rollbackDelay); {
	case !guardrule.HasStages(g):
	case g.Recheck.From > 0 && last.At < first.UnixMilli():
		return first
	case last.At < g.Recheck.Until:
		return earliest(due, time.UnixMilli(g.Recheck.Until))
	case last.Verdict == model.VerdictSuccessful && last.At < guardrule.EstablishedAt(g, m):
		return earliest(due, time.UnixMilli(guardrule.EstablishedAt(g, m)))
	}
	return due
}
