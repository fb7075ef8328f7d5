package sequential_test

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

// The simulation sends random arrivals through Score and the state machine's totals, and reads verdicts and intervals from package
// experiment. It looks after every ten-second slot that has a user, which is at least as often as a server does.
// `make stats-sim` collects the logged rows.

var simulationRuns = flag.Int("runs", 12, "runs for each row of the simulation")

func newMetric(m model.OutcomeMetric) []model.MetricOutcomes {
	return []model.MetricOutcomes{{Metric: m, Arms: make([]model.OutcomeCount, 2), Evidence: make([]model.OutcomeProofs, 1)}}
}

func toPercent(fraction float64) model.Percent {
	return model.Percent(math.Round(fraction * float64(model.All)))
}

func newExperiment(m model.OutcomeMetric, weight float64, plannedUsers int64) *model.Experiment {
	x := &model.Experiment{State: model.ExperimentCompleted, Metrics: newMetric(m)}
	x.Arms, x.PlannedUsers = []model.ExperimentArm{
		{Variant: "a", Weight: toPercent(1 - weight)},
		{Variant: "b", Weight: toPercent(weight)},
	}, plannedUsers
	return x
}

func beginRound(r *model.Rollout, weight float64, at int64) {
	r.Weight = toPercent(weight)
	r.Rounds = append(r.Rounds, model.ExperimentRound{
		At: at, Shares: []model.Percent{model.All - r.Weight, r.Weight}, Users: make([]int64, 2),
	})
}

func addBlock(m model.MetricOutcomes, test sequential.Test, until int64, arms ...model.OutcomeCount) model.MetricOutcomes {
	block := model.OutcomeBlock{Seq: m.Seq + 1, Until: until, Arms: arms}
	sequential.Score(m, &block, func(int) sequential.Test { return test })
	m, _ = m.With(block, 0)
	return m
}

// fractionOfRuns runs a trial with fixed seeds and returns how often it reports true.
func fractionOfRuns(trial func(random *rand.Rand) bool) float64 {
	return fractionOf(*simulationRuns, trial)
}

func fractionOf(runs int, trial func(random *rand.Rand) bool) float64 {
	hits := 0
	for run := range runs {
		if trial(rand.New(rand.NewPCG(uint64(run), 26))) {
			hits++
		}
	}
	return float64(hits) / float64(runs)
}

// fullRuns is the number of runs behind the manual's figures, which .ci/run --release repeats.
const fullRuns = 1000

// assertFractionBetweenAndFormat checks a simulated fraction against a range, and formats it. A full simulation must be within the range.
// A smaller one cannot measure the fraction, so it fails only if sampling error cannot explain the result.
func assertFractionBetweenAndFormat(t *testing.T, got, low, high float64) string {
	t.Helper()
	if runs := float64(*simulationRuns); runs < fullRuns {
		noise := func(p float64) float64 { return 3 * math.Sqrt(p*(1-p)/runs) }
		low, high = low-noise(low), high+noise(high)+1/runs
	}
	assert.GreaterOrEqual(t, got, low)
	assert.LessOrEqual(t, got, high)
	return fmt.Sprintf("%.1f %%", 100*got)
}

// runExperiment counts all users and returns the results.
func runExperiment(d design, m model.OutcomeMetric, random *rand.Rand) experiment.Results {
	x := d.experiment(m)
	test := sequential.ForExperiment(x, 0, 1)
	for block := range d.blocks(random) {
		x.Metrics[0] = addBlock(x.Metrics[0], test, 0, block[:]...)
	}
	return experiment.Of(x, 0)
}

