package guardrule

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
)

// A global metric fails for all running guards alike, so the table alone would revert every write for the fault of one. This file orders
// the reverts. A write is established once it has been healthy for a whole window. The first stage reverts the writes that are not
// established. The second stage reverts the others one at a time, newest first. After each revert, the remaining guards recheck the metric.
//
// The stage follows from the stored guards and rollouts, so a new leader continues where the old one stopped. Times are in unix ms.

// maxRecheckRounds limits how often a guard waits for the effect of another revert without seeing a recovery. Without a limit, a stream of
// new writes would keep a slowly failing write live.
const maxRecheckRounds = 5

// HasStages reports whether a guard can store rechecks, alarms and the verdicts of shorter windows.
func HasStages(g *model.Guard) bool { return g.StartVersion >= stateversion.StagedReverts }

// Recheck is the revert of another release, whose effect a guard has to measure.
type Recheck struct {
	model.GuardRecheck        // for a revert that is delivered immediately
	Revision           uint64 // of the revert
}

// revertStage is the position of a failed guard in the order of reverts. The zero value is the first stage.
type revertStage struct {
	waits   bool     // a release that is reverted earlier has no result yet
	recheck *Recheck // such a release was reverted
	reason  string   // why the write is reverted in the second stage
}

// lateFailure describes the failing metrics of an established write.
type lateFailure struct {
	at          int64 // when the guard stopped measuring
	healthyAt   int64 // when a failing metric was last healthy
	span        int64 // the longest recoverySpan
	isContinued bool  // a metric has not been healthy since the guard's last recheck began
}

// stageOf returns the stage of a guard that would end now.
func stageOf(env *fsm.Environment, g *model.Guard, now int64) revertStage {
	if slices.ContainsFunc(g.Metrics, func(m model.GuardMetric) bool { return isRecheckInterrupted(g, &m) }) {
		return revertStage{reason: "the write was stopped before a measurement showed whether the cause was " + g.Recheck.Release}
	}
	f, ok := lateFailureOf(g, now)
	if !ok {
		return revertStage{}
	}
	const established = "the write had been healthy for a whole window, but "
	reverted, hasConflict := findLastRevert(env, g, f)
	round := 1
	if f.isContinued {
		round += g.Recheck.Round
	}
	waits := awaitsGuards(env, g, f, reverted != nil, now) || awaitsRollouts(env, g, f, now)
	switch {
	case waits && round <= maxRecheckRounds:
		return revertStage{waits: true}
	case reverted != nil && round <= maxRecheckRounds:
		reverted.Until, reverted.Round = reverted.From+f.span, round
		return revertStage{recheck: reverted}
	case f.isContinued:
		return revertStage{reason: established + "no recovery was measured after the revert of " + g.Recheck.Release}
	case hasConflict:
		return revertStage{reason: established + "a newer write could not be reverted"}
	case slices.ContainsFunc(env.RunningGuards(), func(other *model.Guard) bool { return other.ID != g.ID }):
		return revertStage{reason: established + "it is the newest of the guarded writes that may be the cause"}
	}
	return revertStage{}
}

// isRecheckInterrupted reports whether users have stopped getting a write, for example by a kill, before its failed metric has recovered in
// a recheck. A recovery can then no longer speak for the write, so the failure counts.
func isRecheckInterrupted(g *model.Guard, m *model.GuardMetric) bool {
	isRechecked, last := !m.State.DryRun && !m.Repaired && m.Discounted > 0 && m.HealthyAt < g.Recheck.Until, m.State.Newest()
	return isRechecked && g.Exposure.Mask != "" && last.Verdict != model.VerdictSuccessful && last.Recent != model.VerdictSuccessful
}

// lateFailureOf returns the failure of a guard that has stopped measuring. ok is false if no metric is failing, or if one is failing for
// which the write is not established.
func lateFailureOf(g *model.Guard, now int64) (f lateFailure, ok bool) {
	if !HasStages(g) || !g.Decided(now) || now >= g.Deadline() && g.Failed == 0 {
		return f, false
	}
	for i := range g.Metrics {
		m := &g.Metrics[i]
		last, window := m.State.Newest(), querywindow.Of(g.Args, &m.Spec)
		if m.State.DryRun || last == nil || !isFailure(m, last) && !g.HasMissedRecovery(m) {
			continue
		}
		if !isEstablished(g, m) {
			return f, false
		}
		f.at, f.span = max(f.at, last.At), max(f.span, recoverySpan(window).Milliseconds())
		f.healthyAt, f.isContinued = max(f.healthyAt, m.HealthyAt), f.isContinued || m.HealthyAt < g.Recheck.Until
	}
	return f, f.at > 0
}

// EstablishedAt returns the earliest time at which users have got a guard's write for the whole window of a metric.
func EstablishedAt(g *model.Guard, m *model.GuardMetric) int64 {
	return g.Started + int64(g.Exposure.Missed) + querywindow.Of(g.Args, &m.Spec).PresumedLength().Milliseconds()
}

