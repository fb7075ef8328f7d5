package collector

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

// withholdUnlessReady keeps a scored block of an experiment from latching a positive verdict for a treatment whose evidence is not ready.
// before is the metric without the block. pending is the intake report that is proposed with the block, or nil.
func (s *subject) withholdUnlessReady(metric int, before model.MetricOutcomes, block *model.OutcomeBlock, pending *model.Intake) {
	if s.experiment == nil {
		return
	}
	x := *s.experiment
	x.Metrics = withBlock(x.Metrics, metric, before, block)
	if pending != nil {
		x.Intake = x.Intake.With(pending)
	}
	for arm := 1; arm < len(s.arms); arm++ {
		if !experiment.Ready(&x, metric, arm) {
			sequential.WithholdPositive(before, block, arm)
		}
	}
}

// withholdAtWeightUnlessReady is like withholdUnlessReady for a block of a rollout's current weight, where its margin latches.
func (s *subject) withholdAtWeightUnlessReady(metric int, before model.MetricOutcomes, block *model.OutcomeBlock, pending *model.Intake) {
	r, weight := *s.rollout, *s.rollout.AtWeight.WithIntake(pending)
	weight.Metrics = withBlock(weight.Metrics, metric, before, block)
	r.AtWeight = &weight
	if pending != nil {
		r.Intake = r.Intake.With(pending)
	}
	if !experiment.RolloutReady(&r, metric) {
		sequential.WithholdPositive(before, block, 1)
	}
}

// withBlock returns a copy of metrics in which the metric with an index is before plus the block.
func withBlock(metrics []model.MetricOutcomes, metric int, before model.MetricOutcomes, block *model.OutcomeBlock) []model.MetricOutcomes {
	metrics = slices.Clone(metrics)
	if after, fits := before.With(*block, block.Until); fits { // otherwise the state machine rejects the block
		metrics[metric] = after
	}
	return metrics
}
