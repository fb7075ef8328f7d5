package model

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// guardGrace is how long a guard waits for its final measurements, in milliseconds. Later ones, as after a long outage or the restore of
// a backup, say nothing about the write.
const guardGrace = 10 * 60_000

// recoveryMeasurements is how many healthy measurements in a row end the failure of a metric that was failing before the write. One is not
// enough, because a recovering metric can cross its threshold several times.
const recoveryMeasurements = 3

// Deadline returns the time at which the guard ends even without final measurements.
func (g *Guard) Deadline() int64 { return g.Until + guardGrace }

// Measuring reports whether a metric still needs measurements. Its last one is taken at the end of the guard.
func (g *Guard) Measuring(m *GuardMetric, now int64) bool {
	last := m.State.Newest()
	return g.Status == GuardRunning && g.Failed == 0 && now < g.Deadline() && (last == nil || last.At < g.Until)
}

// Measured returns a copy of the guard with the measurements added, or nil if it accepts none of them.
func (g *Guard) Measured(list []MetricMeasured, now int64) *Guard {
	next, accepted := *g, false
	next.Metrics = slices.Clone(g.Metrics)
	for _, x := range list {
		if x.Index < 0 || x.Index >= len(g.Metrics) || !g.Measuring(&g.Metrics[x.Index], now) {
			continue
		}
		m := &next.Metrics[x.Index]
		x.Measurement.At, accepted = now, true
		if x.Baseline != nil {
			m.Corrected = m.Corrected || !m.FailingBefore
			m.Before, m.FailingBefore, m.HealthyAt, m.HealthyAfter = x.Baseline, true, 0, 0
		}
		m.Unobserved += g.unobservedBefore(m, &x.Measurement)
		m.State.Add(x.Measurement)
		if g.StartVersion >= stateversion.MetricSeries {
			m.Series.add(&x.Measurement, 0)
		}
		m.State.Query, m.State.Phase = cmp.Or(x.Query, m.State.Query), RunRunning
		if m.FailingBefore {
			m.Excused, m.FailingBefore = m.State.Failed, m.State.ConsecutiveSuccess < recoveryMeasurements
			if !m.FailingBefore && m.Before != nil {
				m.Recovered = now
			}
		}
		m.Dip = cmp.Or(m.Dip, x.Dip)
		m.BrieflyHealthy = m.BrieflyHealthy || x.BrieflyHealthy
		next.trackRecovery(m)
		if g.isFailedBy(m) {
			m.State.Phase = RunFailed
			if !m.State.DryRun {
				next.Failed = now
			}
		}
	}
	if !accepted {
		return nil
	}
	return &next
}

// trackRecovery updates HealthyAt, HealthyAfter and Repaired after a new measurement of a metric. It changes g.
func (g *Guard) trackRecovery(m *GuardMetric) {
	if g.StartVersion < stateversion.StagedReverts {
		return
	}
	if last := m.State.Newest(); last.Verdict == VerdictSuccessful {
		m.HealthyAt, m.HealthyAfter = last.At, Duration(cmp.Or(g.Exposure.Since, last.At)-g.Started)-g.Exposure.Missed
	}
	first := len(m.State.Last) - recoveryMeasurements
	if m.Repaired || !m.mayHaveFailedBefore() || first < 0 {
		return
	}
	isUnhealthy := func(x Measurement) bool { return x.Verdict != VerdictSuccessful && x.Recent != VerdictSuccessful }
	if !slices.ContainsFunc(m.State.Last[first:], isUnhealthy) {
		m.Repaired, m.Discounted = true, m.State.Failed
		if m.RecoverBy > 0 {
			g.trimExtension(m.State.Newest().At)
		}
	}
}

// mayHaveFailedBefore reports whether the metric had a failing baseline, or has shown a failure that may predate the write.
func (m *GuardMetric) mayHaveFailedBefore() bool {
	return m.RecoverBy > 0 || m.Before != nil && m.Before.Verdict == VerdictFailed
}

// trimExtension removes the part of the guard's extension that no metric needs any more.
func (g *Guard) trimExtension(now int64) {
	planned := g.Until - int64(g.Extension)
	g.Until = max(planned, g.Recheck.Until, min(now, g.Until))
	for i := range g.Metrics {
		if m := &g.Metrics[i]; !m.Repaired {
			g.Until = max(g.Until, m.RecoverBy)
		}
	}
	g.Extension = Duration(g.Until - planned)
}

// HasFailed reports whether the metric has exceeded its limits. Provider errors count as missing data, and so fail it only with
// noData: fail. Otherwise an outage of the provider would revert every write, including the one that repairs it.
func (m *GuardMetric) HasFailed() bool {
	over := func(n, limit int) bool { return limit >= 0 && n > limit }
	return over(m.State.Failed-max(m.Excused, m.Discounted), m.Spec.FailureLimit) ||
		!m.FailingBefore && m.Spec.NoData == NoDataFail && over(m.State.ConsecutiveErrors, m.Spec.ErrorLimit())
}