// isEstablished reports whether a metric has been healthy over a whole window in which users got the write.
func isEstablished(g *model.Guard, m *model.GuardMetric) bool {
	return m.HealthyAfter.Of() >= querywindow.Of(g.Args, &m.Spec).PresumedLength()
}

// findLastRevert returns the last revert, rollback or kill that may have removed the cause of a failure, unless the guard has already
// rechecked it. hasConflict is set if another write has failed in that time, and could not be reverted.
func findLastRevert(env *fsm.Environment, g *model.Guard, f lateFailure) (last *Recheck, hasConflict bool) {
	since := max(f.at-f.span, g.Recheck.From, g.Started)
	consider := func(release string, at int64, revision uint64) {
		if at > since && (last == nil || revision > last.Revision) {
			last = &Recheck{model.GuardRecheck{Release: release, From: at}, revision}
		}
	}
	for _, other := range env.Guards() {
		switch {
		case other.Failed == 0:
		case other.Status == model.GuardReverted || other.Undone:
			consider("the write of guard "+other.ID, other.Ended, other.EndRevision)
		case other.Status == model.GuardConflict:
			hasConflict = hasConflict || other.Ended > since
		}
	}
	for _, r := range env.Rollouts() {
		if r.Phase == model.PhaseRolledBack || r.Phase == model.PhaseAborted {
			consider("rollout "+r.ID, r.EndedAt, r.Revision)
		}
	}
	if g.Exposure.Mask == "" && env.LastMitigation() > since { // if the write was stopped too, a recovery would not clear it
		for _, r := range unguardedCauses(env, g, f) {
			at, revision := r.findStop(env)
			consider(r.name, at, revision)
		}
	}
	return last, hasConflict
}

// clearedGuards returns the IDs of the guards that were blamed for a failure which has outlasted their reverts.
func clearedGuards(env *fsm.Environment, g *model.Guard) (ids []string) {
	for _, other := range env.Guards() {
		hasOutlasted := func(m model.GuardMetric) bool {
			hasFailedAgain := m.Discounted > 0 && m.State.Failed > m.Discounted && m.State.Newest().Verdict == model.VerdictFailed
			return !m.State.DryRun && hasFailedAgain && m.HealthyAt < other.Ended
		}
		wasRechecked := other.Status == model.GuardReverted && other.Template == g.Template && other.Ended <= g.Recheck.From
		if wasRechecked && len(other.Definitions) > 0 && slices.ContainsFunc(g.Metrics, hasOutlasted) {
			ids = append(ids, other.ID)
		}
	}
	return ids
}

// awaitsGuards reports whether another guard may yet revert its write first. An established write does not while a revert has to be
// rechecked.
func awaitsGuards(env *fsm.Environment, g *model.Guard, f lateFailure, needsRecheck bool, now int64) bool {
	return slices.ContainsFunc(env.RunningGuards(), func(other *model.Guard) bool {
		if other.ID == g.ID || other.Started >= f.at {
			return false
		}
		return slices.ContainsFunc(other.Metrics, func(m model.GuardMetric) bool {
			staysAnyway := m.State.DryRun || other.Suspect == "" && (m.FailingBefore || hasFailingBaseline(&m))
			isFirst := !isEstablished(other, &m) || !needsRecheck && other.Revision > g.Revision
			return !staysAnyway && isFirst && f.awaitsMetric(&m.Spec, &m.State, now)
		})
	})
}

// awaitsRollouts reports whether a rollout that has reached more users since the write may yet roll back.
func awaitsRollouts(env *fsm.Environment, g *model.Guard, f lateFailure, now int64) bool {
	for _, r := range env.LiveRollouts() {
		if !r.Phase.Live() || r.RaisedAt <= g.Started || r.CreatedAt >= f.at {
			continue
		}
		runs := r.OpenRuns()
		for i := range r.Runs { // a run fails in one log entry, and its rollout rolls back in a later one
			if run := &r.Runs[i]; run.Phase == model.RunFailed && run.Attempt == r.Attempt && r.Plan().OnFailure != model.OnPause {
				runs = append(runs, run)
			}
		}
		for _, run := range runs {
			for i := range run.Metrics {
				if m := &run.Metrics[i]; !m.DryRun && f.awaitsMetric(r.Metric(run, m), m, now) {
					return true
				}
			}
		}
	}
	return false
}

// awaitsMetric reports whether the metric of another release still has time to show the failure. It gets one measurement, and up to a
// window more while it is not healthy, because it may have a failureLimit or need more samples.
func (f lateFailure) awaitsMetric(spec *model.Metric, state *model.MetricState, now int64) bool {
	limit := f.at + int64(spec.NextResultWithin())
	if last := cmp.Or(state.Newest(), &model.Measurement{}); last.Verdict != model.VerdictSuccessful {
		limit += f.span
	}
	return now < limit
}
