package model

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// Comparison holds the outcome metrics of a rollout, counted as in an experiment: the stable variant is the control, and each weight starts
// a round. A verdict of any round stays until the attempt ends. Each round has its own totals, because sums over rounds would confound the
// effect with changes of the base rate.
type Comparison struct {
	Compared []MetricOutcomes  `json:"compared,omitempty"` // the metrics as they were defined at the start, with their counts
	Rounds   []ExperimentRound `json:"rounds,omitempty"`   // of this attempt
	Intake   *Intake           `json:"intake,omitzero"`    // of this attempt

	// StartVersion is the state version under which the rollout started; 0 before VersionTotals. Since then a rollout keeps the totals of
	// earlier rounds, and treats a missing event as no data. Before version 10, it is 0 in a rollout without outcome metrics.
	StartVersion int `json:"startVersion,omitzero"`

	AtWeight *WeightOutcomes `json:"atWeight,omitzero"` // nil before the first weight, and if StartVersion is below VersionWeightTests
}

// Compares stores the current definitions of the plan's outcome metrics in a rollout that has not started.
func (c *Comparison) Compares(metrics []OutcomeMetric) {
	for _, m := range metrics {
		c.Compared = append(c.Compared, MetricOutcomes{Metric: m})
	}
}

// resetCounts discards the counts of an earlier attempt.
func (c *Comparison) resetCounts() {
	c.Compared, c.Rounds, c.Intake, c.AtWeight = slices.Clone(c.Compared), nil, nil, nil
	for i := range c.Compared {
		serversOnly := c.Compared[i].ServersOnly
		c.Compared[i] = newRolloutTotals(c.Compared[i].Metric)
		c.Compared[i].ServersOnly = serversOnly
	}
}

func newRolloutTotals(m OutcomeMetric) MetricOutcomes {
	return MetricOutcomes{Metric: m, Arms: make([]OutcomeCount, 2), Evidence: make([]OutcomeProofs, 1)}
}

// beginRound starts a round for a new weight.
func (c *Comparison) beginRound(weight Percent, now int64) {
	if len(c.Compared) == 0 {
		return
	}
	c.Rounds = append(slices.Clip(c.Rounds), ExperimentRound{
		At:     now,
		Shares: []Percent{All - weight, weight},
		Users:  make([]int64, 2),
	})
	if c.StartVersion >= stateversion.WeightTests {
		c.resetWeightOutcomes()
	}
}

// RoundOf returns the index of the round for users who were counted up to the given time, or -1 if no round had started.
func (c *Comparison) RoundOf(until int64) int {
	for i := range slices.Backward(c.Rounds) {
		if c.Rounds[i].At < until {
			return i
		}
	}
	return -1
}

// keepsEarlierRounds reports whether the counts of a finished round are stored as a stratum.
func (c *Comparison) keepsEarlierRounds() bool { return c.StartVersion >= stateversion.Totals }

// Before returns a metric as it is before a block is added. If the block begins a round, Arms starts from zero.
func (c *Comparison) Before(metric int, block *OutcomeBlock) MetricOutcomes {
	m := c.Compared[metric]
	if c.RoundOf(m.Until) != c.RoundOf(block.Until) {
		if m.Seq > 0 && c.keepsEarlierRounds() {
			m.Strata = append(slices.Clip(m.Strata), m.Arms)
		}
		m.Arms = make([]OutcomeCount, len(m.Arms))
	}
	return m
}

// MinRateUsers is the number of users that each variant needs for any result of a rate.
const MinRateUsers = 20

// ComparedIndex returns the index of an outcome metric in Compared, or -1.
func (r *Rollout) ComparedIndex(key string) int {
	return slices.IndexFunc(r.Compared, func(m MetricOutcomes) bool { return m.Metric.Key == key })
}