// HasMissedRecovery reports whether the recheck of a metric that had failed is over, and has not shown a recovery. Missing data is no
// recovery, and the failureLimit does not apply again.
func (g *Guard) HasMissedRecovery(m *GuardMetric) bool {
	last := m.State.Newest()
	return m.Discounted > 0 && last.At >= g.Recheck.Until && m.HealthyAt < g.Recheck.Until &&
		(last.Verdict == VerdictFailed || m.HealthyAt < g.Recheck.From)
}

// isFailedBy reports whether the failure of a metric ends the guard's measurements. After a failing baseline they continue, because the
// leader compares each of them with that baseline, unless a Suspect write fails after a recovery.
func (g *Guard) isFailedBy(m *GuardMetric) bool {
	if g.StartVersion < stateversion.GuardVerdicts {
		return m.HasFailed()
	}
	return (m.HasFailed() || g.HasMissedRecovery(m)) && (!m.mayHaveFailedBefore() || m.Repaired && g.Suspect != "")
}

// HealthySince reports whether the newest measurement of every deciding metric is a success from after the given time.
func (g *Guard) HealthySince(at int64) bool {
	return !slices.ContainsFunc(g.Metrics, func(m GuardMetric) bool {
		last := m.State.Newest()
		return !m.State.DryRun && (last == nil || last.At <= at || last.Verdict != VerdictSuccessful)
	})
}

// maxGuardWaitInterval limits the interval for which a failed guard waits for a later one, in milliseconds.
const maxGuardWaitInterval = 60_000

// NextResultWithin returns how long a failed guard of the same objects waits for this guard's next measurements.
func (g *Guard) NextResultWithin() Duration {
	var longest Duration
	for i := range g.Metrics {
		if m := &g.Metrics[i]; !m.State.DryRun {
			longest = max(longest, m.Spec.NextResultWithin())
		}
	}
	return longest
}

// NextResultWithin returns how long a failed guard waits for the next measurement of this metric.
func (m *Metric) NextResultWithin() Duration {
	return min(m.Interval, maxGuardWaitInterval) + measurementSlack
}

// Decided reports whether the metrics have a result: one has failed, or none needs further measurements.
func (g *Guard) Decided(now int64) bool {
	return !slices.ContainsFunc(g.Metrics, func(m GuardMetric) bool { return !m.State.DryRun && g.Measuring(&m, now) })
}

// Concluded returns a copy of a decided guard with the status and reason that follow from its worst deciding metric. A failed guard gets
// GuardReverted; the caller performs the revert.
func (g *Guard) Concluded() *Guard {
	next := *g
	next.Metrics = slices.Clone(g.Metrics)
	next.Status, next.Reason = GuardPassed, recordf("all metrics stayed healthy for %s", Duration(g.Until-g.Started))
	next.Reason = cmp.Or(g.toleratedFailures(), next.Reason)
	worst := RunSuccessful
	for i := range next.Metrics {
		m := &next.Metrics[i]
		phase, reason := g.resultOf(m)
		m.State.Phase = phase
		if !m.State.DryRun && phase.severity() > worst.severity() {
			worst, next.Reason = phase, reason
		}
	}
	switch worst {
	case RunFailed:
		next.Status = GuardReverted
	case RunNoData:
		next.Status = GuardNoData
	case RunInconclusive:
		next.Status = GuardInconclusive
	}
	if next.Status == GuardPassed && g.mostlyUnserved() {
		next.Status, next.Reason = GuardInconclusive, recordf("users did not get the write for most of the guard: %s", g.Exposure.Reason)
	}
	if next.Status == GuardPassed && g.mayStillServeMask() {
		next.Status, next.Reason = GuardInconclusive, recordf("the write was interrupted, and had not resumed for all users: %s",
			g.Exposure.Reason)
	}
	if next.Status == GuardPassed && g.recoveredWithInterruption() {
		next.Status, next.Reason = GuardInconclusive, recordf(
			"a failing metric may have recovered only because users did not get the write: %s", g.Exposure.Reason)
	}
	return &next
}

// recoveredWithInterruption reports whether a metric that was failing before the write has recovered, and users did not get the write
// throughout. The recovery is then no evidence for the write, because a kill has the same result.
func (g *Guard) recoveredWithInterruption() bool {
	if g.StartVersion < stateversion.GuardMarks {
		return false
	}
	interrupted := g.Exposure.Missed > 0 || g.Exposure.Since > 0
	return interrupted &&
		slices.ContainsFunc(g.Metrics, func(m GuardMetric) bool {
			return !m.State.DryRun && (m.Recovered > 0 && m.Excused > 0 || m.RecoverBy > 0)
		})
}

