package guardrule

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// Limits of the number of failed samples with which a brief recovery is compared.
const (
	minFailingSamples = 3
	maxFailingSamples = 10
)

// WasBrieflyHealthy reports whether a failing metric was healthy between two of the first scrapes after the write, and not by chance.
// Unlike a dip, that time lies wholly after the write, so the write may be a repair that another incident followed. The metric must not be
// a count.
func WasBrieflyHealthy(g *model.Guard, m *model.GuardMetric, query PastQuery) bool {
	if !HasStages(g) || g.Restarted || !hasFailingBaseline(m) || m.Repaired {
		return false
	}
	started, until := time.UnixMilli(g.Started), time.UnixMilli(g.Until)
	for _, scrape := range scrapeIntervals {
		before := sampleBackwards(query, scrape, time.Time{}, started)
		if len(before) < minFailingSamples {
			continue
		}
		after := sampleBackwards(query, scrape, started.Add(3*scrape), until)
		return slices.ContainsFunc([]time.Duration{2, 3}, func(step time.Duration) bool {
			end := started.Add(step * scrape)
			if !end.Before(until) {
				return false
			}
			low := query(end, 2*scrape)
			return low.Verdict == model.VerdictSuccessful && isBeyondScatter(&m.Spec, &low, before, after)
		})
	}
	return false
}

// sampleBackwards returns the last scrape intervals between two times, newest first. It stops at one without data.
func sampleBackwards(query PastQuery, scrape time.Duration, from, to time.Time) (samples []model.Measurement) {
	for end := to; !end.Add(-2*scrape).Before(from) && len(samples) < maxFailingSamples; end = end.Add(-scrape) {
		x := query(end, 2*scrape)
		if x.Verdict == model.VerdictNoData || x.Verdict == model.VerdictError {
			break
		}
		samples = append(samples, x)
	}
	return samples
}

// isBeyondScatter reports whether a healthy sample differs from the longer of two steady incidents by more than chance explains. Each list
// of samples is newest first, and may reach back to before its incident. A metric that crosses its limit more often is noisy.
//
// For example, with a limit of 5 %, a sample of 1 % between samples of about 20 % is a recovery. A sample of 4.9 % between samples of 5.1
// to 6 % is scatter.
func isBeyondScatter(spec *model.Metric, low *model.Measurement, before, after []model.Measurement) bool {
	fails := func(x model.Measurement) bool { return x.Verdict == model.VerdictFailed }
	var longest []model.Measurement
	for _, samples := range [][]model.Measurement{before, after} {
		if began := slices.IndexFunc(samples, func(x model.Measurement) bool { return !fails(x) }); began >= 0 {
			if slices.ContainsFunc(samples[began:], fails) {
				return false
			}
			samples = samples[:max(began-1, 0)] // the incident fills only a part of its first interval
		}
		if len(samples) > len(longest) {
			longest = samples
		}
	}
	return len(longest) >= minFailingSamples && dipCheck{deviations: 3.5, factor: noticeably}.hasRisen(spec, low, longest)
}
