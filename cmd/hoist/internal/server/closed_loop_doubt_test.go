package server

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file has the closed-loop releases whose metric leaves the cause of a failure in doubt: it has low traffic, is a recording rule, or
// fails long after the write.

// lowTrafficQuery is the query of docs/guides/guards.md.
const lowTrafficQuery = "(sum(rate(errors[600s])) and sum(increase(errors[600s])) >= 5 or vector(0)) / sum(rate(requests[600s]))"

var doubtScenarios = []func(*teamRelease){
	(*teamRelease).repairPartlyWithLowTraffic, (*teamRelease).repairUnmeasuredFailurePartly, (*teamRelease).releaseMildlyBadAfterOutage,
	(*teamRelease).releaseSlowFailureAmongHealthy, (*teamRelease).releaseBadAfterHealthyWithRecordingRule,
	(*teamRelease).repairPartlyWithinTwoScrapes, (*teamRelease).releaseBadWithTooFewErrors, (*teamRelease).releaseUnguardedAfterHealthy,
	(*teamRelease).releaseWithGuardShorterThanFixedWindow, (*teamRelease).repairJustBeforeOutage,
	(*teamRelease).stopUnguardedAfterHealthy, (*teamRelease).stopUnguardedDuringSlowFailure,
	(*teamRelease).rollOutBadAfterHealthy, (*teamRelease).rollOutDuringSlowFailure, (*teamRelease).releaseWithGuardShorterThanScrapes,
	(*teamRelease).repairWithShortGuard, (*teamRelease).releaseBadWithShortGuardAfterOutage, (*teamRelease).killBadWriteDuringShortGuard,
	(*teamRelease).releaseWithRangeOverRecordingRule, (*teamRelease).releaseBadUnderSchedule, (*teamRelease).releaseHealthyUnderSchedule,
	(*teamRelease).chooseWriteUnderSchedule, (*teamRelease).repairUnderSchedule, (*teamRelease).editStableVariantDuringRollout,
}

// releaseInDoubt returns the scenario of a seed.
func releaseInDoubt(seed uint64) func(*closedLoop) {
	return func(l *closedLoop) {
		r := newTeamRelease(l)
		l.app.scrape, l.app.requestGap = lateDataScrape, 1
		doubtScenarios[seed%uint64(len(doubtScenarios))](r)
	}
}

func TestClosedLoop_ResolvesOrReportsDoubt_Long(t *testing.T) {
	cli := startCLIBridge(t)
	for seed := uint64(defaultLoopSeeds + 1); seed <= defaultLoopSeeds+uint64(5*len(doubtScenarios)); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l := runScenario(t, cli, seed, fsm.StateVersion, releaseInDoubt(seed))
			require.Empty(t, l.violations, l.transcript.String())
		})
	}
}

func (r *teamRelease) startWithLowTraffic(duration time.Duration) {
	r.duration, r.app.requestGap = duration, 3
	r.startWithPrometheus(lowTrafficQuery)
	r.advanceTime(pickOne(r.random, 3*time.Minute, 10*time.Minute))
}

// repairPartlyWithLowTraffic has a guard that is shorter than its window. The broken definition fills that window, a part of it, or too
// little of it to fail it.
func (r *teamRelease) repairPartlyWithLowTraffic() {
	r.requested = r.requested || r.random.IntN(2) == 0
	r.startWithLowTraffic(3 * time.Minute)
	r.editNextFlag(0.41)
	r.advanceTime(pickOne(r.random, 65*time.Second, 2*time.Minute, 8*time.Minute, 11*time.Minute))
	repair := r.writeNextFlag(0.21)
	if r.awaitResult(repair); !r.isServed(repair) {
		r.reportViolation(repairReverted, "%s", repair.variant)
	}
}

