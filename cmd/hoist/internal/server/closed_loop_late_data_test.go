package server

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// This file has the closed-loop releases whose cause of failure is not known at first, because Prometheus shows it only after a scrape.

const (
	lateDataScrape = 15 * time.Second
	rangeQuery     = "ratio(errors[60s])"
)

var queriedWindow = regexp.MustCompile(`\d+s`)

// Query simulates Prometheus. A query without a range is a recording rule, which has its window in its name, and lags by an evaluation.
func (a *application) Query(_ context.Context, q rollout.Query) (rollout.Response, error) {
	window, err := time.ParseDuration(queriedWindow.FindString(q.Text))
	at := q.At
	if at.IsZero() {
		at = time.Now()
	}
	if !strings.Contains(q.Text, "[") {
		at = at.Add(-a.scrape / 2)
	}
	values := []float64{}
	if ratio, err := strconv.ParseFloat(a.scrapedRatio(at.Add(-window), at), 64); err == nil {
		if errors := ratio * window.Seconds() / float64(a.requestGap); strings.Contains(q.Text, ">= 5") && errors < 5 {
			ratio = 0
		}
		values = append(values, ratio)
	}
	return rollout.Response{Value: values}, err
}

var lateDataScenarios = []func(*teamRelease){
	(*teamRelease).repairUnscrapedFailure, (*teamRelease).releaseBadAfterHarmlessEdit, (*teamRelease).releaseBadJustAfterOutage,
	(*teamRelease).repairPartly, (*teamRelease).releaseHarmlessBeforeSlowFailure, (*teamRelease).releaseTwiceToOneFlag,
	(*teamRelease).releaseBeforeUnguardedFailure,
}

// releaseWithLateData returns the scenario of a seed.
func releaseWithLateData(seed uint64) func(*closedLoop) {
	return func(l *closedLoop) {
		r := newTeamRelease(l)
		l.app.scrape, l.app.requestGap = lateDataScrape, 1
		lateDataScenarios[seed%uint64(len(lateDataScenarios))](r)
	}
}

func TestClosedLoop_AttributesLateData_Long(t *testing.T) {
	cli := startCLIBridge(t)
	for seed := uint64(defaultLoopSeeds + 1); seed <= defaultLoopSeeds+uint64(6*len(lateDataScenarios)); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l := runScenario(t, cli, seed, fsm.StateVersion, releaseWithLateData(seed))
			require.Empty(t, l.violations, l.transcript.String())
		})
	}
}

func (r *teamRelease) startWithPrometheus(query string) {
	r.shortenable = strings.Contains(query, "[")
	r.start(fmt.Sprintf(`failureCondition: "result[0] > %v", prometheus: {address: "http://metrics.test", query: %q}`,
		loopErrorLimit, query))
}

func (r *teamRelease) startWithRecordingRule() {
	r.duration = pickOne(r.random, 2*time.Minute, 10*time.Minute)
	r.startWithPrometheus(pickOne(r.random, "job:errors:ratio60s", "errors_ratio60s", "job:errors:ratio300s"))
	r.advanceTime(5 * time.Minute)
}

// editNextFlag writes without a guard to the flag that writeNextFlag changes next.
func (r *teamRelease) editNextFlag(errors float64) {
	variant := variantName(r.unused[0], 2)
	r.setErrors(variant, errors)
	r.mustRunCommand(r.operator, "flag", "set", r.unused[0], "--default", variant, "--guard", "off")
}

func (r *teamRelease) repairUnscrapedFailure() {
	r.startWithRecordingRule()
	r.editNextFlag(pickOne(r.random, 0.09, 0.2, 0.9, 0.9))
	r.waitBetween(6, pickOne(r.random, 25, 25, 180))
	repair := r.writeNextFlag(0)
	if r.awaitResult(repair); !r.isServed(repair) {
		r.reportViolation(repairReverted, "%s", repair.variant)
	}
}