// intervalEverMissesEffect reports whether the displayed interval excludes the true effect at any look.
func intervalEverMissesEffect(d design, random *rand.Rand) bool {
	x := d.experiment(d.metric())
	test, totals := sequential.ForExperiment(x, 0, 1), x.Metrics[0].Arms
	ratio := d.rates[1] / d.rates[0]
	difference := (ratio - 1) * d.controlValue()
	for block := range d.blocks(random) {
		for i := range totals {
			totals[i], _ = totals[i].Add(block[i])
		}
		if d.plannedEnd && totals[0].Users+totals[1].Users == x.PlannedUsers {
			test, x.Metrics[0].Final = test.Final(), &model.OutcomePoint{Arms: totals}
		}
		if r, ok := test.Compare(sequential.Strata(nil, totals, 1)...); !ok || !r.Rejects(ratio, difference) {
			continue
		}
		shown, truth := experiment.Of(x, 0).Metrics[0].Arms[1].Difference, difference
		if shown.Relative {
			truth = ratio - 1
		}
		if truth < shown.Low || truth > shown.High {
			return true
		}
	}
	return false
}

func TestSimulation_FalseAlarmsAndCoverage_Long(t *testing.T) {
	t.Log("| metric | options | treatment's weight | arrivals | users | false alarms | interval ever misses a true +40 % |")
	none, end := analysisOptions{}, analysisOptions{plannedEnd: true}
	for _, d := range []design{
		{population{burstTraffic, 20_000, 0.5, [2]float64{0.1}, 0}, none},
		{population{burstAfterTrickle, 50_000, 0.1, [2]float64{0.04}, 0}, none},
		{population{burstAfterTrickle, 100_000, 0.01, [2]float64{0.001}, 0}, none},
		{population{steadyUsersPerDay(30), 2000, 0.5, [2]float64{0.2}, 0}, none},
		{population{steadyUsersPerDay(30), 2000, 0.1, [2]float64{0.01}, 0}, none},
		{population{cyclingUsersPerDay(1000), 2000, 0.5, [2]float64{0.5}, 0}, none},
		{population{cyclingUsersPerDay(100_000), 6000, 0.01, [2]float64{0.02}, 0}, none},
		{population{burstTraffic, 50_000, 0.01, [2]float64{0.02}, 2}, none},
		{population{burstAfterTrickle, 50_000, 0.05, [2]float64{0.02}, 1.2}, none},
		{population{burstAfterTrickle, 50_000, 0.95, [2]float64{0.02}, 2}, none},
		{population{steadyUsersPerDay(30), 2000, 0.5, [2]float64{0.1}, 1.2}, none},
		{population{cyclingUsersPerDay(500_000), 40_000, 0.1, [2]float64{0.02}, 1.2}, none},

		{population{burstTraffic, 5000, 0.5, [2]float64{0.1}, 0}, end},
		{population{steadyUsersPerDay(30), 1000, 0.5, [2]float64{0.2}, 0}, end},
		{population{burstAfterTrickle, 20_000, 0.01, [2]float64{0.01}, 0}, end},
		{population{burstAfterTrickle, 20_000, 0.1, [2]float64{0.02}, 2}, end},
		{population{burstAfterTrickle, 20_000, 0.1, [2]float64{0.02}, 2}, analysisOptions{plannedEnd: true, cap: 200}},
		{population{steadyUsersPerDay(30), 1000, 0.5, [2]float64{0.2}, 0}, analysisOptions{plannedEnd: true, correlation: 0.6}},
		{population{burstAfterTrickle, 30_000, 0.05, [2]float64{0.02}, 0}, analysisOptions{correlation: 0.6, missing: 0.3}},
		{
			population{cyclingUsersPerDay(500_000), 10_000, 0.5, [2]float64{0.1}, 1.2},
			analysisOptions{plannedEnd: true, correlation: 0.6, missing: 0.3},
		},
		{population{burstAfterTrickle, 20_000, 0.1, [2]float64{0.02}, 2}, analysisOptions{plannedEnd: true, correlation: 0.6}},
		{population{burstAfterTrickle, 30_000, 0.1, [2]float64{0.05}, 1.2}, analysisOptions{ratio: true, scales: true}},
		{population{steadyUsersPerDay(30), 1000, 0.5, [2]float64{0.3}, 1.2}, analysisOptions{plannedEnd: true, ratio: true, scales: true}},
		{
			population{burstAfterTrickle, 30_000, 0.1, [2]float64{0.05}, 1.2},
			analysisOptions{plannedEnd: true, correlation: 0.6, ratio: true, scales: true},
		},
	} {
		d.rates[1] = d.rates[0]
		alarms := fractionOfRuns(func(random *rand.Rand) bool {
			return runExperiment(d, d.metric(), random).Verdict != experiment.Undecided
		})
		d.rates[1] *= 1.4
		misses := fractionOfRuns(func(random *rand.Rand) bool { return intervalEverMissesEffect(d, random) })
		t.Logf("| %s | %s | %g %% | %s | %d | %s | %s |", d.metricText(), d.text(), 100*d.weight, d.name, d.users,
			assertFractionBetweenAndFormat(t, alarms, 0, 0.05), assertFractionBetweenAndFormat(t, misses, 0, 0.05))
	}
}

