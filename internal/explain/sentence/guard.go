package sentence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator/message"
	"github.com/hoistflags/hoist/fsm/model"
)

// Guard describes the outcome of a guard with its reason, or what the guard is watching for.
func Guard(g *model.Guard) string { return join(describeGuardStatus(g), GuardConcurrent(g)) }

// GuardConcurrent names the other releases that ran during an ended guard, or returns "".
func GuardConcurrent(g *model.Guard) string {
	if g.Concurrent == "" {
		return ""
	}
	return "Also running: " + g.Concurrent + "."
}

// GuardRecheck describes the recovery for which a running guard waits, or returns "".
func GuardRecheck(g *model.Guard) string {
	for i := range g.Metrics {
		if m := &g.Metrics[i]; g.Status == model.GuardRunning && m.RecoverBy > 0 && !m.Repaired {
			return "metric " + m.Spec.Name + " failed, but the cause may be " + m.EarlierEdit + "; this write stays if the metric recovers"
		}
	}
	if g.Status != model.GuardRunning || g.Recheck.From == 0 || g.HealthySince(g.Recheck.From) {
		return ""
	}
	return "a metric failed, and " + g.Recheck.Release + " was reverted first; this write stays if the metric recovers"
}

func hasDip(m model.GuardMetric) bool       { return m.Dip != "" }
func wasPostponed(m model.GuardMetric) bool { return m.RecoverBy > 0 }

// AfterRevert returns the next step for the author of a reverted write, as an instruction in lower case.
func AfterRevert(g *model.Guard) string {
	if g.SecondStage || wasFailingBefore(g) && g.Suspect == "" {
		return "find out which release or outage caused the failure, and repeat this write if it was not the cause"
	}
	const fix = "fix the change before you repeat it; if it came from flag files, revert the commit too"
	if g.Concurrent != "" {
		return "check the other releases if the metric keeps failing. If it recovers, " + fix
	}
	return fix
}

func describeGuardStatus(g *model.Guard) string {
	reason := message.Reword(g.Reason)
	switch {
	case g.Status == model.GuardRunning && g.Failed != 0:
		return GuardFailed(g)
	case GuardRecheck(g) != "":
		return "The guard continues: " + GuardRecheck(g) + "."
	case g.Status == model.GuardRunning && g.Relapsed:
		const text = "A metric showed no failure for a while after the change, and then failed, so the change is not reverted."
		return join(text, guardMetrics(g).describe())
	case g.Status == model.GuardPassed && (g.Recheck.From > 0 || slices.ContainsFunc(g.Metrics, wasPostponed)):
		return "The change stays: " + reason + "."
	case g.Status == model.GuardReverted && (g.SecondStage || slices.ContainsFunc(g.Metrics, hasDip)):
		return "The change was reverted, but is not remembered as having failed: " + reason + "."
	case g.Status == model.GuardRunning:
		return join(GuardStarted(g), GuardExcused(g), guardMetrics(g).describe())
	case g.Status == model.GuardPassed && GuardGaps(g) != "":
		return join("The metrics were healthy at the end, so the change stays, but "+GuardGaps(g)+".", GuardExcused(g))
	case g.Status == model.GuardPassed && hasFailedMeasurements(g):
		return join("The metrics were healthy at the end, so the change stays.", GuardExcused(g))
	case g.Status == model.GuardPassed:
		return "All metrics stayed healthy, so the change stays."
	case g.Status == model.GuardReverted && wasFailingBefore(g):
		return join("A metric failed, so the change was reverted.", guardMetrics(g).describe(), "It was already failing before the change.")
	case g.Status == model.GuardReverted:
		return join("A metric failed, so the change was reverted.", guardMetrics(g).describe())
	case g.Undone:
		return join("The change was undone, so the guard ended.", GuardFailure(g))
	case g.Status == model.GuardConflict:
		text := join("The change is failing and still live.", guardMetrics(g).describe(), "The revert stopped at "+g.Conflict+".")
		if g.Exposure.Mask != "" {
			text = join(text, "Users did not get all of the change then: "+g.Exposure.Mask+".")
		}
		return text
	case g.FailingAndLive():
		return "The change is failing and still live: " + reason + "."
	case g.Status == model.GuardAccepted:
		return GuardAccepted(g)
	case g.Status == model.GuardCancelled:
		return "The guard was cancelled, so the change stays unverified."
	case g.Status == model.GuardNoData:
		return join("A metric had too little data, so the change stays unverified.", guardMetrics(g).describe())
	case g.Status == model.GuardInconclusive && GuardExcused(g) != "" && !guardMetrics(g).allPassed():
		return join("The change stays unverified.", GuardExcused(g), guardMetrics(g).describe())
	}
	return "The change stays unverified: " + reason + "."
}

// GuardGaps describes the measurements of a guard's deciding metrics that had no result, in lower case. It returns "" if there were none.
func GuardGaps(g *model.Guard) string {
	var gaps []string
	for i := range g.Metrics {
		s := &g.Metrics[i].State
		if s.Errors > 0 && !s.DryRun {
			gaps = append(gaps, fmt.Sprintf("%d of %d queries of %s failed", s.Errors, s.Total(), s.Name))
		}
		if s.NoData > 0 && !s.DryRun {
			gaps = append(gaps, fmt.Sprintf("%d of %d queries of %s had no data", s.NoData, s.Total(), s.Name))
		}
	}
	return strings.Join(gaps, ", and ")
}

