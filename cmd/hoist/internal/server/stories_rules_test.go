package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// storyRule names a rule that a story can break.
type storyRule string

// The rules that hoist implements.
const (
	stopWorks              storyRule = "stop-works"               // a kill or a disable is never rejected, and takes effect at once
	cutWorks               storyRule = "cut-works"                // so does a lower percentage, under any override
	mergedStopWorks        storyRule = "merged-stop-works"        // a commit or a promotion that takes a feature away does so at once
	swapStaysWhole         storyRule = "swap-stays-whole"         // a commit that also gives a feature waits whole, and prints the kill
	raiseWorks             storyRule = "raise-works"              // an accepted raise reaches its users, and takes the feature from none
	noChangeIsTrue         storyRule = "no-change-is-true"        // an edit reports "no change" only if users get what it asks for
	configEditWorks        storyRule = "config-edit-works"        // an operator's edit of a config takes effect at once, and stays
	releaseIsChosen        storyRule = "release-is-chosen"        // a flag serves no more than an edit or a plan has asked for
	stopHoldsPlans         storyRule = "stop-holds-plans"         // no plan gives back what a later stop has taken, until it is resumed
	plansRun               storyRule = "plans-run"                // a plan that no stop concerns runs at its time, or after the freeze
	sharedPlansRun         storyRule = "shared-plans-run"         // a stop of one flag holds no plan that also serves another flag
	endsRun                storyRule = "ends-run"                 // planned ends and withdrawals run on time, also in a freeze
	recurringDisableRuns   storyRule = "recurring-disable-runs"   // a recurring disable is neither held nor frozen
	freezeDelaysRaises     storyRule = "freeze-delays-raises"     // no plan gives a feature during a freeze
	stepsKeepDistance      storyRule = "steps-keep-distance"      // a delayed step delays the next step of its ramp
	releaseIsConfirmed     storyRule = "release-is-confirmed"     // the end of a stop releases no later raise without a confirmation
	plainEnableWorks       storyRule = "plain-enable-works"       // without such a raise, it needs no confirmation
	undoKeepsStop          storyRule = "undo-keeps-stop"          // an undo ends no stop of another user without a confirmation
	guardReverts           storyRule = "guard-reverts"            // a guard reverts its write when the metric fails
	promotionRespectsKills storyRule = "promotion-respects-kills" // a promotion does not raise a flag that is killed in its source
	remedyWorks            storyRule = "remedy-works"             // a printed command leads to the requested result, and never beyond it
)

// The rules that hoist does not implement yet.
const (
	windowKeepsOtherFields  storyRule = "window-keeps-other-fields"  // a window of a config serves later edits of its other fields
	guardRevertsOwnField    storyRule = "guard-reverts-own-field"    // a guard reverts its field although another field was edited
	rolloutSurvivesEdits    storyRule = "rollout-survives-edits"     // a description or a target does not fail a planned rollout
	maxStepUsesForecast     storyRule = "max-step-uses-forecast"     // a planned step is compared with the step before it
	promotionWaitsForFreeze storyRule = "promotion-waits-for-freeze" // a scheduled promotion runs when the freeze ends
	renamedRuleKeepsUsers   storyRule = "renamed-rule-keeps-users"   // a percentage keeps its users under another rule ID
	renamedSegmentKeepsKeys storyRule = "renamed-segment-keeps-keys" // pruning deletes no keys that only the server has
	removalIsReported       storyRule = "removal-is-reported"        // an apply fails if a new flag that it drops stays on
	outdatedCheckoutAsks    storyRule = "outdated-checkout-asks"     // outdated files undo no enable without a confirmation
	mergedRaiseIsNoCut      storyRule = "merged-raise-is-no-cut"     // a raise from files or a promotion does not lower a higher drift
	promotionChecksAllFlags storyRule = "promotion-checks-all-flags" // a promoted segment releases no flag that is killed in the source
)

var (
	implementedRules = []storyRule{
		stopWorks, cutWorks, mergedStopWorks, swapStaysWhole, raiseWorks, noChangeIsTrue, configEditWorks, releaseIsChosen, stopHoldsPlans,
		plansRun, sharedPlansRun, endsRun, recurringDisableRuns, freezeDelaysRaises, stepsKeepDistance, releaseIsConfirmed,
		plainEnableWorks, undoKeepsStop, guardReverts, promotionRespectsKills, remedyWorks,
	}
	unimplementedRules = []storyRule{
		windowKeepsOtherFields, guardRevertsOwnField, rolloutSurvivesEdits, maxStepUsesForecast, promotionWaitsForFreeze,
		renamedRuleKeepsUsers, renamedSegmentKeepsKeys, removalIsReported, outdatedCheckoutAsks, mergedRaiseIsNoCut,
		promotionChecksAllFlags,
	}
)

// parseRules returns the rules that the option -stories.rules selects.
func parseRules(t *testing.T, option string) map[storyRule]bool {
	all, selected := slices.Concat(implementedRules, unimplementedRules), map[storyRule]bool{}
	for name := range strings.SplitSeq(option, ",") {
		rules := []storyRule{storyRule(name)}
		switch name {
		case "all":
			rules = all
		case "implemented":
			rules = implementedRules
		}
		for _, rule := range rules {
			require.Contains(t, all, rule, "-stories.rules")
			selected[rule] = true
		}
	}
	return selected
}

// breakRule ends the story, because its later expectations would rest on the broken one. It reports only a selected rule.
func (s *story) breakRule(rule storyRule, format string, args ...any) {
	if s.isOver {
		return
	}
	s.addNote("!! %s: %s", rule, fmt.Sprintf(format, args...))
	s.isOver = true
	if s.rules[rule] {
		s.broken = rule
	}
}
