package rollout

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/leader/proposal"
)

// This file announces the plans that will miss their time although no stop holds them. It runs beside the controller's loop, because
// checking a plan costs a dry run.

// readinessChecker is the state of that work. While isRunning is set, the other fields belong to its goroutine.
type readinessChecker struct {
	isRunning atomic.Bool
	retryAt   time.Time
	last      int64                      // when the last complete check began, in unix ms
	next      map[*fsm.Environment]int64 // the result of NextReadinessCheck for the environments of the last pass
}

// announceNotReady starts to check the environments with a plan that is due, or will be in a day, and returns when to call it again.
func (s *session) announceNotReady(now time.Time, state *fsm.State) time.Time {
	c, next := &s.readinessChecker, now.Add(proposal.IdleInterval)
	if c.isRunning.Load() {
		return next // the end of the work wakes the loop
	}
	if now.Before(c.retryAt) {
		return c.retryAt
	}
	times := map[*fsm.Environment]int64{}
	for _, env := range state.Moving() {
		at, isKnown := c.next[env]
		if !isKnown {
			at = state.NextReadinessCheck(env, c.last)
		}
		times[env] = at
		if at < next.UnixMilli() {
			next = time.UnixMilli(at)
		}
	}
	c.next = times
	if next.After(now) {
		return next
	}
	c.next = nil
	c.isRunning.Store(true)
	s.working.Go(func() {
		if s.proposeNotReady(now, state) {
			c.retryAt = now.Add(proposal.RetryDelay)
		} else {
			c.last = now.UnixMilli()
		}
		c.isRunning.Store(false)
		s.wake()
	})
	return now.Add(proposal.IdleInterval)
}

// proposeNotReady reports whether it has found any plan. The check is then repeated, because an entry can fail, or omit further plans.
func (s *session) proposeNotReady(now time.Time, state *fsm.State) (hasFound bool) {
	for _, env := range state.Moving() {
		command := state.FindNotReady(env, now.UnixMilli())
		if len(command.NotReady) == 0 {
			continue
		}
		hasFound = true
		if err := s.controller.propose(s.ctx, s.term, nil, command); err != nil && !proposal.IsExpectedRejection(err) {
			s.controller.Logger.Warn("the plans that are not ready could not be announced; it will be retried",
				slog.String("environment", env.Key()), slog.Any("error", err))
		}
	}
	return hasFound
}
