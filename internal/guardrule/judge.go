package guardrule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/coverage"
	"github.com/hoistflags/hoist/internal/sentence"
	"github.com/hoistflags/hoist/internal/stateversion"
	"github.com/hoistflags/hoist/internal/verdict"
)

// clearly is the factor by which a metric is clearly worse.
const clearly = 2

// Applies reports whether the table decides for a guard. For one that started before state version 7, the state machine does.
func Applies(g *model.Guard) bool { return g.StartVersion >= stateversion.GuardVerdicts }

// Judge returns the verdict that ends a running guard, or nil if the guard continues. wait is set if the write has failed, and its revert
// waits for the guard of a later write. now is in unix ms.
func Judge(env *fsm.Environment, g *model.Guard, now int64) (v *verdict.Guard, wait string) {
	v = &verdict.Guard{Started: g.Started, Revision: env.Revision()}
	var row Row
	for i := range g.Metrics {
		m := &g.Metrics[i]
		own := Decide(factsOf(env, g, m))
		if m.State.DryRun || own == NoFailure {
			continue
		}
		if v.Failing = append(v.Failing, i); row == NoFailure || own.Reverts() && !row.Reverts() {
			row, v.Reason, v.Blamed = own, reasonOf(own, g, m), own.Reverts() && hasEvidence(g, m)
		}
	}
	if !row.Reverts() && !g.Decided(now) {
		return nil, ""
	}
	result, running := env.GuardResult(g.ID)
	switch v.Failed = row.Reverts(); {
	case !running:
		return nil, ""
	case result.Undone:
		v.Status, v.Reason, v.Undone = result.Status, result.Reason, true
	case row.Reverts():
		return withRevert(v, env, g, now)
	case row != NoFailure:
		v.Status = model.GuardInconclusive
	default:
		v.Status, v.Reason = result.Status, cmp.Or(earlierFailureReason(result), result.Reason)
	}
	return v, ""
}

// factsOf returns the facts about one metric of a guard.
func factsOf(env *fsm.Environment, g *model.Guard, m *model.GuardMetric) Facts {
	f, last := Facts{Rising: m.Rising, Mitigation: g.Mitigation, Repeats: g.Suspect != ""}, m.State.Newest()
	counted := *m
	switch {
	case m.FailingBefore:
		counted.FailingBefore, counted.Excused = false, 0
		if hasFailingBaseline(m) {
			f.Before = Failing
		}
	case hasFailingBaseline(m):
		f.Before = Recovered
	case g.Mitigation, m.Recovered > 0, m.Before != nil && m.Before.Verdict == model.VerdictSuccessful:
		f.Before = Healthy // Assess gives a mitigation FailingBefore unless its baseline is healthy
	}
	if f.Fails = counted.HasFailed(); !f.Fails {
		return f
	}
	f.FailsAtEnd = last.At >= g.Until && isFailure(m, last)
	if hasFailingBaseline(m) {
		f.ClearlyWorse = last.Verdict == model.VerdictFailed && sentence.WorseBy(&m.Spec, m.Before, last, clearly)
		f.Improved = hasImproved(m)
		f.Strict = f.FailsAtEnd && (!g.ByPolicy || len(g.Repeated) > 0 || m.Lingering || replacesFailedWrite(env, g))
	}
	return f
}

func hasFailingBaseline(m *model.GuardMetric) bool {
	return m.Before != nil && m.Before.Verdict == model.VerdictFailed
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
	return slices.ContainsFunc(env.Guards(), func(other *model.Guard) bool {
		return other.Blamed && other.Revision < g.Revision && other.EndRevision > g.Revision &&
			slices.ContainsFunc(other.Objects, func(object string) bool { return slices.Contains(g.Objects, object) })
	})
}

// hasEvidence reports whether a reverted write is remembered as having failed. It is not if nothing is known of the time before it, or if
// it may have been a partial repair of a failure that outlasted a rescue.
func hasEvidence(g *model.Guard, m *model.GuardMetric) bool {
	mayBeRepair := hasPresumedRecovery(m) && g.Suspect == "" && !IsNoticeablyWorse(&m.Spec, m.Before, m.State.Newest())
	return m.State.Successful > 0 || (m.Before != nil || !g.ByPolicy) && !mayBeRepair
}

// hasPresumedRecovery reports whether a metric was failing before the write, and no later measurement shows whether a rescue ended that.
func hasPresumedRecovery(m *model.GuardMetric) bool {
	return m.Before != nil && m.Before.Verdict == model.VerdictUndecided
}

// HasWorsened reports whether a metric that was already failing has become clearly worse, although that does not revert the write.
func HasWorsened(g *model.Guard, m *model.GuardMetric) bool {
	last := m.State.Newest()
	reverts := Applies(g) && !g.Mitigation && (!m.Rising || g.Suspect != "")
	return !reverts && m.FailingBefore && m.Before != nil && last != nil && last.Verdict == model.VerdictFailed &&
		sentence.WorseBy(&m.Spec, m.Before, last, clearly)
}

