package server

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file has the steps of a story that create and resume plans.

const (
	rampDistance     = 2  // minutes between the steps of a ramp
	businessDay      = 4  // minutes between two occurrences of a recurring schedule
	rolloutFirstStep = 75 // percent
)

func (s *story) addPlan(flag string, p *plannedStep) {
	f := s.flags[flag]
	p.limit, f.plans = p.level, append(f.plans, p)
	f.hasDrift = f.hasDrift || p.kind != plannedOverride
	f.hasUnseenCut = false
	if f.mask != nil && p.level > 0 {
		f.mask.isRaised = true
	}
}

func (s *story) findPlan(id string) (flag string, p *plannedStep) {
	for flag, f := range s.flags {
		for _, p := range f.plans {
			if p.id == id {
				return flag, p
			}
		}
	}
	return "", nil
}

// plan writes a plan, and reports whether it was accepted. The plan must run if nothing else concerns the flag.
func (s *story) plan(flag string, p *plannedStep, args ...string) bool {
	if s.isQuiet(flag) && p.level != s.level(flag) && p.promise == "" {
		p.promise = plansRun
	}
	s.withdrawPromises(flag)
	return s.writePlan(flag, p, args...)
}

func (s *story) writePlan(flag string, p *plannedStep, args ...string) bool {
	result := s.addSuggestedOptions(s.ann, s.write(s.ann, args...))
	if match := createdPlan.FindStringSubmatch(result.output); match != nil {
		p.id = match[1]
	}
	if result.isDone {
		s.addPlan(flag, p)
	}
	return result.isDone
}

func (s *story) pickStart() time.Time { return inMinutes(pickOne(s.random, 1, 1, 2, 3)) }

func (s *story) scheduleArgs(flag string, level int, start time.Time) []string {
	args := []string{"flag", "schedule", "create", flag, "--at", formatTime(start)}
	switch {
	case flag == saleFlag:
		return append(args, "--enable")
	case level == 100:
		return append(args, "--value", featureOf(flag))
	}
	return append(args, "--value", featureOf(flag), "--percentage", fmt.Sprint(level))
}

// planWindow often waits for the start, so that later steps meet the override.
func (s *story) planWindow(flag string) {
	p := &plannedStep{kind: plannedOverride, level: s.pickLevelAbove(flag, s.lastVisibleLevel(flag)), start: s.pickStart()}
	p.end = p.start.Add(pickOne(s.random, 2*time.Minute, 4*time.Minute))
	if s.plan(flag, p, append(s.scheduleArgs(flag, p.level, p.start), "--until", formatTime(p.end))...) && s.random.IntN(3) > 0 {
		s.waitUntil(p.start)
	}
}

func (s *story) scheduleWithoutEnd(flag string) {
	p := &plannedStep{kind: plannedOverride, level: s.pickLevelAbove(flag, s.lastVisibleLevel(flag)), start: s.pickStart()}
	if s.plan(flag, p, s.scheduleArgs(flag, p.level, p.start)...) && s.random.IntN(3) > 0 {
		s.waitUntil(p.start)
	}
}

// editAtArgs returns a command that changes the definition later: a request with a start time, or a permanent schedule.
func (s *story) editAtArgs(flag string, p *plannedStep, isSchedule bool) []string {
	if isSchedule {
		return append(s.scheduleArgs(flag, p.level, p.start), "--permanent")
	}
	return append(s.levelArgs(flag, p.level), "--start-at", formatTime(p.start))
}

func (s *story) planLaunch(flag string) {
	p := &plannedStep{level: s.pickLevelAbove(flag, s.lastVisibleLevel(flag)), start: s.pickStart()}
	if s.isPromoted && s.random.IntN(2) == 0 {
		s.planPromotion(flag, p)
		return
	}
	s.plan(flag, p, s.editAtArgs(flag, p, s.random.IntN(3) == 0)...)
}

// planWithdrawal plans to take the feature from the whole crowd.
func (s *story) planWithdrawal(flag string) {
	if p := (&plannedStep{start: s.pickStart()}); s.level(flag) > 0 {
		if s.isQuiet(flag) {
			p.promise = endsRun
		}
		s.plan(flag, p, s.editAtArgs(flag, p, false)...)
	}
}

// planRampSteps plans two raises, and reports whether the second was rejected.
func (s *story) planRampSteps(flag string) (isSecondRejected bool) {
	first := &plannedStep{level: s.level(flag) + levelStep, start: s.pickStart()}
	second := &plannedStep{level: first.level + levelStep, start: first.start.Add(rampDistance * time.Minute)}
	isSchedule := s.random.IntN(3) == 0
	if second.level > 100 || !s.plan(flag, first, s.editAtArgs(flag, first, isSchedule)...) {
		return false
	}
	if first.promise != "" {
		second.previous, second.promise = first, plansRun
	}
	return !s.writePlan(flag, second, s.editAtArgs(flag, second, isSchedule)...)
}

func (s *story) planRamp(flag string) { s.planRampSteps(flag) }

func (s *story) planRampUnderMaxStep(flag string) {
	if !s.rules[maxStepUsesForecast] || !s.isQuiet(flag) {
		return
	}
	s.run(s.admin, "env", "policy", "--max-step", fmt.Sprint(levelStep+5))
	if s.planRampSteps(flag) {
		s.breakRule(maxStepUsesForecast, "the second step is rejected")
	}
	s.run(s.admin, "env", "policy", "--max-step", "100")
}

