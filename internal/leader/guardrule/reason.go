package guardrule

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/explain/sentence"
)

// This file words the result of a guard. A reason reports only what was measured.

// describeFailure describes the newest measurement of a metric that has failed.
func describeFailure(m *model.GuardMetric) string {
	last := m.State.Newest()
	failure := cmp.Or(last.Detail, last.Value)
	if text := sentence.Failure(&m.Spec, last); text != "" {
		failure = "it" + strings.TrimSuffix(strings.TrimPrefix(text, m.Spec.Name), ".")
	}
	reason := "metric " + m.Spec.Name + " failed: " + failure
	switch {
	case !isFailure(m, last):
		reason = "metric " + m.Spec.Name + " failed earlier, and its last measurement was " + string(last.Verdict)
	case last.Recent == model.VerdictFailed:
		reason += ", in the time since the write"
	}
	return reason
}

// postponementReason explains why a failure does not revert the write yet.
func postponementReason(m *model.GuardMetric, p verdict.Postponement, now int64) string {
	return fmt.Sprintf("%s; the cause may be %s, which had no guard, and which a revert would serve again; "+
		"the write is reverted in %s unless the metric recovers", describeFailure(m), p.Edit, model.Duration((p.Until-now)/1000*1000))
}

// describeBaseline describes a baseline that was not healthy.
func describeBaseline(m *model.GuardMetric) string {
	if hasFailingBaseline(m) {
		return "it was already failing before the write (" + baselineText(m) + ")"
	}
	return "it was not measured as healthy before the write"
}

// reasonOf explains a row with a failure.
func reasonOf(row Row, g *model.Guard, m *model.GuardMetric) string {
	reason, before, last := describeFailure(m), describeBaseline(m), m.State.Newest()
	switch row {
	case NewFailure:
		if m.RecoverBy > 0 {
			reason += "; it has not recovered, although its window no longer includes " + m.EarlierEdit
		}
		if m.Dip != "" {
			reason += "; " + before + ", but had fallen to " + sentence.FormatResult(m.Dip, &m.Spec) + ", and rose again after the write"
		}
		if hasPresumedRecovery(m) {
			reason += "; its earlier failure (" + baselineText(m) + ") was presumed to have ended with the last kill, disable or revert"
		}
		if !hasEvidence(g, m) && hasPresumedRecovery(m) {
			reason += "; if it has continued, repeat the write in a minute"
		}
	case MitigationStays:
		return reason + "; " + before + ", and a write that turns something off or undoes a change is then not reverted"
	case HiddenRepairStays:
		return reason + "; an override had hidden the earlier definitions, which may be worse, so the write was not reverted"
	case RepairStays:
		if m.RecoverBy > 0 {
			return reason + "; it had recovered after the write replaced " + m.EarlierEdit + ", so the write was not reverted"
		}
		if m.Repaired && !m.HasRecovered() {
			return reason + "; " + before + "; the time just after the write showed no failure, possibly for lack of requests, " +
				"so the write may be a repair, and was not reverted"
		}
		return reason + "; " + before + " and recovered after it, so the write was not reverted"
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
		if m.BrieflyHealthy {
			return reason + "; " + before + ", and was briefly healthy after it, so the write may be a repair, and was not reverted"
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

// otherFailureReason explains a result with a failure that does not count against the write, or returns "".
func otherFailureReason(result *model.Guard) string {
	for i := range result.Metrics {
		m := &result.Metrics[i]
		switch last := m.State.Newest(); {
		case m.State.DryRun || last == nil:
		case result.Status == model.GuardInconclusive && last.Verdict == model.VerdictUndecided:
			return undecidedReason(m)
		case result.Status == model.GuardInconclusive && m.FailingBefore && !hasFailingBaseline(m) && last.Verdict != model.VerdictSuccessful:
			return "metric " + m.Spec.Name + " was not measured as healthy before the write, or at the end"
		case result.Status == model.GuardPassed && m.RecoverBy > 0:
			return "metric " + m.Spec.Name + " failed for a while, and recovered after the write replaced " + m.EarlierEdit
		case result.Status == model.GuardPassed && result.Recheck.From > 0 && m.Discounted > 0:
			return "metric " + m.Spec.Name + " failed for a while, and recovered after the revert of " + result.Recheck.Release
		case result.Status == model.GuardPassed && hasFailingBaseline(m) && (m.HasFailed() || result.Relapsed):
			return fmt.Sprintf("metric %s was failing before the write (%s), failed for a while after it, and was healthy at the end",
				m.Spec.Name, baselineText(m))
		case result.Status == model.GuardPassed && m.Recovered > 0 && m.Excused > 0 && m.State.Failed == m.Excused:
			return fmt.Sprintf("metric %s was failing before the write (%s), and recovered after %s", m.Spec.Name, baselineText(m),
				model.Duration((m.Recovered-result.Started)/1000*1000))
		case result.Status == model.GuardPassed && m.State.Failed == 0 && (hasFailingBaseline(m) || hasUnknownBaseline(m)):
			return fmt.Sprintf("metric %s was failing before the write (%s), and has recovered", m.Spec.Name, baselineText(m))
		}
	}
	return ""
}

// undecidedReason explains a final measurement whose whole window is not healthy, while the time since the write does not confirm that.
func undecidedReason(m *model.GuardMetric) string {
	window := "the whole window of metric " + m.Spec.Name + " is not healthy"
	if hasFailingBaseline(m) || hasUnknownBaseline(m) {
		window = "the window of metric " + m.Spec.Name + " still holds a failure from before the write"
	}
	switch m.State.Newest().Recent {
	case model.VerdictSuccessful:
		return window + "; the time since the write shows no failure"
	case model.VerdictNoData:
		return window + "; the time since the write has too little data yet"
	}
	return window + "; the time since the write is too short for a result"
}

func baselineText(m *model.GuardMetric) string {
	return cmp.Or(sentence.FormatResult(m.Before.Value, &m.Spec), "no data")
}
