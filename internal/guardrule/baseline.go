package guardrule

import (
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/sentence"
	"github.com/hoistflags/hoist/internal/verdict"
)

const (
	// RescueDelay is how long a rescue may take to reach all clients.
	RescueDelay = 10 * time.Second
	// TrendSpan is how far the samples of a baseline reach back to show whether a metric is rising, unless its interval is long.
	TrendSpan = time.Minute
)

// IsNoticeablyWorse reports whether a measurement is worse than an earlier one by more than noise usually explains.
func IsNoticeablyWorse(spec *model.Metric, before, after *model.Measurement) bool {
	const noticeably = 1.25
	return sentence.WorseBy(spec, before, after, noticeably)
}

// History is what is known about a metric before a write. Times are in unix ms.
type History struct {
	Baseline *model.Measurement  // the newest usable sample, or nil
	Earlier  []model.Measurement // the samples of the TrendSpan before it

	Rescue      int64 // the last rescue that the metric's window still held at the time of the write, or 0
	Shortenable bool  // the window can be shortened, and samples after the rescue were confirmed in that way
}

// Assess returns the baseline of a guard's metric. ok is false if the guard already has it.
func Assess(g *model.Guard, index int, h History) (b verdict.Baseline, ok bool) {
	m := &g.Metrics[index]
	b = verdict.Baseline{Index: index, Sample: h.Baseline}
	hasVerdict := func(v model.Verdict) bool { return b.Sample != nil && b.Sample.Verdict == v }
	if hasVerdict(model.VerdictFailed) && h.Shortenable && b.Sample.At < h.Rescue+RescueDelay.Milliseconds() {
		unknown := *b.Sample
		unknown.Verdict, b.Sample = model.VerdictUndecided, &unknown
	}
	if hasVerdict(model.VerdictFailed) {
		b.Rising, b.Lingering = h.mayBeRising(&m.Spec), h.Rescue > 0 && !h.Shortenable
	}
	b.Excuses = hasVerdict(model.VerdictFailed) || g.Mitigation && !hasVerdict(model.VerdictSuccessful)
	return b, b.Excuses != m.FailingBefore || b.Sample != nil && (m.Before == nil || *m.Before != *b.Sample)
}

// mayBeRising reports whether a failing metric was recently healthy or noticeably less bad. After a rescue, the last errors may still be on
// their way into the metric, so two later samples must show that they have arrived.
func (h History) mayBeRising(spec *model.Metric) bool {
	earlier := slices.DeleteFunc(slices.Clone(h.Earlier), func(x model.Measurement) bool {
		return x.At < h.Rescue || x.Verdict == model.VerdictError || x.Verdict == model.VerdictNoData
	})
	return h.Rescue > 0 && len(earlier) == 0 || slices.ContainsFunc(earlier, func(x model.Measurement) bool {
		return x.Verdict == model.VerdictSuccessful || IsNoticeablyWorse(spec, &x, h.Baseline)
	})
}

// rescueVerbs are the audit verbs of the actions that end an incident.
var rescueVerbs = []string{
	"guard.revert", "flag.kill", "flag.disable", "flag.restore", "segment.restore", "environment.revert", "environment.break-glass",
	"change.rollback", "promotion.rollback", "rollout.kill-all",
}

// maxScannedEvents limits the audit events that LastRescue reads.
const maxScannedEvents = 2000

// LastRescue returns the time of an environment's last revert, rollback, abort, kill, disable, undo or emergency change in the period
// (from, to], or 0. Times are in unix ms.
func LastRescue(state *fsm.State, env *fsm.Environment, from, to int64) (at int64) {
	for _, r := range env.Rollouts() {
		if (r.Phase == model.PhaseRolledBack || r.Phase == model.PhaseAborted) && r.EndedAt > from && r.EndedAt <= to {
			at = max(at, r.EndedAt)
		}
	}
	head, _ := state.AuditHead()
	for _, row := range slices.Backward(state.Audit(head-min(head, maxScannedEvents), maxScannedEvents)) {
		if row.At <= max(from, at) {
			break
		}
		if row.At <= to && row.Tenant == env.Tenant() && row.Environment == env.Key() && isRescue(env, &row) {
			return row.At
		}
	}
	return at
}

// isRescue also recognizes a flag file that disables a flag.
func isRescue(env *fsm.Environment, row *model.Audit) bool {
	key, isFlag := strings.CutPrefix(row.Target, string(model.ObjectFlag)+"/")
	return slices.Contains(rescueVerbs, row.Verb) ||
		isFlag && row.Before != "" && row.Before != row.After && slices.Contains(env.EffectAt(row.Index).Events(key), "disabled")
}
