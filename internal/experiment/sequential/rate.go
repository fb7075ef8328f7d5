package sequential

import (
	"math"

	"github.com/hoistflags/hoist/fsm/model"
)

// rates is the binomial model. Each stratum has its own control rate, which is maximised away, and all strata share one effect.
// Every stratum has users in both variants.
type rates []Stratum

const (
	// maxRatio is the largest informative bound of a ratio. Bounds beyond it and its reciprocal are reported as infinity and 0.
	maxRatio = 1000
	// maxLogRatio exceeds the logarithm of every finite ratio of two observed rates.
	maxLogRatio = 30
)

func rate(c *model.OutcomeCount) float64 { return float64(c.Events) / float64(c.Users) }

// deviance returns twice the log likelihood ratio between the observed rate of a variant and the rate p.
func deviance(c *model.OutcomeCount, p float64) (sum float64) {
	p = min(max(p, 0), 1)
	if c.Events > 0 {
		sum += float64(c.Events) * math.Log(rate(c)/p)
	}
	if c.Events < c.Users {
		sum += float64(c.Users-c.Events) * math.Log((1-rate(c))/(1-p))
	}
	return 2 * sum
}

// ratioDeviance returns the deviance of the best fit in which treatment rate = ratio × control rate.
func (r rates) ratioDeviance(ratio float64) (sum float64) {
	for i := range r {
		s := &r[i]
		// The constrained control rate is the smaller root of a p² − b p + c, in the form that avoids cancellation.
		a := ratio * float64(s.Control.Users+s.Treatment.Users)
		b := ratio*float64(s.Treatment.Users+s.Control.Events) + float64(s.Control.Users+s.Treatment.Events)
		c := float64(s.Control.Events + s.Treatment.Events)
		p := 2 * c / (b + math.Sqrt(max(b*b-4*a*c, 0)))
		sum += deviance(&s.Control, p) + deviance(&s.Treatment, ratio*p)
	}
	return sum
}

// differenceDeviance returns the deviance of the best fit in which treatment rate = control rate + difference.
func (r rates) differenceDeviance(difference float64) (sum float64) {
	const edge = 1e-14 // keeps both rates strictly between 0 and 1
	for i := range r {
		s := &r[i]
		a, b, usersA, usersB := rate(&s.Control), rate(&s.Treatment), float64(s.Control.Users), float64(s.Treatment.Users)
		p := bisect(max(0, -difference)+edge, min(1, 1-difference)-edge, func(p float64) bool {
			q := p + difference
			return usersA*(a-p)*q*(1-q)+usersB*(b-q)*p*(1-p) > 0 // the sign of the likelihood's slope
		})
		sum += deviance(&s.Control, p) + deviance(&s.Treatment, p+difference)
	}
	return sum
}

// fitRatio returns the maximum likelihood estimate of the ratio and its deviance. Without any event the estimate is 1.
func (r rates) fitRatio() (ratio, best float64) {
	var control, treatment int64
	for i := range r {
		s := &r[i]
		control, treatment = control+s.Control.Events, treatment+s.Treatment.Events
	}
	switch {
	case control == 0 && treatment == 0:
		return 1, 0
	case control == 0:
		return math.Inf(1), 0
	case treatment == 0:
		return 0, 0
	case len(r) == 1:
		return rate(&r[0].Treatment) / rate(&r[0].Control), 0
	}
	ratio = math.Exp(minimize(-maxLogRatio, maxLogRatio, func(x float64) float64 { return r.ratioDeviance(math.Exp(x)) }))
	return ratio, r.ratioDeviance(ratio)
}

// fitDifference returns the maximum likelihood estimate of the difference and its deviance.
func (r rates) fitDifference() (difference, best float64) {
	if len(r) == 1 {
		return rate(&r[0].Treatment) - rate(&r[0].Control), 0
	}
	difference = minimize(-1, 1, r.differenceDeviance)
	return difference, r.differenceDeviance(difference)
}

func (r rates) testRatio(ratio float64) statistic {
	estimate, best := r.fitRatio()
	return statistic{g: max(r.ratioDeviance(ratio)-best, 0), above: estimate > ratio}
}

func (r rates) testDifference(difference float64) statistic {
	estimate, best := r.fitDifference()
	return statistic{g: max(r.differenceDeviance(difference)-best, 0), above: estimate > difference}
}

// testMargin treats the margin as a difference of rates.
func (r rates) testMargin(margin float64) statistic { return r.testDifference(margin) }

func (r rates) ratioInterval(threshold float64) Interval {
	estimate, best := r.fitRatio()
	accepts := func(x float64) bool { return r.ratioDeviance(math.Exp(x))-best < threshold }
	center, limit := min(max(math.Log(estimate), -maxLogRatio), maxLogRatio), math.Log(maxRatio)
	out := Interval{Estimate: estimate, Low: 0, High: math.Inf(1)}
	if center > -limit && !accepts(-limit) {
		out.Low = math.Exp(bisect(center, -limit, accepts))
	}
	if center < limit && !accepts(limit) {
		out.High = math.Exp(bisect(center, limit, accepts))
	}
	return out
}

func (r rates) differenceInterval(threshold float64) Interval {
	estimate, best := r.fitDifference()
	accepts := func(d float64) bool { return r.differenceDeviance(d)-best < threshold }
	return Interval{Estimate: estimate, Low: bisect(estimate, -1, accepts), High: bisect(estimate, 1, accepts)}
}
