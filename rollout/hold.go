package rollout

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/leader/proposal"
)

// This file proposes the verdicts on possible stops, and the reminders of held plans. It runs beside the controller's loop, because a
// complex flag must not delay a rollback.

// stopEvaluator is the state of that work. While isRunning is set, retryAt belongs to its goroutine.
type stopEvaluator struct {
	isRunning atomic.Bool
	retryAt   time.Time
	reminders map[*fsm.Environment]int64 // the result of NextReminder for the environments of the last pass
}

// holdPlans starts to check the environments that have a possible stop or a due reminder, and returns when to call it again.
func (s *session) holdPlans(now time.Time, state *fsm.State) time.Time {
	e, next := &s.stopEvaluator, now.Add(proposal.IdleInterval)
	if e.isRunning.Load() {
		return next // the end of the work wakes the loop
	}
	if now.Before(e.retryAt) {
		return e.retryAt
	}
	var waiting []*fsm.Environment
	reminders := map[*fsm.Environment]int64{}
	for _, env := range state.Moving() {
		at, isKnown := e.reminders[env]
		if !isKnown {
			at = env.NextReminder()
		}
		if reminders[env] = at; env.HasPendingStops() || at <= now.UnixMilli() {
			waiting = append(waiting, env)
		} else if at < next.UnixMilli() {
			next = time.UnixMilli(at)
		}
	}
	e.reminders = reminders
	if len(waiting) == 0 {
		return next
	}
	e.isRunning.Store(true)
	s.working.Go(func() {
		for _, env := range waiting {
			err := s.controller.propose(s.ctx, s.term, nil, state.EvaluateStops(env))
			if err != nil {
				e.retryAt = now.Add(proposal.RetryDelay)
			}
			if err != nil && !proposal.IsExpectedRejection(err) {
				s.controller.Logger.Warn("the holds after a stop could not be recorded; the plans wait, and it will be retried",
					slog.String("environment", env.Key()), slog.Any("error", err))
			}
		}
		e.isRunning.Store(false)
		s.wake()
	})
	return next
}
