package server

import (
	"slices"
	"time"
)

// This file has the steps of a story in which time passes or is frozen.

// Plans are due at whole minutes, and operators act shortly after this second, so the two never coincide.
const actingSecond = 20 * time.Second

// inMinutes returns a whole minute in the future.
func inMinutes(count int) time.Time {
	return time.Now().Truncate(time.Minute).Add(time.Duration(count) * time.Minute)
}

func formatTime(at time.Time) string { return at.UTC().Format(time.RFC3339) }

func (s *story) isFrozen() bool { return time.Now().Before(s.frozenUntil) }

func (s *story) waitAWhile(string) { s.waitUntil(inMinutes(pickOne(s.random, 1, 1, 2, 4))) }

func (s *story) waitUntil(at time.Time) {
	for time.Now().Before(at) && !s.isOver {
		before := s.served
		s.advanceTime(time.Until(inMinutes(1).Add(actingSecond)))
		s.observe()
		s.checkFreeze(before)
		s.checkClosingTime()
		s.checkExpectations()
	}
}

// checkFreeze checks the minute that has just passed.
func (s *story) checkFreeze(before servedResults) {
	for _, flag := range leveledFlags {
		// The end of a window can uncover a raise that was stored under it.
		hasWindowEnded := slices.ContainsFunc(s.flags[flag].plans, func(p *plannedStep) bool { return p.end.Equal(inMinutes(0)) })
		if gained := s.served.flags[flag].gainedSince(before.flags[flag]); gained > 0 && s.isFrozen() && !hasWindowEnded {
			s.breakRule(freezeDelaysRaises, "%d users have gained %s", gained, flag)
		}
	}
}

func (s *story) freeze(string) {
	if s.isFrozen() {
		return
	}
	args, until := []string{"env", "freeze", "--reason", "holiday"}, inMinutes(24*60)
	if s.random.IntN(3) == 0 {
		until = inMinutes(pickOne(s.random, 2, 5)).Add(-10 * time.Second) // neither a plan nor an operator acts then
		args = append(args, "--for", time.Until(until).String())
	}
	if s.run(s.ann, args...).isDone {
		s.frozenSince, s.frozenUntil = time.Now(), until
	}
}

func (s *story) unfreeze(string) {
	if s.isFrozen() {
		s.run(s.ann, "env", "unfreeze")
	}
}

// revealAll lets all plans come due, and then ends the freeze and the stops, which may have hidden their effects.
func (s *story) revealAll(string) {
	s.approveLate("")
	s.waitUntil(s.lastPlannedTime())
	wasDelayed := s.isFrozen()
	s.unfreeze("")
	for _, flag := range switchedFlags {
		s.checkExpectations()
		wasDelayed = wasDelayed || s.isMasked(flag)
		s.endStop(flag)
		s.endStop(flag) // it can be both killed and disabled
	}
	s.checkExpectations()
	if wasDelayed {
		s.waitUntil(inMinutes(rampDistance + 2))
	}
}

func (s *story) lastPlannedTime() time.Time {
	times := []time.Time{s.config.windowEnd}
	for _, f := range s.flags {
		for _, p := range f.plans {
			times = append(times, p.start, p.end)
		}
		if !f.closesSince.IsZero() {
			times = append(times, inMinutes(businessDay))
		}
	}
	for _, c := range s.customers {
		times = append(times, c.start, c.end)
	}
	return slices.MaxFunc(times, time.Time.Compare)
}
