package model

import "slices"

// OutcomePoint is what was known of a metric at one time. Intervals and verdicts of that time follow from it.
type OutcomePoint struct {
	Until    int64           `json:"until"`    // unix ms: everybody who first saw a variant before it is counted
	Arms     []OutcomeCount  `json:"arms"`     // since the start
	Evidence []OutcomeProofs `json:"evidence"` // of each treatment
}

// MaxHistory is how many points a metric keeps, however long its experiment runs.
const MaxHistory = 60

// Remember adds what is known now to the history. A full one gives up the point that leaves the smallest gap, so it always reaches from
// the first block to the newest in about even steps.
func (m *MetricOutcomes) Remember() {
	h := append(slices.Clip(m.History), OutcomePoint{Until: m.Until, Arms: m.Arms, Evidence: m.Evidence}) // a copy: older states share the list
	if len(h) > MaxHistory {
		gap := func(i int) int64 { return h[i+1].Until - h[i-1].Until }
		least := 1
		for i := 2; i < len(h)-1; i++ {
			if gap(i) < gap(least) {
				least = i
			}
		}
		h = slices.Delete(h, least, least+1)
	}
	m.History = h
}
