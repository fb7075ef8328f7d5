package rollout

import (
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/leader/proposal"
	"github.com/hoistflags/hoist/rollout/provider/access"
)

// resumeGuards starts the guards again whose write reaches users now that an override has ended. It returns when to try again.
func (s *session) resumeGuards(now time.Time, env *fsm.Environment) time.Time {
	w := s.guardWatch(env)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.resuming || w.resumedRevision == env.Revision() {
		return time.Time{}
	}
	if now.Before(w.nextResume) {
		return w.nextResume
	}
	ids := env.GuardsToResume()
	if len(ids) == 0 {
		w.resumedRevision = env.Revision()
		return time.Time{}
	}
	w.resuming, w.nextResume = true, now.Add(proposal.RetryDelay)
	s.working.Go(func() {
		defer s.wake()
		for _, id := range ids {
			if err := s.resumeGuard(env, id); err != nil && !proposal.IsExpectedRejection(err) {
				s.controller.Logger.Warn("cannot resume a guard; trying again", "guard", id, "error", err)
			}
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.resuming = false
	})
	return time.Time{}
}

// resumeGuard measures the baselines of an ended guard, and starts it again.
func (s *session) resumeGuard(env *fsm.Environment, id string) error {
	p, err := s.controller.newProposal("", s.term, fsm.ResolveGuard{Scope: scopeOfEnvironment(env), ID: id, Resume: true})
	if err != nil {
		return err
	}
	p.At = s.controller.Cluster.Now().UnixMilli()
	resumed, _, err := s.controller.Store.State().Simulate(p) // for the metrics that the template has now
	if err != nil {
		return err
	}
	env, g, _ := resumed.Guard(env.Tenant(), id)
	p.Baselines, _, err = s.controller.Sources.ProbeBaselines(access.ForRunning(s.ctx, env.Tenant(), g.StartVersion), resumed, env, g)
	if err != nil {
		s.controller.Logger.Warn("resuming a guard without a baseline", "guard", id, "error", err)
	}
	_, err = s.controller.submit(s.ctx, p)
	return err
}
