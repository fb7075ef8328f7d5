package server

import (
	"slices"
	"time"
)

// This file has what the operators of a story may expect of a flag. It has no model of merges, overrides or holds, so it cannot share their
// defects. It keeps a ceiling that holds at all times, and promises that any doubtful step withdraws.

// flagExpectations holds what operators have asked of one flag.
type flagExpectations struct {
	chosen int // the highest percentage that edits have asked for, and that no cut has taken since
	plans  []*plannedStep

	mask         *maskRecord // nil unless the flag is killed or disabled
	lastStopper  string      // the token of the operator whose stop is the flag's last write, if that is certain
	hasUnseenCut bool        // a command has cut the flag below its percentage in the files
	hasDrift     bool        // a command or a plan may have changed the percentage of the definition
	hasTarget    bool
	guard        *guardedRaise
	closesSince  time.Time // when the recurring disable was created; zero without one
}

// plannedStep is a plan that serves a percentage.
type plannedStep struct {
	id          string
	kind        planKind
	level       int
	limit       int // what it may serve: its level, or less after a stop
	start, end  time.Time
	hasRun      bool
	isResumable bool      // only one kill or disable has withdrawn its promise, so a resume renews it
	promise     storyRule // the rule by which it must run; empty if it need not

	previous     *plannedStep // the earlier step of its ramp; nil once another write may have replaced that step
	delayedUntil time.Time    // the earliest time that keeps the distance to the previous step
}

type planKind int

const (
	plannedEdit planKind = iota
	unapprovedEdit
	plannedPromotion
	plannedOverride // a schedule
	plannedRollout
)

// maskRecord describes the first kill or disable of those that are in force.
type maskRecord struct {
	taken     *servedFlag // what the flag served before it
	isRaised  bool        // a raise was written since
	isInDoubt bool        // a write or a plan may have changed what the flag will serve
}

func (p *plannedStep) hasEnded() bool { return !p.end.IsZero() && !time.Now().Before(p.end) }
func (p *plannedStep) isDue() bool    { return !time.Now().Before(p.start) }

// isFinished reports whether the plan can no longer change or override the flag.
func (p *plannedStep) isFinished() bool {
	return p.hasEnded() || p.hasRun && (p.kind == plannedEdit || p.kind == plannedPromotion)
}

func (f *flagExpectations) hasOpenPlans() bool {
	return f.guard != nil || slices.ContainsFunc(f.plans, func(p *plannedStep) bool { return !p.isFinished() })
}

func (f *flagExpectations) hasOpenWindow() bool {
	return slices.ContainsFunc(f.plans, func(p *plannedStep) bool { return !p.end.IsZero() && !p.hasEnded() })
}

func (f *flagExpectations) hasDueRollout() bool {
	return slices.ContainsFunc(f.plans, func(p *plannedStep) bool { return p.kind == plannedRollout && p.isDue() })
}

// noteMask records the beginning or the end of a kill or a disable, whichever write has caused it.
func (f *flagExpectations) noteMask(before, after *servedFlag) {
	switch {
	case !after.isMasked:
		f.mask = nil
	case f.mask == nil && before != nil:
		f.mask = &maskRecord{taken: before, isInDoubt: f.hasOpenPlans()}
	}
}

// isQuiet reports whether a flag serves its definition, and nothing is going to change that.
func (s *story) isQuiet(flag string) bool {
	_, isUnapplied := s.files.unapplied[flag]
	return !s.isMasked(flag) && !s.flags[flag].hasOpenPlans() && !isUnapplied
}

// withdrawPromises notes a write that may hold, replace or conflict with the plans of a flag.
func (s *story) withdrawPromises(flag string) {
	for _, p := range s.flags[flag].plans {
		p.previous, p.isResumable = nil, false
	}
	s.withdrawPromisesForMask(flag)
	if slices.Contains(segmentFlags, flag) {
		s.withdrawCustomerStarts()
	}
}

// withdrawPromisesForMask is withdrawPromises for a kill or a disable, which leaves ramps intact and shared plans running.
func (s *story) withdrawPromisesForMask(flag string) {
	f := s.flags[flag]
	for _, p := range f.plans {
		p.promise = ""
	}
	f.lastStopper = ""
	if f.mask != nil {
		f.mask.isInDoubt = true
	}
	if f.guard != nil {
		f.guard.mustRevert = false
	}
	if summary := s.flags[summaryFlag]; flag == searchFlag && summary.mask != nil {
		summary.mask.isInDoubt = true
	}
}

