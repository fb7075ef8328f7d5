package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file has the steps of a story that edit the flag files.

func (s *story) commitLevel(flag string, level int) commandResult {
	s.markUnapplied(flag)
	s.setLevelInFiles(flag, level)
	return s.publishFiles(flag, fmt.Sprintf("%s to %d %%", flag, level))
}

func (s *story) commitRaise(flag string) {
	if s.levelInFiles(flag) == 100 {
		return
	}
	level, before := s.pickLevelAbove(flag, s.levelInFiles(flag)), s.served.flags[flag]
	wasQuiet, wasDrifted, isOnlyEdit := s.isQuiet(flag), s.flags[flag].hasDrift, len(s.files.unapplied) == 0
	edit := func() commandResult { return s.commitLevel(flag, level) }
	switch result := edit(); {
	case !isOnlyEdit || result.request != "":
	case result.isDone && before.isMasked:
		if mask := s.flags[flag].mask; mask != nil {
			mask.isRaised = true
		}
	case result.isDone && level > before.level:
		s.checkRaise(flag, level, before, wasQuiet)
	case result.isDone && s.level(flag) < before.level:
		rule := raiseWorks
		if wasDrifted {
			rule = mergedRaiseIsNoCut
		}
		s.breakRule(rule, "a raise in the files has lowered %s", flag)
	case !result.isDone && level > before.level:
		s.followRemedies(flag, level, result, edit)
	}
}

// commitOtherRaise raises another flag, which leaves a request open if the environment is protected and frozen.
func (s *story) commitOtherRaise(flag string) {
	if s.isProtected {
		s.freeze("")
	}
	s.commitRaise(otherSplitFlag(flag))
}

func (s *story) commitCut(flag string) {
	if s.isPromoted && flag == saleFlag && s.levelInFiles(flag) == 0 && s.level(flag) > 0 {
		s.promoteRepeatedDisable(flag)
		return
	}
	if s.levelInFiles(flag) == 0 {
		return
	}
	level := s.pickLevelBelow(flag, s.levelInFiles(flag))
	isCut := level < s.lowestLevelInFiles(flag) && level < s.level(flag)
	wasDrifted := s.flags[flag].hasDrift || !s.files.isEnabled(flag)
	s.flags[flag].hasUnseenCut = false
	isOnlyEdit, edit := len(s.files.unapplied) == 0, func() commandResult { return s.commitLevel(flag, level) }
	result := edit()
	// A move to another variant than the off variant can need an approval, wait with earlier commits, or conflict with drift.
	mayWait := !s.isBaseOff(flag) && (s.isProtected || s.isFrozen() || wasDrifted || !isOnlyEdit) || s.isPromoted && s.isFrozen()
	switch {
	case !isCut || s.isMasked(flag):
	case s.level(flag) == level:
		s.noteCut(flag, level)
	case !result.isDone && (s.isPromoted || s.isProtected) && s.flags[flag].hasDueRollout(): // only an operator aborts it there
		if isOnlyEdit {
			s.followRemedies(flag, level, result, edit)
		}
	case !mayWait || result.isDone && result.request == "":
		s.breakRule(mergedStopWorks, "%s serves %d %% instead of %d %%", flag, s.level(flag), level)
	}
}

// promoteRepeatedDisable enables and disables a flag in staging, and promotes only the result, which dev already stores.
func (s *story) promoteRepeatedDisable(flag string) {
	s.addNote("# commit: enable %s, for staging only", flag)
	s.setLevelInFiles(flag, 100)
	s.applyToStaging()
	s.setLevelInFiles(flag, 0)
	isLaunchedBySchedule := s.flags[flag].chosen == 0 && !slices.ContainsFunc(s.flags[flag].plans, func(p *plannedStep) bool {
		return p.kind != plannedOverride
	})
	result := s.publishFiles(flag, "disable "+flag)
	if result.isDone && isLaunchedBySchedule && s.level(flag) > 0 && !strings.Contains(result.output, "schedule") {
		s.breakRule(mergedStopWorks, "%s stays on, and the promotion does not report that", flag)
	}
}

