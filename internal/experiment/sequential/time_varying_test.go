package sequential_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

// runWithDailyEffects runs an experiment on a rate of 10 % with 1,000 users a day, whose relative effect differs from day to day. It
// reports whether the treatment is safe to ship at any look, or with onlyAtEnd after the last day.
func runWithDailyEffects(effects []float64, minDays int, onlyAtEnd bool, random *rand.Rand) bool {
	d := design{population: population{steadyUsersPerDay(1000), 1000, 0.5, [2]float64{0.1}, 0}}
	x := d.experiment(d.metric())
	x.State, x.MinDuration = model.ExperimentRunning, model.Duration(int64(minDays)*day.Milliseconds())
	x.BeginRound(0)
	test, m := sequential.ForExperiment(x, 0, 1), &x.Metrics[0]
	for i, effect := range effects {
		d.rates[1] = d.rates[0] * (1 + effect)
		until := int64(i) * day.Milliseconds()
		for block := range d.blocks(random) {
			until++
			*m = addBlock(*m, test, until, block[:]...)
			if !onlyAtEnd && test.Latched(m.Evidence[0].Better) && experiment.Of(x, until).SafeToShip {
				return true
			}
		}
	}
	return experiment.Of(x, m.Until).SafeToShip
}

func TestSimulation_Novelty_Long(t *testing.T) {
	t.Log("| effects that change over 14 days: rate 10 %, 1000 users a day | minimum duration | safe to ship | measured | goal |")
	novelty := []float64{0.6, 0.3, -0.18, -0.18, -0.18, -0.18, -0.18, 13: 0}
	decaying := []float64{0.6, 0.3, 13: 0}
	lasting := []float64{0.6, 0.3, 0.2, 0.2, 0.2, 0.2, 0.2, 0.2, 0.2, 0.2, 0.2, 0.2, 0.2, 0.2}
	for _, c := range []struct {
		name      string
		effects   []float64
		minDays   int
		onlyAtEnd bool
		goal      float64 // upper limit; 0: none
	}{
		{"+60 %, +30 %, five days of −18 %, then 0: a net effect of 0", novelty, 7, false, 0.1},
		{"the same", novelty, 0, false, 0},
		{"the same", novelty, 0, true, 0},
		{"+60 %, +30 %, then 0: a net effect of +13 % after 7 days", decaying, 7, false, 0},
		{"+60 %, +30 %, then a lasting +20 %", lasting, 7, false, 0},
	} {
		if *simulationRuns < 100 && c.goal == 0 {
			continue
		}
		safe := fractionOfRuns(func(random *rand.Rand) bool { return runWithDailyEffects(c.effects, c.minDays, c.onlyAtEnd, random) })
		minimum, when, measured, goal := "none", "at any look", fmt.Sprintf("%.1f %%", 100*safe), ""
		if c.minDays > 0 {
			minimum = fmt.Sprint(c.minDays, " days")
		}
		if c.onlyAtEnd {
			when = "after 14 days"
		}
		if c.goal > 0 {
			measured, goal = assertFractionBetweenAndFormat(t, safe, 0, c.goal), fmt.Sprintf("≤ %g %%", 100*c.goal)
		}
		t.Logf("| %s | %s | %s | %s | %s |", c.name, minimum, when, measured, goal)
	}
}
