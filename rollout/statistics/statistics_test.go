package statistics_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/rollout/statistics"
)

func blockOfUsersAndEventsPerArm(usersA, eventsA, usersB, eventsB int64) statistics.Block {
	return statistics.Block{
		Control: statistics.Arm{People: usersA, Events: eventsA}, Treatment: statistics.Arm{People: usersB, Events: eventsB},
	}
}

func repeatBlock(b statistics.Block, times int) (blocks []statistics.Block) {
	for range times {
		blocks = append(blocks, b)
	}
	return blocks
}

// The expected values come from independent implementations of the published formulas.
func TestClaim_EvidenceReferenceValues(t *testing.T) {
	var pairs []statistics.Block
	control, treatment := []int64{1, 1, 1, 1, 1, 1, 0, 1, 1, 1}, []int64{0, 0, 1, 0, 1, 0, 0, 0, 0, 0}
	for i := range control {
		pairs = append(pairs, blockOfUsersAndEventsPerArm(1, control[i], 1, treatment[i]))
	}
	for name, c := range map[string]struct {
		claim  statistics.Claim
		blocks []statistics.Block
		want   map[int]float64 // by number of blocks
	}{
		"different, pairs": {statistics.Different(), pairs, map[int]float64{
			1: 1, 2: 3.011246, 3: .848616, 4: 2.286948, 5: 1.570525, 6: 4.184512, 7: .662492, 8: 1.595495, 9: 4.110689, 10: 11.150295,
		}},
		"harm": {statistics.Harm(0), repeatBlock(blockOfUsersAndEventsPerArm(200, 2, 200, 4), 10),
			map[int]float64{1: 1, 2: 1.41013, 3: 1.99021, 9: 15.75447, 10: 22.24199}},
		"safe": {statistics.Safe(.01), repeatBlock(blockOfUsersAndEventsPerArm(200, 2, 200, 2), 8),
			map[int]float64{1: 1.020202, 2: 1.609458, 3: 2.542806, 4: 4.018591, 5: 6.351552, 6: 10.03939, 7: 15.868887, 8: 25.083764}},
		"safe, small share": {statistics.Safe(.01), repeatBlock(blockOfUsersAndEventsPerArm(180, 2, 20, 0), 10),
			map[int]float64{1: 1.011593, 2: 1.294883, 5: 3.718451, 9: 17.460388, 10: 25.918986}},
	} {
		t.Run(name, func(t *testing.T) {
			var before statistics.Block
			var evidence float64
			for i, b := range c.blocks {
				evidence += c.claim.Evidence(before, b)
				before = before.Add(b)
				if want, ok := c.want[i+1]; ok {
					require.InDelta(t, want, math.Exp(evidence), 1e-5, "after %d blocks", i+1)
				}
			}
		})
	}
}

func TestClaim_BlockWithEmptyArmAddsNoEvidence(t *testing.T) {
	before := blockOfUsersAndEventsPerArm(1000, 10, 1000, 100)
	require.Zero(t, statistics.Harm(0).Evidence(before, blockOfUsersAndEventsPerArm(100, 1, 0, 0)))
	require.Zero(t, statistics.Harm(0).Evidence(before, blockOfUsersAndEventsPerArm(0, 0, 100, 10)))
	require.Positive(t, statistics.Harm(0).Evidence(before, blockOfUsersAndEventsPerArm(100, 1, 100, 10)))
}

func TestStore_RoundsDown(t *testing.T) {
	for _, e := range []float64{0, 1, -1, 1.23456789, -1.23456789, 1e-9, -1e-9} {
		require.LessOrEqual(t, statistics.Load(statistics.Store(e)), e+1e-12)
		require.InDelta(t, e, statistics.Load(statistics.Store(e)), 1.1e-6)
	}
}

func TestSplit_SampleRatioPValues(t *testing.T) {
	for name, c := range map[string]struct {
		users  []int64
		shares []float64
		want   float64
	}{
		"three arms":     {[]int64{40, 129, 233}, []float64{.1, .4, .5}, .04845591105969517},
		"crashes":        {[]int64{148, 62}, []float64{.8, .2}, .04557963175924969},
		"a long running": {[]int64{821588, 815482}, []float64{.5, .5}, .0014556},
	} {
		t.Run(name, func(t *testing.T) {
			var s statistics.Split
			s.Add(c.users, c.shares)
			require.InEpsilon(t, c.want, s.PValue(), 1e-4)
		})
	}
	statistic, p := statistics.ChiSquare([]int64{821588, 815482}, []float64{.5, .5})
	require.InDelta(t, 22.774369, statistic, 1e-6)
	require.InEpsilon(t, 1.82179e-6, p, 1e-4)
}

