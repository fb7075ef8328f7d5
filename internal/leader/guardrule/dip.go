package guardrule

import (
	"math"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
)

// If an incident ends less than two scrapes before a bad write, no window before the write is healthy, and the write looks like a partial
// repair. Later scrapes tell them apart: a partial repair takes the metric down to its new level, whereas here it dips below that level
// and rises again.

// scrapeIntervals are the usual ones. A window of twice the real interval holds two scrapes, and is the shortest that always has data.
var scrapeIntervals = []time.Duration{5 * time.Second, 10 * time.Second, 15 * time.Second, 30 * time.Second, longestScrapeInterval}

// Times of samples, in scrape intervals after the write.
var (
	stepsBefore = []time.Duration{-1, -2, -4, -8}
	stepsAround = []time.Duration{0, 1}
)

// dipCheck is one comparison of the samples around a write with later ones.
type dipCheck struct {
	delay      time.Duration   // from the write to step 0
	stepsAfter []time.Duration // their windows begin after the write
	deviations float64         // the least depth of a dip, in standard deviations of those samples
	factor     float64         // by which one of them must be worse than the dip
}

// The second check has more samples, and so can accept a shallower dip. It has another delay, because windows that end just at the time
// of a scrape can skip one.
var dipChecks = []dipCheck{
	{delay: time.Second, stepsAfter: []time.Duration{2, 3, 4}, deviations: 5, factor: noticeably},
	{delay: 2 * time.Second, stepsAfter: []time.Duration{2, 3, 4, 5, 6, 7, 8}, deviations: 3.5, factor: 1.1},
}

// PastQuery measures a metric over a window that ended at a time.
type PastQuery func(end time.Time, length time.Duration) model.Measurement

// FindDip returns the value to which a failing metric had fallen at the time of the write, if it rose again afterwards, and otherwise "".
func FindDip(g *model.Guard, m *model.GuardMetric, now time.Time, query PastQuery) string {
	if !HasStages(g) || g.Mitigation || g.Restarted || !hasFailingBaseline(m) || m.Repaired || m.Dip != "" {
		return ""
	}
	for _, check := range dipChecks {
		if dip := check.findDip(g, m, now, query); dip != "" {
			return dip
		}
	}
	return ""
}

// findDip queries only just after the samples of another scrape interval have become available.
func (c dipCheck) findDip(g *model.Guard, m *model.GuardMetric, now time.Time, query PastQuery) string {
	delivered := time.UnixMilli(g.Started).Add(c.delay)
	ageOfSamples := func(scrape time.Duration) time.Duration { return now.Sub(delivered) - slices.Max(c.stepsAfter)*scrape }
	available := slices.DeleteFunc(slices.Clone(scrapeIntervals), func(scrape time.Duration) bool { return ageOfSamples(scrape) < 0 })
	if len(available) == 0 || ageOfSamples(slices.Max(available)) >= 2*m.Spec.Interval.Of() {
		return ""
	}
	for _, scrape := range available {
		sample := func(steps []time.Duration) (withData []model.Measurement) {
			for _, step := range steps {
				x := query(delivered.Add(step*scrape), 2*scrape)
				if x.Verdict == model.VerdictNoData || x.Verdict == model.VerdictError {
					break
				}
				withData = append(withData, x)
			}
			return withData
		}
		after := sample(c.stepsAfter)
		if len(after) < len(c.stepsAfter) {
			continue
		}
		for _, low := range sample(stepsAround) {
			isWorse := func(x model.Measurement) bool { return IsNoticeablyWorse(&m.Spec, &low, &x) }
			if c.hasRisen(&m.Spec, &low, after) && slices.ContainsFunc(sample(stepsBefore), isWorse) {
				return low.Value
			}
		}
		break
	}
	return ""
}

// hasRisen reports whether all later samples fail, and are worse than an earlier one by more than their own scatter explains.
func (c dipCheck) hasRisen(spec *model.Metric, low *model.Measurement, later []model.Measurement) bool {
	var sum, squares float64
	for _, x := range later {
		if x.Verdict != model.VerdictFailed {
			return false
		}
		value := sentence.ParseResult(x.Value, spec)
		sum, squares = sum+value, squares+value*value
	}
	n := float64(len(later))
	mean, deviation := sum/n, math.Sqrt(max(squares-sum*sum/n, 0)/(n-1))
	isWorse := func(x model.Measurement) bool { return sentence.WorseBy(spec, low, &x, c.factor) }
	return slices.ContainsFunc(later, isWorse) && math.Abs(mean-sentence.ParseResult(low.Value, spec)) > c.deviations*deviation
}
