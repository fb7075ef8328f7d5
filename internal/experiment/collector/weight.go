package collector

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/outcomes"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

// weightAccount counts the users of a rollout's current weight, including returning users. A new weight replaces it. The account
// and reportedAt are guarded by Collector.mu.
type weightAccount struct {
	*outcomes.Account
	round      int       // from 1
	settledAt  time.Time // exposures count from this time
	reportedAt time.Time
}

// A weight record is an exposure that counts at one weight. It is an exposure record of its own kind, followed by the round (4 bytes).
// Only rollouts of state version 5 have such records, so no earlier release meets one.
const (
	weightRecord     = 4
	weightRecordSize = exposureSize + 4
)

// attachWeight sets the account of the current weight, and reports whether it is new. known is the subject at an earlier revision, or nil.
func (s *subject) attachWeight(known *subject, capacity int) (isNew bool) {
	if s.rollout == nil || s.rollout.AtWeight == nil {
		return false
	}
	if known != nil && known.weight != nil && known.weight.round == len(s.rounds) {
		s.weight = known.weight
		return false
	}
	s.weight = &weightAccount{Account: newAccount(s, capacity), round: len(s.rounds), settledAt: s.roundStartedAt()}
	if !s.labelsWeights() { // only the time separates its exposures from those of the previous weight
		s.weight.settledAt = s.weight.settledAt.Add(s.settleTime)
	}
	s.weight.Sample(s.storedHalvings())
	return true
}

// assignedAtWeight reports whether the current weight assigns an arm to a user. Members of rings and users of stale clients may get the
// other arm, which would bias the comparison.
func (s *subject) assignedAtWeight(id string, arm int) bool {
	return s.weight != nil && assigns(s.split, id, s.arms[arm])
}

// exposeAtWeight counts an exposure at the current weight and returns its effect there. The caller holds Collector.mu.
func (e *exposure) exposeAtWeight(kept *recordChunks) outcomes.Effect {
	s, w := e.subject, e.subject.weight
	if !e.assigned || e.At.Before(w.settledAt) || w.DroppedAfter(e.At) || e.returnsTooEarly() {
		return outcomes.Repeated
	}
	effect := w.Expose(e.Exposure)
	if effect == outcomes.Kept {
		last := kept.last()
		*last = binary.BigEndian.AppendUint32(appendRecord(*last, weightRecord, s.id, e.User, e.At, e.Arm), uint32(w.round))
	}
	return effect
}

// applyWeightRecord counts a weight record from another server or from the journal. The caller holds Collector.mu.
func (s *subject) applyWeightRecord(e outcomes.Exposure, round int) {
	s.intake.newestRound = max(s.intake.newestRound, round)
	if s.weight != nil && s.weight.round == round {
		s.weight.Expose(e)
	}
}

// weightNeeds reports whether an outcome may belong to a user whom the current weight has yet to count.
func (s *subject) weightNeeds(o outcomes.Outcome) bool {
	if s.weight == nil {
		return false
	}
	latestExposure := o.At.Add(tolerance)
	return !latestExposure.Before(s.weight.settledAt) && latestExposure.UnixMilli() >= s.rollout.AtWeight.Metrics[o.Metric].Until
}

// addToWeightIntake counts an outcome of an exposed user by whether the current weight counts that user.
func (s *subject) addToWeightIntake(o outcomes.Outcome) {
	if s.weight == nil || o.At.Before(s.weight.settledAt) {
		return
	}
	switch counts := &s.intake.outcomes[o.Metric]; s.weight.Match(o) {
	case outcomes.InWindow:
		counts.MatchedAtWeight++
	case outcomes.NotExposed:
		counts.Returning++
	}
}

// weightReport returns the leader's update about the current weight, or nil if there is none. pending is the intake report that is proposed
// with it, or nil.
func (c *Collector) weightReport(s *subject, pending *model.Intake, now time.Time) *model.WeightReport {
	w := s.weight
	if w == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	stored, report := s.rollout.AtWeight, &model.WeightReport{Round: w.round}
	for i, known := range stored.Metrics {
		stretch := outcomes.TimeRange{From: time.UnixMilli(max(known.Until, w.settledAt.UnixMilli())), Until: w.Ready(i, now),
			Single: slices.Contains(s.rounds[w.round-1].Shares, 0)}
		due := w.Blocks(i, stretch)
		blocks := s.limitBlocks(due)
		report.ReturningCounted = append(report.ReturningCounted, len(blocks) == len(due) && s.endsReturningWait(stretch.Until))
		for _, b := range blocks {
			block := newBlock(&known, b)
			sequential.Score(known, &block, func(int) sequential.Test { return sequential.ForWeight(s.rollout, i) })
			s.withholdAtWeightUnlessReady(i, known, &block, pending)
			known, _ = known.With(block, now.UnixMilli()) // the state machine repeats this check when it applies the block
			report.Blocks = append(report.Blocks, block)
		}
	}
	report.Exposed, _ = w.Exposed()
	if !slices.Contains(report.ReturningCounted, true) {
		report.ReturningCounted = nil
	}
	if len(report.Blocks) == 0 && slices.Equal(report.ReturningCounted, stored.ReturningCounted) &&
		(slices.Equal(report.Exposed, stored.Exposed) || !s.reportDue(w.reportedAt, now)) {
		return nil
	}
	w.reportedAt = now
	return report
}
