package server

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// This test tells random stories with the real CLI in virtual time, and checks them only by exit codes and by what users are served. See
// "Random stories" in chaos/DESIGN.md.

// The promises that a story can break.
const (
	stopIsRejected   symptom = "a kill or a disable is rejected"
	stopHasNoEffect  symptom = "a stop succeeds, and users keep the feature"
	stopIsUndone     symptom = "users get a feature back that a stop has taken, although no operator chose that"
	raiseTakesAway   symptom = "a raise takes the feature from users"
	raiseHasNoEffect symptom = "a raise succeeds, and does not reach its users"
	killedIsPromoted symptom = "a promotion releases a flag that is killed in its source"
	endIsHeld        symptom = "a planned maintenance does not end"
)

const (
	storyUsers = 400
	tolerance  = 12 // percentage points by which a split of storyUsers may differ from its weight

	search = "search" // serves new or old, and its off variant is a third
	banner = "banner" // a boolean that requires the new search, and also serves the segment pilot
)

var featureOf = map[string]string{search: "new", banner: "on"}

// userSet holds the numbers of users.
type userSet map[int]bool

// gainedSince counts the users who are not in an earlier set.
func (u userSet) gainedSince(earlier userSet) (count int) {
	for user := range u {
		if !earlier[user] {
			count++
		}
	}
	return count
}

// story holds what the operators of a story know.
type story struct {
	*closedLoop
	approver string
	step     string // names the last action in a violation

	// limits has the users who may get the feature of a stopped flag. A flag leaves it when someone chooses to release more.
	limits map[string]userSet
	masks  map[string]bool // the kills and disables in force, such as "kill search"

	files      map[string]int  // the percentages in the flag files, which are also those of staging if they are promoted
	isPromoted bool            // the files reach dev through staging
	hasNewCut  map[string]bool // the flags that were cut without the files, whose authors have not seen that

	unapproved  []string
	windowEnd   time.Time
	backup      *fsm.State
	backupMasks map[string]bool
}

// TestPromises_HoldOnEveryPath_Long tells HOIST_STORIES stories, or 40.
func TestPromises_HoldOnEveryPath_Long(t *testing.T) {
	count := 40
	if text := os.Getenv("HOIST_STORIES"); text != "" {
		var err error
		count, err = strconv.Atoi(text)
		require.NoError(t, err, "HOIST_STORIES")
	}
	cli, found := startCLIBridge(t), map[symptom][]uint64{}
	for _, seed := range proptest.Seeds(t, count) {
		l := runScenario(t, cli, seed, fsm.StateVersion, tellStory)
		for s := range l.violations {
			if found[s] = append(found[s], seed); len(found[s]) == 1 {
				t.Errorf("seed %d: %s:\n%s", seed, s, l.transcript.String())
			}
		}
	}
	for _, s := range slices.Sorted(maps.Keys(found)) {
		t.Logf("%s: seeds %v", s, found[s])
	}
}

func tellStory(l *closedLoop) {
	s := &story{closedLoop: l, limits: map[string]userSet{}, masks: map[string]bool{}, hasNewCut: map[string]bool{}}
	s.prepare()
	for range 12 {
		if s.takeStep(); len(s.violations) > 0 {
			return
		}
	}
	s.revealAll()
}

// served returns the users who get the feature of a flag.
func (s *story) served(flag string) userSet {
	users := userSet{}
	for user := range storyUsers {
		if s.variantOf(flag, user) == featureOf[flag] {
			users[user] = true
		}
	}
	return users
}

func (s *story) variantOf(flag string, user int) string {
	return s.environment().Snapshot().Evaluate(flag, evaluator.NewContext(fmt.Sprint("user-", user))).Variant
}

func (s *story) servedByFlag() map[string]userSet {
	return map[string]userSet{search: s.served(search), banner: s.served(banner)}
}

// searchPercent returns the percentage of users who get the new search. That of the banner also depends on the search and the segment.
func (s *story) searchPercent() int { return 100 * len(s.served(search)) / storyUsers }

// isMasked reports whether a kill or a disable hides who has the feature of a flag.
func (s *story) isMasked(flag string) bool {
	return s.masks["kill "+flag] || s.masks["disable "+flag] || flag == banner && s.isMasked(search)
}

func (s *story) breaks(promise symptom, format string, args ...any) {
	s.reportViolation(promise+symptom(" ("+s.step+")"), format, args...)
}

// chooseRelease notes that someone has chosen to give a flag to more users, and with it the flag that requires it.
func (s *story) chooseRelease(flag string) {
	delete(s.limits, flag)
	delete(s.limits, banner)
}

// noteCut limits each flag that has lost users to those who are left.
func (s *story) noteCut(before map[string]userSet) {
	for flag, after := range s.servedByFlag() {
		if before[flag].gainedSince(after) > 0 {
			s.limits[flag] = after
		}
	}
}

// checkLimits runs after every action and every wait.
func (s *story) checkLimits() {
	s.addNote("served: search %d, banner %d", len(s.served(search)), len(s.served(banner)))
	for flag, limit := range s.limits {
		if gained := s.served(flag).gainedSince(limit); gained > 0 {
			s.breaks(stopIsUndone, "%d users get %s", gained, flag)
		}
	}
}
