package guardrule

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/internal/leader/coverage"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
)

// clearly is the factor by which a metric is clearly worse.
const clearly = 2

// Applies reports whether the table decides for a guard. For one that started before state version 7, the state machine does.
func Applies(g *model.Guard) bool { return g.StartVersion >= stateversion.GuardVerdicts }

// Decision is the next step of a running guard. At most one step is set; with none, the guard continues.
type Decision struct {
	Verdict *verdict.Guard // ends the guard
	Wait    string         // the write has failed, and its revert waits for the guard of a later write to the same objects
	Blocked bool           // set with Wait if users still get the write, and the wait has outlasted quietWait
	Recheck *Recheck       // another release was reverted, and the metric gets time to recover

	Postponed []verdict.Postponement // the write may have repaired an earlier edit, and these metrics get time to recover
	ExtendTo  int64                  // a metric needs until this time to show the write, in unix ms
}

// Judge returns the next step of a running guard. now is in unix ms.
//
// For example, a write has a guard of ten minutes, and its error rate, which was healthy, fails after two. checkMetrics finds a row of the
// table that reverts, so the guard need not run to its end. If another release is the likelier cause, stageOf makes the guard wait for
// that release's revert, and then gives the metric time to recover. If it still fails, withRevert plans the revert of this write, and
// attributeFailure keeps the write from being remembered as the cause.
func Judge(env *fsm.Environment, g *model.Guard, now int64) Decision {
	if v := verdictOnWithdrawnWrite(env, g); v != nil {
		return Decision{Verdict: v}
	}
	if end := earliestEnd(g); end > g.Until && g.Failed == 0 {
		return Decision{ExtendTo: end}
	}

	v, row, postponed := checkMetrics(env, g, now)
	needsMoreTime := len(postponed) > 0 || !g.Decided(now)
	if needsMoreTime && !row.Reverts() {
		return Decision{Postponed: postponed}
	}
	result, running := env.GuardResult(g.ID)
	if !running {
		return Decision{}
	}
	stage := stageOf(env, g, now)
	if !result.Undone && (stage.waits || stage.recheck != nil) {
		return Decision{Recheck: stage.recheck}
	}

	v.Concurrent = describeConcurrent(env, g, row != NoFailure)
	if row.Reverts() {
		v.Failed = true
		attributeFailure(v, env, g, stage, now)
	}
	switch {
	case result.Undone:
		v.Status, v.Reason, v.Undone = result.Status, result.Reason, true
	case row.Reverts():
		return withRevert(v, env, g, now)
	case row != NoFailure:
		v.Status = model.GuardInconclusive
	default:
		concludeWithoutFailure(v, result)
	}
	return Decision{Verdict: v}
}

// checkMetrics looks up each metric in the table, and begins a verdict with the failing ones. The decisive row is the first that reverts,
// or else the first that fails. A metric that gets time to recover is postponed, and does not count as failing.
func checkMetrics(env *fsm.Environment, g *model.Guard, now int64) (v *verdict.Guard, decisive Row, postponed []verdict.Postponement) {
	v = &verdict.Guard{Started: g.Started, Revision: env.Revision()}
	for i := range g.Metrics {
		m := &g.Metrics[i]
		row := Decide(factsOf(env, g, m))
		if m.State.DryRun || row == NoFailure || awaitsRecovery(*m) {
			continue
		}
		if row.Reverts() {
			if p, ok := postponementOf(env, g, i, now); ok {
				postponed = append(postponed, p)
				continue
			}
		}
		v.Failing = append(v.Failing, i)
		if decisive == NoFailure || row.Reverts() && !decisive.Reverts() {
			decisive = row
			v.Reason = reasonOf(row, g, m)
			v.Blamed = row.Reverts() && hasEvidence(g, m)
		}
	}
	return v, decisive, postponed
}

// attributeFailure removes the blame from a failed write if another release was the likelier cause, and adds that to the reason.
func attributeFailure(v *verdict.Guard, env *fsm.Environment, g *model.Guard, stage revertStage, now int64) {
	if stage != (revertStage{}) {
		v.SecondStage, v.Blamed = true, false
		v.Reason += "; " + stage.reason
		v.Cleared = clearedGuards(env, g)
		if len(v.Cleared) > 0 {
			v.Reason += ", so the writes that were reverted first are no longer remembered as having failed"
		}
	}
	if cause := findLiveUnguardedCause(env, g, now); cause.name != "" {
		v.SecondStage, v.Blamed = true, false
		v.StopCommand = cause.stopCommand
		v.Reason += "; the likelier cause is " + cause.name + ", which hoist does not revert"
	}
}