// startRollout starts a rollout now or later.
func (s *story) startRollout(flag string) {
	if s.isMasked(flag) || s.level(flag) >= rolloutFirstStep {
		return
	}
	p := &plannedStep{kind: plannedRollout, level: 100, start: time.Now()}
	args := []string{
		"rollout", "start", flag, "--variant", featureOf(flag), "--steps", fmt.Sprint(rolloutFirstStep, ",100"), "--hold", "3m",
		"--no-analysis", "--controls", "default", "--yes",
	}
	if s.random.IntN(2) == 0 {
		p.start = s.pickStart()
		args = append(args, "--start-at", formatTime(p.start))
	}
	if s.plan(flag, p, args...) && s.flags[flag].hasTarget { // the expiry of a target edits the flag
		s.noteUnrelatedEdit(flag)
	}
}

func (s *story) abortRollout(flag string) {
	f := s.flags[flag]
	if !f.hasDueRollout() {
		return
	}
	// With a single rollout at its first step, the abort must return the flag to its definition.
	isRunning := len(f.plans) == 1 && s.level(flag) == rolloutFirstStep && f.chosen < rolloutFirstStep && f.plans[0].limit == 100
	s.withdrawPromises(flag)
	if result := s.run(s.bob, "rollout", "abort", flag, "--reason", "incident"); isRunning {
		if !result.isDone || s.level(flag) > f.chosen {
			s.breakRule(stopWorks, "%s serves %d %% after the abort", flag, s.level(flag))
		}
		f.plans[0].limit = 0
	}
}

// planBusinessHours creates a recurring enable and a recurring disable.
func (s *story) planBusinessHours(flag string) {
	f := s.flags[flag]
	if !f.closesSince.IsZero() {
		return
	}
	create := []string{"flag", "schedule", "create", flag, "--cron"}
	sinceOpening := (time.Now().Minute() + businessDay - 1) % businessDay
	opening := &plannedStep{kind: plannedOverride, level: 100, start: inMinutes(businessDay - sinceOpening)}
	if !s.plan(flag, opening, append(create, fmt.Sprintf("1-59/%d * * * *", businessDay), "--enable")...) {
		return
	}
	opening.promise = ""
	if s.write(s.ann, append(create, fmt.Sprintf("3-59/%d * * * *", businessDay), "--disable")...).isDone {
		f.closesSince = time.Now()
	}
	if s.random.IntN(3) > 0 {
		s.waitUntil(opening.start)
	}
}

// checkClosingTime requires the sale to be off after its recurring disable, unless an enable was due at the same time.
func (s *story) checkClosingTime() {
	f, now := s.flags[saleFlag], inMinutes(0)
	isTied := slices.ContainsFunc(f.plans, func(p *plannedStep) bool { return p.start.Equal(now) })
	if !f.closesSince.IsZero() && now.Minute()%businessDay == 3 && !isTied && s.level(saleFlag) > 0 {
		s.breakRule(recurringDisableRuns, "the sale is on after its closing time")
	}
}

// resumePlans runs the commands that stops have printed for the plans that they hold.
func (s *story) resumePlans(string) {
	resumes := s.resumes
	s.resumes = nil
	if s.random.IntN(3) == 0 {
		resumes = resumes[:min(1, len(resumes))]
	}
	for _, resume := range resumes {
		id := resume[slices.Index(resume, "resume")+1]
		s.noteResume(id)
		s.runWithSuggestedOptions(s.ann, resume...)
		if flag, p := s.findPlan(id); p != nil {
			s.renewPromise(flag, p)
		}
	}
}

// renewPromise requires a resumed plan to run, if only the stop that has ended stood in its way.
func (s *story) renewPromise(flag string, p *plannedStep) {
	if p.isResumable && !s.isMasked(flag) {
		p.promise = remedyWorks
	}
	p.isResumable = false
}

// noteResume allows a plan to serve its percentage again. An unknown ID can belong to any flag.
func (s *story) noteResume(id string) {
	flag, p := s.findPlan(id)
	if p == nil {
		for _, flag := range leveledFlags {
			s.noteResumeOfAll(flag)
		}
		return
	}
	s.withdrawPromisesForMask(flag)
	p.limit = p.level
	if p.previous != nil && p.previous.limit < p.previous.level { // the operator skips the previous step
		p.previous, p.isResumable = nil, false
	}
}

func (s *story) noteResumeOfAll(flag string) {
	s.withdrawPromisesForMask(flag)
	for _, p := range s.flags[flag].plans {
		p.limit = p.level
	}
	if _, isUnapplied := s.files.unapplied[flag]; isUnapplied {
		s.chooseLevel(flag, s.levelInFiles(flag))
	}
}

// postponeHeldRequest gives a held request a new time, which must not end its hold.
func (s *story) postponeHeldRequest(flag string) {
	for _, p := range s.flags[flag].plans {
		if p.limit < p.level && p.kind == plannedEdit && strings.Count(p.id, "-") == 4 {
			s.withdrawPromises(flag)
			s.run(s.ann, "change", "schedule", p.id, "--at", formatTime(inMinutes(1)))
			p.start = slices.MinFunc([]time.Time{p.start, inMinutes(1)}, time.Time.Compare)
			s.waitUntil(inMinutes(1))
			return
		}
	}
}
