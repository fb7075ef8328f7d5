package server

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/restore"
)

// This file has the steps of a story, and the paths by which their writes arrive.

var requestID = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}`)

// The paths of a write.
const (
	direct      = "direct"
	requested   = "request"
	autoApplied = "auto-apply"
	committed   = "files"
	planned     = "start time"
	lateReview  = "late approval"
)

func (s *story) succeeds(args ...string) bool { return s.runCommand(s.operator, args...).Code == 0 }

func (s *story) mustSucceed(args ...string) {
	require.True(s.t, s.succeeds(args...), s.transcript.String())
}

func (s *story) prepare() {
	s.approver = s.createToken("approver", model.Grant{Kind: model.TokenAdmin, Role: model.RoleApprover})
	s.mustSucceed("env", "policy", "--approvals", "1", "--allow-from", "staging")
	s.files, s.isPromoted = map[string]int{search: pickOne(s.random, 25, 50), banner: pickOne(s.random, 25, 50)}, s.random.IntN(2) == 0
	require.True(s.t, s.publishFiles(), s.transcript.String())
}

func (s *story) takeStep() {
	flag := pickOne(s.random, search, search, banner)
	pickOne(s.random,
		func() { s.raise(flag) }, func() { s.raise(flag) }, func() { s.raise(flag) }, s.cutSearch, s.cutSearch,
		func() { s.mask("kill", flag) }, func() { s.mask("disable", flag) }, s.liftMasks, s.liftMasks,
		s.addMembers, s.scheduleSearch, s.planMaintenance, s.promoteKilled, s.approveLate, s.actOnHeldPlan, s.actOnHeldPlan,
		s.backUpOrRestore, s.backUpOrRestore, func() { s.wait(time.Minute) },
	)()
	s.checkLimits()
}

// revealAll lets all plans come due, and ends the kills and disables, which may have hidden their effects.
func (s *story) revealAll() {
	for len(s.unapproved) > 0 {
		s.approveLate()
	}
	s.wait(6 * time.Minute)
	s.liftMasks()
	s.checkLimits()
}

func (s *story) wait(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); s.checkLimits() {
		s.step = "a wait"
		time.Sleep(time.Minute)
		synctest.Wait()
	}
}

// later returns a time at which no other plan is likely to be due.
func (s *story) later() time.Time {
	return time.Now().Add(time.Duration(10+s.random.IntN(170)) * time.Second).Truncate(time.Second)
}

// deliver sends a command by a path, and reports whether every command on the way succeeded.
func (s *story) deliver(path string, args ...string) bool {
	s.step += " by " + path
	switch path {
	case direct:
		return s.succeeds(args...)
	case planned:
		return s.succeeds(append(args, "--start-at", s.later().Format(time.RFC3339))...)
	case autoApplied, lateReview:
		args = append(args, "--auto-apply")
	}
	opened := s.runCommand(s.operator, append(args, "--change", "request")...)
	id := requestID.FindString(opened.Stdout)
	if opened.Code != 0 || id == "" {
		return opened.Code == 0
	}
	if path == lateReview {
		s.unapproved = append(s.unapproved, id)
		return true
	}
	return s.approve("change", id) && (path == autoApplied || s.succeeds("change", "apply", id))
}

func (s *story) approve(noun, id string) bool {
	result := s.runCommand(s.approver, noun, "approve", id)
	synctest.Wait() // the controller does what has become due
	return result.Code == 0
}

func (s *story) approveLate() {
	if len(s.unapproved) > 0 {
		s.step = "a late approval"
		s.approve("change", s.unapproved[0])
		s.unapproved = s.unapproved[1:]
		s.checkLimits()
	}
}

// publishFiles applies the files as a pipeline does, or applies them to staging and promotes that.
func (s *story) publishFiles() bool {
	file := s.writeFile("flags.yaml", fmt.Sprintf(`segments: [{key: pilot, include: [user-0]}]
flags:
  - {key: search, type: string, enabled: true, "off": none, variants: [{key: none, value: none}, {key: old, value: old}, {key: new, value: new}],
     default: {split: {new: %d%%, old: %d%%}}}
  - {key: banner, type: boolean, enabled: true, prerequisites: [{flag: search, variants: [new]}],
     rules: [{id: pilot, if: [{operator: segment, values: [pilot]}], then: "on"}], default: {split: {"on": %d%%, "off": %d%%}}}