// concludeWithoutFailure completes the verdict on a guard in which no metric has a failing row. It adopts the state machine's result,
// unless the guard could not have seen a failure of the write.
func concludeWithoutFailure(v *verdict.Guard, result *model.Guard) {
	if reason, failing := doubtShortGuard(result); reason != "" {
		v.Status, v.Reason, v.Failing = model.GuardInconclusive, reason, failing
		return
	}
	if reason := doubtMissingSeries(result); reason != "" {
		v.Status, v.Reason = model.GuardInconclusive, reason
		return
	}
	v.Status = result.Status
	v.Reason = cmp.Or(otherFailureReason(result), result.Reason)
	v.Failing = unrefutedFailures(result)
	if gaps := sentence.GuardGaps(result); gaps != "" && v.Status == model.GuardPassed {
		if v.Reason == result.Reason && !slices.ContainsFunc(result.Metrics, hasFailedMeasurement) {
			v.Reason = "the metrics were healthy at the end, but " + gaps
		} else {
			v.Reason += "; " + gaps
		}
	}
}

// doubtMissingSeries returns why a deciding metric of a passed guard could never count an error, or "".
func doubtMissingSeries(result *model.Guard) string {
	if result.Status != model.GuardPassed {
		return ""
	}
	for i := range result.Metrics {
		if state := &result.Metrics[i].State; !state.DryRun && reasons.Of(state.Newest()).MissingSeries {
			return "metric " + state.Name + " " + state.Newest().Detail
		}
	}
	return ""
}

func hasFailedMeasurement(m model.GuardMetric) bool { return !m.State.DryRun && m.State.Failed > 0 }

