package sequential

import (
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// Error rates over all looks. Each is divided equally among the claims that share it.
const (
	// Alpha applies to the primary metric of an experiment, separately to its guardrails, and to claims that a margin is kept.
	Alpha = 0.05
	// rollbackAlpha applies to all metrics of a rollout. It is lower because an automatic rollback is not reviewed.
	rollbackAlpha = 0.01
)

// Sample sizes at which the boundary is tightest (N*) when no size was planned.
const (
	experimentUsers = 10_000
	rolloutUsers    = 500
)

// Test is the test of one treatment against the control on one metric. Its parameters are fixed when the experiment or rollout starts.
type Test struct {
	rate, ratio, goodDown bool
	margin                float64 // as a fraction; 0 if the metric has none

	alpha       float64 // of each of the one-sided claims "better" and "worse"
	marginAlpha float64 // of the one-sided claim "not worse by the margin"
	tunedUsers  float64
	periods     float64 // number of separately tested periods that share both error rates

	endUsers  int64 // of all variants together at the planned end; 0: there is none
	final     bool  // this is the fixed-horizon test at the planned end
	fewEvents bool  // see boundary; set by Compare

	positiveFrom int64 // unix ms; totals with an earlier exposure cut-off latch only harm, and do not reach the planned end
}

func fraction(p model.Percent) float64 { return float64(p) / float64(model.All) }

// ForPrimary returns the two-sided test of an experiment's primary metric. plannedUsers counts the control and one treatment; 0 means
// that no size was planned.
func ForPrimary(m *model.OutcomeMetric, treatments int, plannedUsers float64) Test {
	if plannedUsers == 0 {
		plannedUsers = experimentUsers
	}
	alpha := Alpha / float64(treatments)
	return Test{rate: m.Kind.IsRate(), ratio: m.IsRatio(), goodDown: m.Good == model.GoodDown, margin: fraction(m.Margin),
		alpha: alpha / 2, marginAlpha: alpha, tunedUsers: plannedUsers, periods: 1}
}

// ForExperiment returns the test of a metric and a treatment, both given by index. Arm 0 is the control.
func ForExperiment(x *model.Experiment, metric, arm int) Test {
	planned := float64(x.PlannedUsers) * fraction(x.Arms[0].Weight+x.Arms[arm].Weight)
	t := ForPrimary(&x.Metrics[metric].Metric, len(x.Arms)-1, planned)
	t.positiveFrom = x.MinDurationEnd()
	if guardrails := len(x.Metrics) - 1; metric > 0 {
		t.alpha = Alpha / float64((len(x.Arms)-1)*guardrails) // only harm is a false alarm
	} else if x.PlannedEnd {
		t.endUsers = x.PlannedUsers
	}
	return t
}

// WithPlannedEnd returns the test with a planned end at a number of users in all variants, or for 0 without one.
func (t Test) WithPlannedEnd(users int64) Test {
	t.endUsers = users
	return t
}

// Final returns the fixed-horizon test, which is valid for the totals at the planned end only. Without a planned end it returns t.
func (t Test) Final() Test {
	t.final = t.endUsers > 0
	return t
}

// ForRollout returns the test of a rollout's metric, given by index, over all weights together. It leaves half of the error rate to
// ForWeight, unless the rollout started before state version 5.
//
// A rollout that started before state version 4 stores the totals of one weight only. Each of its weights is therefore tested separately,
// with an equal part of the error rates.
func ForRollout(r *model.Rollout, metric int) Test {
	t := ForPrimary(&r.Compared[metric].Metric, 1, rolloutUsers)
	t.alpha = rollbackAlpha / float64(len(r.Compared))
	if r.StartVersion < stateversion.Totals {
		t.periods = float64(comparedWeights(r))
	}
	if r.StartVersion >= stateversion.WeightTests {
		t.alpha /= 2
	}
	return t
}

// ForWeight returns the test of a rollout's metric at one weight alone. The error rates of all tests add up, so the tests may count the
// same users.
func ForWeight(r *model.Rollout, metric int) Test {
	t := ForRollout(r, metric)
	t.alpha /= float64(comparedWeights(r))
	return t
}

// comparedWeights returns the number of weights at which a rollout serves both variants.
func comparedWeights(r *model.Rollout) int {
	var planned, reached int
	if plan := r.Plan(); plan != nil {
		for _, s := range plan.ExpandedSteps() {
			if s.SetWeight != nil && *s.SetWeight > 0 && *s.SetWeight < model.All {
				planned++
			}
		}
	}
	for _, round := range r.Rounds {
		if weight := round.Shares[1]; weight > 0 && weight < model.All {
			reached++
		}
	}
	return max(planned, reached, 1)
}

// Confidence returns the two-sided confidence level of the test's intervals, such as 0.95.
func (t Test) Confidence() float64 { return 1 - 2*t.alpha/t.periods }

// MinUsers returns the number of users that each variant needs for a result. For a ratio metric they need a denominator event.
func (t Test) MinUsers() int64 {
	if t.rate {
		return MinUsers
	}
	return MinUsersForMeans
}

// boundary returns the boundary for a one-sided claim, which is the two-sided boundary at twice its error rate.
func (t Test) boundary(oneSidedAlpha, users float64) boundary {
	if t.endUsers > 0 {
		b := newHalfBoundary(2*oneSidedAlpha, t.tunedUsers, users)
		b.final, b.fewEvents = t.final, t.fewEvents
		return b
	}
	return newBoundary(2*oneSidedAlpha/t.periods, t.tunedUsers, users)
}