// Upper 5 % points of the chi-square distribution, from any printed table.
func TestChiSquare_SeveralArms(t *testing.T) {
	for degrees, critical := range map[int]float64{1: 3.841, 2: 5.991, 3: 7.815, 4: 9.488, 5: 11.070, 6: 12.592} {
		shares, users := make([]float64, degrees+1), make([]int64, degrees+1)
		for i := range shares {
			shares[i], users[i] = 1/float64(degrees+1), 1_000_000
		}
		off := int64(math.Sqrt(critical * 1_000_000 / 2))
		users[0], users[1] = users[0]+off, users[1]-off
		_, p := statistics.ChiSquare(users, shares)
		require.InDelta(t, .05, p, 2e-4, "%d degrees of freedom", degrees)
	}
}

func TestConfidence_Effects(t *testing.T) {
	control, treatment := statistics.Sample{People: 3000, Sum: 1396.87, Squares: 52377.9767}, statistics.Sample{
		People: 3461, Sum: 2422.7, Squares: 134698.29,
	}
	known := func(s statistics.Sample, before, squares float64) statistics.Sample {
		s.Before, s.BeforeSquares, s.Products = before, squares, 1
		return s
	}
	twoSided := statistics.Confidence{Alpha: .05}
	for name, c := range map[string]struct{ got, want statistics.Effect }{
		"relative, of shares": {twoSided.Relative(statistics.Proportion(3000, 1396), statistics.Proportion(3461, 2422)),
			statistics.Effect{Estimate: .50386, Error: .03386, Low: .40098, High: .60675}},
		"absolute, one-sided": {statistics.Confidence{Alpha: .05, OneSided: true}.Absolute(control, treatment),
			statistics.Effect{Estimate: .2343767, Error: .1298308, Low: -.1265684, High: .5953218}},
		"relative, known before": {twoSided.Relative(known(control, 16.87, 527.9767), known(treatment, 22.7, 1348.29)),
			statistics.Effect{Estimate: .50338, Error: .33341, Low: -.50969, High: 1.51646}},
	} {
		t.Run(name, func(t *testing.T) {
			require.InDelta(t, c.want.Estimate, c.got.Estimate, 2e-5)
			require.InDelta(t, c.want.Error, c.got.Error, 2e-5)
			require.InDelta(t, c.want.Low, c.got.Low, 2e-5)
			require.InDelta(t, c.want.High, c.got.High, 2e-5)
		})
	}
}

func TestQuantile_Evidence(t *testing.T) {
	values := func(from int) (counts []statistics.Count) {
		for i := range 1000 {
			counts = append(counts, statistics.Count{Value: float64(from + i), Count: 1})
		}
		return counts
	}
	for _, c := range []struct {
		quantile float64
		offset   int
		want     float64
	}{{.5, 70, .814704}, {.5, 85, .0838055}, {.5, 100, .0054947}, {.9, 55, .0340463}} {
		got := statistics.PValue(statistics.Quantile{Quantile: c.quantile, Tuned: 100}.Evidence(values(1), values(1+c.offset)))
		require.InDelta(t, c.want, got, 1e-5, "%v", c)
	}
}

func TestProportionInterval_ReferenceValues(t *testing.T) {
	for _, c := range []struct {
		yes, users       int64
		tuned, low, high float64
	}{{700, 1000, 100, .651629, .745949}, {5, 50, 50, .013021, .269264}} {
		low, high := statistics.ProportionInterval(c.users, c.yes, c.tuned, .05)
		require.InDelta(t, c.low, low, 1e-5)
		require.InDelta(t, c.high, high, 1e-5)
	}
}

// MeanEvidence reaches its threshold exactly when the interval excludes zero.
func TestMeanEvidence_AgreesWithInterval(t *testing.T) {
	for users := 100.0; users < 1e6; users *= 1.7 {
		for effect := .001; effect < 1; effect *= 1.3 {
			a := statistics.Sample{People: users, Sum: 10 * users, Squares: 104 * users}
			b := statistics.Sample{People: users, Sum: (10 + effect) * users, Squares: (4 + (10+effect)*(10+effect)) * users}
			low := statistics.Confidence{Alpha: .05}.Absolute(a, b).Low
			evidence := statistics.MeanEvidence(a, b, 0)
			require.Equal(t, low > 0, evidence > math.Log(2/.05), "%g users, effect %g: low %g, evidence %g", users, effect, low, evidence)
			require.Zero(t, statistics.MeanEvidence(b, a, 0))
			require.Less(t, statistics.MeanEvidence(a, b, effect/2), evidence+1e-12)
		}
	}
}
