package sequential_test

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

var (
	errorRateMetric = model.OutcomeMetric{Key: "errors", Kind: model.OutcomeRate, Good: model.GoodDown}
	revenueMetric   = model.OutcomeMetric{Key: "revenue", Kind: model.OutcomeMean, Good: model.GoodUp}
)

func stratumOfEventsAndUsersPerArm(eventsA, usersA, eventsB, usersB int64) sequential.Stratum {
	return sequential.Stratum{
		Control: model.OutcomeCount{Users: usersA, Events: eventsA}, Treatment: model.OutcomeCount{Users: usersB, Events: eventsB},
	}
}

func armWithUsersMeanAndStdDev(users int64, mean, deviation float64) model.OutcomeCount {
	n := float64(users)
	return model.OutcomeCount{Users: users, Events: users, Sum: n * mean, Squares: n*mean*mean + (n-1)*deviation*deviation}
}

func mustCompare(t *testing.T, m model.OutcomeMetric, strata ...sequential.Stratum) sequential.Result {
	t.Helper()
	r, ok := sequential.ForPrimary(&m, 1, 0).Compare(strata...)
	require.True(t, ok)
	return r
}

// The expected values come from an independent implementation of the formulas.
func TestCompare_ReferenceVectors(t *testing.T) {
	inf := math.Inf(1)
	for _, c := range []struct {
		totals                               sequential.Stratum
		tuned, g, threshold, logE, low, high float64
	}{
		{stratumOfEventsAndUsersPerArm(1000, 10000, 1500, 10000), 10000, 114.9652, 9.3726, 52.6629, 1.3348, 1.6877},
		{stratumOfEventsAndUsersPerArm(26, 317, 82, 283), 10000, 45.1312, 19.7814, 7.0843, 1.4997, 10.1868},
		{stratumOfEventsAndUsersPerArm(12, 600, 0, 600), 10000, 16.7567, 13.6543, 3.7524, 0, 0.7597},
		{stratumOfEventsAndUsersPerArm(1, 80, 0, 80), 10000, 1.3926, 54.2373, 0.0187, 0, inf},
		{stratumOfEventsAndUsersPerArm(14, 600, 188, 600), 10000, 208.7794, 13.6543, 50.5861, 5.6349, 44.1286},
		{stratumOfEventsAndUsersPerArm(43, 2700, 87, 300), 500, 267.7542, 10.0828, 129.1814, 10.5933, 32.7612},
		{stratumOfEventsAndUsersPerArm(0, 50, 0, 50), 500, 0, 11.3157, -0.4753, 0, inf},
	} {
		r, ok := sequential.ForPrimary(&errorRateMetric, 1, c.tuned).Compare(c.totals)
		require.True(t, ok)
		ratio := r.Ratio()
		require.InDeltaSlice(t, []float64{c.g, c.threshold, c.logE, c.low, min(c.high, 1e9)},
			[]float64{r.G(), r.Threshold(), r.LogE, ratio.Low, min(ratio.High, 1e9)}, 1e-4, "%+v", c.totals)
	}
}

func TestCompare_VerdictPValueAndIntervalsAgree(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	users := func() int64 { return 100 + int64(math.Pow(10, 7*random.Float64())) }
	events := func(users int64) int64 {
		return []int64{0, 1, users - 1, users, users / 10, users / 9, random.Int64N(users)}[random.IntN(7)]
	}
	significant := 0
	for i := range 3000 {
		m, a, b := errorRateMetric, users(), users()
		strata := []sequential.Stratum{stratumOfEventsAndUsersPerArm(events(a), a, events(b), b)}
		switch i % 3 {
		case 1:
			strata = append(strata, stratumOfEventsAndUsersPerArm(events(b), b, events(a), a))
		case 2:
			m, strata[0] = revenueMetric, sequential.Stratum{
				Control:   armWithUsersMeanAndStdDev(a, random.NormFloat64()+1, 9*random.Float64()),
				Treatment: armWithUsersMeanAndStdDev(b, random.NormFloat64()+1, 9*random.Float64()),
			}
		}
		r := mustCompare(t, m, strata...)
		require.Equal(t, r.Significant, math.Exp(-r.LogE) <= sequential.Alpha, "%+v", strata)
		check := func(i sequential.Interval, null float64) {
			require.True(t, i.Low <= i.Estimate && i.Estimate <= i.High && i.Low < i.High, "%+v: %+v", strata, i)
			require.Equal(t, r.Significant, null < i.Low || null > i.High, "%+v: %+v", strata, i)
			if r.Significant {
				require.Equal(t, r.Worse, (i.Estimate > null) == (m.Good == model.GoodDown), "%+v: %+v", strata, i)
			}
		}
		if ratio := r.Ratio(); m.Kind.IsRate() || !math.IsInf(ratio.High, 1) {
			check(ratio, 1)
			require.GreaterOrEqual(t, ratio.Low, 0.0)
		}
		if len(strata) == 1 {
			check(r.Difference(), 0)
		}
		if r.Significant {
			significant++
		}
	}
	require.InDelta(t, 1800, significant, 900, "both outcomes are exercised")
}

