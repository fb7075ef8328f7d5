package sequential

import "github.com/hoistflags/hoist/fsm/model"

// roundingError is the variance, relative to the mean square, below which values count as constant.
const roundingError = 1e-12

// sample describes a group of users by the moments of one value per user.
//
// For a ratio metric R = Σy / Σd that value is the delta method's linearisation R + (y − R d) / mean(d). Any other metric is the special
// case d = 1.
type sample struct {
	users, denominator float64
	mean, variance     float64
	varies             bool

	// Of the covariate minus a center. A user without the covariate has the value 0, which is mean imputation.
	covariateMean, covariateVariance, covariance float64
}

func (t Test) newSample(c model.OutcomeCount, center float64) sample {
	users, x, d := float64(c.Users), c.Covariate, c.Denominator
	if t.rate {
		c.Sum, c.Squares = float64(c.Events), float64(c.Events)
	}
	if !t.ratio {
		d.Sum, d.Squares, d.Products = users, users, c.Sum
		x.Denominators, x.DenominatorProducts = float64(x.Users), x.Sum
	}
	s := sample{users: users, denominator: d.Sum, mean: c.Sum / d.Sum}
	perUser := d.Sum / users
	residuals := max(c.Squares-s.mean*(2*d.Products-s.mean*d.Squares), 0)
	s.variance, s.varies = residuals/(users-1)/(perUser*perUser), residuals > roundingError*c.Squares

	sum := x.Sum - center*float64(x.Users)
	s.covariateMean = sum / users
	s.covariateVariance = max(x.Squares-center*(x.Sum+sum)-sum*s.covariateMean, 0) / (users - 1)
	s.covariance = (x.Products - center*x.Values - s.mean*(x.DenominatorProducts-center*x.Denominators)) / (users - 1) / perUser
	return s
}

// residualVariance returns the variance of the value minus slope × covariate.
func (s sample) residualVariance(slope float64) float64 {
	return max(s.variance-2*slope*s.covariance+slope*slope*s.covariateVariance, 0)
}

// samples are the two variants of a comparison, and both together. Their covariate is centered on the mean of both.
type samples struct{ control, treatment, pooled sample }

func (t Test) newSamples(s Stratum) samples {
	pooled, _ := s.Control.Add(s.Treatment)
	center := pooled.Covariate.Sum / float64(max(pooled.Covariate.Users, 1))
	return samples{t.newSample(s.Control, center), t.newSample(s.Treatment, center), t.newSample(pooled, center)}
}
