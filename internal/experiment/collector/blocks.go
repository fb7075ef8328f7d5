package collector

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/outcomes"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

// maxBlocks limits the blocks in one log entry. A backlog, as after a time without a leader, continues in later entries.
const maxBlocks = 100

// proposeTimeout is the timeout of one proposal.
const proposeTimeout = 5 * time.Second

// Record proposes at most one command per experiment or rollout: this server's intake report and, on the leader, the users who can be
// counted now. Run calls it every 10 s.
//
// Every server then drops the events that no future block needs.
func (c *Collector) Record(ctx context.Context) {
	c.recordAccepted(ctx)
	c.refreshSubjects()
	c.exportPeriods(true)
	_, leads := c.cfg.Cluster.Leading()
	now, oldest := c.cfg.Now(), c.cfg.Now()
	running := c.running.Load()
	c.manageMemory(running, now)
	var read map[*subject][]*counterReading
	if leads {
		read = c.readCounters(ctx, running, now)
	}
	for _, s := range running.byID {
		if needed := s.retainFrom(now); needed.Before(oldest) {
			oldest = needed
		}
		command := s.command()
		command.Intake = c.intakeReport(s, now, leads) // first, because it decides whether the blocks may latch a positive verdict
		if leads {
			c.addBlocks(&command, s, now, read[s])
			command.Weight = c.weightReport(s, command.Intake, now)
		}
		command.Round = cmp.Or(command.Round, len(s.rounds))
		if len(command.Blocks)+len(command.Problems) > 0 || command.Intake != nil || command.Weight != nil {
			c.propose(ctx, command)
		}
		c.mu.Lock()
		s.account.Forget(countedUntil(s.metrics, now), now)
		if s.weight != nil {
			s.weight.Forget(countedUntil(s.rollout.AtWeight.Metrics, now), now)
		}
		c.mu.Unlock()
	}
	c.mu.Lock()
	journal := c.journal
	c.mu.Unlock()
	if journal != nil {
		journal.Forget(oldest)
	}
}

// rolloutRetention is how long a rollout's records are kept after their users were counted.
const rolloutRetention = 7 * 24 * time.Hour

// retainFrom returns the time of the oldest journal record that the subject needs. A restarted server rebuilds its accounts from the
// journal, and must recognize users who were already counted. An experiment needs all its records. A paused rollout may be abandoned and
// must not fill the disks, so it may count a user again who returns after a week.
func (s *subject) retainFrom(now time.Time) time.Time {
	if !countsUsers(s.metrics) {
		return now
	}
	if s.rollout == nil {
		return s.startedAt()
	}
	longest := time.Duration(0)
	for _, m := range s.metrics {
		longest = max(longest, timing(&m.Metric).Delay())
	}
	if since := now.Add(-longest - rolloutRetention); since.After(s.startedAt()) {
		return since
	}
	return s.startedAt()
}

// countedUntil returns the time before which all first exposures are counted for every metric.
func countedUntil(metrics []model.MetricOutcomes, now time.Time) time.Time {
	until := now.UnixMilli()
	for _, m := range metrics {
		if m.Metric.PerUser() {
			until = min(until, m.Until)
		}
	}
	return time.UnixMilli(until)
}

// command returns an empty command for the subject.
func (s *subject) command() fsm.RecordOutcomes {
	if s.experiment != nil {
		return fsm.RecordOutcomes{Scope: s.scope, Experiment: s.experiment.Key, History: true}
	}
	return fsm.RecordOutcomes{Scope: s.scope, Rollout: s.rollout.ID, Attempt: s.rollout.Attempt}
}

// addBlocks adds the new blocks of all metrics to the command. The command's round is that of the first per-user metric, whose users the
// round counts. After a pause, metrics with longer windows may still be in an earlier round.
func (c *Collector) addBlocks(command *fsm.RecordOutcomes, s *subject, now time.Time, read []*counterReading) {
	for i, known := range s.metrics {
		if !known.Metric.PerUser() {
			continue
		}
		round, blocks := c.nextBlocks(s, i, now)
		if len(blocks) == 0 {
			continue
		}
		command.Round = cmp.Or(command.Round, round)
		for n, b := range blocks {
			block := newBlock(&known, b)
			if n == 0 && s.rollout != nil {
				known = s.rollout.Before(i, &block) // all blocks belong to one round
			}
			s.score(i, known, &block)
			s.withholdUnlessReady(i, known, &block, command.Intake)
			known, _ = known.With(block, now.UnixMilli()) // the state machine repeats this check when it applies the block
			command.Blocks = append(command.Blocks, block)
		}
	}
	for _, r := range read {
		r.addTo(command)
	}
}

