package server

import (
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file has the closed-loop releases whose short guard has to wait for a recording rule, near an incident or a kill.

func (r *teamRelease) startWithShortGuard(query string) {
	r.duration, r.failureLimit = 20*time.Second, 0
	r.startWithPrometheus(query)
	r.advanceTime(5 * time.Minute)
}

func (r *teamRelease) repairWithShortGuard() {
	r.startWithShortGuard("job:errors:ratio300s")
	r.editNextFlag(0.4)
	r.waitBetween(150, 400)
	if repair := r.writeNextFlag(0); r.awaitResult(repair).Status != model.GuardPassed {
		r.reportViolation(healthyWriteFails, "%s", repair.variant)
	}
}

// releaseBadWithShortGuardAfterOutage writes while the outage leaves the window, so the metric improves at first.
func (r *teamRelease) releaseBadWithShortGuardAfterOutage() {
	r.startWithShortGuard("job:errors:ratio120s")
	r.setOutside(0.13)
	r.advanceTime(time.Minute)
	r.setOutside(0)
	r.waitBetween(60, 80)
	r.checkBadWrite(r.writeNextFlag(0.06), true)
}

// killBadWriteDuringShortGuard serves a write for most of its guard, but not for a whole window before the kill.
func (r *teamRelease) killBadWriteDuringShortGuard() {
	r.startWithShortGuard("job:errors:ratio300s")
	bad := r.writeNextFlag(0.05)
	r.advanceTime(200 * time.Second)
	r.mustRunCommand(r.operator, "flag", "kill", bad.flag, "--reason", "investigation")
	if r.random.IntN(2) == 0 {
		r.advanceTime(100 * time.Second)
		r.mustRunCommand(r.operator, "flag", "unkill", bad.flag, "--guard", "off", "--yes")
		r.checkBadWrite(bad, false)
	} else if r.awaitResult(bad).Status == model.GuardPassed {
		r.reportViolation(badWritePasses, "%s", bad.variant)
	}
}

func (r *teamRelease) releaseWithRangeOverRecordingRule() {
	r.startWithShortGuard("avg_over_time(job:errors:ratio300s[60s])")
	if healthy := r.writeNextFlag(0); r.awaitResult(healthy).Status != model.GuardPassed {
		r.reportViolation(healthyWriteFails, "%s", healthy.variant)
	}
	r.checkBadWrite(r.writeNextFlag(0.06), false)
}
