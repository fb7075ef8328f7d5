package server

import "time"

// This file has the steps of a story that start guards and make them fail.

const guardDuration = 5 * time.Minute

// guardedRaise is a raise whose guard may still revert it.
type guardedRaise struct {
	from       int
	end        time.Time
	mustRevert bool
}

func (s *story) writeWithGuard(args ...string) commandResult {
	return s.write(s.ann, append(args, "--guard", guardDuration.String())...)
}

func (s *story) raiseWithGuard(flag string) {
	from := s.level(flag)
	if !s.isQuiet(flag) || from == 100 {
		return
	}
	level := s.pickLevelAbove(flag, from)
	s.withdrawPromises(flag)
	if s.writeWithGuard(s.levelArgs(flag, level)...).isDone {
		s.chooseLevel(flag, level)
		s.flags[flag].guard = &guardedRaise{from: from, end: time.Now().Add(guardDuration), mustRevert: true}
	}
}

// failMetric lets the metric fail for two minutes. Of several guards only one need revert, so it checks a guard only if it is alone.
func (s *story) failMetric(string) {
	var guarded []string
	for _, flag := range leveledFlags {
		if s.flags[flag].guard != nil {
			guarded = append(guarded, flag)
		}
	}
	if s.config.guardedTimeout != "" {
		guarded = append(guarded, shopConfig)
	}
	if len(guarded) == 0 {
		return
	}
	s.addNote("# the metric fails")
	s.metric.isFailing.Store(true)
	s.waitUntil(inMinutes(2))
	s.metric.isFailing.Store(false)
	s.addNote("# the metric recovers")
	switch flag, c := guarded[0], &s.config; {
	case len(guarded) > 1:
	case flag == shopConfig:
		if time.Now().Before(c.guardEnd) && s.served.fields["timeout"] != c.guardedTimeout {
			s.breakRule(c.guardRule, "the timeout is still %s", s.served.fields["timeout"])
		}
	default:
		if g := s.flags[flag].guard; g.mustRevert && time.Now().Before(g.end) && s.level(flag) != g.from {
			s.breakRule(guardReverts, "%s serves %d %% instead of %d %%", flag, s.level(flag), g.from)
		}
	}
}
