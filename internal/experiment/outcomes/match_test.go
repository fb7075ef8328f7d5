package outcomes_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/experiment/outcomes"
)

func TestAccount_ToleranceMovesOnlyTheStartOfTheWindow(t *testing.T) {
	matchByOffset := map[float64]outcomes.Match{
		-3.1: outcomes.BeforeExposure, -3: outcomes.InWindow, 300: outcomes.InWindow, 300.15: outcomes.AfterWindow,
	}
	for offset, want := range matchByOffset {
		for _, outcomeFirst := range []bool{false, true} {
			a := outcomes.New(outcomes.Config{
				Start: startTime, Arms: 2, Metrics: []outcomes.Metric{purchaseMetric}, Tolerance: 3 * time.Second,
			})
			o := outcomes.Outcome{User: 1, At: atSecond(60 + offset)}
			if outcomeFirst {
				a.RecordOutcome(o)
				require.Equal(t, outcomes.NotExposed, a.Match(o))
			}
			a.Expose(outcomes.Exposure{User: 1, At: atSecond(60)})
			if !outcomeFirst {
				a.RecordOutcome(o)
			}
			require.Equal(t, want, a.Match(o), offset)
			require.Equal(t, want == outcomes.InWindow, armTotalsOfMetricIndex(a, 0)[0].Events == 1, offset)
		}
	}
}

func TestAccount_ExposedAgreesWithTheBlocks(t *testing.T) {
	for _, capacity := range []int{0, 1000} {
		a := outcomes.New(outcomes.Config{
			Start: startTime, Arms: 2, Metrics: []outcomes.Metric{purchaseMetric, revenueMetric}, Capacity: capacity, TrackArms: true,
		})
		arms := map[uint64]int{} // bit set
		for _, event := range randomEvents(rand.New(rand.NewPCG(1, 4)), 2000, 9000) {
			addEvent(a, event)
			if e, ok := event.(outcomes.Exposure); ok {
				arms[e.User] |= 1 << e.Arm
			}
		}
		var inBoth int64
		for user, set := range arms {
			if set == 3 && float64(user) <= a.SampleRate()*(1<<64) {
				inBoth++
			}
		}
		perArm, several := a.Exposed()
		require.Equal(t, []int64{armTotalsOfMetricIndex(a, 0)[0].Users, armTotalsOfMetricIndex(a, 0)[1].Users}, perArm)
		require.Equal(t, inBoth, several)
		require.Positive(t, several)
	}
}
