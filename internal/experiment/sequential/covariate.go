package sequential

import "github.com/hoistflags/hoist/fsm/model"

// CUPED subtracts slope × covariate from each user's value. The slope is the regression coefficient over both variants. Randomisation
// makes the adjustment unbiased, provided that the variant influences neither the covariate nor whether it is reported.

const (
	// minEventsForCovariate is the number of users with the event, and without it, that each variant of a rate needs for the adjustment.
	// The adjusted test is a normal approximation; with fewer events the binomial test applies.
	minEventsForCovariate = 20

	// The test of the covariate's balance is tuned for few users, so that it usually rejects before a biased verdict can latch.
	imbalanceAlpha = 0.001
	imbalanceUsers = 500

	// minResolution is the relative variance below which floating-point sums cannot resolve a covariate or a residual.
	minResolution = 1e-9
)

// covariateSlope returns CUPED's coefficient, or 0 if the totals must not be adjusted. imbalanced reports that the covariate differs
// significantly between the variants.
func (t Test) covariateSlope(totals Stratum, s samples) (slope float64, imbalanced bool) {
	a, b := totals.Control, totals.Treatment
	if min(a.Users, b.Users) < MinUsersForMeans || !s.pooled.varies ||
		s.pooled.covariateVariance*s.pooled.users <= minResolution*(a.Covariate.Squares+b.Covariate.Squares) {
		return 0, false
	}
	if covariateDiffers(totals, s) {
		return 0, true
	}
	if t.rate && totals.smallestCell() < minEventsForCovariate {
		return 0, false
	}
	slope = s.pooled.covariance / s.pooled.covariateVariance
	if s.pooled.residualVariance(slope) <= minResolution*s.pooled.variance {
		return 0, false
	}
	return slope, false
}

// covariateDiffers reports whether the variants differ significantly in the covariate's mean, or in how many users have a covariate.
func covariateDiffers(totals Stratum, s samples) bool {
	threshold := newBoundary(imbalanceAlpha, imbalanceUsers, s.pooled.users).threshold()
	a, b := s.control, s.treatment
	difference := b.covariateMean - a.covariateMean
	variance := max(a.covariateVariance/a.users+b.covariateVariance/b.users, s.pooled.covariateVariance*(1/a.users+1/b.users))
	present := func(c model.OutcomeCount) model.OutcomeCount {
		return model.OutcomeCount{Users: c.Users, Events: c.Covariate.Users}
	}
	presence := rates{{present(totals.Control), present(totals.Treatment)}}
	return difference*difference >= threshold*variance || presence.ratioDeviance(1) >= threshold
}