// usersToVerdict returns the number of users at which the treatment latches as better, or +Inf. Up to limit users arrive.
func usersToVerdict(d design, limit int, random *rand.Rand) float64 {
	x := d.experiment(d.metric())
	test := sequential.ForExperiment(x, 0, 1)
	d.users = limit
	for block := range d.blocks(random) {
		if x.Metrics[0] = addBlock(x.Metrics[0], test, 0, block[:]...); len(x.Metrics[0].Decisions) > 0 {
			if m := x.Metrics[0]; experiment.Of(x, 0).Verdict == experiment.Better {
				return float64(m.Arms[0].Users + m.Arms[1].Users)
			}
			break
		}
	}
	return math.Inf(1)
}

// sortedTrialResults runs a trial with fixed seeds and returns its results in ascending order.
func sortedTrialResults(trial func(random *rand.Rand) float64) (results []float64) {
	for run := range *simulationRuns {
		results = append(results, trial(rand.New(rand.NewPCG(uint64(run), 27))))
	}
	slices.Sort(results)
	return results
}

const z80 = 0.8416 // the normal quantile of 80 % power

// withPlannedSize returns the design with the planner's sample size, and the size of a fixed-horizon test without a covariate or a cap.
func (d design) withPlannedSize(t *testing.T) (_ design, fixedHorizon float64) {
	lift := d.rates[1] / d.rates[0]
	q := experiment.SampleSizeInput{
		Rate: d.rates[0], Change: lift - 1, Tuned: d.tuned, PlannedEnd: d.plannedEnd, Correlation: d.correlation, UsersPerDay: d.perDay,
	}
	mean := d.moment(1)
	control, treatment := d.moment(2)-mean*mean, d.rates[1]*(1-d.rates[1])
	if d.sigma > 0 {
		if q.Mean, q.StdDev, q.Cap, treatment = mean, math.Sqrt(control), d.cap, control*lift*lift; d.cap == 0 {
			q.Rate = 0
		}
	}
	perVariant, err := q.UsersPerVariant()
	require.NoError(t, err)
	d.users = int(2 * perVariant)
	return d, 2 * math.Pow(1.96+z80, 2) * (control + treatment) / math.Pow(mean*(lift-1), 2)
}