// repairUnmeasuredFailurePartly replaces a broken definition before any query can show its errors.
func (r *teamRelease) repairUnmeasuredFailurePartly() {
	r.startWithLowTraffic(3 * time.Minute)
	r.editNextFlag(0.41)
	r.waitBetween(5, 30)
	repair := r.writeNextFlag(0.21)
	r.awaitResult(repair)
	if command := r.pager.revertCommandOf(repair.guard); command != nil && !r.isServed(repair) {
		r.mustRunCommand(r.operator, command...)
	}
	if r.advanceTime(2 * r.duration); !r.isServed(repair) {
		r.reportViolation(silentRevert, "%s", repair.variant)
	}
}

func (r *teamRelease) releaseMildlyBadAfterOutage() {
	limit := r.detectionTime()
	if r.random.IntN(2) == 0 {
		r.startWithPrometheus(rangeQuery)
	} else {
		r.startWithLowTraffic(10 * time.Minute)
		limit += 3 * time.Minute // for five errors
	}
	r.setOutside(0.4)
	r.waitBetween(120, 180)
	r.setOutside(0)
	r.waitBetween(0, 15)
	bad := r.writeNextFlag(0.08)
	if r.advanceTime(limit); r.isServed(bad) && r.pager.revertCommandOf(bad.guard) == nil {
		r.reportViolation(lateAlarm, "%s", bad.variant)
	}
	if reason := r.awaitResult(bad).Reason; strings.Contains(reason, "and recovered") {
		r.reportViolation(unmeasuredRecovery, "%s", reason)
	}
	r.checkBadWrite(bad, true)
}

func (r *teamRelease) releaseSlowFailureAmongHealthy() {
	r.duration = 10 * time.Minute
	r.startWithPrometheus(pickOne(r.random, rangeQuery, "job:errors:ratio60s"))
	older := r.writeNextFlag(0)
	r.waitBetween(65, 90)
	slow := r.writeNextFlag(0)
	var newer []teamWrite
	for range r.random.IntN(4) {
		r.waitBetween(5, 30)
		newer = append(newer, r.writeNextFlag(0))
	}
	r.waitBetween(65, 90)
	r.setErrors(slow.variant, r.pickBadRatio())
	if r.advanceTime(r.detectionTime() + 3*time.Minute); r.isServed(slow) && r.pager.revertCommandOf(slow.guard) == nil {
		r.reportViolation(lateAlarm, "%s", slow.variant)
	}
	r.checkBadWrite(slow, false)
	if r.awaitResult(older); !r.isServed(older) {
		r.reportViolation(establishedWriteFails, "%s", older.variant)
	}
	for _, w := range newer {
		if r.awaitResult(w).Blamed {
			r.reportViolation(bystanderBlamed, "%s", w.variant)
		}
	}
}

func (r *teamRelease) releaseBadAfterHealthyWithRecordingRule() {
	window := pickOne(r.random, 60, 300)
	r.duration = 10 * time.Minute
	r.startWithPrometheus(fmt.Sprintf("job:errors:ratio%ds", window))
	older := r.writeNextFlag(0)
	r.waitBetween(window+5, window+60)
	bad := r.writeNextFlag(r.pickBadRatio())
	r.checkBadWrite(bad, false)
	if r.awaitResult(older); !r.isServed(older) {
		r.reportViolation(establishedWriteFails, "%s", older.variant)
	}
	if summary, isPaged := r.pager.summaries.Load("guard/" + bad.guard); isPaged {
		r.reportViolation(needlessAlarm, "%s", summary)
	}
}

func (r *teamRelease) repairPartlyWithinTwoScrapes() {
	r.startWithPrometheus(rangeQuery)
	r.editNextFlag(0.4)
	r.waitBetween(15, 25)
	repair := r.writeNextFlag(0.15)
	if r.awaitResult(repair); !r.isServed(repair) {
		r.reportViolation(repairReverted, "%s", repair.variant)
	}
}

