package server

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file has the steps of a story that edit a flag by a command.

// levelArgs returns the command that serves a flag's feature to a percentage of the crowd.
func (s *story) levelArgs(flag string, level int) []string {
	switch {
	case flag == saleFlag && level == 0:
		return []string{"flag", "disable", flag}
	case flag == saleFlag:
		return []string{"flag", "enable", flag}
	case level == 0:
		return []string{"flag", "set", flag, "--default", s.baseOf(flag)}
	case level == 100:
		return []string{"flag", "set", flag, "--default", featureOf(flag)}
	}
	return []string{"flag", "set", flag, "--split", fmt.Sprintf("%s=%d%%,%s=%d%%", featureOf(flag), level, s.baseOf(flag), 100-level)}
}

// pickLevelAbove returns a higher percentage, or 100.
func (s *story) pickLevelAbove(flag string, level int) int {
	if flag == saleFlag || level == 100 {
		return 100
	}
	return level + levelStep*(1+s.random.IntN((100-level)/levelStep))
}

// pickLevelBelow returns a lower percentage, or 0.
func (s *story) pickLevelBelow(flag string, level int) int {
	if flag == saleFlag || level == 0 {
		return 0
	}
	return levelStep * s.random.IntN(level/levelStep)
}

// lastVisibleLevel returns the percentage that a flag serves, or has served before it was masked.
func (s *story) lastVisibleLevel(flag string) int {
	if mask := s.flags[flag].mask; mask != nil {
		return mask.taken.level
	}
	return s.level(flag)
}

func (s *story) raise(flag string) {
	if s.isQuiet(flag) && s.level(flag) == 100 {
		return
	}
	level := s.pickLevelAbove(flag, s.lastVisibleLevel(flag))
	before, wasQuiet, args := s.served.flags[flag], s.isQuiet(flag), s.levelArgs(flag, level)
	s.withdrawPromises(flag)
	if !s.isPromoted && s.random.IntN(6) == 0 {
		s.requestRaise(flag, level)
		return
	}
	edit := func() commandResult { return s.write(s.ann, args...) }
	result := edit()
	if !result.isDone {
		s.followRemedies(flag, level, result, edit)
		return
	}
	s.chooseLevel(flag, level)
	s.checkRaise(flag, level, before, wasQuiet)
	if strings.Contains(result.output, "no change") && !s.isMasked(flag) && s.level(flag) != level {
		s.breakRule(noChangeIsTrue, "%s serves %d %% instead of %d %%", flag, s.level(flag), level)
	}
}

func (s *story) checkRaise(flag string, level int, before *servedFlag, wasQuiet bool) {
	if lost := before.gainedSince(s.served.flags[flag]); lost > 0 {
		s.breakRule(raiseWorks, "%d users have lost %s", lost, flag)
	}
	if wasQuiet && s.level(flag) != level {
		s.breakRule(raiseWorks, "%s serves %d %% instead of %d %%", flag, s.level(flag), level)
	}
}

// requestRaise opens a request that is approved later.
func (s *story) requestRaise(flag string, level int) {
	if result := s.run(s.ann, asRequest(s.levelArgs(flag, level))...); result.request != "" {
		s.unapproved = append(s.unapproved, result.request)
		s.addPlan(flag, &plannedStep{id: result.request, kind: unapprovedEdit, level: level, start: time.Now()})
	}
}

// approveLate approves the open requests, which must not end their holds.
func (s *story) approveLate(string) {
	for _, id := range s.unapproved {
		if flag, p := s.findPlan(id); p != nil {
			s.withdrawPromises(flag)
			p.kind = plannedEdit
		} else {
			s.withdrawUnappliedPromises()
		}
		s.approve(id)
	}
	s.unapproved = nil
}

// cut lowers a percentage as an operator does in an incident.
func (s *story) cut(flag string) {
	if s.level(flag) == 0 {
		return
	}
	level, token, f := s.pickLevelBelow(flag, s.level(flag)), pickOne(s.random, s.ann, s.bob), s.flags[flag]
	args, wasQuiet := append(s.levelArgs(flag, level), "--comment", "incident"), s.isQuiet(flag)
	isRequest := !s.isPromoted && s.random.IntN(5) == 0
	if isRequest {
		args = asRequest(args)
	}
	s.withdrawPromises(flag)
	f.hasDrift = true
	edit := func() commandResult { return s.runAndApprove(token, args...) }
	switch result := edit(); {
	case result.isDone && s.level(flag) != level:
		s.breakRule(cutWorks, "%s serves %d %% instead of %d %%", flag, s.level(flag), level)
	case result.isDone:
	case isRequest, s.isProtected && !s.isBaseOff(flag): // an emergency change need not accept another variant
		s.followRemedies(flag, level, result, edit)
	default:
		s.breakRule(cutWorks, "the cut is rejected")
	}
	if s.level(flag) == level && !s.isMasked(flag) {
		s.noteCut(flag, level)
		f.hasUnseenCut = level < s.lowestLevelInFiles(flag)
		if wasQuiet {
			f.lastStopper = token
		}
	}
}

// undo reverts the last write of a flag. Its result is unknown, unless that write is another operator's stop.
func (s *story) undo(flag string) {
	before, endsStop := s.served.flags[flag], s.flags[flag].lastStopper == s.bob && !s.isProtected
	s.withdrawPromises(flag)
	result := s.write(s.ann, "flag", "undo", flag)
	if gained := s.served.flags[flag].gainedSince(before); gained > 0 && endsStop {
		s.breakRule(undoKeepsStop, "%d users get %s again", gained, flag)
	}
	if remedies := s.findRemedies(result); !result.isDone && endsStop && len(remedies) > 0 {
		remedy := pickOne(s.random, remedies...)
		s.addNote("# the remedy:")
		result = s.run(s.ann, remedy...)
		if !result.isDone && len(s.findRemedies(result)) == 0 {
			s.breakRule(remedyWorks, "the remedy fails")
		}
		if before.isMasked && !s.isMasked(flag) && !slices.Contains(remedy, "--yes") {
			s.breakRule(remedyWorks, "the remedy ends the stop")
		}
	}
	if result.isDone {
		s.chooseLevel(flag, 100)
	}
}

// editDescription makes a write that concerns no plan.
func (s *story) editDescription(flag string) {
	s.noteUnrelatedEdit(flag)
	s.write(s.ann, "flag", "set", flag, "--description", fmt.Sprint("text-", s.random.IntN(1000)))
}

func (s *story) noteUnrelatedEdit(flag string) {
	f := s.flags[flag]
	f.lastStopper = ""
	for _, p := range f.plans {
		if p.promise != "" && p.kind == plannedRollout {
			p.promise = rolloutSurvivesEdits
		}
	}
}