// reasonOf explains a row with a failure.
func reasonOf(row Row, g *model.Guard, m *model.GuardMetric) string {
	last := m.State.Newest()
	failure := cmp.Or(last.Detail, last.Value)
	if text := sentence.Failure(&m.Spec, last); text != "" {
		failure = "it" + strings.TrimSuffix(strings.TrimPrefix(text, m.Spec.Name), ".")
	}
	reason := "metric " + m.Spec.Name + " failed: " + failure
	before := "it was not measured as healthy before the write"
	if hasFailingBaseline(m) {
		before = "it was already failing before the write (" + baselineText(m) + ")"
	}
	switch row {
	case NewFailure:
		if hasPresumedRecovery(m) {
			reason += "; its earlier failure (" + baselineText(m) + ") was presumed to have ended with the last kill, disable or revert"
		}
		if !hasEvidence(g, m) && hasPresumedRecovery(m) {
			reason += "; if it has continued, repeat the write in a minute"
		}
	case MitigationStays:
		return reason + "; " + before + ", and a write that turns something off or undoes a change is then not reverted"
	case RepeatedFailure:
		return reason + "; " + before + ", but " + fsm.Reword(g.Suspect)
	case WorseFailure:
		return reason + "; " + before + ", and has become clearly worse"
	case UnimprovedFailure:
		return reason + "; " + before + ", and has not improved"
	case EarlierFailureStays:
		if hasImproved(m) {
			return reason + "; " + before + ", and is better than it was then, so the write was not reverted"
		}
		if HasWorsened(g, m) {
			return reason + "; " + before + " and may still have been rising, so the write was not reverted"
		}
		if hasFailingBaseline(m) && IsNoticeablyWorse(&m.Spec, m.Before, last) {
			return reason + "; " + before + " and is worse now, but not twice as bad, so the write was not reverted"
		}
		return reason + "; " + before + " and has not recovered, so the write was not reverted"
	}
	return reason
}

// earlierFailureReason explains a result for which a failure from before the write matters, or returns "".
func earlierFailureReason(result *model.Guard) string {
	for i := range result.Metrics {
		m := &result.Metrics[i]
		switch last := m.State.Newest(); {
		case m.State.DryRun || last == nil:
		case result.Status == model.GuardInconclusive && last.Verdict == model.VerdictUndecided:
			return "the window of metric " + m.Spec.Name + " still holds a failure from before the write; the time since shows none"
		case result.Status == model.GuardPassed && m.HasFailed():
			return fmt.Sprintf("metric %s was failing before the write (%s), failed again for a while, and was healthy at the end",
				m.Spec.Name, baselineText(m))
		case result.Status == model.GuardPassed && m.Recovered > 0 && m.Excused > 0 && m.State.Failed == m.Excused:
			return fmt.Sprintf("metric %s was failing before the write (%s), and recovered after %s", m.Spec.Name, baselineText(m),
				model.Duration((m.Recovered-result.Started)/1000*1000))
		case result.Status == model.GuardPassed && m.State.Failed == 0 && hasFailingBaseline(m):
			return fmt.Sprintf("metric %s was failing before the write (%s), and has recovered", m.Spec.Name, baselineText(m))
		}
	}
	return ""
}

func baselineText(m *model.GuardMetric) string {
	return cmp.Or(sentence.FormatResult(m.Before.Value, &m.Spec), "no data")
}

// RepeatRevert returns the verdict that reverts a guard's write again in a restored environment, merged with the edits that it has. It
// returns nil if no merge is needed or possible. ended is the guard as it ended in the replaced environment.
func RepeatRevert(env *fsm.Environment, ended *model.Guard, now int64) *verdict.Guard {
	g, ok := env.Guard(ended.ID)
	if !ok || !Applies(g) {
		return nil
	}
	v, _ := withRevert(&verdict.Guard{Started: g.Started, Revision: env.Revision(), Failed: true, Blamed: ended.Blamed}, env, g, now)
	if v == nil || v.Status != model.GuardReverted || len(v.Revert.Merged)+len(v.Revert.Kept) == 0 {
		return nil
	}
	v.Reason = ended.Reason
	return v
}

// withRevert completes the verdict on a write that has failed.
func withRevert(v *verdict.Guard, env *fsm.Environment, g *model.Guard, now int64) (_ *verdict.Guard, wait string) {
	plan := env.PlanRevert(g.ID)
	var isLive bool
	if plan.Obstacle == "" {
		plan.Obstacle, isLive = coverage.CheckRevert(&plan)
	}
	if later := awaitedGuard(plan.Later, cmp.Or(g.Failed, now), now); later != nil && plan.Obstacle+plan.Left != "" {
		return nil, fmt.Sprintf("%s; the revert waits up to %s for guard %s of a later write", v.Reason, later.NextResultWithin(), later.ID)
	}
	v.Status, v.Revert, v.Retained = model.GuardReverted, plan.Revert, len(plan.Later) > 0
	switch {
	case plan.Obstacle != "":
		v.Status, v.Revert, v.Conflict = model.GuardConflict, nil, plan.Obstacle
	case (isLive || plan.KeepsPart) && plan.Left != "":
		if v.Status, v.Conflict = model.GuardConflict, plan.Left; plan.Revert != nil {
			v.Conflict += "; the rest of the write was reverted"
		}
	case plan.Revert == nil:
		v.Status, v.Undone = model.GuardCancelled, true
		v.Reason += "; nothing was left to revert" + parenthesized(plan.Left)
	case plan.Left != "":
		v.Reason += "; a later change was kept" + parenthesized(plan.Left)
	}
	return v, ""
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