// releaseBadWithTooFewErrors has a guard that ends before the write has caused the query's minimum number of errors.
func (r *teamRelease) releaseBadWithTooFewErrors() {
	r.startWithLowTraffic(pickOne(r.random, 45*time.Second, 150*time.Second))
	r.setOutside(0.7)
	r.waitBetween(70, 90)
	r.setOutside(0)
	r.waitBetween(15, 25)
	r.checkBadWrite(r.writeNextFlag(0.07), true)
}

// releaseWithGuardShorterThanFixedWindow raises the errors twice: once within the limit, and once beyond it. Neither write fails the
// whole window within the duration of its guard.
func (r *teamRelease) releaseWithGuardShorterThanFixedWindow() {
	r.duration = 150 * time.Second
	query, window := "job:errors:ratio600s", 10*time.Minute
	exceedsExtension := r.random.IntN(2) == 0
	if exceedsExtension {
		query, window = "avg_over_time(errors[1800s:])", 30*time.Minute
	}
	r.startWithPrometheus(query)
	r.advanceTime(window)
	if tolerable := r.writeNextFlag(0.02); r.awaitResult(tolerable).Status != model.GuardPassed {
		r.reportViolation(needlessAlarm, "%s", tolerable.variant)
	}
	r.advanceTime(window)
	r.checkBadWrite(r.writeNextFlag(0.08), exceedsExtension)
}

// repairJustBeforeOutage leaves the repair one healthy scrape interval.
func (r *teamRelease) repairJustBeforeOutage() {
	r.requested = true
	r.startWithPrometheus(rangeQuery)
	r.editNextFlag(0.2)
	r.waitBetween(70, 85)
	repair := r.writeNextFlag(0)
	r.waitBetween(31, 34)
	r.setOutside(0.3)
	if r.awaitResult(repair); !r.isServed(repair) {
		r.reportViolation(repairReverted, "%s", repair.variant)
	}
	r.setOutside(0)
}

var firstAdvisedCommand = regexp.MustCompile("`hoist ([^`]+)`")

func (r *teamRelease) releaseUnguardedAfterHealthy() {
	r.startWithPrometheus(rangeQuery)
	healthy, cause := r.writeNextFlag(0), teamWrite{flag: r.unused[0], variant: variantName(r.unused[0], 2)}
	r.waitBetween(65, 90)
	r.releaseWithoutGuard()
	if r.awaitResult(healthy).Blamed {
		r.reportViolation(bystanderBlamed, "%s", healthy.variant)
	}
	summary, _ := r.pager.summaries.Load("guard/" + healthy.guard)
	if match := firstAdvisedCommand.FindStringSubmatch(fmt.Sprint(summary)); match != nil {
		r.mustRunCommand(r.operator, strings.Fields(match[1])...)
	}
	if r.advanceTime(loopDelivery); r.isServed(cause) {
		r.reportViolation(noWorkingAdvice, "%s", cause.variant)
	}
}

// releaseAndStop serves a variant of the next flag without a guard, and stops it before the next scrape.
func (r *teamRelease) releaseAndStop(errors float64) {
	r.advanceTime(time.Until(time.Now().Truncate(lateDataScrape).Add(lateDataScrape)))
	flag, stop := r.unused[0], pickOne(r.random, "kill", "undo")
	if stop == "kill" && r.random.IntN(2) == 0 {
		at := time.Now().Add(2 * time.Second).UTC().Format(time.RFC3339)
		r.setErrors(variantName(flag, 2), errors)
		r.mustRunCommand(r.operator, "flag", "schedule", "create", flag, "--value", variantName(flag, 2), "--at", at)
	} else {
		r.editNextFlag(errors)
	}
	r.advanceTime(10 * time.Second)
	if stop == "undo" {
		r.mustRunCommand(r.operator, "flag", stop, flag, "--yes")
	} else {
		r.mustRunCommand(r.operator, "flag", stop, flag)
	}
}

