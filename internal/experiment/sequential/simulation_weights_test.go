package sequential_test

import (
	"iter"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

// returningUsers are users who return at every weight. Each keeps a bucket and a risk, which multiplies the error rate of either variant.
type returningUsers struct {
	buckets, risks []float64
	known          bool // their first exposure has passed, so only the tests of single weights count them
}

// newReturningUsers draws users. With unequal risks, a tenth of them has four fifths of the errors.
func newReturningUsers(users int, unequal bool, random *rand.Rand) *returningUsers {
	r := &returningUsers{}
	for user := range users {
		risk := 1.0
		if unequal && user%10 == 0 {
			risk = 8
		} else if unequal {
			risk = 2.0 / 9
		}
		r.buckets, r.risks = append(r.buckets, random.Float64()), append(r.risks, risk)
	}
	return r
}

// blocks yields the counts of each slot at the weight of p. The users arrive in random order.
func (r *returningUsers) blocks(p population, random *rand.Rand) iter.Seq[[2]model.OutcomeCount] {
	return func(yield func([2]model.OutcomeCount) bool) {
		waiting := random.Perm(len(r.buckets))
		p.users = len(waiting)
		for slot := range (design{population: p}).blocks(random) { // only the number of arrivals is used
			var block [2]model.OutcomeCount
			arrived := slot[0].Users + slot[1].Users
			for _, user := range waiting[:arrived] {
				arm := 0
				if r.buckets[user] < p.weight {
					arm = 1
				}
				if block[arm].Users++; random.Float64() < p.rates[arm]*r.risks[user] {
					block[arm].Events++
				}
			}
			if waiting = waiting[arrived:]; !yield(block) {
				return
			}
		}
	}
}

// simulatedRollout is a rollout with one metric and one weight per step.
type simulatedRollout struct {
	metric    model.OutcomeMetric
	version   int // state version at its start
	steps     []population
	returning func(*rand.Rand) *returningUsers // nil: each step has new users
}

func rolloutOf(m model.OutcomeMetric, steps ...population) simulatedRollout {
	return simulatedRollout{metric: m, version: fsm.StateVersion, steps: steps}
}

// run counts the users of each step until the rollout would be rolled back. It returns the final verdict and the users counted.
func (s simulatedRollout) run(random *rand.Rand) (_ experiment.Verdict, users float64) {
	plan := &model.Plan{}
	for _, p := range s.steps {
		weight := toPercent(p.weight)
		plan.Steps = append(plan.Steps, model.Step{SetWeight: &weight})
	}
	r := model.NewRollout(plan, model.TargetDefault, "stable")
	r.Compared, r.StartVersion = newMetric(s.metric), s.version
	r.Compared[0].Accepted = true
	var returning *returningUsers
	if s.returning != nil {
		returning = s.returning(random)
	}
	together, alone, now := sequential.ForRollout(r, 0), sequential.ForWeight(r, 0), int64(0)
	for _, p := range s.steps {
		if beginRound(r, p.weight, now); s.version >= stateversion.WeightTests {
			r.AtWeight = &model.WeightOutcomes{Metrics: newMetric(s.metric)}
		}
		blocks := design{population: p}.blocks(random)
		if returning != nil {
			blocks = returning.blocks(p, random)
		}
		for block := range blocks {
			now, users = now+1, users+float64(block[0].Users+block[1].Users)
			if returning == nil || !returning.known {
				r.Compared[0] = addBlock(r.Before(0, &model.OutcomeBlock{Until: now}), together, now, block[:]...)
			}
			harmed := together.Latched(r.Compared[0].Evidence[0].Worse)
			if w := r.AtWeight; w != nil {
				w.Metrics[0] = addBlock(w.Metrics[0], alone, now, block[:]...)
				harmed = harmed || alone.Latched(w.Metrics[0].Evidence[0].Worse)
			}
			if harmed {
				return experiment.RolloutResultOf(r, s.metric.Key).Verdict, users
			}
		}
		if returning != nil {
			returning.known = true
		}
	}
	return experiment.RolloutResultOf(r, s.metric.Key).Verdict, users
}

// fractionEndingWith returns the fraction of the runs that end with a verdict.
func (s simulatedRollout) fractionEndingWith(want experiment.Verdict) float64 {
	return fractionOfRuns(func(random *rand.Rand) bool {
		verdict, _ := s.run(random)
		return verdict == want
	})
}

// identicalSteps returns one step per weight, all with the same number of users and the same rates.
func identicalSteps(a trafficPattern, users int, rates [2]float64, weights ...float64) (steps []population) {
	for _, weight := range weights {
		steps = append(steps, population{a, users, weight, rates, 0})
	}
	return steps
}

func TestSimulation_Rollouts_Long(t *testing.T) {
	t.Log("| rollouts and margins | arrivals | measured | goal |")
	for _, a := range []trafficPattern{steadyUsersPerDay(30), cyclingUsersPerDay(20_000)} {
		users := sortedTrialResults(func(random *rand.Rand) float64 {
			verdict, users := rolloutOf(errorRateMetric, identicalSteps(a, 3000, [2]float64{0.016, 0.29}, 0.1, 0.25, 0.5, 0.75)...).
				run(random)
			require.Equal(t, experiment.Worse, verdict)
			return users
		})
		require.LessOrEqual(t, users[*simulationRuns/2], 300.0)
		t.Logf("| 29 %% errors against 1.6 %% at a weight of 10 %%, the first of 4: median users until the rollback | %s | %.0f | ≤ 300 |",
			a.name, users[*simulationRuns/2])
	}
	t.Logf("| the same with 3000 users at one weight: rolled back | %s | %s | 100 %% |", burstTraffic.name,
		assertFractionBetweenAndFormat(t, rolloutOf(errorRateMetric, population{burstTraffic, 3000, 0.1, [2]float64{0.016, 0.29}, 0}).
			fractionEndingWith(experiment.Worse), 1, 1))

	a := cyclingUsersPerDay(500_000)
	rolledBack := func(text string, r simulatedRollout, low, high float64, goal string) {
		t.Logf("| %s: rolled back | %s | %s | %s |", text, a.name,
			assertFractionBetweenAndFormat(t, r.fractionEndingWith(experiment.Worse), low, high), goal)
	}
	harmless := func(text string, r simulatedRollout) { rolledBack(text, r, 0, 0.01, "≤ 1 %") }
	drift := rolloutOf(errorRateMetric, population{a, 5000, 0.01, [2]float64{0.01, 0.01}, 0},
		population{a, 5000, 0.1, [2]float64{0.02, 0.02}, 0},
		population{a, 5000, 0.5, [2]float64{0.08, 0.08}, 0})
	harmless("no harm, weights 1, 10 and 50 %, base rate rising from 1 to 8 %", drift)
	drift.version = 0
	harmless("the same, started before cluster version 4", drift)

	equal, eleven := [2]float64{0.05, 0.05}, []float64{0.01, 0.05, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9}
	long := rolloutOf(errorRateMetric, identicalSteps(a, 2000, equal, eleven...)...)
	harmless("no harm, 2000 new users at each of 11 weights", long)
	long.returning = func(random *rand.Rand) *returningUsers { return newReturningUsers(2000, true, random) }
	harmless("no harm, the same 2000 users with very unequal error rates at 11 weights", long)
	short := rolloutOf(errorRateMetric, identicalSteps(a, 3000, equal, 0.1, 0.25, 0.5, 0.75)...)
	short.returning = func(random *rand.Rand) *returningUsers { return newReturningUsers(3000, true, random) }
	harmless("the same with 3000 users at 4 weights", short)

	clean, loaded := [2]float64{0.01, 0.01}, population{a, 2000, 0.5, [2]float64{0.01, 0.05}, 0}
	rolledBack("5 % errors against 1 % among 2000 users at 50 %, after 100000 clean users at 10 %",
		rolloutOf(errorRateMetric, population{a, 100_000, 0.1, clean, 0}, loaded), 0.9, 1, "≥ 90 %")
	rolledBack("the same, with the clean users at 1, 10 and 25 %",
		rolloutOf(errorRateMetric, append(identicalSteps(a, 33_334, clean, 0.01, 0.1, 0.25), loaded)...), 0.9, 1, "≥ 90 %")
	active := rolloutOf(errorRateMetric, identicalSteps(a, 600, [2]float64{0.02, 0.3}, 0.1, 0.5)...)
	active.returning = func(random *rand.Rand) *returningUsers {
		users := newReturningUsers(600, false, random)
		users.known = true // all were exposed before the first weight had settled
		return users
	}
	rolledBack("the same 600 users at 10 and 50 %, 30 % errors against 2 %", active, 0.99, 1, "≥ 99 %")

	guarded := errorRateMetric
	guarded.Margin = 1000
	atMargin := population{a, 20_000, 0.1, [2]float64{0.01, 0.02}, 0}
	t.Logf("| 2 %% errors against 1 %% at a weight of 10 %%, margin 1 point: called safe | %s | %s | ≤ 5 %% |", a.name,
		assertFractionBetweenAndFormat(t, rolloutOf(guarded, atMargin).fractionEndingWith(experiment.Harmless), 0, 0.05))
	atMargin.users, atMargin.weight = 2000, 0.5
	t.Logf("| the same among 2000 users at 50 %%, after 20000 clean users at 10 %%: called safe | %s | %s | ≤ 5 %% |", a.name,
		assertFractionBetweenAndFormat(t,
			rolloutOf(guarded, population{a, 20_000, 0.1, clean, 0}, atMargin).fractionEndingWith(experiment.Harmless), 0, 0.05))
	p, sales := population{burstAfterTrickle, 100_000, 0.1, [2]float64{0.02, 0.018}, 1.2}, revenueMetric
	sales.Margin = 10_000
	safe := fractionOfRuns(func(random *rand.Rand) bool {
		return runExperiment(design{population: p}, sales, random).Metrics[0].Arms[1].Difference.Safe
	})
	t.Logf("| experiment, revenue 10 %% lower at a weight of 10 %%, margin 10 %%: called safe | %s | %s | ≤ 5 %% |",
		p.name, assertFractionBetweenAndFormat(t, safe, 0, 0.05))
}
