package sequential

import "math"

// G returns the statistic against "no difference".
func (r Result) G() float64 { return r.g }

// Threshold returns the smallest G that rejects.
func (r Result) Threshold() float64 { return r.threshold }

// UnpooledStandardError returns the standard error of the difference of means that other tools use.
func (r Result) UnpooledStandardError() float64 {
	v := r.model.(means).variances[0]
	return math.Sqrt(v.control + v.treatment - 2*v.covariance)
}

// RejectsRatio reports whether the test rejects a ratio.
func (r Result) RejectsRatio(ratio float64) bool { return r.model.testRatio(ratio).g >= r.threshold }

// Rejects reports whether the ratio or the difference lies outside its interval. It is much cheaper than finding the intervals.
func (r Result) Rejects(ratio, difference float64) bool {
	if r.RejectsRatio(ratio) {
		return true
	}
	if m, ok := r.model.(rates); ok {
		return m.testDifference(difference).g >= r.threshold
	}
	i := r.Difference()
	return difference < i.Low || difference > i.High
}
