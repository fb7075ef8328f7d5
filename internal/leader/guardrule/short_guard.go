package guardrule

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
)

// A guard that is shorter than the window of a metric ends while that window still holds the time before the write.

// ShortDurationWarning returns a warning if a guard is shorter than the window of a deciding metric, and otherwise "".
func ShortDurationWarning(g *model.Guard) string {
	duration, fill, extension := g.Duration(), longestFillTime(g), ""
	if needed := model.Duration((fill + ruleDelay(fill)).Milliseconds()); duration < needed {
		duration, extension = needed, fmt.Sprintf(" is extended to %s, but", needed)
	}
	for i := range g.Metrics {
		m := &g.Metrics[i]
		if window, isLonger := longerWindow(g, m, duration.Of()); isLonger {
			return fmt.Sprintf("the guard of %s%s is shorter than the %s window of metric %s, so the time before the write can "+
				"hide a failure; guard for at least %[3]s, or shorten the window in template %[5]q",
				g.Duration(), extension, model.Duration(window.PresumedLength().Milliseconds()), m.Spec.Name, g.Template)
		}
	}
	if extension == "" {
		return ""
	}
	return fmt.Sprintf("the guard of %s is extended to %s, because a recording rule, subquery or offset in template %q needs that time "+
		"to show the write; guard for at least %[2]s, or use a query with a plain range", g.Duration(), duration, g.Template)
}

// longerWindow returns the window of a deciding metric, and reports whether it is longer than a duration.
func longerWindow(g *model.Guard, m *model.GuardMetric, duration time.Duration) (w querywindow.Window, isLonger bool) {
	w = querywindow.Of(g.Args, &m.Spec)
	hasWindow := (w.Length > 0 || w.IsPrecomputed) && m.Spec.BurnRate == nil
	return w, !m.State.DryRun && hasWindow && duration < w.PresumedLength()
}

// doubtShortGuard returns why a passed guard is too short for a window that cannot be shortened, or "". failing has the index of a metric
// that is healthy only because the write fills a small part of its window.
func doubtShortGuard(result *model.Guard) (reason string, failing []int) {
	if !HasStages(result) || result.Mitigation || result.Status != model.GuardPassed {
		return "", nil
	}
	served := (model.Duration(cmp.Or(result.Exposure.Since, result.Until)-result.Started) - result.Exposure.Missed).Of()
	for i := range result.Metrics {
		m, last := &result.Metrics[i], result.Metrics[i].State.Newest()
		w, isLonger := longerWindow(result, m, served)
		if !isLonger || w.CanShorten() || result.Recheck.From > 0 {
			continue
		}
		if served <= w.Delay {
			return fmt.Sprintf("the data of metric %s ends before the write", m.Spec.Name), nil
		}
		isWorse := m.Before != nil && last != nil && IsNoticeablyWorse(&m.Spec, m.Before, last)
		if isWorse && sentence.ExceedsLimitIfScaled(&m.Spec, m.Before, last, float64(w.PresumedLength())/float64(served)) {
			return fmt.Sprintf("metric %s went from %s to %s, and may fail once the write fills its %s window",
				m.Spec.Name, sentence.FormatResult(m.Before.Value, &m.Spec), sentence.FormatResult(last.Value, &m.Spec),
				model.Duration(w.PresumedLength().Milliseconds())), []int{i}
		}
	}
	return doubtInterruptedWrite(result), nil
}
