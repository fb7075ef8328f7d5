package rollout

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	"github.com/hoistflags/hoist/internal/leader/proposal"
)

// This file checks the open change requests and promotions again after commits, so that their authors learn at once that a request needs
// new approvals, or has a conflict. The checks run beside the controller's loop, because they must not delay a rollback.

// The pause after a round is nine times its duration, within these limits.
const minRoundPause, maxRoundPause = 500 * time.Millisecond, 3 * time.Second

// changeChecker is the state of those checks. While isRunning is set, the other fields belong to the goroutine of the round.
type changeChecker struct {
	isRunning atomic.Bool
	nextRound time.Time
	checked   map[objectKey]*checkedEnvironment
}

// checkedEnvironment is the result of a round for one environment.
type checkedEnvironment struct {
	env     *fsm.Environment // nil if the round must be repeated
	watcher changecheck.Watcher
}

// recheckChanges starts a round of checks if an environment with open requests or schedules has changed, and returns when to call it again.
func (s *session) recheckChanges(now time.Time, state *fsm.State) time.Time {
	c := &s.changeChecker
	if c.isRunning.Load() {
		return now.Add(proposal.IdleInterval) // the end of the round wakes the loop
	}
	if now.Before(c.nextRound) {
		return c.nextRound
	}
	var changed []*fsm.Environment
	checked := map[objectKey]*checkedEnvironment{}
	for _, env := range state.Moving() {
		at := objectKey{tenant: env.Tenant(), environment: env.Key()}
		if checked[at] = c.checked[at]; checked[at] == nil {
			checked[at] = &checkedEnvironment{}
		}
		if checked[at].env == env {
			continue
		}
		if env.HasPendingStops() { // the plans that a stop holds need no notice, and the verdict on it changes the environment again
			continue
		}
		if len(env.WatchedChanges()) > 0 || len(env.SchedulesAffectedSince(checked[at].env)) > 0 {
			changed = append(changed, env)
		} else {
			checked[at].env = env
		}
	}
	c.checked = checked
	if len(changed) == 0 {
		return now.Add(proposal.IdleInterval)
	}
	c.isRunning.Store(true)
	s.working.Go(func() {
		started, pause := time.Now(), minRoundPause
		for _, env := range changed {
			if !s.recheckEnvironment(now, state, env, checked[objectKey{tenant: env.Tenant(), environment: env.Key()}]) {
				pause = proposal.RetryDelay
			}
		}
		took := time.Since(started)
		c.nextRound = now.Add(took + max(pause, min(9*took, maxRoundPause)))
		c.isRunning.Store(false)
		s.wake()
	})
	return now.Add(proposal.IdleInterval)
}

// recheckEnvironment proposes the action "recheck" for each request that needs it, and reports whether all proposals succeeded.
func (s *session) recheckEnvironment(now time.Time, state *fsm.State, env *fsm.Environment, result *checkedEnvironment) bool {
	schedules := env.SchedulesAffectedSince(result.env)
	result.env = env
	for c := range result.watcher.Outdated(s.ctx, state, env, now) {
		recheck := fsm.TransitionChange{
			Scope: model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, ID: c.ID, Action: fsm.ChangeActionRecheck}
		if err := s.controller.propose(s.ctx, s.term, nil, recheck); err != nil {
			result.env = nil
			if !proposal.IsExpectedRejection(err) {
				s.controller.Logger.Warn("the result of checking a change request could not be recorded; it will be retried",
					slog.String("change", c.ID), slog.String("environment", env.Key()), slog.Any("error", err))
			}
		}
	}
	if !s.recheckSchedules(env, schedules) {
		result.env = nil
	}
	return result.env != nil
}

// recheckSchedules stores the new notice of each waiting schedule, and reports whether all proposals succeeded.
func (s *session) recheckSchedules(env *fsm.Environment, schedules []model.Override) (ok bool) {
	ok = true
	for _, x := range schedules {
		if x.Done() || env.ScheduleNotice(x) == x.Progress.Notice {
			continue
		}
		recheck := fsm.AdvanceSchedule{
			Scope: model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, Flag: x.Flag, ID: x.Schedule.ID, Recheck: true}
		if err := s.controller.propose(s.ctx, s.term, nil, recheck); err != nil {
			ok = false
			if !proposal.IsExpectedRejection(err) {
				s.controller.Logger.Warn("the result of checking a schedule could not be recorded; it will be retried",
					slog.String("flag", x.Flag), slog.String("environment", env.Key()), slog.Any("error", err))
			}
		}
	}
	return ok
}