func (r *teamRelease) releaseBadAfterHarmlessEdit() {
	r.startWithRecordingRule()
	r.editNextFlag(0)
	r.waitBetween(6, pickOne(r.random, 25, 180))
	bad := r.writeNextFlag(pickOne(r.random, 0.4, 0.9))
	if r.advanceTime(r.detectionTime()); r.isServed(bad) && r.pager.revertCommandOf(bad.guard) == nil {
		r.reportViolation(lateAlarm, "%s", bad.variant)
	}
	if r.advanceTime(5 * time.Minute); r.isServed(bad) {
		r.reportViolation(badWriteStays, "%s", bad.variant)
	}
}

func (r *teamRelease) releaseBadJustAfterOutage() {
	r.startWithPrometheus(rangeQuery)
	r.setOutside(0.3)
	r.waitBetween(60, 120)
	r.setOutside(0)
	r.waitBetween(8, 15)
	bad := r.writeNextFlag(pickOne(r.random, 0.2, 0.3))
	if r.advanceTime(r.detectionTime() + 4*lateDataScrape); r.isServed(bad) { // a shallow dip needs eight scrapes
		r.reportViolation(badWriteStays, "%s", bad.variant)
	}
}

// repairPartly has the same errors before and after its write as releaseBadJustAfterOutage, but no pause between them.
func (r *teamRelease) repairPartly() {
	r.startWithPrometheus(rangeQuery)
	r.editNextFlag(0.3)
	r.waitBetween(60, 120)
	repair := r.writeNextFlag(pickOne(r.random, 0.09, 0.2))
	if r.awaitResult(repair); !r.isServed(repair) {
		r.reportViolation(repairReverted, "%s", repair.variant)
	}
}

func (r *teamRelease) releaseHarmlessBeforeSlowFailure() {
	r.startWithPrometheus(rangeQuery)
	slow := r.writeNextFlag(0)
	r.waitBetween(70, 100)
	harmless := r.writeNextFlag(0)
	r.setErrors(slow.variant, r.pickBadRatio())
	r.checkBadWrite(slow, false)
	repeated := r.runCommand(r.ci, "flag", "set", harmless.flag, "--default", harmless.variant)
	if strings.Contains(repeated.Stderr, "failed guard") {
		r.reportViolation(bystanderBlamed, "%s", harmless.variant)
	}
}

func (r *teamRelease) releaseTwiceToOneFlag() {
	r.startWithPrometheus(rangeQuery)
	first := r.writeNextFlag(0.6)
	r.waitBetween(3, 10)
	second := teamWrite{flag: first.flag, variant: variantName(first.flag, 2)}
	r.setErrors(second.variant, pickOne(r.random, 0, 0.6))
	r.sendWrite(second)
	r.awaitResult(first)
	if summary, isPaged := r.pager.summaries.Load("guard/" + first.guard); isPaged { // users no longer get that write
		r.reportViolation(needlessAlarm, "%s", summary)
	}
}

// releaseWithoutGuard serves a bad variant of the next flag, by an edit or by a schedule.
func (r *teamRelease) releaseWithoutGuard() {
	if r.random.IntN(2) == 0 {
		r.editNextFlag(0.6)
		return
	}
	variant, at := variantName(r.unused[0], 2), time.Now().Add(time.Minute).UTC().Format(time.RFC3339)
	r.setErrors(variant, 0.6)
	r.mustRunCommand(r.operator, "flag", "schedule", "create", r.unused[0], "--value", variant, "--at", at)
}

func (r *teamRelease) releaseBeforeUnguardedFailure() {
	r.startWithPrometheus(rangeQuery)
	harmless, cause := r.writeNextFlag(0), r.unused[0]
	r.releaseWithoutGuard()
	if g := r.awaitResult(harmless); g.Status != model.GuardReverted || !strings.Contains(g.Concurrent, cause) {
		r.reportViolation(otherWriteUnnamed, "%s: %s", cause, g.Concurrent)
	}
}
