package experiment_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/experiment"
)

// From 1 % to 1.5 % a fixed-horizon test needs 7,750 users per variant. The simulation in package sequential checks the power.
func TestSampleSizeInput_UsersAndSmallestChange(t *testing.T) {
	q := experiment.SampleSizeInput{Rate: 0.01, Change: 0.5, UsersPerDay: 1000}
	users, err := q.UsersPerVariant()
	require.NoError(t, err)
	require.InDelta(t, 1.7*7750, users, 700)
	change, err := q.SmallestChange(float64(users))
	require.NoError(t, err)
	require.InDelta(t, 0.5, change, 0.01)

	_, err = experiment.SampleSizeInput{Rate: 0.01, Change: 1e-6}.UsersPerVariant()
	require.ErrorContains(t, err, "more than a hundred million", "at once, without simulating them")
	_, err = experiment.SampleSizeInput{Rate: 0.99}.SmallestChange(50)
	require.ErrorContains(t, err, "plan more days")
}

func TestSampleSizeInput_RejectsInvalidInput(t *testing.T) {
	for want, q := range map[string]experiment.SampleSizeInput{
		"invalid correlation":         {Rate: 0.1, Change: 0.1, Correlation: 60},
		"need a mean":                 {Rate: 0.1, Change: 0.1, Cap: 5},
		"invalid mean":                {Mean: 5, Change: 0.1},
		"invalid change":              {Mean: 5, StdDev: 1, Change: -1},
		"only together with a cap":    {Mean: 5, StdDev: 50, Rate: 0.1, Change: 0.1},
		"too small for this mean":     {Mean: 5, StdDev: 1, Rate: 0.1, Cap: 100, Change: 0.1},
		"more than a hundred million": {Mean: 5, StdDev: 0.01, Cap: 1, Change: 0.1}, // every value is capped
	} {
		_, err := q.UsersPerVariant()
		require.ErrorContains(t, err, want)
	}
}

// A fixed-horizon test with 80:20 needs 0.25 / (0.8 × 0.2) times the users of 50:50.
func TestSampleSizeInput_WithWeights(t *testing.T) {
	equal := experiment.SampleSizeInput{Rate: 0.1, Change: 0.05, PlannedEnd: true}
	unequal, err := equal.WithWeights([]float64{80, 20})
	require.NoError(t, err)
	few, err := equal.UsersPerVariant()
	require.NoError(t, err)
	many, err := unequal.UsersPerVariant()
	require.NoError(t, err)
	require.InEpsilon(t, 1.5625, float64(many)/float64(few), 0.04)
	for _, weights := range [][]float64{{100}, {80, 30}, {100, 0}, {math.NaN(), 50}} {
		_, err := equal.WithWeights(weights)
		require.ErrorContains(t, err, "invalid weights")
	}
}

func TestSampleSizeInput_RejectsRateOfZeroOrOne(t *testing.T) {
	for _, rate := range []float64{0, 1} {
		_, err := experiment.SampleSizeInput{Rate: rate, Change: -0.1}.UsersPerVariant()
		require.EqualError(t, err, "the rate must be between 0 % and 100 %", "rate %v", rate)
	}
}
