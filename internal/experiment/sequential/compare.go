package sequential

import (
	"math"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// Minimum number of users in each variant for any result.
const (
	MinUsers         = model.MinRateUsers
	MinUsersForMeans = 100
)

// Stratum holds the totals of one period with constant weights.
type Stratum struct{ Control, Treatment model.OutcomeCount }

// smallestCell returns the smallest number of users with the event, or without it, in either variant.
func (s *Stratum) smallestCell() int64 {
	return min(s.Control.Events, s.Control.Users-s.Control.Events, s.Treatment.Events, s.Treatment.Users-s.Treatment.Events)
}

// minEventsForChiSquare is the smallest cell of a rate with which the fixed-horizon test uses the χ² distribution.
const minEventsForChiSquare = 10

// Interval is an estimate with its confidence interval.
type Interval struct{ Estimate, Low, High float64 }

// statistic is G at one hypothesis, and the side of the hypothesis on which the estimate lies.
type statistic struct {
	g     float64
	above bool
}

// likelihood is implemented by rates and means.
type likelihood interface {
	testRatio(ratio float64) statistic
	testMargin(margin float64) statistic
	ratioInterval(threshold float64) Interval
	differenceInterval(threshold float64) Interval
}

// Result compares a treatment with the control at one look.
type Result struct {
	LogE        float64 // natural logarithm of the e-value against "no difference"
	Significant bool    // the e-value has reached the boundary
	Worse       bool    // the estimate lies on the metric's bad side
	Final       bool    // the result is that of the fixed-horizon test; LogE is then −ln of its p-value

	VarianceReduction float64 // the fraction of the variance that the covariate removes; 0 if the result is not adjusted
	Imbalanced        bool    // the covariate differs between the variants, so the result is not adjusted

	test      Test
	model     likelihood
	users     float64
	g         float64 // against "no difference"
	threshold float64
	hasEvents bool
}

// Compare tests the totals. It reports false if a variant has too few users, or if all values of a mean are equal.
// Only rates without a covariate may have several strata.
func (t Test) Compare(strata ...Stratum) (Result, bool) {
	oneVariant := func(s Stratum) bool { return s.Control.Users == 0 || s.Treatment.Users == 0 }
	if slices.ContainsFunc(strata, oneVariant) {
		strata = slices.DeleteFunc(slices.Clone(strata), oneVariant)
	}
	var control, treatment, events int64
	for _, s := range strata {
		control, treatment = control+s.Control.Users, treatment+s.Treatment.Users
		events += s.Control.Events + s.Treatment.Events
	}
	if min(control, treatment) < t.MinUsers() ||
		t.ratio && min(strata[0].Control.Denominator.Users, strata[0].Treatment.Denominator.Users) < t.MinUsers() {
		return Result{}, false
	}
	t.fewEvents = t.final && t.rate && strata[0].smallestCell() < minEventsForChiSquare
	r := Result{Final: t.final, test: t, model: rates(strata), users: float64(control + treatment), hasEvents: events > 0 || !t.rate}
	if totals := &strata[0]; !t.rate || totals.Control.Covariate.Users+totals.Treatment.Covariate.Users > 0 {
		s := t.newSamples(*totals)
		if !t.rate && !s.pooled.varies {
			return Result{}, false
		}
		var slope float64
		slope, r.Imbalanced = t.covariateSlope(*totals, s)
		if slope != 0 || !t.rate {
			r.model, r.VarianceReduction = t.newMeans(s, slope), slope*s.pooled.covariance/s.pooled.variance
		}
	}
	b, null := t.boundary(t.alpha, r.users), r.model.testRatio(1)
	r.g, r.threshold = null.g, b.threshold()
	r.LogE, r.Significant, r.Worse = b.logE(null.g), null.g >= r.threshold, null.above == t.goodDown
	return r, true
}

// SignificantWith reports whether the same effect would be significant with factor times as many users. G is proportional to their number.
func (r Result) SignificantWith(factor float64) bool {
	return factor*r.g >= r.test.boundary(r.test.alpha, factor*r.users).threshold()
}

// Ratio returns the interval of treatment / control. If the data do not bound it, High is +Inf. Estimate is +Inf for a rate whose
// control has no events.
func (r Result) Ratio() Interval { return r.model.ratioInterval(r.threshold) }

// Difference returns the interval of treatment − control, which is always finite. It agrees with Significant if there is one stratum.
func (r Result) Difference() Interval { return r.model.differenceInterval(r.threshold) }

// WithinMargin reports whether the treatment is significantly less than the metric's margin worse than the control.
func (r Result) WithinMargin() bool {
	return r.marginLogE() >= -math.Log(r.test.boundary(r.test.marginAlpha, r.users).alpha)
}

// BeyondMargin reports whether the metric has a margin, and the estimate is worse than the control by more than that.
func (r Result) BeyondMargin() bool { return r.test.margin > 0 && math.IsInf(r.marginLogE(), -1) }

// marginLogE returns the log e-value against "worse by the margin". It is -Inf without a margin, or if the estimate is beyond it.
func (r Result) marginLogE() float64 {
	if r.test.margin == 0 {
		return math.Inf(-1)
	}
	s := r.model.testMargin(r.test.signedMargin())
	if s.above == r.test.goodDown {
		return math.Inf(-1)
	}
	return r.test.boundary(r.test.marginAlpha, r.users).logE(s.g)
}
