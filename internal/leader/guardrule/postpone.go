package guardrule

import (
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
)

// Errors reach a metric only with the next scrape, so those of a bad edit can appear after its repair. A failure counts against such a
// write only when a window that begins after the write shows it. A query that can be shortened has that window after two scrapes. Any
// other query has it once its whole window has passed, so its revert is postponed until then.

// longestScrapeInterval is how long errors may take to show in a metric.
const longestScrapeInterval = time.Minute

// recoverySpan returns how long errors can stay in a window after their cause was removed. Without a shorter window to confirm a failure,
// it allows for late scrapes and rule evaluations.
func recoverySpan(window querywindow.Window) time.Duration {
	if window.CanShorten() {
		return window.Length + MitigationDelay
	}
	return window.PresumedLength() + longestScrapeInterval
}

// MayFollowUnseenFailure reports whether a write came so soon after a mitigation, or after another change of its objects, that a healthy
// baseline may have missed errors which had not been scraped yet. The write may then be their repair.
func MayFollowUnseenFailure(env *fsm.Environment, g *model.Guard) bool {
	return MitigationBefore(env, g, longestScrapeInterval) > 0 || len(editsBefore(env, g, longestScrapeInterval)) > 0
}

// editsBefore returns the edits of a guard's objects within a span before its write.
func editsBefore(env *fsm.Environment, g *model.Guard, span time.Duration) (edits []edit) {
	for _, object := range g.Objects {
		edits = append(edits, editsSince(env, object, g.Started-span.Milliseconds())...)
	}
	return slices.DeleteFunc(edits, func(e edit) bool { return e.Revision >= g.Revision })
}

// postponementOf returns the time to recover that a metric gets in place of a revert. ok is false if the failure is the write's own, or
// if the revert cannot restore its cause. A guarded edit is no such cause, because its own guard reverts it too.
func postponementOf(env *fsm.Environment, g *model.Guard, index int, now int64) (p verdict.Postponement, ok bool) {
	m := &g.Metrics[index]
	window, last := querywindow.Of(g.Args, &m.Spec), m.State.Newest()
	span := recoverySpan(window)
	p = verdict.Postponement{Index: index, Until: g.Started + span.Milliseconds()}

	mayBeRepair := HasStages(g) && g.Suspect == "" && m.RecoverBy == 0
	lag := longestScrapeInterval + window.Delay
	hasOwnData := m.Spec.Prometheus == nil && window.Delay == 0 || window.CanShorten() || now >= p.Until || m.HealthyAfter.Of() >= lag
	if !mayBeRepair || hasOwnData {
		return p, false
	}
	if m.Before == nil || sentence.WorseBy(&m.Spec, m.Before, last, clearly) {
		span = lag // most errors of an older edit were in the baseline already, so the rest cannot double it
	}
	for _, e := range editsBefore(env, g, span) {
		// A series with a plain name may be a gauge without any window. That is too little reason to extend a short guard, or to delay the
		// revert of the first change to a new flag.
		isWorthWaiting := window.IsPrecomputed || g.Duration().Of() > longestScrapeInterval && !e.isCreation
		if isWorthWaiting && !wasMeasured(env, g, e) && e.isUnguardedRelease(env) {
			p.Edit = fmt.Sprintf("revision %d of %s", e.Revision, objectName(e.object))
			p.Reason = postponementReason(m, p, now)
			return p, env.PlanRevert(g.ID).Revert != nil
		}
	}
	return p, false
}

// wasMeasured reports whether another guarded write replaced an edit late enough to have its errors in the baseline, and found none.
func wasMeasured(env *fsm.Environment, g *model.Guard, e edit) bool {
	return slices.ContainsFunc(env.Guards(), func(other *model.Guard) bool {
		isBetween := other.Revision < g.Revision && other.Started-e.At >= longestScrapeInterval.Milliseconds()
		wasFailing := slices.ContainsFunc(other.Metrics, func(m model.GuardMetric) bool { return hasFailingBaseline(&m) })
		return isBetween && !wasFailing && slices.Contains(other.Objects, e.object)
	})
}

// verdictOnWithdrawnWrite ends a guard whose write was undone or killed while its revert was postponed, and otherwise returns nil. A
// recovery can no longer speak for the write, so it is remembered as having failed. A killed write is not reverted, because the earlier
// edit may still be the cause; its unkill is guarded instead.
func verdictOnWithdrawnWrite(env *fsm.Environment, g *model.Guard) *verdict.Guard {
	at := slices.IndexFunc(g.Metrics, awaitsRecovery)
	if at < 0 {
		return nil
	}
	isServed := func(object string) bool {
		key, isFlag := itemnode.CutFlag(object)
		return !isFlag || !model.Killed(env.Overrides(key))
	}
	v := &verdict.Guard{Started: g.Started, Revision: env.Revision(), Blamed: true, Reason: describeFailure(&g.Metrics[at])}
	switch result, running := env.GuardResult(g.ID); {
	case running && result.Undone:
		v.Status, v.Undone, v.Failed, v.Failing = result.Status, true, true, []int{at}
		v.Reason += "; the write was undone before the metric recovered"
	case running && g.Count == len(g.Objects) && !slices.ContainsFunc(g.Objects, isServed):
		v.Status = model.GuardInconclusive
		v.Reason += "; a kill stopped the write before the metric recovered, so it is remembered as having failed"
	default:
		return nil
	}
	return v
}

// awaitsRecovery reports whether the revert for a metric is postponed, and the metric still has time or is healthy.
func awaitsRecovery(m model.GuardMetric) bool {
	last := m.State.Newest()
	return m.RecoverBy > 0 && !m.Repaired && (last.At < m.RecoverBy || last.Verdict == model.VerdictSuccessful)
}
