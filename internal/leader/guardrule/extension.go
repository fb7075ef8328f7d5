package guardrule

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
)

// A recording rule, a subquery or a query with an offset shows the whole effect of a write only when the write has filled its window. A
// guard that is too short for that is extended.

const (
	maxFillTime     = 10 * time.Minute // the longest window for which a guard is extended
	maxFillAttempts = 3                // limits the extension of a write that is interrupted repeatedly
)

// longestFillTime returns for how long users have to get a write until all deciding metrics show it, or 0 if the guard need not wait.
func longestFillTime(g *model.Guard) (longest time.Duration) {
	if !HasStages(g) || g.Mitigation {
		return 0
	}
	for i := range g.Metrics {
		m := &g.Metrics[i]
		if w := querywindow.Of(g.Args, &m.Spec); w.IsPrecomputed && !w.CanShorten() && !m.State.DryRun {
			longest = max(longest, w.PresumedLength())
		}
	}
	return min(longest, maxFillTime)
}

// ruleDelay returns how long Prometheus may take to evaluate a rule again. A window of under a minute implies a shorter interval.
func ruleDelay(window time.Duration) time.Duration {
	if window < longestScrapeInterval {
		return window / 2
	}
	return longestScrapeInterval
}

// filledAt returns when a write has filled the windows of its metrics, in unix ms, or 0 if the guard need not wait. If a kill or an
// override interrupts the write before that, the time counts again from the end of the interruption.
func filledAt(g *model.Guard) int64 {
	fill, x := longestFillTime(g).Milliseconds(), g.Exposure
	switch {
	case fill == 0:
		return 0
	case x.Unmasked == 0: // any missed time was before the first delivery
		return g.Started + int64(x.Missed) + fill
	case g.Extension > 0 || x.Unmasked-g.Started-int64(x.Missed) < fill:
		return x.Unmasked + fill
	}
	return g.Started + fill
}

// earliestEnd returns until when a guard has to run, in unix ms, unless its write is reverted.
func earliestEnd(g *model.Guard) int64 {
	at := filledAt(g)
	if at == 0 {
		return g.Until
	}
	fill := longestFillTime(g)
	latest := g.Started + maxFillAttempts*(fill+ruleDelay(fill)).Milliseconds()
	return max(g.Until, min(at+ruleDelay(fill).Milliseconds(), latest))
}

// Extended returns a copy of a guard with the extension that it needs, which the leader may not have stored yet.
func Extended(g *model.Guard) *model.Guard {
	extended := *g
	extended.Until = earliestEnd(g)
	extended.Extension += model.Duration(extended.Until - g.Until)
	return &extended
}

// doubtInterruptedWrite returns a reason if an interruption kept a write from filling the windows, and otherwise "".
func doubtInterruptedWrite(g *model.Guard) string {
	if servedUntil := cmp.Or(g.Exposure.Since, g.Until); servedUntil >= filledAt(g) {
		return ""
	}
	return fmt.Sprintf("users did not get the write for a whole window of %s, because %s", longestFillTime(g), g.Exposure.Reason)
}
