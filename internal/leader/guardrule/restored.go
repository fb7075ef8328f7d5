package guardrule

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
)

// A revert helps only if the definitions that it restores are better than the write. This file finds what is known about them.

// lastUnguardedEdit returns the time in unix ms of the last unguarded edit of a guard's objects within the window of a baseline, or 0.
// After such an edit, the baseline describes the restored definitions only in part.
func lastUnguardedEdit(env *fsm.Environment, g *model.Guard, m *model.GuardMetric) (at int64) {
	for _, e := range editsBefore(env, g, querywindow.Of(g.Args, &m.Spec).PresumedLength()) {
		if e.At > at && e.isUnguardedRelease(env) {
			at = e.At
		}
	}
	return at
}

// CorrectBaseline measures the time from the last unguarded edit to the write, when a metric first fails. It returns that measurement if
// the baseline has understated its failure, unless the write is measured to be as bad. Otherwise it returns nil. recent measures the time
// since the write. The values of windows of different lengths must be comparable.
func CorrectBaseline(
	env *fsm.Environment, g *model.Guard, m *model.GuardMetric, recent func() model.Measurement, query PastQuery,
) *model.Measurement {
	if m.State.Failed > 0 || m.Before == nil || hasUnknownBaseline(m) || m.Repaired || g.Restarted {
		return nil
	}
	editedAt := lastUnguardedEdit(env, g, m)
	length := time.Duration(g.Started-editedAt) * time.Millisecond
	if editedAt == 0 || editedAt < g.MitigatedAt || length < time.Second {
		return nil
	}
	restored := query(time.UnixMilli(g.Started), length)
	if length < longestScrapeInterval {
		restored = worstScrapeAtWrite(g, m, restored, recent(), query)
	}
	if restored.Verdict != model.VerdictFailed || !IsNoticeablyWorse(&m.Spec, m.Before, &restored) {
		return nil
	}
	if x := recent(); x.Verdict == model.VerdictFailed && !sentence.WorseBy(&m.Spec, &x, &restored, 1) {
		return nil
	}
	restored.At = g.Started
	return &restored
}

// worstScrapeAtWrite finds the errors of an edit that lasted for few scrapes. It returns the last scrape interval before the write, or the
// interval that includes the write, if that is noticeably worse than the time since the write. Otherwise it returns worst unchanged.
func worstScrapeAtWrite(g *model.Guard, m *model.GuardMetric, worst, recent model.Measurement, query PastQuery) model.Measurement {
	if recent.Verdict != model.VerdictFailed {
		return worst
	}
	for _, scrape := range scrapeIntervals {
		hasData := true
		for _, step := range stepsAround {
			x := query(time.UnixMilli(g.Started).Add(step*scrape), 2*scrape)
			isWorst := worst.Verdict != model.VerdictFailed || sentence.WorseBy(&m.Spec, &worst, &x, 1)
			if x.Verdict == model.VerdictFailed && isWorst && IsNoticeablyWorse(&m.Spec, &recent, &x) {
				worst = x
			}
			hasData = hasData && !isEmpty(&x)
		}
		if hasData {
			break
		}
	}
	return worst
}

// isRevertVerified reports whether a revert restores only what was measured as healthy. failing has the indexes of the failed metrics.
func isRevertVerified(env *fsm.Environment, g *model.Guard, failing []int) bool {
	lacksHealthyBaseline := func(index int) bool {
		m := &g.Metrics[index]
		wasHealthy := m.Before != nil && (m.Before.Verdict == model.VerdictSuccessful || m.Before.Recent == model.VerdictSuccessful)
		return !wasHealthy || g.Resumed || lastUnguardedEdit(env, g, m) > 0
	}
	needsBaseline := func(object string) bool { return !restoresKillOrVerifiedRevert(env, g, object) }
	return !slices.ContainsFunc(failing, lacksHealthyBaseline) || !slices.ContainsFunc(g.Objects, needsBaseline)
}

// restoresKillOrVerifiedRevert reports whether a write has unkilled an object, or has replaced the result of a verified revert.
func restoresKillOrVerifiedRevert(env *fsm.Environment, g *model.Guard, object string) bool {
	history := historyOf(env, object)
	if slices.ContainsFunc(history, func(v fsm.Version) bool { return v.Revision == g.Revision && v.Verb == fsm.Unkill{}.Verb() }) {
		return true
	}
	at := slices.IndexFunc(history, func(v fsm.Version) bool { return v.Revision < g.Revision })
	return at >= 0 && slices.ContainsFunc(env.Guards(), func(other *model.Guard) bool {
		return other.EndRevision == history[at].Revision && other.Status == model.GuardReverted && !other.RevertUnverified
	})
}
