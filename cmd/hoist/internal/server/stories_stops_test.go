package server

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/admission/restore"
)

// This file has the steps of a story that kill, disable and restore, and those that end such stops.

func (s *story) kill(flag string) {
	if !s.served.flags[flag].isKilled {
		s.maskFlag(flag, "flag", "kill", flag, "--reason", "incident")
	}
}

func (s *story) disable(flag string) {
	if wasQuiet := flag != summaryFlag && s.isQuiet(flag); !s.isMasked(flag) {
		s.maskFlag(flag, "flag", "disable", flag, "--comment", "incident")
		if wasQuiet {
			s.flags[flag].lastStopper = s.bob
		}
	}
}

func (s *story) maskFlag(flag string, args ...string) {
	s.noteComingMask(flag)
	before := s.served
	if result := s.run(s.bob, args...); !result.isDone || s.served.flags[flag].countUsers() > 0 {
		s.breakRule(stopWorks, "%d users keep %s", s.served.flags[flag].countUsers(), flag)
		return
	}
	s.noteMasked(flag, before)
}

// noteComingMask withdraws the promises that a kill or a disable of a flag may break, and keeps those of shared plans.
func (s *story) noteComingMask(flag string) {
	for _, p := range s.flags[flag].plans {
		p.isResumable = p.promise != "" && p.level > 0 && (p.kind == plannedEdit || p.kind == plannedOverride)
	}
	s.withdrawPromisesForMask(flag)
	isOtherMasked := slices.ContainsFunc(segmentFlags, func(other string) bool { return other != flag && s.isMasked(other) })
	if isOtherMasked {
		s.withdrawCustomerStarts()
	}
	if flag == summaryFlag {
		for _, p := range s.flags[searchFlag].plans {
			if p.promise == plansRun {
				p.promise = sharedPlansRun
			}
		}
	}
}

func (s *story) noteMasked(flag string, before servedResults) {
	if !before.flags[flag].isMasked {
		s.holdWaitingPlans(flag, before.flags[flag].level)
	}
	if mask := s.flags[flag].mask; flag == summaryFlag && !before.flags[flag].isMasked {
		mask.isRaised = !s.isMasked(searchFlag) // only a raise of the search can give it more users
		mask.isInDoubt = !s.isQuiet(searchFlag)
	}
}

// endStop unkills or enables a flag.
func (s *story) endStop(flag string) {
	if !s.isMasked(flag) {
		return
	}
	mask, args := *s.flags[flag].mask, []string{"flag", "enable", flag}
	if s.served.flags[flag].isKilled {
		args[1] = "unkill"
	}
	s.withdrawPromisesForMask(flag)
	if !s.isProtected && args[1] == "enable" && !s.files.isEnabled(flag) && s.random.IntN(2) == 0 {
		s.files.findFlag(flag)["enabled"] = true
		s.publishFiles(flag, "enable "+flag)
		return
	}
	isResuming := s.random.IntN(3) == 0
	if isResuming {
		args = append(args, "--resume")
		s.noteResumeOfAll(flag)
		if flag == summaryFlag {
			s.noteResumeOfAll(searchFlag)
		}
	}
	result := s.write(s.ann, args...)
	switch {
	case result.isDone && isResuming:
		for _, p := range s.flags[flag].plans {
			s.renewPromise(flag, p)
		}
	case result.isDone && s.isProtected: // the approval is the confirmation
	case result.isDone:
		s.checkRelease(flag, mask)
	case !mask.isInDoubt:
		s.breakRule(plainEnableWorks, "the command is rejected, although nothing was raised")
	case len(s.findRemedies(result)) > 0 && !s.addSuggestedOptions(s.ann, result).isDone:
		s.breakRule(remedyWorks, "no option ends the stop")
	}
}

// checkRelease checks a flag whose stop may have ended without a confirmation.
func (s *story) checkRelease(flag string, mask maskRecord) {
	if mask.isRaised && s.level(flag) > mask.taken.level {
		s.breakRule(releaseIsConfirmed, "%s serves %d %%, and %d %% before the stop", flag, s.level(flag), mask.taken.level)
	}
}

// runMaintenance plans a kill and an unkill, and sometimes raises the flag between them.
func (s *story) runMaintenance(flag string) {
	if s.isMasked(flag) || s.isFrozen() || s.isProtected {
		return
	}
	s.withdrawPromises(flag)
	start, end := inMinutes(1), inMinutes(2)
	if !s.run(s.ann, "flag", "kill", flag, "--start-at", formatTime(start)).isDone {
		s.breakRule(stopWorks, "the planned kill is rejected")
	}
	isUnkillPlanned := s.run(s.ann, "flag", "unkill", flag, "--start-at", formatTime(end)).isDone
	s.waitUntil(start)
	if !s.isMasked(flag) {
		s.breakRule(stopWorks, "the planned kill of %s has not run", flag)
	}
	if s.isOver || !isUnkillPlanned {
		return
	}
	if s.random.IntN(2) == 0 {
		s.raise(flag)
	}
	mask := *s.flags[flag].mask
	s.waitUntil(end)
	s.checkRelease(flag, mask)
	if s.isMasked(flag) && !mask.isInDoubt {
		s.breakRule(plansRun, "the planned unkill of %s has not run", flag)
	}
}

// backUpOrRestore takes a backup, or restores the last one with the default options, which keep later stops.
func (s *story) backUpOrRestore(string) {
	if s.isFrozen() {
		return
	}
	if s.backup == nil {
		s.addNote("# a backup is taken")
		s.backup = s.log.store.State()
		return
	}
	s.addNote("# the backup is restored")
	s.log.mu.Lock()
	current := s.log.store.State()
	earlier := s.backup.WithNewEpoch(fmt.Sprint("epoch-", current.Index()), "cluster")
	restored, err := restore.Amend(earlier, current, restore.FromBackup(time.UnixMilli(s.backup.Now()), 0),
		restore.Options{KeepMitigations: true}, time.Now().UnixMilli())
	require.NoError(s.t, err)
	var snapshot bytes.Buffer
	require.NoError(s.t, restored.Save(&snapshot))
	require.NoError(s.t, s.log.store.Load(&snapshot))
	s.log.mu.Unlock()

	// Only the ceilings outlast a restore, and the operators' files and IDs no longer match the server, so the story ends.
	s.withdrawAllPromises()
	s.customers, s.config, s.flags[saleFlag].closesSince = nil, configExpectations{}, time.Time{}
	s.advanceTime(time.Second)
	s.observe()
	s.checkExpectations()
	s.waitUntil(s.lastPlannedTime())
	s.isOver = true
}