// GuardAccepted describes the acceptance of a guard's write.
func GuardAccepted(g *model.Guard) string {
	if g.Status != model.GuardAccepted {
		return "An operator accepted the definitions of the change, so they are no longer marked as bad."
	}
	return "An operator accepted the change, so it stays without having passed."
}

// The outcomes of a guard, which group its statuses for operators.
const (
	OutcomeRunning        = "running"
	OutcomePassed         = "passed"
	OutcomeReverted       = "reverted"
	OutcomeUnverified     = "unverified"
	OutcomeFailingAndLive = "failing-and-live"
)

// GuardOutcome returns the outcome of a guard.
func GuardOutcome(g *model.Guard) string {
	switch {
	case g.Status == model.GuardRunning:
		return OutcomeRunning
	case g.Status == model.GuardPassed:
		return OutcomePassed
	case g.Status == model.GuardReverted || g.Undone:
		return OutcomeReverted
	case g.FailingAndLive():
		return OutcomeFailingAndLive
	}
	return OutcomeUnverified
}

// OutcomeWords returns an outcome as operators read it.
func OutcomeWords(outcome string) string {
	if outcome == OutcomeFailingAndLive {
		return "failing and still live"
	}
	return outcome
}

// wasFailingBefore reports whether a metric that has failed a guard had a failing baseline.
func wasFailingBefore(g *model.Guard) bool {
	return slices.ContainsFunc(g.Metrics, func(m model.GuardMetric) bool {
		return m.State.Phase == model.RunFailed && m.Before != nil && m.Before.Verdict == model.VerdictFailed
	})
}

func hasFailedMeasurements(g *model.Guard) bool {
	return slices.ContainsFunc(g.Metrics, func(m model.GuardMetric) bool {
		return !m.State.DryRun && (m.State.Failed > 0 || m.Before != nil && m.Before.Verdict != model.VerdictSuccessful)
	})
}

// GuardExcused describes the metrics that were failing before the change, with their values then and now. It returns "" if there are none.
func GuardExcused(g *model.Guard) (text string) {
	for i := range g.Metrics {
		m := &g.Metrics[i]
		if m.State.DryRun || g.Mitigation && m.Before == nil ||
			m.Excused == 0 && (!m.FailingBefore || m.Before != nil && m.Before.Verdict != model.VerdictFailed) {
			continue
		}
		show := func(x *model.Measurement) string { return cmp.Or(FormatResult(x.Value, &m.Spec), "no data") }
		line := m.Spec.Name + " was already failing before the change"
		if m.Before != nil {
			line += " (" + show(m.Before) + ")"
		}
		switch last := m.State.Newest(); {
		case m.Recovered > 0:
			line += ", and recovered after " + FormatDuration(time.Duration(m.Recovered-g.Started)*time.Millisecond) + "."
		case !m.FailingBefore:
			line += ", and has recovered."
		case last != nil:
			line += ". Its latest result is " + show(last) + "."
		default:
			line += "."
		}
		text = join(text, line)
	}
	return text
}

// WorseBy reports whether a measurement has grown by a factor against an earlier one, or has shrunk by it if low values fail. For a success
// ratio, the growth of the failures counts too. It is false if the metric's condition has no plain limit.
func WorseBy(m *model.Metric, before, after *model.Measurement, factor float64) bool {
	l, limited := limitOf(m)
	was, is := ParseResult(before.Value, m), ParseResult(after.Value, m)
	switch {
	case !limited:
		return false
	case l.failsAbove:
		return is > was && is >= factor*was
	}
	return is < was && (is <= was/factor || l.at <= 1 && 1-is >= factor*(1-was))
}

// ExceedsLimitIfScaled reports whether a metric would be beyond its limit if its change between two measurements were larger by a factor.
// It is false if the metric's condition has no plain limit.
func ExceedsLimitIfScaled(m *model.Metric, before, after *model.Measurement, factor float64) bool {
	l, limited := limitOf(m)
	first := ParseResult(before.Value, m)
	scaled := first + factor*(ParseResult(after.Value, m)-first)
	return limited && (l.failsAbove && scaled > l.at || !l.failsAbove && scaled < l.at)
}

// GuardFailure describes the measurement that has failed a guard, or returns "" if there is none.
func GuardFailure(g *model.Guard) string {
	if list := guardMetrics(g); list.anyFailed() {
		return list.describe()
	}
	return ""
}

// GuardStarted describes the start of a guard.
func GuardStarted(g *model.Guard) string {
	duration := FormatDuration((g.Duration() + g.Extension).Of())
	if g.Resumed {
		return "The change is no longer overridden, so it is measured again for " + duration + "."
	}
	return "The change is reverted if a metric fails within " + duration + " of the write."
}

// GuardFailed describes a guard whose metric has failed, and whose revert has to wait.
func GuardFailed(g *model.Guard) string {
	return join("A metric failed, and the change is not reverted yet.", guardMetrics(g).describe())
}

// guardMetrics omits a metric that was failing before the write, unless the guard has ended with its failure.
func guardMetrics(g *model.Guard) (list metrics) {
	for i := range g.Metrics {
		if m := &g.Metrics[i]; !m.FailingBefore || m.State.Phase == model.RunFailed {
			list = list.with(&m.Spec, &m.State)
		}
	}
	return list
}
