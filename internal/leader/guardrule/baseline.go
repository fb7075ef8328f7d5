package guardrule

import (
	"math"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/explain/sentence"
)

const (
	// MitigationDelay is how long a kill, a revert or another mitigation may take to reach all clients.
	MitigationDelay = 10 * time.Second
	// TrendSpan is how far the samples of a baseline reach back to show whether a metric is rising, unless its interval is long.
	TrendSpan = time.Minute

	// noticeably is the factor by which two values differ by more than noise.
	noticeably = 1.25
)

// IsNoticeablyWorse reports whether a measurement is worse than an earlier one by more than noise usually explains.
func IsNoticeablyWorse(spec *model.Metric, before, after *model.Measurement) bool {
	return sentence.WorseBy(spec, before, after, noticeably)
}

// History is what is known about a metric before a write. Times are in unix ms.
type History struct {
	Baseline *model.Measurement  // the newest usable sample, or nil
	Earlier  []model.Measurement // the samples of the TrendSpan before it

	Mitigation  int64 // the last mitigation that the metric's window still held at the time of the write, or 0
	Shortenable bool  // the window can be shortened, and samples after the mitigation were confirmed in that way
}

// Assess returns the baseline of a guard's metric. ok is false if the guard already has it.
func Assess(g *model.Guard, index int, h History) (b verdict.Baseline, ok bool) {
	m := &g.Metrics[index]
	b = verdict.Baseline{Index: index, Sample: h.Baseline}
	hasVerdict := func(v model.Verdict) bool { return b.Sample != nil && b.Sample.Verdict == v }
	if hasVerdict(model.VerdictFailed) && h.Shortenable && b.Sample.At < h.Mitigation+MitigationDelay.Milliseconds() {
		unknown := *b.Sample
		unknown.Verdict, b.Sample = model.VerdictUndecided, &unknown
	}
	if hasVerdict(model.VerdictFailed) {
		b.Rising, b.Lingering = h.mayBeRising(&m.Spec), h.Mitigation > 0 && !h.Shortenable
	}
	b.Excuses = hasVerdict(model.VerdictFailed) || g.Mitigation && !hasVerdict(model.VerdictSuccessful)
	return b, b.Excuses != m.FailingBefore || b.Sample != nil && (m.Before == nil || *m.Before != *b.Sample)
}

// mayBeRising reports whether a failing metric was recently healthy or noticeably less bad. After a mitigation, the last errors may still
// be on their way into the metric, so two later samples must show that they have arrived.
func (h History) mayBeRising(spec *model.Metric) bool {
	earlier := slices.DeleteFunc(slices.Clone(h.Earlier), func(x model.Measurement) bool {
		return x.At < h.Mitigation || x.Verdict == model.VerdictError || x.Verdict == model.VerdictNoData
	})
	return h.Mitigation > 0 && len(earlier) == 0 || slices.ContainsFunc(earlier, func(x model.Measurement) bool {
		return x.Verdict == model.VerdictSuccessful || IsNoticeablyWorse(spec, &x, h.Baseline)
	})
}

// MitigationBefore returns the time of the last mitigation within a span before a guard's write in unix ms, or 0.
func MitigationBefore(env *fsm.Environment, g *model.Guard, span time.Duration) int64 {
	at := g.MitigatedAt
	if at == 0 && env.LastMitigation() < g.Started { // the guard started before state version 8
		at = env.LastMitigation()
	}
	if at <= g.Started-span.Milliseconds() {
		return 0
	}
	return at
}

// A count of events shrinks with its window, whereas a ratio does not, and hoist cannot tell which of them a query returns. The next two
// functions therefore trust a shorter window only if a steady count would not give its value. factor is the ratio of the two lengths.

// ShowsRecovery reports whether a shorter window is healthy, and differs from a failing one by more than shortening a count explains. For
// example, 100 in a minute and 45 in its second half is no recovery, but 100 and 5 is.
func ShowsRecovery(spec *model.Metric, longer, shorter *model.Measurement, factor float64) bool {
	was, is := sentence.ParseResult(longer.Value, spec), sentence.ParseResult(shorter.Value, spec)
	return shorter.Verdict == model.VerdictSuccessful && (is > was || is*factor*noticeably < was)
}

// ShowsFailure reports whether a shorter window fails, and not merely because it counts fewer events than a healthy one. For example,
// 1,000 orders in a minute and 480 in its second half is no failure, but a success ratio of 0.96 and then 0.92 is.
func ShowsFailure(spec *model.Metric, longer, shorter *model.Measurement, factor float64) bool {
	shrinkage := sentence.ParseResult(longer.Value, spec) / sentence.ParseResult(shorter.Value, spec)
	mayBeCount := shrinkage >= math.Sqrt(factor) && shrinkage <= factor*clearly
	return shorter.Verdict == model.VerdictFailed && !mayBeCount
}
