package sentence

import (
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

var guardResults = map[model.GuardStatus]string{
	model.GuardPassed:       "All metrics stayed healthy, so the change stays.",
	model.GuardReverted:     "A metric failed, so the change was reverted.",
	model.GuardConflict:     "A metric failed, but a revert would have conflicted with a later change. The change is still in effect.",
	model.GuardNoData:       "A metric had too little data, so the change stays unverified.",
	model.GuardInconclusive: "The metrics neither passed nor failed, so the change stays unverified.",
	model.GuardCancelled:    "The guard was cancelled, so the change stays unverified.",
}

// Guard describes the result of a guard, or what it is watching for.
func Guard(g *model.Guard) string {
	switch {
	case g.Status == model.GuardRunning && g.Failed != 0:
		return GuardFailed(g)
	case g.Status == model.GuardRunning:
		return join(GuardStarted(g), guardMetrics(g).describe())
	case g.Status == model.GuardCancelled && g.Undone:
		return "The change was undone, so the guard ended."
	case g.Status == model.GuardCancelled || g.Status == model.GuardPassed:
		return guardResults[g.Status]
	}
	return join(guardResults[g.Status], guardMetrics(g).describe())
}

// GuardStarted describes the start of a guard.
func GuardStarted(g *model.Guard) string {
	return "The change is reverted if a metric fails within " +
		formatDuration(time.Duration(g.Until-g.Started)*time.Millisecond) + " of the write."
}

// GuardFailed describes a guard whose metric has failed, and whose revert has to wait.
func GuardFailed(g *model.Guard) string {
	return join("A metric failed, and the change is not reverted yet.", guardMetrics(g).describe())
}

// guardMetrics omits a metric that was failing before the write, because it does not count against the write.
func guardMetrics(g *model.Guard) (list metrics) {
	for i := range g.Metrics {
		if m := &g.Metrics[i]; !m.FailingBefore {
			list = list.with(&m.Spec, &m.State)
		}
	}
	return list
}