// newBlock returns the block that follows the known totals of a metric, without evidence.
func newBlock(known *model.MetricOutcomes, b outcomes.Block) model.OutcomeBlock {
	block := model.OutcomeBlock{Metric: known.Metric.Key, Seq: known.Seq + 1, Until: b.Until.UnixMilli(), Breakdown: b.Breakdown}
	for _, arm := range b.Arms {
		block.Arms = append(block.Arms, model.OutcomeCount(arm))
	}
	return block
}

// limitBlocks returns as many of a metric's blocks as one log entry takes.
func (s *subject) limitBlocks(blocks []outcomes.Block) []outcomes.Block {
	return blocks[:min(len(blocks), max(maxBlocks/len(s.metrics), 1))]
}

// score runs the sequential test on the totals after a block of the metric with an index.
func (s *subject) score(metric int, before model.MetricOutcomes, block *model.OutcomeBlock) {
	sequential.Score(before, block, func(arm int) sequential.Test {
		if s.rollout != nil {
			return sequential.ForRollout(s.rollout, metric)
		}
		return sequential.ForExperiment(s.experiment, metric, arm)
	})
}

// nextBlocks returns the first round, numbered from 1, that has uncounted users, and their blocks. A block never spans two rounds, because
// their weights may differ.
func (c *Collector) nextBlocks(s *subject, metric int, now time.Time) (round int, blocks []outcomes.Block) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ready, counted := s.account.Ready(metric, now), time.UnixMilli(s.metrics[metric].Until)
	for i, r := range s.rounds {
		stretch := outcomes.TimeRange{From: time.UnixMilli(r.At).Add(s.settleTime), Until: ready, Single: slices.Contains(r.Shares, 0)}
		if stretch.From.Before(counted) {
			stretch.From = counted
		}
		if i+1 < len(s.rounds) {
			if end := s.roundCutoff(metric, time.UnixMilli(s.rounds[i+1].At)); !end.After(ready) {
				stretch.Until, stretch.Ends = end, true
			}
		}
		if blocks = s.account.Blocks(metric, stretch); len(blocks) > 0 || !stretch.Ends {
			blocks = s.limitBlocks(blocks)
			s.account.AddBreakdown(metric, blocks, s.metrics[metric].Breakdown)
			return i + 1, blocks
		}
	}
	return 0, nil
}

// roundCutoff returns the time before which a user's first exposure must lie to count in a round that has ended. A rollout's weight
// increase moves some users from the stable variant to the candidate. Their later outcomes must not be attributed to the stable variant, so
// their window must end before the increase.
func (s *subject) roundCutoff(metric int, ended time.Time) time.Time {
	if s.rollout == nil {
		return ended
	}
	return ended.Add(-s.metrics[metric].Metric.Window.Of())
}

// propose commits a command, split into several entries if it exceeds the size limit. Blocks that fail to commit are computed again from
// the state by the next Record.
func (c *Collector) propose(ctx context.Context, command fsm.RecordOutcomes) {
	encoded, err := fsm.EncodeCommand(command)
	if half := len(command.Blocks) / 2; len(encoded) > fsm.MaxCommand && half > 0 {
		rest := command
		command.Blocks, rest.Blocks, rest.Problems, rest.Intake, rest.Weight = command.Blocks[:half], command.Blocks[half:], nil, nil, nil
		c.propose(ctx, command)
		c.propose(ctx, rest)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if err == nil {
		// No request ID is needed, because the state machine deduplicates blocks by sequence number.
		_, err = c.cfg.Cluster.Propose(ctx, &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem, ID: "outcomes"}, Command: encoded})
	}
	if err != nil {
		c.cfg.Logger.Debug("outcomes could not be recorded; trying again later",
			"experiment", cmp.Or(command.Experiment, command.Rollout), "error", err)
	}
}