// unrefutedFailures returns the indexes of the metrics whose whole window fails at the end of a guard, while the time since the write has
// too little data for a result. They make the write failing and still live.
func unrefutedFailures(result *model.Guard) (indexes []int) {
	if !HasStages(result) || result.Mitigation || result.Status != model.GuardInconclusive || result.Exposure.Mask != "" {
		return nil
	}
	for i := range result.Metrics {
		state := &result.Metrics[i].State
		if x := state.Newest(); !state.DryRun && x != nil && x.Verdict == model.VerdictUndecided && x.Recent != model.VerdictSuccessful {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// factsOf returns the facts about one metric of a guard.
func factsOf(env *fsm.Environment, g *model.Guard, m *model.GuardMetric) Facts {
	f, last := Facts{Rising: m.Rising, Mitigation: g.Mitigation, Repeats: g.Suspect != ""}, m.State.Newest()
	counted := *m
	switch {
	case m.Repaired:
		f.Before, counted.FailingBefore, counted.Excused = Recovered, false, 0
	case m.FailingBefore:
		counted.FailingBefore, counted.Excused = false, 0
		if hasFailingBaseline(m) && m.Dip == "" {
			f.Before = Failing
		}
	case hasFailingBaseline(m):
		f.Before = Recovered
	case g.Mitigation, m.Recovered > 0, m.Before != nil && m.Before.Verdict == model.VerdictSuccessful:
		f.Before = Healthy // for a mitigation without a healthy baseline, Assess would have set FailingBefore
	}
	f.Fails = counted.HasFailed() || g.HasMissedRecovery(m) || isRecheckInterrupted(g, m)
	if !f.Fails {
		return f
	}
	f.HiddenRepair = !f.Repeats && mayBeHiddenRepair(env, g, m)
	f.FailsAtEnd = last.At >= g.Until && isFailure(m, last)
	if hasFailingBaseline(m) {
		f.ClearlyWorse = last.Verdict == model.VerdictFailed && sentence.WorseBy(&m.Spec, m.Before, last, clearly)
		f.Improved = hasImproved(m) || m.BrieflyHealthy
		f.Strict = f.FailsAtEnd && (!g.ByPolicy || len(g.Repeated) > 0 || m.Lingering || m.Corrected || replacesFailedWrite(env, g))
	}
	return f
}

func hasFailingBaseline(m *model.GuardMetric) bool {
	return m.Before != nil && m.Before.Verdict == model.VerdictFailed
}

// hasUnknownBaseline reports whether the whole window was failing before the write, but the incident may have ended by then.
func hasUnknownBaseline(m *model.GuardMetric) bool {
	return m.Before != nil && m.Before.Verdict == model.VerdictUndecided
}

// isFailure reports whether a measurement counts against a metric.
func isFailure(m *model.GuardMetric, x *model.Measurement) bool {
	return x.Verdict == model.VerdictFailed || x.Verdict == model.VerdictError && m.Spec.NoData == model.NoDataFail
}

// hasImproved reports whether the newest measurement of a metric is no failure, or is noticeably better than its baseline.
func hasImproved(m *model.GuardMetric) bool {
	last := m.State.Newest()
	return last != nil && m.Before != nil && (!isFailure(m, last) || IsNoticeablyWorse(&m.Spec, last, m.Before))
}

// replacesFailedWrite reports whether an earlier write to one of a guard's objects has failed while the guard was running.
func replacesFailedWrite(env *fsm.Environment, g *model.Guard) bool {
	return slices.ContainsFunc(env.Guards(), func(other *model.Guard) bool { return other.Blamed && endedDuring(other, g) })
}

// endedDuring reports whether other guarded an earlier write to one of the objects of g, and ended after the write of g.
func endedDuring(other, g *model.Guard) bool {
	return other.Revision < g.Revision && other.EndRevision > g.Revision &&
		slices.ContainsFunc(other.Objects, func(object string) bool { return slices.Contains(g.Objects, object) })
}

// hasEvidence reports whether a reverted write is remembered as having failed. It is not if nothing is known of the time before it, or if
// it may have been a partial repair of a failure that outlasted a mitigation or a dip.
func hasEvidence(g *model.Guard, m *model.GuardMetric) bool {
	if m.Dip != "" {
		return false
	}
	if m.Lingering && m.State.Successful == 0 && m.State.Newest().At < g.Until && !IsNoticeablyWorse(&m.Spec, m.Before, m.State.Newest()) {
		return false // the measurement may hold only errors from before the mitigation
	}
	mayBeRepair := hasPresumedRecovery(m) && g.Suspect == "" && !IsNoticeablyWorse(&m.Spec, m.Before, m.State.Newest())
	return m.State.Successful > 0 || (m.Before != nil || !g.ByPolicy) && !mayBeRepair
}

// hasPresumedRecovery reports whether a metric was failing before the write, and no later measurement shows whether a mitigation ended
// that.
func hasPresumedRecovery(m *model.GuardMetric) bool {
	return hasUnknownBaseline(m) && m.Before.Recent != model.VerdictSuccessful
}

// HasWorsened reports whether a metric that was already failing has become clearly worse, although that does not revert the write.
// A measurement whose data ends before the write does not show that.
func HasWorsened(g *model.Guard, m *model.GuardMetric) bool {
	last := m.State.Newest()
	reverts := Applies(g) && !g.Mitigation && (!m.Rising || g.Suspect != "")
	return !reverts && m.FailingBefore && !m.Repaired && m.Before != nil && last != nil && last.Verdict == model.VerdictFailed &&
		sentence.WorseBy(&m.Spec, m.Before, last, clearly) && last.At >= g.Started+querywindow.Of(g.Args, &m.Spec).Delay.Milliseconds()
}

// RepeatRevert returns the verdict that reverts a guard's write again in a restored environment, merged with the edits that it has. It
// returns nil if no merge is needed or possible. ended is the guard as it ended in the replaced environment.
func RepeatRevert(env *fsm.Environment, ended *model.Guard, now int64) *verdict.Guard {
	g, ok := env.Guard(ended.ID)
	if !ok || !Applies(g) {
		return nil
	}
	v := withRevert(&verdict.Guard{Started: g.Started, Revision: env.Revision(), Failed: true, Blamed: ended.Blamed}, env, g, now).Verdict
	if v == nil || v.Status != model.GuardReverted || len(v.Revert.Merged)+len(v.Revert.Kept) == 0 {
		return nil
	}
	v.Reason = ended.Reason
	return v
}

// quietWait is how long a revert may wait for a later guard without an alarm. The guards of stacked writes usually fail within that time.
const quietWait = 6 * time.Second

// withRevert completes the verdict on a write that has failed.
func withRevert(v *verdict.Guard, env *fsm.Environment, g *model.Guard, now int64) Decision {
	plan := env.PlanRevert(g.ID)
	var isLive bool
	if plan.Obstacle == "" {
		plan.Obstacle, isLive = coverage.CheckRevert(&plan)
	}
	leavesLivePart := (isLive || plan.KeepsPart) && plan.Left != ""
	if later := awaitedGuard(plan.Later, cmp.Or(g.Failed, now), now); later != nil && plan.Obstacle+plan.Left != "" {
		wait := fmt.Sprintf("%s; the revert waits up to %s for guard %s of a later write", v.Reason, later.NextResultWithin(), later.ID)
		isReplaced := plan.Obstacle == "" && !leavesLivePart && plan.Revert == nil
		return Decision{Wait: wait, Blocked: HasStages(g) && !isReplaced && now-cmp.Or(g.Failed, now) >= quietWait.Milliseconds()}
	}
	v.Status, v.Revert, v.Retained = model.GuardReverted, plan.Revert, len(plan.Later) > 0
	switch {
	case plan.Obstacle != "":
		v.Status, v.Revert, v.Conflict = model.GuardConflict, nil, plan.Obstacle
	case leavesLivePart:
		v.Status, v.Conflict = model.GuardConflict, plan.Left
		if plan.Revert != nil {
			v.Conflict += "; the rest of the write was reverted"
		}
	case plan.Revert == nil:
		v.Status, v.Undone = model.GuardCancelled, true
		v.Reason += "; nothing was left to revert" + parenthesized(plan.Left)
	case plan.Left != "":
		v.Reason += "; a later change was kept" + parenthesized(plan.Left)
	}
	v.RevertUnverified = HasStages(g) && v.Status == model.GuardReverted && (v.StopCommand != "" || !isRevertVerified(env, g, v.Failing))
	return Decision{Verdict: v}
}

func parenthesized(text string) string {
	if text == "" {
		return ""
	}
	return " (" + text + ")"
}

// awaitedGuard returns a later guard that may yet revert its own write, and so clear the way, or nil. Each gets one measurement.
func awaitedGuard(later []*model.Guard, failed, now int64) *model.Guard {
	for _, other := range slices.Backward(later) {
		if other.Failed > 0 || !other.HealthySince(failed) && now < failed+int64(other.NextResultWithin()) {
			return other
		}
	}
	return nil
}
