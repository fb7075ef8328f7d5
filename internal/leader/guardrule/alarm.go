package guardrule

import (
	"cmp"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
)

// Alarms describes the new signs of harm for which a running guard does not revert its write, so that an operator has to decide: a metric
// that keeps failing, that fails again after a repair, or that has lost its data. A write that only turns something off or undoes a change
// has no alarms, because it is not to be reverted.
func Alarms(env *fsm.Environment, g *model.Guard) (failure, relapse, dataStopped string) {
	if !HasStages(g) || g.Mitigation || g.Failed > 0 {
		return "", "", ""
	}
	for i := range g.Metrics {
		m := &g.Metrics[i]
		if m.State.DryRun || m.State.Newest() == nil {
			continue
		}
		if !g.FailureReported && g.Exposure.Mask == "" {
			failure = cmp.Or(failure, describeKeptFailure(env, g, m))
		}
		if m.Repaired && !g.Relapsed && g.Suspect == "" && factsOf(env, g, m).Fails {
			relapse = reasonOf(RepairStays, g, m)
		}
		if !g.DataStopped && g.Exposure.Mask == "" && hasLostData(g, m) {
			dataStopped = "metric " + m.Spec.Name + " had data, and has lost it after the write (" +
				cmp.Or(m.State.Newest().Detail, reasons.WithoutData) + "), so the guard cannot tell whether the write does harm"
		}
	}
	return withConcurrent(failure, env, g), withConcurrent(relapse, env, g), withConcurrent(dataStopped, env, g)
}

// quietRecheck is how long a metric may fail without an alarm while other releases are reverted first.
const quietRecheck = 3 * time.Minute

// describeKeptFailure describes a failure that the write may have caused, and for which it stays so far. It returns "" if there is none,
// or if another critical event reports it.
func describeKeptFailure(env *fsm.Environment, g *model.Guard, m *model.GuardMetric) string {
	last, window := m.State.Newest(), querywindow.Of(g.Args, &m.Spec)
	if last.At >= g.Until || m.Repaired || m.RecoverBy > 0 || m.Worsened || HasWorsened(g, m) {
		return ""
	}
	if g.Recheck.From > 0 {
		isRecovering := window.CanShorten() && g.Recheck.Round == 1 || last.Recent == model.VerdictSuccessful
		if isRecovering || m.Discounted == 0 || last.At-m.HealthyAt < quietRecheck.Milliseconds() {
			return ""
		}
		return "metric " + m.Spec.Name + " failed, and no recovery has been measured since the revert of " + g.Recheck.Release +
			"; the write is reverted too unless the metric recovers"
	}
	excludesEarlierErrors := window.CanShorten() || last.At >= g.Started+recoverySpan(window).Milliseconds()
	if f := factsOf(env, g, m); !f.Fails || Decide(f) != NoFailure || !isFailure(m, last) || !excludesEarlierErrors {
		return ""
	}
	return describeFailure(m) + "; " + describeBaseline(m) + ", so the guard cannot tell whether the write is the cause"
}

// withConcurrent adds the other releases that may be its cause to an alarm, which may be empty.
func withConcurrent(alarm string, env *fsm.Environment, g *model.Guard) string {
	if alarm == "" {
		return ""
	}
	if others := describeConcurrent(env, g, true); others != "" {
		return alarm + "; the cause may be another release: " + others
	}
	return alarm
}

// hasLostData reports whether a metric had a value before the write or since, and now has none. One empty window is enough, because it
// has taken a window to become empty. A single gap in any other metric is not, and neither are a few errors of the provider.
func hasLostData(g *model.Guard, m *model.GuardMetric) bool {
	hadData := m.State.Successful+m.State.Failed > 0 || m.Before != nil && !isEmpty(m.Before)
	last := m.State.Newest()
	switch {
	case !hadData || last == nil || m.Spec.NoData == model.NoDataFail || m.Spec.NoData == model.NoDataPass:
		return false
	case last.Verdict == model.VerdictError:
		return m.State.ConsecutiveErrors > m.Spec.ErrorLimit()
	}
	previous := len(m.State.Last) - 2
	return isEmpty(last) && (querywindow.Of(g.Args, &m.Spec).Length > 0 || previous >= 0 && isEmpty(&m.State.Last[previous]))
}

func isEmpty(x *model.Measurement) bool {
	return x.Verdict == model.VerdictNoData || reasons.Of(x).WithoutData
}
