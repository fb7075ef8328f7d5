package sequential_test

import (
	"bytes"
	"encoding/json"
	"math"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

// testdata/gbstats_vectors.py explains where the reference values come from.
func TestCompare_CovariatesAndRatiosMatchGbstats(t *testing.T) {
	data, err := os.ReadFile("testdata/gbstats_vectors.jsonl")
	require.NoError(t, err)
	require.Equal(t, 7, bytes.Count(data, []byte("\n")))
	for line := range bytes.Lines(data) {
		var want struct {
			Kind                                                 model.OutcomeKind
			Arms                                                 [2]model.OutcomeCount
			Difference, StandardError, FixedHigh, SequentialHigh float64
		}
		require.NoError(t, json.Unmarshal(line, &want))
		m := model.OutcomeMetric{Kind: want.Kind, Good: model.GoodUp}
		if want.Kind == "ratio" {
			m.Kind, m.Denominator = model.OutcomeMean, "order"
		}
		totals := sequential.Stratum{Control: want.Arms[0], Treatment: want.Arms[1]}
		r := mustCompare(t, m, totals)
		tolerance := 1e-9
		if m.IsRatio() && r.VarianceReduction > 0 {
			tolerance = 1e-3 // the reference linearises each variant separately for CUPED's coefficient
		}
		require.InEpsilon(t, want.Difference, r.Difference().Estimate, tolerance, "%s", line)
		require.InEpsilon(t, want.StandardError, r.UnpooledStandardError(), tolerance, "%s", line)

		// The intervals are wider than those of gbstats where the pooled variance is the larger one. With equal weights the two hardly
		// differ.
		final, _ := sequential.ForPrimary(&m, 1, 0).WithPlannedEnd(1).Final().Compare(totals)
		for _, width := range []float64{(r.Difference().High - want.Difference) / (want.SequentialHigh - want.Difference),
			(final.Difference().High - want.Difference) / (want.FixedHigh - want.Difference)} {
			require.Greater(t, width, 0.998, "%s", line)
			if totals.Control.Users == totals.Treatment.Users {
				require.Less(t, width, 1.02, "%s", line)
			}
		}
	}
}

// randomTotals returns random totals of all users of a design.
func (d design) randomTotals(random *rand.Rand) sequential.Stratum {
	var totals [2]model.OutcomeCount
	for block := range d.blocks(random) {
		for i := range totals {
			totals[i], _ = totals[i].Add(block[i])
		}
	}
	return sequential.Stratum{Control: totals[0], Treatment: totals[1]}
}

func TestCompare_AnalysisOptionsKeepVerdictAndIntervalsConsistent(t *testing.T) {
	random, significant, adjusted := rand.New(rand.NewPCG(3, 3)), 0, 0
	for range 600 {
		rate, sigma := 0.01+0.4*random.Float64(), float64(random.IntN(2))
		d := design{
			population{
				burstTraffic, 1000 + random.IntN(2000), 0.2 + 0.6*random.Float64(),
				[2]float64{rate, rate * (1 + random.Float64()/2)}, sigma,
			},
			analysisOptions{
				correlation: 0.9 * float64(random.IntN(2)), missing: random.Float64() / 2,
				ratio: sigma > 0 && random.IntN(2) == 0, scales: sigma > 0,
			},
		}
		m := d.metric()
		test := sequential.ForPrimary(&m, 1, 2000).WithPlannedEnd(2000)
		if random.IntN(2) == 0 {
			test = test.Final()
		}
		r, ok := test.Compare(d.randomTotals(random))
		if !ok {
			continue
		}
		difference, ratio := r.Difference(), r.Ratio()
		require.Equal(t, r.Significant, r.LogE >= -math.Log(0.05), "%+v", d)
		require.Equal(t, r.Significant, difference.Low > 0 || difference.High < 0, "%+v", d)
		if !math.IsInf(ratio.High, 1) {
			require.Equal(t, r.Significant, ratio.Low > 1 || ratio.High < 1, "%+v", d)
			require.False(t, r.RejectsRatio(ratio.High*0.999) || !r.RejectsRatio(ratio.High*1.001), "the bound inverts the test: %+v", d)
		}
		if r.Significant {
			significant++
		}
		if r.VarianceReduction > 0 {
			adjusted++
		}
	}
	require.Greater(t, min(significant, adjusted), 100)
}

func TestCompare_FinalTest(t *testing.T) {
	test := sequential.ForPrimary(&errorRateMetric, 1, 2000).WithPlannedEnd(2000)
	// G is 6.0, between the χ² quantile for 2.5 % and the sequential boundary.
	totals := stratumOfEventsAndUsersPerArm(100, 1000, 135, 1000)
	early, _ := test.Compare(totals)
	final, _ := test.Final().Compare(totals)
	require.False(t, early.Significant)
	require.True(t, final.Significant)
	require.InDelta(t, 5.0239, final.Threshold(), 1e-4)
	require.InDelta(t, 2*math.Erfc(math.Sqrt(final.G()/2)), math.Exp(-final.LogE), 1e-12)
	require.InDelta(t, 0.95, test.Confidence(), 1e-12)

	rare, _ := test.Final().Compare(stratumOfEventsAndUsersPerArm(280, 19_800, 0, 200))
	require.Greater(t, rare.G(), 5.0239)
	require.False(t, rare.Significant, "this happens in 6 % of A/A tests")
}

func TestCompare_UnusableCovariateIsNotApplied(t *testing.T) {
	d := design{population{burstTraffic, 4000, 0.5, [2]float64{0.5, 0.5}, 0.5}, analysisOptions{correlation: 0.6}}
	drawn := d.randomTotals(rand.New(rand.NewPCG(4, 4)))
	require.InDelta(t, 0.36, mustCompare(t, revenueMetric, drawn).VarianceReduction, 0.05)
	plain := drawn
	plain.Control.Covariate, plain.Treatment.Covariate = model.CovariateSums{}, model.CovariateSums{}
	shift := func(c *model.CovariateSums, by float64) {
		c.Squares += by * (2*c.Sum + by*float64(c.Users))
		c.Sum, c.Products = c.Sum+by*float64(c.Users), c.Products+by*c.Values
	}
	for name, c := range map[string]struct {
		change     func(*sequential.Stratum)
		imbalanced bool
	}{
		"sent by one variant only":  {func(s *sequential.Stratum) { s.Control.Covariate = model.CovariateSums{} }, true},
		"influenced by the variant": {func(s *sequential.Stratum) { shift(&s.Treatment.Covariate, 5) }, true},
		"lost in rounding": {func(s *sequential.Stratum) {
			shift(&s.Control.Covariate, 1e9)
			shift(&s.Treatment.Covariate, 1e9)
		}, false},
		"the outcome itself": {func(s *sequential.Stratum) {
			for _, c := range []*model.OutcomeCount{&s.Control, &s.Treatment} {
				c.Covariate = model.CovariateSums{Users: c.Users, Sum: c.Sum, Squares: c.Squares, Values: c.Sum, Products: c.Squares}
			}
		}, false},
	} {
		totals := drawn
		c.change(&totals)
		r := mustCompare(t, revenueMetric, totals)
		require.Equal(t, c.imbalanced, r.Imbalanced, name)
		require.Zero(t, r.VarianceReduction, name)
		require.Equal(t, mustCompare(t, revenueMetric, plain).Difference(), r.Difference(), name)
	}
}

func TestWithinMargin_AdjustedRateUsesPercentagePoints(t *testing.T) {
	totals := design{
		population{burstTraffic, 20_000, 0.5, [2]float64{0.1, 0.1}, 0},
		analysisOptions{correlation: 0.6},
	}.randomTotals(rand.New(rand.NewPCG(5, 5)))
	m := errorRateMetric
	for margin, want := range map[model.Percent]bool{200: false, 2000: true} {
		m.Margin = margin
		r := mustCompare(t, m, totals)
		require.Positive(t, r.VarianceReduction)
		require.Equal(t, want, r.WithinMargin(), "margin %s", margin)
	}
}