func (r *teamRelease) stopUnguardedAfterHealthy() {
	r.startWithPrometheus(pickOne(r.random, rangeQuery, "job:errors:ratio60s"))
	healthy := r.writeNextFlag(0)
	r.waitBetween(65, 90)
	r.releaseAndStop(0.9)
	if r.awaitResult(healthy).Status != model.GuardPassed || !r.isServed(healthy) {
		r.reportViolation(establishedWriteFails, "%s", healthy.variant)
	}
}

// stopUnguardedDuringSlowFailure has an operator who suspects the wrong release, and may then kill the right one.
func (r *teamRelease) stopUnguardedDuringSlowFailure() {
	r.failureLimit = 0
	r.startWithPrometheus(rangeQuery)
	slow := r.writeNextFlag(0)
	r.waitBetween(65, 90)
	r.releaseAndStop(0)
	r.setErrors(slow.variant, 0.9)
	if r.random.IntN(2) == 0 {
		r.waitBetween(4, 25)
		r.mustRunCommand(r.operator, "flag", "kill", slow.flag)
		r.awaitResult(slow)
		r.mustRunCommand(r.operator, "flag", "unkill", slow.flag, "--guard", "off", "--yes")
	}
	if r.advanceTime(r.detectionTime()); r.isServed(slow) {
		r.reportViolation(badWriteStays, "%s", slow.variant)
	}
}

// rollOutNextFlag starts a rollout whose metric is that of the guards.
func (r *teamRelease) rollOutNextFlag(errors float64) teamWrite {
	w := teamWrite{flag: r.unused[0], variant: variantName(r.unused[0], 1)}
	r.unused = r.unused[1:]
	r.setErrors(w.variant, errors)
	r.mustRunCommand(r.operator, "rollout", "start", "-f", r.writeFile("plan.yaml", fmt.Sprintf(
		`{name: release, flag: %s, target: {variant: %s}, steps: [{setWeight: 100}, {hold: %s}],
  analysis: {background: {metrics: [{name: errors,
  scope: global, interval: %s, failureCondition: "result[0] > %v", prometheus: {address: "http://metrics.test", query: %q}}]}}}`,
		w.flag, w.variant, pickOne(r.random, "5m", "{}"), r.interval, loopErrorLimit, rangeQuery)))
	return w
}

func (r *teamRelease) rollOutBadAfterHealthy() {
	r.startWithPrometheus(rangeQuery)
	healthy := r.writeNextFlag(0)
	r.waitBetween(65, 140)
	bad := r.rollOutNextFlag(0)
	r.advanceTime(pickOne(r.random, time.Second, 130*time.Second))
	r.setErrors(bad.variant, 0.6)
	if r.awaitResult(healthy).Status != model.GuardPassed || !r.isServed(healthy) {
		r.reportViolation(establishedWriteFails, "%s", healthy.variant)
	}
	if r.isServed(bad) {
		r.reportViolation(badWriteStays, "%s", bad.variant)
	}
}

func (r *teamRelease) rollOutDuringSlowFailure() {
	r.startWithPrometheus(rangeQuery)
	slow := r.writeNextFlag(0)
	r.waitBetween(65, 140)
	r.rollOutNextFlag(0)
	r.setErrors(slow.variant, r.pickBadRatio())
	r.checkBadWrite(slow, false)
}

// releaseWithGuardShorterThanScrapes has a guard whose duration may be over before its recording rule shows the write.
func (r *teamRelease) releaseWithGuardShorterThanScrapes() {
	window := pickOne(r.random, time.Minute, 5*time.Minute)
	r.duration, r.failureLimit = pickOne(r.random, 10*time.Second, window), 0
	r.startWithPrometheus(fmt.Sprintf("job:errors:ratio%.0fs", window.Seconds()))
	if healthy := r.writeNextFlag(0); r.awaitResult(healthy).Status != model.GuardPassed {
		r.reportViolation(healthyWriteFails, "%s", healthy.variant)
	}
	r.checkBadWrite(r.writeNextFlag(0.0505-backgroundErrors), false) // it fails only a window that it fills
}
