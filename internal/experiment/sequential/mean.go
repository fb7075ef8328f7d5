package sequential

import "math"

// means is the normal model for means, counts and ratio metrics, and for rates with a covariate.
//
// Its variance is the larger of the unpooled and the pooled estimate, because each fails on skewed values with unequal weights. A small
// variant that has not seen a large value yet understates its own variance. One that has seen one understates the pooled variance.
type means struct {
	control, treatment float64          // adjusted by the covariate
	variances          [2]meanVariances // unpooled and pooled
	absoluteMargin     bool
}

// meanVariances holds the variance of each variant's mean, and their covariance.
type meanVariances struct{ control, treatment, covariance float64 }

// newMeans returns the model of the values minus slope × covariate. slope is 0 without a covariate.
func (t Test) newMeans(s samples, slope float64) means {
	a, b, all := s.control, s.treatment, s.pooled
	// An adjusted mean is the variant's mean residual plus slope × the covariate's mean over both variants. That shared term cancels in
	// the difference, but not in the ratio.
	shared := slope * slope * all.covariateVariance / all.users
	cross := func(v sample) float64 { return slope * (v.covariance - slope*v.covariateVariance) / all.users }
	unpooled := func(v sample) float64 { return v.residualVariance(slope)/v.users + shared + 2*cross(v) }
	// The pooled variance is that under the null hypothesis, so it is positive for two different constants.
	pooled := func(v sample) float64 {
		return all.residualVariance(slope)*(all.denominator/all.users)/v.denominator + shared
	}
	return means{control: a.mean - slope*a.covariateMean, treatment: b.mean - slope*b.covariateMean, absoluteMargin: t.rate,
		variances: [2]meanVariances{{unpooled(a), unpooled(b), shared + cross(a) + cross(b)}, {pooled(a), pooled(b), shared}}}
}

// contrastVariance returns the variance of treatment mean − ratio × control mean.
func (m means) contrastVariance(ratio float64) (largest float64) {
	for _, v := range m.variances {
		largest = max(largest, ratio*ratio*v.control-2*ratio*v.covariance+v.treatment)
	}
	return largest
}

func (m means) testRatio(ratio float64) statistic {
	contrast := m.treatment - ratio*m.control
	return statistic{g: contrast * contrast / m.contrastVariance(ratio), above: contrast > 0}
}

// testMargin treats the margin as a fraction of the magnitude of the control's mean, or for a rate as a difference.
func (m means) testMargin(margin float64) statistic {
	if m.absoluteMargin {
		excess := m.treatment - m.control - margin
		return statistic{g: excess * excess / m.contrastVariance(1), above: excess > 0}
	}
	if m.control < 0 {
		margin = -margin
	}
	return m.testRatio(1 + margin)
}

// ratioInterval is the union of Fieller's intervals for both variances. Unless both means are clearly positive a ratio is not
// meaningful, and the interval is unbounded.
func (m means) ratioInterval(threshold float64) Interval {
	unbounded := Interval{Estimate: m.treatment / m.control, Low: math.Inf(-1), High: math.Inf(1)}
	if m.control <= 0 || m.treatment <= 0 {
		return unbounded
	}
	out := Interval{Estimate: unbounded.Estimate, Low: unbounded.Estimate, High: unbounded.Estimate}
	for _, v := range m.variances {
		// G(ρ) = threshold is a ρ² − 2 b ρ + c = 0.
		a, b, c := m.control*m.control-threshold*v.control, m.control*m.treatment-threshold*v.covariance,
			m.treatment*m.treatment-threshold*v.treatment
		if a <= 0 || c <= 0 {
			return unbounded
		}
		root := math.Sqrt(max(b*b-a*c, 0))
		out.Low, out.High = min(out.Low, c/(b+root)), max(out.High, (b+root)/a)
	}
	return out
}

func (m means) differenceInterval(threshold float64) Interval {
	estimate, half := m.treatment-m.control, math.Sqrt(threshold*m.contrastVariance(1))
	return Interval{Estimate: estimate, Low: estimate - half, High: estimate + half}
}
