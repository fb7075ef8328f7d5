package statistics

import "math"

// Sample holds the sufficient statistics of one value per user.
type Sample struct {
	People  float64
	Sum     float64
	Squares float64 // sum of the squares

	// Sums of the users' pre-experiment values, if known. They are the covariate for CUPED.
	Before        float64
	BeforeSquares float64
	Products      float64 // sum of value × pre-experiment value
}

// Proportion returns the sample of a binary outcome.
func Proportion(users, yes int64) Sample {
	return Sample{People: float64(users), Sum: float64(yes), Squares: float64(yes)}
}

func (s Sample) mean() float64 { return s.Sum / s.People }

func (s Sample) variance() float64 {
	return centred(s.Squares, s.Sum, s.Sum, s.People) / (s.People - 1)
}

func (s Sample) beforeVariance() float64 {
	return centred(s.BeforeSquares, s.Before, s.Before, s.People) / (s.People - 1)
}

func (s Sample) covariance() float64 {
	return centred(s.Products, s.Sum, s.Before, s.People) / (s.People - 1)
}

// centred converts a sum of products to the sum of products of deviations from the means.
func centred(products, sumX, sumY, n float64) float64 { return products - sumX*sumY/n }

// Effect is a difference of two means with an always-valid confidence interval. It suits display and means of many users; for rare events,
// use the tests of rates.
type Effect struct {
	Estimate, Error float64
	Low, High       float64
}

// Confidence specifies the level of an interval.
type Confidence struct {
	Alpha    float64 // probability that the interval ever excludes the true value, such as 0.05
	OneSided bool    // only one bound is used, which makes it tighter
}

// Absolute returns the treatment's mean minus the control's.
func (conf Confidence) Absolute(control, treatment Sample) Effect {
	c := cupedSlope(control, treatment)
	return conf.effect(adjustedMean(treatment, c)-adjustedMean(control, c),
		math.Sqrt(adjustedVariance(control, c)/control.People+adjustedVariance(treatment, c)/treatment.People),
		control.People+treatment.People)
}

// Relative returns the difference as a fraction of the control's mean: 0.021 means "2.1 % more".
func (conf Confidence) Relative(control, treatment Sample) Effect {
	c := cupedSlope(control, treatment)
	mean, other := control.mean(), treatment.mean()
	difference := adjustedMean(treatment, c) - adjustedMean(control, c)
	square := adjustedVariance(treatment, c)/(treatment.People*mean*mean) +
		adjustedVariance(control, c)*other*other/(control.People*mean*mean*mean*mean)
	return conf.effect(difference/mean, math.Sqrt(square), control.People+treatment.People)
}

func (conf Confidence) effect(estimate, standardError, users float64) Effect {
	half := standardError * math.Sqrt(users) * conf.width(users)
	return Effect{Estimate: estimate, Error: standardError, Low: estimate - half, High: estimate + half}
}

// tunedUsers is the sample size at which the interval is tightest relative to a fixed-horizon interval.
const tunedUsers = 5000

// width returns the half-width of the interval in per-user standard deviations (Waudby-Smith et al., arXiv 2103.06476).
func (conf Confidence) width(users float64) float64 {
	alpha := conf.Alpha
	if conf.OneSided {
		alpha *= 2
	}
	v := users * spread(alpha)
	reach := math.Sqrt(v+1) / alpha
	if conf.OneSided {
		reach++
	}
	return math.Sqrt(2 * (v + 1) / (users * v) * math.Log(reach))
}

// spread returns the mixture parameter that makes an interval tightest at tunedUsers.
func spread(alpha float64) float64 {
	return (-2*math.Log(alpha) + math.Log(-2*math.Log(alpha)+1)) / tunedUsers
}

// MeanEvidence returns the log evidence that the treatment's mean exceeds the control's by more than a margin, or 0 if the estimate does
// not. The evidence reaches 2/0.05 exactly when the two-sided 95 % interval excludes the margin. Like the interval, it needs a large
// sample.
func MeanEvidence(control, treatment Sample, margin float64) float64 {
	e := Confidence{Alpha: tunedAlpha}.Absolute(control, treatment)
	if e.Estimate <= margin || e.Error == 0 {
		return 0
	}
	users := control.People + treatment.People
	v, z := users*spread(tunedAlpha), (e.Estimate-margin)/e.Error
	return math.Max(0, z*z*v/(2*(v+1))-math.Log(v+1)/2+math.Ln2)
}

// tunedAlpha is the error rate for which MeanEvidence is optimized.
const tunedAlpha = 0.05

// cupedSlope returns the regression coefficient of the value on the pre-experiment value, or 0 without pre-experiment data.
func cupedSlope(a, b Sample) float64 {
	if a.BeforeSquares+b.BeforeSquares == 0 {
		return 0
	}
	both := Sample{People: a.People + b.People, Sum: a.Sum + b.Sum, Before: a.Before + b.Before,
		BeforeSquares: a.BeforeSquares + b.BeforeSquares, Products: a.Products + b.Products}
	return both.covariance() / both.beforeVariance()
}

func adjustedMean(s Sample, c float64) float64 { return s.mean() - c*s.Before/s.People }

func adjustedVariance(s Sample, c float64) float64 {
	if c == 0 {
		return s.variance()
	}
	return s.variance() + c*c*s.beforeVariance() - 2*c*s.covariance()
}
