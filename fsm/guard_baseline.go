package fsm

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// The failure of a metric that was already failing does not by itself revert a write. This file announces such failures, and stores the
// baselines of the guards of state version 6.

// storeBaselines stores the baselines and the worsened metrics of an observation, and reports whether the guard has changed.
func (d guardDraft) storeBaselines(e *Environment, old *storedGuard, x GuardObservation) bool {
	if old.StartVersion < stateversion.GuardMarks {
		return false
	}
	g, changed := *old.Guard, false
	g.Metrics = slices.Clone(g.Metrics)
	for i := range g.Metrics {
		m := &g.Metrics[i]
		if before, ok := x.Baselines[m.Spec.Name]; ok && !g.Restarted && m.Before == nil && m.State.Newest() == nil {
			m.Before, changed = &before, true
		}
		if slices.Contains(x.Worsened, i) && !m.Worsened && m.Before != nil && m.State.Newest() != nil {
			m.Worsened, changed = true, true
			d.auditAndNotify(e, &g, eventGuardWorsen, recordf(
				"metric %s went from %s before the write to %s; it was already failing, so the guard does not revert the write",
				m.Spec.Name, m.Before.Value, m.State.Newest().Value))
		}
	}
	if changed {
		putGuard(d.state, e, old, &storedGuard{Guard: &g, undo: old.undo})
	}
	return changed
}

// keepBaselines gives a restarted guard the baselines of its earlier run. A metric stays excused only if it has not recovered since.
func keepBaselines(g, earlier *model.Guard) {
	g.Restarted = true
	for i := range g.Metrics {
		m := &g.Metrics[i]
		if at := slices.IndexFunc(earlier.Metrics, func(old model.GuardMetric) bool { return old.Spec.Name == m.Spec.Name }); at >= 0 {
			old := &earlier.Metrics[at]
			m.Before, m.FailingBefore, m.Rising, m.Lingering = old.Before, old.FailingBefore && g.Suspect == "", old.Rising, old.Lingering
			m.Repaired = old.Repaired
			if m.Repaired {
				m.RecoverBy, m.EarlierEdit = old.RecoverBy, old.EarlierEdit
			}
		}
	}
}

// announceExcuses reports each metric whose first failure a baseline has excused between two states of a guard.
func (d guardDraft) announceExcuses(e *Environment, old, g *model.Guard) {
	for i := range g.Metrics {
		if m := &g.Metrics[i]; m.Before != nil && m.Excused > 0 && old.Metrics[i].Excused == 0 && g.Failed == 0 {
			if excuse := excuseOf(g, m); excuse != "" {
				d.auditAndNotify(e, g, eventGuardExcuse, excuse)
			}
		}
	}
}

// excuseOf describes the first failure of a metric that was already failing, or returns "" if its baseline excuses nothing.
func excuseOf(g *model.Guard, m *model.GuardMetric) string {
	before, now := cmp.Or(m.Before.Value, m.Before.Detail), cmp.Or(m.State.Newest().Value, m.State.Newest().Detail)
	switch {
	case !endsByVerdict(g):
		return recordf(
			"metric %s was already failing before the write (%s) and still is (%s); it cannot revert the write until it has recovered",
			m.Spec.Name, before, now)
	case g.Suspect != "", m.Repaired:
		return ""
	}
	return recordf("metric %s was already failing before the write (%s) and still is (%s)", m.Spec.Name, before, now)
}