func TestCompare_Strata(t *testing.T) {
	t.Run("a base rate that rises with the weight is not an effect", func(t *testing.T) {
		require.True(t, mustCompare(t, errorRateMetric, stratumOfEventsAndUsersPerArm(99+400, 9900+5000, 1+400, 100+5000)).Significant,
			"pooled totals are confounded")
		r := mustCompare(t, errorRateMetric, stratumOfEventsAndUsersPerArm(99, 9900, 1, 100),
			stratumOfEventsAndUsersPerArm(400, 5000, 400, 5000))
		require.False(t, r.Significant)
		require.InDelta(t, 1, r.Ratio().Estimate, 1e-6)
	})
	t.Run("equal strata are equivalent to their sum", func(t *testing.T) {
		whole, halves := mustCompare(t, errorRateMetric, stratumOfEventsAndUsersPerArm(200, 2000, 300, 2000)),
			mustCompare(t, errorRateMetric, stratumOfEventsAndUsersPerArm(100, 1000, 150, 1000),
				stratumOfEventsAndUsersPerArm(100, 1000, 150, 1000))
		require.InDelta(t, whole.LogE, halves.LogE, 1e-6)
		require.InDelta(t, whole.Ratio().Low, halves.Ratio().Low, 1e-6)
		require.InDelta(t, whole.Difference().High, halves.Difference().High, 1e-6)
	})
	t.Run("a stratum with one variant is ignored", func(t *testing.T) {
		require.Equal(
			t,
			mustCompare(t, errorRateMetric, stratumOfEventsAndUsersPerArm(5, 100, 9, 100)).LogE,
			mustCompare(t, errorRateMetric, stratumOfEventsAndUsersPerArm(5, 100, 9, 100),
				stratumOfEventsAndUsersPerArm(0, 0, 900, 1000)).LogE,
		)
	})
}

func TestCompare_NeedsUsersAndVariance(t *testing.T) {
	for name, c := range map[string]struct {
		metric model.OutcomeMetric
		totals sequential.Stratum
		tested bool
	}{
		"19 users for a rate": {errorRateMetric, stratumOfEventsAndUsersPerArm(0, 5000, 19, 19), false},
		"20 users for a rate": {errorRateMetric, stratumOfEventsAndUsersPerArm(0, 5000, 20, 20), true},
		"99 users for a mean": {
			revenueMetric, sequential.Stratum{Control: armWithUsersMeanAndStdDev(99, 1, 1), Treatment: armWithUsersMeanAndStdDev(5000, 9, 1)}, false,
		},
		"100 users for a mean": {
			revenueMetric, sequential.Stratum{Control: armWithUsersMeanAndStdDev(100, 1, 1), Treatment: armWithUsersMeanAndStdDev(5000, 9, 1)}, true,
		},
		"only zeros": {
			revenueMetric, sequential.Stratum{Control: armWithUsersMeanAndStdDev(500, 0, 0), Treatment: armWithUsersMeanAndStdDev(500, 0, 0)}, false,
		},
		"one constant": {
			revenueMetric, sequential.Stratum{Control: armWithUsersMeanAndStdDev(333, 0.1, 0), Treatment: armWithUsersMeanAndStdDev(777, 0.1, 0)}, false,
		},
		"two different constants": {
			revenueMetric, sequential.Stratum{Control: armWithUsersMeanAndStdDev(5000, 10, 0), Treatment: armWithUsersMeanAndStdDev(5000, 12, 0)}, true,
		},
	} {
		r, tested := sequential.ForPrimary(&c.metric, 1, 0).Compare(c.totals)
		require.Equal(t, c.tested, tested, name)
		require.Equal(t, c.tested, r.Significant, name)
	}
}

func TestCompare_MeansUseTheLargerVariance(t *testing.T) {
	// Unpooled: 1/9000 + 100/1000. Pooled: about 11 × (1/9000 + 1/1000).
	require.InDelta(
		t,
		1/(1./9000+0.1),
		mustCompare(t, revenueMetric,
			sequential.Stratum{Control: armWithUsersMeanAndStdDev(9000, 5, 1), Treatment: armWithUsersMeanAndStdDev(1000, 6, 10)}).G(),
		1e-9,
	)
	pooled := (8999*100 + 999*1 + 900.) / 9999
	require.InDelta(
		t,
		1/(pooled*(1./9000+1./1000)),
		mustCompare(t, revenueMetric,
			sequential.Stratum{Control: armWithUsersMeanAndStdDev(9000, 5, 10), Treatment: armWithUsersMeanAndStdDev(1000, 6, 1)}).G(),
		1e-9,
	)
}