func (s *story) commitDisable(flag string) {
	if _, isUnapplied := s.files.unapplied[flag]; s.isMasked(flag) || !s.files.isEnabled(flag) || isUnapplied && s.isPromoted {
		return
	}
	before := s.served
	s.noteComingMask(flag)
	s.files.findFlag(flag)["enabled"] = false
	switch result := s.publishFiles(flag, "disable "+flag); {
	case s.isMasked(flag):
		s.noteMasked(flag, before)
	case result.isDone || !s.isPromoted || !s.isFrozen():
		s.breakRule(mergedStopWorks, "%s is not disabled", flag)
	}
}

// commitSwap disables a flag and raises another in one commit. A freeze makes a protected environment wait for an approval.
func (s *story) commitSwap(flag string) {
	other := otherSplitFlag(flag)
	if s.isPromoted || len(s.files.unapplied) > 0 || !s.isQuiet(flag) || !s.isQuiet(other) || !s.files.isEnabled(flag) ||
		s.flags[other].hasDrift || s.level(other) == 100 || s.served.flags[flag].countUsers() == 0 {
		return
	}
	level := s.pickLevelAbove(other, s.level(other))
	s.noteComingMask(flag)
	s.markUnapplied(other)
	s.setLevelInFiles(other, level)
	s.files.findFlag(flag)["enabled"] = false
	result := s.publishFiles(flag, fmt.Sprintf("disable %s, and %s to %d %%", flag, other, level))
	if s.isMasked(flag) != (s.level(other) == level) {
		s.breakRule(swapStaysWhole, "half of the commit is served")
	}
	if s.isMasked(flag) {
		return
	}
	kills := slices.DeleteFunc(s.findRemedies(result), func(remedy []string) bool { return !slices.Contains(remedy, "kill") })
	if result.isDone || len(kills) == 0 {
		s.breakRule(swapStaysWhole, "the disable waits, but the run does not fail with a kill command")
		return
	}
	s.addNote("# the remedy:")
	s.maskFlag(flag, kills[0]...)
}

func otherSplitFlag(flag string) string {
	return splitFlags[(slices.Index(splitFlags, flag)+1)%len(splitFlags)]
}

func (s *story) planPromotion(flag string, p *plannedStep) {
	if p.level <= s.levelInFiles(flag) {
		return
	}
	isPromised := s.isQuiet(flag) && s.level(flag) == s.levelInFiles(flag) && !s.flags[flag].hasTarget && len(s.flags[flag].plans) == 0 &&
		len(s.customers) == firstCustomers
	s.addNote("# commit: %s to %d %%", flag, p.level)
	s.markUnapplied(flag)
	s.setLevelInFiles(flag, p.level)
	s.applyToStaging()
	p.kind = plannedPromotion
	if s.plan(flag, p, append(promoteArgs(flag), "--start-at", formatTime(p.start))...) && isPromised {
		p.promise = plansRun
	}
}

func (s *story) promoteKilledFlag(flag string) {
	if _, isUnapplied := s.files.unapplied[flag]; !s.isPromoted || s.levelInFiles(flag) == 100 || isUnapplied {
		return
	}
	before := s.served.flags[flag]
	s.run(s.bob, "flag", "kill", flag, "-e", "staging")
	s.commitLevel(flag, 100)
	if gained := s.served.flags[flag].gainedSince(before); gained > 0 {
		s.breakRule(promotionRespectsKills, "%d users have gained %s", gained, flag)
	}
	s.markUnapplied(flag)
	s.run(s.bob, "flag", "unkill", flag, "-e", "staging", "--yes")
}

// The remaining steps end their story, because the other steps rely on the names and the files that they change.

// beginLastStep reports whether a rule is selected, and the files match the server well enough for its step.
func (s *story) beginLastStep(rule storyRule) bool {
	return s.rules[rule] && len(s.files.unapplied) == 0 && !s.isFrozen()
}

func (s *story) checkNoUserLoses(rule storyRule, flag, commit string) {
	before := s.served.flags[flag]
	s.publishFiles(flag, commit)
	if lost := before.gainedSince(s.served.flags[flag]); lost > 0 {
		s.breakRule(rule, "%d users have lost %s", lost, flag)
	}
	s.isOver = true
}

