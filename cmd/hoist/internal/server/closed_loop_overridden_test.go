package server

import (
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file has the closed-loop releases that users get only when a schedule or a rollout has ended.

// overrideFlag serves the off variant of a flag from now until the returned time.
func (r *teamRelease) overrideFlag(flag string, length time.Duration) time.Time {
	start := time.Now().Add(time.Second).UTC()
	r.mustRunCommand(r.operator, "flag", "schedule", "create", flag, "--value", "off",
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

// repairUnderSchedule has a schedule that hides a broken definition. The repair is partial, or an outage follows it.
func (r *teamRelease) repairUnderSchedule() {
	r.startWithPrometheus(rangeQuery)
	errors := pickOne(r.random, 0, 0.1)
	if errors > 0 {
		r.editNextFlag(0.4)
	} else {
		r.setErrors(variantName(r.unused[0], 0), 0.4)
	}
	r.waitBetween(30, 60)
	end := r.overrideFlag(r.unused[0], 5*time.Minute)
	r.waitBetween(0, 120)
	switch flag := r.unused[0]; r.random.IntN(3) {
	case 0:
		r.mustRunCommand(r.operator, "flag", "set", flag, "--description", "incident", "--guard", "off")
	case 1: // an earlier attempt
		r.mustRunCommand(r.operator, "flag", "set", flag, "--default", variantName(flag, 0), "--description", "repair", "--guard", "2m")
	}
	repair := r.writeNextFlag(errors)
	r.advanceTime(time.Until(end) + 90*time.Second)
	r.setOutside(0.3)
	if r.awaitResult(repair); !r.isServed(repair) {
		r.reportViolation(repairReverted, "%s", repair.variant)
	}
	r.checkBadWrite(repair, true) // the operator is alerted, and can revert it
}

// editStableVariantDuringRollout breaks the variant that an abort serves again.
func (r *teamRelease) editStableVariantDuringRollout() {
	r.startWithPrometheus(rangeQuery)
	bad := teamWrite{flag: r.rollOutNextFlag(0).flag, variant: "broken"}
	r.advanceTime(5 * time.Second)
	r.setErrors(bad.variant, 0.2)
	r.mustRunCommand(r.ci, "flag", "set", bad.flag, "--variant", variantName(bad.flag, 0)+"=broken", "--guard", "2m")
	bad.guard = r.environment().Guards()[0].ID
	r.advanceTime(pickOne(r.random, 116*time.Second, 3*time.Minute))
	r.mustRunCommand(r.operator, "rollout", "abort", r.environment().LiveRollouts()[0].ID)
	r.advanceTime(15 * time.Second)
	r.checkBadWrite(bad, false)
}
