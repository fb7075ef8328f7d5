package counter

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/evaluator"
)

const (
	linesPerKind = 3
	slowAfter    = 200 * time.Millisecond
)

// requestKind is the result of a request.
type requestKind int

const (
	kindHealthy requestKind = iota
	kindSlow
	kindFailed
	kindHanging
	kindAbandoned
	kindClientError
	kindRedirect
	kindOther // a failure outside the comparison
	numKinds
)

var kindNames = [numKinds]string{"healthy", "slow", "failed", "hanging", "abandoned", "4xx", "redirect", "other"}

// logBudget limits the log lines of one label.
type logBudget struct {
	lines      [numKinds]atomic.Int64
	slowBucket atomic.Int64 // of the last line about a slow request
}

func (b *logBudget) claimLine(kind requestKind) bool { return b.lines[kind].Add(1) <= linesPerKind }

func (b *logBudget) claimSlowLine(bucket int) bool {
	last := b.slowBucket.Load()
	return int64(bucket) > last && b.slowBucket.CompareAndSwap(last, int64(bucket))
}

// logIfUnhealthy logs the first unhealthy requests with the candidate. The caller holds r.mu.
func (a *assignment) logIfUnhealthy(r *Request, kind requestKind) {
	if kind == kindHealthy || a.variant != a.candidate {
		return
	}
	if kind == kindSlow && a.claimSlowLine(r.durationBucket()) || kind != kindSlow && a.claimLine(kind) {
		a.logRequest(r, kind, a.variant)
	}
}

// logRequest puts everything into the message, so that a search for it works with any slog.Handler. The caller holds r.mu.
func (l *countedLabel) logRequest(r *Request, kind requestKind, variant string) {
	line := fmt.Sprintf("unhealthy request for flag %s: kind=%s", l.flag, kindNames[kind])
	if variant != "" {
		line += " variant=" + variant
	}
	if r.method != "" {
		line += fmt.Sprintf(" method=%.20s", r.method)
	}
	if r.path != "" {
		line += fmt.Sprintf(" path=%.100q", r.path)
	}
	if r.status != 0 && kind != kindAbandoned {
		line += fmt.Sprintf(" status=%d", r.status)
	}
	l.counter.Logger.Warn(fmt.Sprintf("%s duration=%dms", line, r.took.Milliseconds()))
}

// recordEvaluation records that a result of the flag had a counted label.
func (c *RequestCounter) recordEvaluation(flag *evaluator.Compiled) {
	last := c.evaluatedFlag.Load()
	if last != flag && !c.hasEvaluated(flag.Key()) {
		c.evaluatedFlags.Store(flag.Key(), true)
	}
	if last == nil {
		c.evaluatedFlag.Store(flag)
	}
}

func (c *RequestCounter) hasEvaluated(flag string) bool {
	_, found := c.evaluatedFlags.Load(flag)
	return found
}

// EvaluatedOutside warns once for each flag that a result with a counted label belongs to no request. c may be nil.
func (c *RequestCounter) EvaluatedOutside(flag *evaluator.Compiled, result *evaluator.Result) {
	if c == nil || c.warnedFlag.Load() == flag {
		return
	}
	c.recordEvaluation(flag)
	if !c.Announced() {
		return
	}
	if _, warned := c.warnedFlags.Load(flag.Key()); warned {
		c.warnedFlag.CompareAndSwap(nil, flag)
		return
	}
	if c.unobserved.Load() > 0 {
		c.currentIndex() // otherwise findLabel would decode the flag for each evaluation
		if label := c.findLabel(flag, result.Label); label == nil || time.Since(label.firstSeen) < hangingAfter {
			return // the evaluation may belong to a request that began before the rollout
		}
	}
	if _, warned := c.warnedFlags.LoadOrStore(flag.Key(), true); !warned {
		c.Logger.Warn("flag " + flag.Key() + " was evaluated outside a request, so its rollout cannot check that code; " +
			"evaluate through WithContext(r.Context()) inside Middleware (in Gin, pass c.Request.Context()), " +
			"or wrap background work in CountRequest")
	}
}
