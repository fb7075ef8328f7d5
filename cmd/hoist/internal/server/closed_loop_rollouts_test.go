package server

import (
	"fmt"
	"math"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file has the actors of the closed-loop test that release with a rollout, and their checks.

// loopHolds is the sum of the plan's holds.
const loopHolds = 2 * time.Minute

// rolloutMetric is a way to measure the candidate, with the symptoms of its violations.
type rolloutMetric struct {
	provider                     string
	users, usersPerSecond        int
	detection                    time.Duration // also the time that a healthy rollout may need beyond its holds
	badStays, fails, repairFails symptom
}

var rolloutMetrics = []rolloutMetric{
	{
		`failureCondition: result > 0.05, web: {url: "http://metrics.test/ratio?variant={{args.cohort}}&from={{time.unixMs - 30s}}"}`,
		40, 20, time.Minute,
		badRolloutStays, healthyRolloutFails, repairedRolloutFails,
	},
	{
		`failureCondition: result > 0.05, web: {url: "http://shop.test/health?variant={{args.cohort}}"}`, 40, 20, 2 * time.Minute,
		unavailableRolloutStays, healthyRolloutFails, repairedRolloutFails,
	},
	// The same users return all the time, so the SDK remembers their exposures.
	{`outcomes: {metric: errors}`, 400, 20, 6 * time.Minute, badOutcomesStay, healthyOutcomesFail, repairedOutcomesFail},
	// No user returns. This shows that the limit of the row above can be met.
	{`outcomes: {metric: errors}`, math.MaxInt, 5, 6 * time.Minute, badRolloutStays, healthyRolloutFails, healthyRolloutFails},
}

// releaseWithRollout starts a rollout, and retries it while the candidate is bad.
func (l *closedLoop) releaseWithRollout(m rolloutMetric) {
	const candidate = "checkout-1"
	l.mustRunCommand(l.ci, "apply", l.writeFile("flags.yaml", firstCommit().renderFile()))
	l.mustRunCommand(l.operator, "metric", "put", "errors", "--event", "error", "--good", "down", "--window", "10s", "--margin", "20",
		"--from", "any") // the edge has no authentication
	l.startTraffic(m.users, m.usersPerSecond)
	plan := l.writeFile("plan.yaml", fmt.Sprintf(`{name: release, flag: checkout, target: {variant: %s},
  steps: [{setWeight: 20}, {hold: %s}, {setWeight: 50}, {hold: %[2]s}],
  analysis: {background: {metrics: [{name: errors, interval: %s, %s}]}}}`, candidate, loopHolds/2, loopInterval, m.provider))
	badAttempts := pickOne(l.random, 0, 1, 1, 2)
	l.app.setBad(candidate, badAttempts > 0)
	l.addNote("# the candidate is bad in %d attempts", badAttempts)
	l.mustRunCommand(l.ci, "rollout", "start", plan)
	id := l.environment().Rollouts()[0].ID
	if result := l.runCommand(l.ci, "rollout", "start", plan); result.Code != 0 {
		l.reportViolation(repeatedStartFails, "exit code %d", result.Code)
	}
	for attempt := 1; attempt <= badAttempts; attempt++ {
		l.checkRolloutEnds(id, model.PhaseRolledBack, m.detection, m.badStays)
		l.advanceTime(pickOne(l.random, 3*time.Second, 3*loopWindow))
		l.app.setBad(candidate, attempt < badAttempts)
		if l.runCommand(l.ci, "rollout", "retry", id).Code != 0 { // the bad candidate has completed
			return
		}
	}
	if badAttempts > 0 {
		m.fails = m.repairFails
	}
	l.checkRolloutEnds(id, model.PhaseCompleted, loopHolds+m.detection, m.fails)
}

// checkRolloutEnds reports a violation unless a rollout ends in a phase within the limit. An abort must end every other state.
func (l *closedLoop) checkRolloutEnds(id string, want model.Phase, limit time.Duration, s symptom) {
	var r *model.Rollout
	ended := l.awaitCondition(limit, func() bool {
		r, _ = l.environment().Rollout(id)
		return !r.Phase.Live()
	})
	if l.addNote("# the rollout is %s", r.Phase); r.Phase != want {
		l.reportViolation(s, "expected %s within %s", want, limit)
		l.runCommand(l.operator, "rollout", "status", id)
	}
	if !ended {
		l.mustRunCommand(l.operator, "rollout", "abort", id, "--reason", "late")
	}
}