`, s.files[search], 100-s.files[search], s.files[banner], 100-s.files[banner]))
	if !s.isPromoted {
		return s.deliver(autoApplied, "apply", file, "--keep-drift")
	}
	s.step += " by a promotion"
	s.mustSucceed("apply", file, "-e", "staging", "--force", "--keep-drift=false")
	created := s.runCommand(s.operator, "promotion", "create", "--from", "staging", "--to", "dev", "--flag", search, "--flag", banner,
		"--validate")
	id := requestID.FindString(created.Stdout)
	return created.Code == 0 && s.approve("promotion", id) && s.succeeds("promotion", "execute", id)
}

// setPercent writes a percentage by a path, and reports whether that succeeded.
func (s *story) setPercent(path, flag string, percent int) bool {
	if path == committed {
		s.files[flag] = percent
		return s.publishFiles()
	}
	split := fmt.Sprintf("on=%d%%", percent)
	if flag == search {
		split = fmt.Sprintf("new=%d%%,old=%d%%", percent, 100-percent)
	}
	return s.deliver(path, "flag", "set", flag, "--split", split)
}

func (s *story) raise(flag string) {
	path := pickOne(s.random, direct, requested, autoApplied, committed, committed, planned, planned, lateReview)
	percent := pickOne(s.random, 50, 75, 99)
	if path == committed && percent <= s.files[flag] {
		return
	}
	before, isRaise := s.served(flag), flag == search && !s.isMasked(search) && percent > s.searchPercent()+tolerance
	s.step = "a raise"
	hasSucceeded := s.setPercent(path, flag, percent)
	if path == committed { // it also carries the earlier commits that were left out, but must not undo a cut that its author has not seen
		for _, written := range []string{search, banner} {
			if !s.hasNewCut[written] {
				s.chooseRelease(written)
			}
		}
	} else if hasSucceeded {
		s.chooseRelease(flag)
	}
	if !hasSucceeded || !isRaise || path == planned || path == lateReview {
		return
	}
	if lost := before.gainedSince(s.served(flag)); lost > 0 {
		s.breaks(raiseTakesAway, "%d users", lost)
	}
	if time.Now().After(s.windowEnd) && s.searchPercent() < percent-tolerance { // a window delays a raise until its end
		s.breaks(raiseHasNoEffect, "%d %% instead of %d %%", s.searchPercent(), percent)
	}
}

func (s *story) cutSearch() {
	path, percent := pickOne(s.random, direct, requested, autoApplied, committed), pickOne(s.random, 1, 10, 35)
	if percent+tolerance >= s.searchPercent() || path == committed && percent >= s.files[search] {
		return
	}
	before := s.servedByFlag()
	s.step = "a cut"
	if !s.setPercent(path, search, percent) {
		return
	}
	if s.searchPercent() > percent+tolerance {
		s.breaks(stopHasNoEffect, "%d %% instead of %d %%", s.searchPercent(), percent)
	}
	if path == committed {
		s.chooseRelease(banner) // it carries the earlier commits that were left out
	}
	s.noteCut(before)
	s.hasNewCut[search] = path != committed
}

// mask kills or disables a flag.
func (s *story) mask(verb, flag string) {
	path := direct
	if verb == "disable" {
		path = pickOne(s.random, direct, requested, autoApplied)
	}
	if s.masks[verb+" "+flag] {
		return
	}
	for _, stopped := range []string{flag, banner} {
		if !s.isMasked(stopped) && (stopped == flag || len(s.served(stopped)) > 0) {
			s.limits[stopped] = s.served(stopped)
		}
	}
	s.step, s.masks[verb+" "+flag] = "a "+verb, true
	if !s.deliver(path, "flag", verb, flag) {
		s.breaks(stopIsRejected, "%s", flag)
	} else if len(s.served(flag)) > 0 {
		s.breaks(stopHasNoEffect, "%s", flag)
	}
}

func (s *story) liftMasks() {
	for _, mask := range slices.Sorted(maps.Keys(s.masks)) {
		verb, flag, _ := strings.Cut(mask, " ")
		s.step = "the end of a " + verb
		args := []string{"flag", map[string]string{"kill": "unkill", "disable": "enable"}[verb], flag}
		if s.random.IntN(4) == 0 {
			args = append(args, "--resume", "--yes")
			s.chooseRelease(search)
		}
		s.mustSucceed(args...)
		delete(s.masks, mask)
	}
}

func (s *story) addMembers() {
	args, first := []string{"segment", "add", "pilot"}, s.random.IntN(storyUsers-40)
	for user := range 40 {
		args = append(args, fmt.Sprint("user-", first+user))
	}
	s.step = "new members"
	if s.deliver(pickOne(s.random, direct, planned, planned, lateReview), args...) {
		s.chooseRelease(banner)
	}
}

// scheduleSearch plans a step without an end, or a window. It often waits for the start, so that later steps meet an active schedule.
func (s *story) scheduleSearch() {
	start, percent := s.later(), pickOne(s.random, "75", "99")
	args := []string{"flag", "schedule", "create", search, "--value", "new", "--percentage", percent, "--at", start.Format(time.RFC3339)}
	if s.random.IntN(2) == 0 {
		end := start.Add(3 * time.Minute)
		args = append(args, "--until", end.Format(time.RFC3339))
		s.windowEnd = slices.MaxFunc([]time.Time{end, s.windowEnd}, time.Time.Compare)
	}
	s.step = "a schedule"
	if !s.deliver(pickOne(s.random, direct, autoApplied), args...) {
		return
	}
	s.chooseRelease(search)
	if s.random.IntN(2) == 0 {
		s.wait(time.Until(start))
	}
}

func (s *story) planMaintenance() {
	if s.isMasked(search) {
		return
	}
	in := func(d time.Duration) string { return time.Now().Add(d).Format(time.RFC3339) }
	s.mustSucceed("flag", "kill", search, "--start-at", in(3*time.Second))
	s.mustSucceed("flag", "unkill", search, "--start-at", in(6*time.Second))
	s.wait(time.Minute)
	if s.step = "a maintenance"; s.variantOf(search, 0) == "none" {
		s.breaks(endIsHeld, "search is still off")
	}
}

func (s *story) promoteKilled() {
	if !s.isPromoted || s.files[search] == 99 {
		return
	}
	s.mustSucceed("flag", "kill", search, "-e", "staging")
	before, percent := s.served(search), s.files[search]
	s.step = "a raise of a killed flag"
	s.chooseRelease(banner) // the promotion carries the earlier commits that were left out
	s.setPercent(committed, search, 99)
	if gained := s.served(search).gainedSince(before); gained > 0 {
		s.breaks(killedIsPromoted, "%d users", gained)
	}
	s.files[search] = percent
	s.mustSucceed("flag", "unkill", search, "-e", "staging")
}

// actOnHeldPlan resumes, postpones or cancels a plan that the list reports as held. Only the resume is a choice to release more.
func (s *story) actOnHeldPlan() {
	held := strings.Fields(s.runCommand(s.operator, "flag", "schedule", "list", "--status", "held", "-o", "name").Stdout)
	if len(held) == 0 {
		return
	}
	id, action := pickOne(s.random, held...), pickOne(s.random, "resume", "postpone", "postpone", "cancel")
	s.step = "the action " + action + " on a held plan"
	switch {
	case action == "resume":
		s.succeeds("flag", "schedule", "resume", id, "--yes")
		s.chooseRelease(search)
	case !requestID.MatchString(id):
		s.succeeds("flag", "schedule", "pause", id)
	case action == "postpone":
		s.succeeds("change", "schedule", id, "--at", time.Now().Add(4*time.Minute).Format(time.RFC3339))
	default:
		s.succeeds("change", "cancel", id)
	}
}

// backUpOrRestore takes a backup, or restores the last one with the default options.
func (s *story) backUpOrRestore() {
	synctest.Wait()
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	current := s.log.store.State()
	if s.backup == nil {
		s.addNote("a backup is taken")
		s.backup, s.backupMasks = current, maps.Clone(s.masks)
		return
	}
	s.addNote("the backup is restored")
	s.step = "a restore"
	earlier := s.backup.WithNewEpoch(fmt.Sprint("epoch-", current.Index()), "cluster")
	restored, err := restore.Amend(earlier, current, restore.FromBackup(time.UnixMilli(s.backup.Now()), 0),
		restore.Options{KeepMitigations: true}, time.Now().UnixMilli())
	require.NoError(s.t, err)
	var snapshot bytes.Buffer
	require.NoError(s.t, restored.Save(&snapshot))
	require.NoError(s.t, s.log.store.Load(&snapshot))
	maps.Copy(s.masks, s.backupMasks)
	s.backup = nil
}