func TestSimulation_Power_Long(t *testing.T) {
	t.Log("| metric | effect | options | arrivals | users by `plan` | power | users for 80 % power, over a fixed-horizon test |")
	none, tuned, end := analysisOptions{}, analysisOptions{tuned: true}, analysisOptions{plannedEnd: true}
	for _, c := range []struct {
		trafficPattern
		rate, sigma, change float64
		analysisOptions
		goal float64 // users over a fixed-horizon test; 0: not measured
	}{
		{steadyUsersPerDay(30), 0.2, 0, 0.5, tuned, 1.8},
		{steadyUsersPerDay(100), 0.2, 0, 0.5, none, 0},
		{cyclingUsersPerDay(500), 0.2, 0, 0.4, tuned, 1.8},
		{steadyUsersPerDay(100_000), 0.1, 0, 0.2, tuned, 1.8},
		{steadyUsersPerDay(100_000), 0.1, 0, 0.2, none, 0},
		{burstAfterTrickle, 0.04, 0, 0.15, tuned, 1.8},
		{burstTraffic, 0.1, 0, 0.2, tuned, 2}, // a single look cannot stop at a favourable moment, so it misses 1.8
		{burstTraffic, 0.1, 0, 0.2, end, 1.25},
		{steadyUsersPerDay(100), 0.2, 0, 0.5, end, 1.25},
		{steadyUsersPerDay(100_000), 0.1, 0, 0.3, end, 1.25},
		{steadyUsersPerDay(100_000), 0.2, 1, 0.3, end, 1.25},
		{steadyUsersPerDay(100_000), 0.2, 2, 0.6, analysisOptions{plannedEnd: true, cap: 500}, 1.25},
		{steadyUsersPerDay(100), 0.5, 0.5, 0.25, analysisOptions{plannedEnd: true, correlation: 0.6}, 0.85},
		{steadyUsersPerDay(100_000), 0.3, 0, 0.1, analysisOptions{plannedEnd: true, correlation: 0.6}, 0.85},
		{steadyUsersPerDay(100_000), 0.2, 1, 0.3, analysisOptions{tuned: true, correlation: 0.6}, 1.8},
	} {
		if *simulationRuns < 100 && !c.plannedEnd {
			continue // planning these rows takes seconds, and so few runs could not measure their power
		}
		c.scales = c.sigma > 0
		d, fixed := design{
			population{c.trafficPattern, 0, 0.5, [2]float64{c.rate, c.rate * (1 + c.change)}, c.sigma},
			c.analysisOptions,
		}.withPlannedSize(t)
		trial := func(random *rand.Rand) bool { return !math.IsInf(usersToVerdict(d, d.users, random), 1) }
		var power float64
		overFixed := ""
		switch {
		case c.goal == 0:
			power = fractionOfRuns(trial)
		case d.plannedEnd || d.name == burstTraffic.name:
			// One look decides, so the size for exactly 80 % follows from the normal approximation of the measured power.
			z := 2.2414 // of α/2
			if !d.plannedEnd {
				z = 3.035 // of the sequential boundary at its tightest
			}
			power = fractionOf(3**simulationRuns, trial)
			powerAt := func(users float64) float64 {
				return math.Erfc((z-(z+math.Sqrt2*math.Erfinv(2*power-1))*math.Sqrt(users/float64(d.users)))/math.Sqrt2) / 2
			}
			assertFractionBetweenAndFormat(t, powerAt(c.goal*fixed), 0.8, 1)
			overFixed = fmt.Sprintf("%.2f", float64(d.users)/fixed*math.Pow((z+z80)/(z+math.Sqrt2*math.Erfinv(2*power-1)), 2))
		default:
			needed := sortedTrialResults(func(random *rand.Rand) float64 { return usersToVerdict(d, 2*d.users, random) })
			decidedBy := func(users float64) float64 {
				decided, _ := slices.BinarySearch(needed, users+0.5)
				return float64(decided) / float64(*simulationRuns)
			}
			assertFractionBetweenAndFormat(t, decidedBy(c.goal*fixed), 0.8, 1)
			power, overFixed = decidedBy(float64(d.users)), fmt.Sprintf("%.2f", needed[*simulationRuns*8/10]/fixed)
		}
		t.Logf("| %s | +%g %% | %s | %s | %d | %s | %s |", d.metricText(), 100*c.change, d.text(), d.name,
			d.users, assertFractionBetweenAndFormat(t, power, 0.77, 0.85), overFixed)
	}
}