// toleratedFailures describes the failed measurements of a guard that passes, or returns "" if there were none.
func (g *Guard) toleratedFailures() (reason string) {
	if g.StartVersion < stateversion.GuardMarks {
		return ""
	}
	for i := range g.Metrics {
		switch m := &g.Metrics[i]; {
		case m.State.DryRun || m.State.Failed == 0:
		case m.Recovered > 0 && m.State.Failed == m.Excused:
			return recordf("metric %s was failing before the write (%s), and recovered after %s",
				m.Spec.Name, cmp.Or(m.Before.Value, m.Before.Detail), Duration((m.Recovered-g.Started)/1000*1000))
		default:
			reason = recordf("metric %s failed %d of %d measurements, within its failureLimit", m.Spec.Name, m.State.Failed, m.State.Count)
		}
	}
	return reason
}

// Cancelled returns a copy of the guard that has ended without a result.
func (g *Guard) Cancelled(reason string) *Guard {
	next := *g
	next.Status, next.Reason, next.Metrics = GuardCancelled, reason, slices.Clone(g.Metrics)
	for i := range next.Metrics {
		if m := &next.Metrics[i].State; m.Phase.isOpen() {
			m.Phase = RunCancelled
		}
	}
	return &next
}

// measurementSlack is how late a measurement may be without leaving a gap, in milliseconds. It allows for slow queries and elections.
const measurementSlack = 5000

// unobservedBefore returns how much of the guard's duration has no data between the metric's newest measurement and the next one, x. An
// overdue measurement covers only the interval before it.
func (g *Guard) unobservedBefore(m *GuardMetric, x *Measurement) Duration {
	from, to, interval := g.Started+int64(m.Spec.InitialDelay), x.At, int64(m.Spec.Interval)
	if last := m.State.Newest(); last != nil {
		from = last.At
	}
	if x.Verdict != VerdictNoData && x.Verdict != VerdictError {
		if to-from <= interval+measurementSlack {
			return 0
		}
		to -= interval
	}
	return Duration(max(min(to, g.Until)-from, 0))
}

// resultOf returns the final phase of a metric, with the reason unless it succeeded. Success needs data at the end of the guard and for at
// least half of its duration, so neither a provider outage nor a cluster outage can pass a write.
func (g *Guard) resultOf(m *GuardMetric) (RunPhase, string) {
	s, last, failed := &m.State, m.State.Newest(), g.isFailedBy(m)
	switch {
	case failed && last.Value != "" && m.Spec.FailureCondition != "":
		return RunFailed, recordf("metric %s failed: it measured %s against failureCondition %s",
			s.Name, last.Value, m.Spec.FailureCondition)
	case failed && last.Value != "" && m.Spec.SuccessCondition != "":
		return RunFailed, recordf("metric %s failed: it measured %s against successCondition %s",
			s.Name, last.Value, m.Spec.SuccessCondition)
	case failed:
		return RunFailed, recordf("metric %s failed: %s", s.Name, cmp.Or(last.Detail, last.Value))
	case g.Failed > 0:
		return RunCancelled, ""
	case last == nil || last.At < g.Until:
		return RunNoData, recordf("metric %s was not measured at the end of the guard", s.Name)
	case last.Verdict == VerdictNoData || last.Verdict == VerdictError:
		return RunNoData, recordf("metric %s has no data: %s", s.Name, last.Detail)
	case s.NoData+s.Errors > s.Count || 2*m.Unobserved > Duration(g.Until-g.Started)-m.Spec.InitialDelay:
		return RunNoData, recordf("metric %s had data for less than half of the guard", s.Name)
	case m.FailingBefore && m.Before != nil && (m.Excused > 0 || last.Verdict != VerdictSuccessful):
		return RunInconclusive, recordf(
			"metric %s was already failing before the write (%s) and has not recovered (last %s), so the write was not reverted",
			s.Name, cmp.Or(m.Before.Value, m.Before.Detail), cmp.Or(last.Value, last.Detail))
	case last.Verdict != VerdictSuccessful && m.FailingBefore:
		return RunInconclusive, recordf(
			"metric %s was already failing before the write and has not recovered, so the write was not reverted", s.Name)
	case last.Verdict != VerdictSuccessful:
		return RunInconclusive, recordf("metric %s stayed within its limits, but its last measurement was %s", s.Name, last.Verdict)
	case m.Spec.InconclusiveLimit >= 0 && s.Inconclusive > m.Spec.InconclusiveLimit:
		return RunInconclusive, recordf("metric %s had more inconclusive measurements than inconclusiveLimit", s.Name)
	case s.Successful < m.Spec.Needed():
		return RunInconclusive, recordf("metric %s had fewer successes than minMeasurements", s.Name)
	}
	return RunSuccessful, ""
}
