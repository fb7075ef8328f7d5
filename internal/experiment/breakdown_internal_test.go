package experiment

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

// Each run has three attributes with 20 values of unequal frequency, and 20 looks.
func TestBreakdownMismatches_FalseAlarms(t *testing.T) {
	const runs, values = 300, 20
	random, alarms := rand.New(rand.NewPCG(1, 2)), 0
	for range runs {
		x := &model.Experiment{Metrics: make([]model.MetricOutcomes, 1)}
		x.Arms = []model.ExperimentArm{{Weight: model.All / 2}, {Weight: model.All / 2}}
		m := &x.Metrics[0]
		for i := range 3 * values {
			m.Breakdown = append(m.Breakdown, model.BreakdownGroup{
				BreakdownKey: model.BreakdownKey{Value: fmt.Sprint(i)}, Arms: make([]model.OutcomeCount, 2),
			})
		}
		for range 20 {
			for range 250 {
				arm := random.IntN(2)
				for attribute := range 3 {
					m.Breakdown[attribute*values+random.IntN(1+random.IntN(values))].Arms[arm].Users++
				}
			}
			if len(breakdownMismatches(x)) > 0 {
				alarms++
				break
			}
		}
	}
	t.Logf("%d false alarms in %d runs", alarms, runs)
	require.LessOrEqual(t, alarms, 1)
}
