package server

import (
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file has the closed-loop releases that users get only when a schedule has ended.

// overrideFlag serves another healthy variant of a flag from now until the returned time.
func (r *teamRelease) overrideFlag(flag string, length time.Duration) time.Time {
	start := time.Now().Add(time.Second).UTC()
	r.mustRunCommand(r.operator, "flag", "schedule", "create", flag, "--value", variantName(flag, 2),
		"--at", start.Format(time.RFC3339), "--until", start.Add(length).Format(time.RFC3339))
	r.advanceTime(2 * time.Second)
	return start.Add(length)
}

// writeUnderSchedule writes just before or after the start of a schedule, and returns when that schedule ends.
func (r *teamRelease) writeUnderSchedule(errors float64, length time.Duration) (w teamWrite, end time.Time) {
	r.duration = 3 * time.Minute
	r.startWithPrometheus(pickOne(r.random, rangeQuery, "job:errors:ratio60s"))
	if r.random.IntN(2) == 0 {
		end = r.overrideFlag(r.unused[0], length)
		return r.writeNextFlag(errors), end
	}
	w = r.writeNextFlag(errors)
	return w, r.overrideFlag(w.flag, length)
}

func (r *teamRelease) releaseBadUnderSchedule() {
	bad, end := r.writeUnderSchedule(0.2, pickOne(r.random, 175*time.Second, 8*time.Minute))
	if r.random.IntN(2) == 0 {
		r.mustRunCommand(r.operator, "flag", "target", bad.flag, variantName(bad.flag, 0), "tester", "--guard", "off")
	}
	r.advanceTime(time.Until(end) + 15*time.Second)
	r.checkBadWrite(bad, false)
}

// releaseHealthyUnderSchedule may have an outage at the end of the schedule, which the first baseline does not show.
func (r *teamRelease) releaseHealthyUnderSchedule() {
	healthy, end := r.writeUnderSchedule(0, 8*time.Minute)
	r.advanceTime(5 * time.Minute)
	r.setOutside(pickOne(r.random, 0, 0.3))
	r.advanceTime(time.Until(end) + 30*time.Second)
	r.setOutside(0)
	if r.awaitResult(healthy).Status != model.GuardPassed || !r.isServed(healthy) {
		r.reportViolation(healthyWriteFails, "%s", healthy.variant)
	}
}

// chooseWriteUnderSchedule has an operator who wants a write despite its errors, so its old guard must not revert it.
func (r *teamRelease) chooseWriteUnderSchedule() {
	chosen, end := r.writeUnderSchedule(0.2, 8*time.Minute)
	if r.awaitResult(chosen); r.random.IntN(2) == 0 {
		r.mustRunCommand(r.operator, "guard", "accept", chosen.guard)
	} else {
		r.mustRunCommand(r.operator, "flag", "set", chosen.flag, "--default", variantName(chosen.flag, 2), "--guard", "off")
	}
	r.advanceTime(time.Until(end) + time.Minute)
	r.mustRunCommand(r.operator, "flag", "set", chosen.flag, "--default", chosen.variant, "--guard", "off")
	if r.advanceTime(2 * r.duration); !r.isServed(chosen) {
		r.reportViolation(silentRevert, "%s", chosen.variant)
	}
}
