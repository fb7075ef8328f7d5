// Package sequential implements the sequential test of experiments and rollouts.
//
// The test is a function of the totals, so its result does not depend on how arrivals fall into blocks. It is the normal-mixture
// confidence sequence (Waudby-Smith et al., arXiv 2103.06476) with the likelihood ratio in place of the Wald statistic. G(θ) is twice the
// log likelihood ratio between the best fit and the best fit with effect θ. For n users in the control and the treatment together:
//
//	r         = n / N* × (−2 ln α + ln(1 − 2 ln α))
//	threshold = (1 + 1/r) × ln((1 + r) / α²)
//	ln E      = ½ × r / (1 + r) × G(θ₀) − ½ ln(1 + r)
//
// The test rejects θ₀ when E ≥ 1/α, which is G(θ₀) ≥ threshold. The confidence interval is every θ that it does not reject, so verdict,
// p-value and interval agree by construction. The guarantee is asymptotic; simulation_test.go measures it for small samples.
//
// With a planned end, this sequence spends α/2, and one fixed-horizon test, which compares G with a χ² quantile, spends the other half.
//
// Only the leader computes evidence for the log. The state machine adds integers, so floating-point differences between CPUs cannot make
// replicas diverge.
package sequential

import "math"

// boundary is the two-sided rejection boundary at one sample size.
type boundary struct {
	alpha float64
	r     float64
	share float64 // the fraction of alpha that this boundary spends: 1, or a half with a planned end
	final bool    // the boundary is that of the fixed-horizon test

	// fewEvents makes the fixed-horizon test use Chernoff's bound, p ≤ 2 exp(−G/2), instead of the χ² distribution. A variant that expects
	// 2.6 events has none in 7 % of experiments, and χ² would call that significant at 2.5 %.
	fewEvents bool
}

// newBoundary returns the boundary for a number of users. It is tightest, relative to a fixed-horizon test, at tunedUsers (N*).
func newBoundary(alpha, tunedUsers, users float64) boundary {
	spread := -2 * math.Log(alpha)
	return boundary{alpha: alpha, share: 1, r: users / tunedUsers * (spread + math.Log1p(spread))}
}

// newHalfBoundary returns the sequential boundary of an experiment with a planned end, which spends half of alpha.
func newHalfBoundary(alpha, tunedUsers, users float64) boundary {
	b := newBoundary(alpha/2, tunedUsers, users)
	b.alpha, b.share = alpha, 0.5
	return b
}

// threshold returns the smallest G that rejects.
func (b boundary) threshold() float64 {
	spent := b.alpha * b.share
	if b.final && b.fewEvents {
		return 2 * math.Log(2/spent)
	}
	if b.final {
		return 2 * math.Pow(math.Erfcinv(spent), 2)
	}
	return (1 + 1/b.r) * math.Log((1+b.r)/(spent*spent))
}

// logE returns the natural logarithm of the e-value for a statistic G, weighted by the boundary's share so that it rejects at 1/alpha.
// The fixed-horizon test has no e-value; the reciprocal of its p-value takes that place.
func (b boundary) logE(g float64) float64 {
	if b.final && b.fewEvents {
		return math.Log(b.share/2) + g/2
	}
	if b.final {
		return math.Log(b.share) - math.Log(max(math.Erfc(math.Sqrt(g/2)), 1e-300))
	}
	return math.Log(b.share) + (b.r/(1+b.r)*g-math.Log1p(b.r))/2
}
