package model

import "slices"

// OutcomePoint is a snapshot of a metric's totals, from which the intervals and verdicts at that time can be recomputed.
type OutcomePoint struct {
	Until    int64           `json:"until"`    // unix ms: all users first exposed before it are counted
	Arms     []OutcomeCount  `json:"arms"`     // since the start
	Evidence []OutcomeProofs `json:"evidence"` // of each treatment
}

// MaxHistory is how many points a metric keeps, however long its experiment runs.
const MaxHistory = 60

// Remember appends the current totals to the history. If the history is full, it drops the point that leaves the smallest gap, so the
// points stay roughly evenly spaced from the first block to the newest.
func (m *MetricOutcomes) Remember() {
	// a copy: older states share the list
	h := append(slices.Clip(m.History), OutcomePoint{Until: m.Until, Arms: m.Arms, Evidence: m.Evidence})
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