func (s *story) withdrawAllPromises() {
	for _, flag := range switchedFlags {
		s.withdrawPromises(flag)
	}
}

// chooseLevel notes that an operator has asked for a percentage, which the flag may serve from now on.
func (s *story) chooseLevel(flag string, level int) {
	f := s.flags[flag]
	f.chosen, f.hasUnseenCut, f.hasDrift = max(f.chosen, level), false, true
	if f.mask != nil {
		f.mask.isRaised = true
	}
}

// noteCut lowers the ceiling of a flag, for its definition and all its plans.
func (s *story) noteCut(flag string, level int) {
	f := s.flags[flag]
	f.chosen = min(f.chosen, level)
	for _, p := range f.plans {
		p.limit = min(p.limit, level)
	}
}

// holdWaitingPlans limits the plans that certainly have not begun.
func (s *story) holdWaitingPlans(flag string, level int) {
	for _, p := range s.flags[flag].plans {
		if !p.isDue() || p.kind == unapprovedEdit || s.isFrozen() && p.start.After(s.frozenSince) {
			p.limit = min(p.limit, level)
		}
	}
}

// checkExpectations runs after every step and every minute.
func (s *story) checkExpectations() {
	for _, flag := range leveledFlags {
		s.trackPlans(flag)
		s.checkCeiling(flag)
		s.checkPromises(flag)
	}
	s.checkCustomers()
	s.checkConfig()
}

// trackPlans notes which plans have run. While a step of a ramp has not, the next step moves away.
func (s *story) trackPlans(flag string) {
	for _, p := range s.flags[flag].plans {
		if p.previous != nil && !p.previous.hasRun {
			distance := p.start.Sub(p.previous.start)
			if isWaiting := !s.isMasked(flag) || p.previous.limit < p.previous.level; !isWaiting {
				p.previous, p.isResumable = nil, false // the mask hides when it runs
			} else if s.level(flag) < p.previous.level {
				p.delayedUntil = time.Now().Add(distance)
			}
		}
	}
	for _, p := range s.flags[flag].plans {
		isAlone := p.promise != "" || slices.ContainsFunc(s.flags[flag].plans, func(next *plannedStep) bool { return next.previous == p })
		if isAlone && p.isDue() && !s.isMasked(flag) && (s.level(flag) == p.level || p.level > 0 && s.level(flag) > p.level) {
			p.hasRun, p.promise = true, ""
		}
	}
}

// checkCeiling requires an edit or a plan that allows the served percentage. A plan that once did names the broken rule.
func (s *story) checkCeiling(flag string) {
	level, rule := s.level(flag), releaseIsChosen
	if level <= s.flags[flag].chosen {
		return
	}
	for _, p := range s.flags[flag].plans {
		switch {
		case p.level < level || !p.isDue():
		case p.hasEnded():
			rule = endsRun
		case p.limit < level:
			rule = stopHoldsPlans
		case p.previous != nil && time.Now().Before(p.delayedUntil):
			rule = stepsKeepDistance
		default:
			return
		}
	}
	s.breakRule(rule, "%s serves %d %%", flag, level)
}

func (s *story) checkPromises(flag string) {
	for _, p := range s.flags[flag].plans {
		isWithdrawal := p.level == 0 && s.isBaseOff(flag)
		switch {
		case p.promise == "" || !p.isDue() || p.hasEnded():
		case s.isFrozen() && !isWithdrawal:
			if p.kind == plannedPromotion {
				p.promise = promotionWaitsForFreeze
			}
		case p.previous != nil && p.delayedUntil.After(p.start) && time.Now().Before(p.delayedUntil.Add(time.Minute+time.Second)):
			// The previous step has run up to a minute after it was last seen waiting.
		case p.kind == plannedRollout && s.level(flag) >= rolloutFirstStep:
			p.promise = ""
		default:
			s.breakRule(p.promise, "%s serves %d %%, although %s is due", flag, s.level(flag), p.id)
		}
	}
}