func TestResult_WithinMargin(t *testing.T) {
	mean := func(a, b float64) sequential.Stratum {
		return sequential.Stratum{Control: armWithUsersMeanAndStdDev(50_000, a, 5), Treatment: armWithUsersMeanAndStdDev(50_000, b, 5)}
	}
	for name, c := range map[string]struct {
		kind                         model.OutcomeKind
		totals                       sequential.Stratum
		whenGoodIsUp, whenGoodIsDown bool
	}{
		"equal rates":            {model.OutcomeRate, stratumOfEventsAndUsersPerArm(1000, 10000, 1000, 10000), true, true},
		"equal rates, few users": {model.OutcomeRate, stratumOfEventsAndUsersPerArm(10, 100, 10, 100), false, false},
		"higher by the margin":   {model.OutcomeRate, stratumOfEventsAndUsersPerArm(1000, 10000, 1200, 10000), true, false},
		"much lower":             {model.OutcomeRate, stratumOfEventsAndUsersPerArm(1000, 10000, 100, 10000), false, true},
		"no events":              {model.OutcomeRate, stratumOfEventsAndUsersPerArm(0, 10000, 0, 10000), true, true},
		"equal means":            {model.OutcomeMean, mean(10, 10), true, true},
		"a mean lower by 2 %":    {model.OutcomeMean, mean(10, 9.8), false, true},
		"equal negative means":   {model.OutcomeMean, mean(-10, -10), true, true},
		"a lower negative mean":  {model.OutcomeMean, mean(-10, -10.2), false, true},
	} {
		for good, want := range map[model.Direction]bool{model.GoodUp: c.whenGoodIsUp, model.GoodDown: c.whenGoodIsDown} {
			require.Equal(t, want, mustCompare(t, model.OutcomeMetric{Kind: c.kind, Good: good, Margin: 2000}, c.totals).WithinMargin(),
				"%s, good %s", name, good)
			require.False(t, mustCompare(t, model.OutcomeMetric{Kind: c.kind, Good: good}, c.totals).WithinMargin(),
				"%s without a margin", name)
		}
	}
}

func TestTest_DividesTheErrorRate(t *testing.T) {
	x := newExperiment(errorRateMetric, 0.5, 0)
	require.InDelta(t, 0.95, sequential.ForExperiment(x, 0, 1).Confidence(), 1e-12)
	x.Arms, x.Metrics = append(x.Arms, x.Arms[1]), append(x.Metrics, x.Metrics[0], x.Metrics[0], x.Metrics[0], x.Metrics[0])
	require.InDelta(t, 1-0.05/2, sequential.ForExperiment(x, 0, 1).Confidence(), 1e-12, "two treatments")
	require.InDelta(t, 1-2*0.05/8, sequential.ForExperiment(x, 1, 1).Confidence(), 1e-12, "four one-sided guardrails of two treatments")

	r := &model.Rollout{Comparison: model.Comparison{Compared: newMetric(errorRateMetric), StartVersion: stateversion.Totals}}
	for _, weight := range []float64{0.01, 0.1, 0.5, 1} {
		beginRound(r, weight, 0)
	}
	require.InDelta(t, 0.98, sequential.ForRollout(r, 0).Confidence(), 1e-12)
	r.StartVersion = 0
	require.InDelta(t, 1-0.02/3, sequential.ForRollout(r, 0).Confidence(), 1e-12, "three weights that are tested separately")
}

func TestScore_DependsOnTotalsOnly(t *testing.T) {
	metric := errorRateMetric
	metric.Margin = 8000
	after := func(stored model.OutcomeProofs, blocks int64) model.MetricOutcomes {
		x := newExperiment(metric, 0.5, 0)
		x.Metrics[0].Evidence[0] = stored
		for range blocks {
			s := stratumOfEventsAndUsersPerArm(1000/blocks, 10000/blocks, 1500/blocks, 10000/blocks)
			x.Metrics[0] = addBlock(x.Metrics[0], sequential.ForExperiment(x, 0, 1), 0, s.Control, s.Treatment)
		}
		return x.Metrics[0]
	}
	burst, steady := after(model.OutcomeProofs{}, 1), after(model.OutcomeProofs{}, 500)
	require.InDelta(t, 1e6*(52.6629+math.Ln2), burst.Evidence[0].Worse.Now, 100)
	require.Positive(t, burst.Evidence[0].Safe.Now)
	require.Equal(t, burst.Evidence[0].Worse.Now, steady.Evidence[0].Worse.Now)
	require.Equal(t, burst.Evidence[0].Safe.Now, steady.Evidence[0].Safe.Now)
	require.Equal(t, burst.Evidence, after(model.OutcomeProofs{Worse: model.OutcomeProof{Now: -9e6}}, 1).Evidence,
		"evidence of an earlier release is replaced")

	require.Len(t, steady.Decisions, 1)
	require.Less(t, steady.Decision(model.OutcomeVerdict{Arm: 1, Worse: true}).Arms[0].Users, int64(2000), "the first significant look")
}
