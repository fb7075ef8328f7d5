package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// comparableMetric returns the outcome metric that a plan names. Rollouts store the definition of the built-in one, so changing it needs
// a gate.
func (e *Environment) comparableMetric(key string) (*model.OutcomeMetric, bool) {
	if key != rolloutrule.PageErrorsKey {
		return e.Metric(key)
	}
	return &model.OutcomeMetric{
		Key: key, Name: "page errors", Kind: model.OutcomeRate, Event: rolloutrule.PageErrorsEvent, Good: model.GoodDown,
		Window: 120_000, Grace: 30_000, Margin: model.All / 10,
	}, true
}

// outcomeMetrics validates and returns the outcome metrics that the plan refers to. The rollout stores copies, as an experiment does.
func (d rolloutDraft) outcomeMetrics(c StartRollout) (metrics []model.OutcomeMetric, err error) {
	var problems evaluator.Problems
	reject := func(at, format string, args ...any) {
		problems = append(problems, problem(at+"/outcomes/metric", "plan.outcomes", textf(format, args...))...)
	}
	for at, by := range c.Plan.MetricsAt() {
		if by.Outcomes == nil {
			continue
		}
		key := by.Outcomes.Metric
		m, ok := d.env.comparableMetric(key)
		switch {
		case !ok:
			reject(at, "metric %q not found; create it before starting the rollout", key)
		case !m.PerUser():
			reject(
				at,
				"metric %q comes from Prometheus, but outcomes compares users: name a metric that counts an event, or use prometheus in the plan",
				key,
			)
		case !m.Kind.IsRate():
			reject(
				at,
				"metric %q is a %s, but only users with and without an event can be compared while the weight changes: name one of kind rate or quantile",
				key,
				m.Kind,
			)
		case c.Plan.EarlyPromote && m.Margin == 0 && !c.Plan.DryRun(by.Name):
			reject(at, "metric %q cannot be proven safe, so it cannot end a wait early: give it a margin, or remove earlyPromote", key)
		case !slices.ContainsFunc(metrics, func(known model.OutcomeMetric) bool { return known.Key == key }):
			metrics = append(metrics, *m)
		}
	}
	if len(problems) > 0 {
		return nil, withDetail(forCommand(c, &model.Error{Kind: model.KindInvalid, Problems: problems}),
			"the plan's outcome metrics are invalid; correct the named fields")
	}
	return metrics, nil
}

// recordOutcomes adds outcome blocks to a rollout. It ignores blocks of an earlier attempt, and all blocks if the rollout has ended.
func (d rolloutDraft) recordOutcomes(c RecordOutcomes) error {
	old, ok := d.env.Rollout(c.Rollout)
	if !ok {
		return notFoundError(c, "rollout not found")
	}
	if !old.Phase.Live() || old.Attempt != c.Attempt {
		return nil
	}
	next, changed := *old, false
	next.Compared, next.Rounds = slices.Clone(old.Compared), slices.Clone(old.Rounds)
	for _, b := range c.Blocks {
		at, err := c.metricForBlock(next.Compared, &b, old.Revision)
		if err != nil {
			return err
		}
		if at < 0 {
			continue
		}
		round := next.RoundOf(b.Until)
		if round < 0 {
			return c.errorf(model.KindInvalid, old.Revision, "no user had been exposed by then")
		}
		next.Compared[at], ok = next.Before(at, &b).With(b, d.state.now)
		if !ok {
			return c.overflowError(&b, old.Revision)
		}
		if at == 0 { // the other metrics count the same users
			next.Rounds[round] = next.Rounds[round].With(b.Arms)
		}
		changed = true
	}
	if c.Weight != nil && old.AtWeight != nil && c.Weight.Round == len(old.Rounds) {
		updated, err := d.addWeightReport(c, old)
		if err != nil {
			return err
		}
		next.AtWeight, changed = updated, true
	}
	if c.Intake != nil {
		next.Intake, next.AtWeight, changed = old.Intake.With(c.Intake), next.AtWeight.WithIntake(c.Intake), true
	}
	if changed {
		d.env.markAccepted(next.Compared)
		d.state.rolloutTable().put(d.env, old, &next)
		d.otherDataChanged = true
	}
	return nil
}

// addWeightReport returns the totals of a rollout's current weight with the command's report added.
func (d rolloutDraft) addWeightReport(c RecordOutcomes, r *model.Rollout) (*model.WeightOutcomes, error) {
	next := &model.WeightOutcomes{Exposed: c.Weight.Exposed, Metrics: slices.Clone(r.AtWeight.Metrics), Intake: r.AtWeight.Intake,
		ReturningCounted: c.Weight.ReturningCounted}
	for _, b := range c.Weight.Blocks {
		at, err := c.metricForBlock(next.Metrics, &b, r.Revision)
		if err != nil {
			return nil, err
		}
		if at < 0 {
			continue
		}
		var ok bool
		next.Metrics[at], ok = next.Metrics[at].With(b, d.state.now)
		if !ok {
			return nil, c.overflowError(&b, r.Revision)
		}
	}
	return next, nil
}