func (s *story) renameRule(flag string) {
	if s.beginLastStep(renamedRuleKeepsUsers) {
		s.files.parse(s.t, strings.NewReplacer(`"id":"pro"`, `"id":"paying"`, `["pro"]`, `["pro","team"]`).Replace(s.files.render(s.t)))
		s.checkNoUserLoses(renamedRuleKeepsUsers, flag, "rename the rule pro to paying, and add the plan team")
	}
}

func (s *story) renameSegment(flag string) {
	if s.beginLastStep(renamedSegmentKeepsKeys) && !s.isPromoted {
		s.files.parse(s.t, strings.NewReplacer(`"key":"pilot"`, `"key":"paid"`, `["pilot"]`, `["paid"]`).Replace(s.files.render(s.t)))
		s.checkNoUserLoses(renamedSegmentKeepsKeys, flag, "rename the segment pilot to paid")
	}
}

// promoteSharedSegment promotes a flag whose segment has grown, while the other flag of that segment is killed in the source.
func (s *story) promoteSharedSegment(flag string) {
	if !s.beginLastStep(promotionChecksAllFlags) || !s.isPromoted {
		return
	}
	killed := segmentFlags[1-slices.Index(segmentFlags, flag)]
	before := s.served.flags[killed]
	s.run(s.bob, "flag", "kill", killed, "-e", "staging")
	s.run(s.ann, "segment", "add", "pilot", customerKey(customerCount-1), "-e", "staging")
	s.run(s.ann, append(promoteArgs(flag), "--execute", "--keep-segments=false")...)
	if gained := s.served.flags[killed].gainedSince(before); gained > 0 {
		s.breakRule(promotionChecksAllFlags, "%d users have gained %s", gained, killed)
	}
	s.isOver = true
}

// revertNewFlag commits a flag that is on, lets an application evaluate it, and reverts the commit.
func (s *story) revertNewFlag(string) {
	if !s.beginLastStep(removalIsReported) || s.isPromoted {
		return
	}
	token := s.createToken("shop", model.Grant{Kind: model.TokenServer, Environments: []string{"dev"}})
	isServed := func() bool {
		r := httptest.NewRequest(http.MethodPost, "/ofrep/v1/evaluate/flags/new", strings.NewReader(`{"context": {"targetingKey": "a"}}`))
		r.Header.Set("Authorization", "Bearer "+token)
		r.Header.Set("Content-Type", "application/json")
		response := httptest.NewRecorder()
		s.api.ServeHTTP(response, r)
		return strings.Contains(response.Body.String(), `"value":true`)
	}
	flags := s.files.content["flags"].([]any)
	s.addNote("# commit: add the flag new")
	s.files.content["flags"] = append(slices.Clip(flags), map[string]any{"key": "new", "type": "boolean", "enabled": true, "default": "on"})
	s.runPipeline()
	if isServed() {
		s.waitUntil(inMinutes(1))
		s.addNote("# commit: revert the last commit")
		s.files.content["flags"] = flags
		if s.runPipeline().isDone && isServed() {
			s.breakRule(removalIsReported, "the flag new stays on")
		}
	}
	s.isOver = true
}

// applyOutdatedCheckout lets one operator enable a flag from the files, and another apply the files from before that commit.
func (s *story) applyOutdatedCheckout(flag string) {
	if !s.beginLastStep(outdatedCheckoutAsks) || s.isPromoted || s.isProtected || !s.isQuiet(flag) || s.levelInFiles(flag) > 0 {
		return
	}
	s.run(s.ann, "apply", s.writeFlagFiles())
	s.addNote("# commit: enable %s", flag)
	s.setLevelInFiles(flag, 100)
	s.run(s.bob, "apply", s.writeFlagFiles())
	if s.level(flag) == 100 {
		s.addNote("# the checkout from before that commit:")
		s.setLevelInFiles(flag, 0)
		s.run(s.ann, "apply", s.writeFlagFiles())
		if s.level(flag) == 0 {
			s.breakRule(outdatedCheckoutAsks, "%s is disabled again", flag)
		}
	}
	s.isOver = true
}
