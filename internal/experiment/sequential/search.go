package sequential

import "math"

// bisect returns the point between inside and outside at which accepts changes from true to false.
func bisect(inside, outside float64, accepts func(float64) bool) float64 {
	for range 56 {
		if middle := (inside + outside) / 2; accepts(middle) {
			inside = middle
		} else {
			outside = middle
		}
	}
	return (inside + outside) / 2
}

// minimize returns the minimum point of a convex function on [low, high], by golden-section search.
func minimize(low, high float64, f func(float64) float64) float64 {
	const step = 1 / math.Phi
	left, right := high-step*(high-low), low+step*(high-low)
	atLeft, atRight := f(left), f(right)
	for range 48 {
		if atLeft < atRight {
			high, right, atRight = right, left, atLeft
			left = high - step*(high-low)
			atLeft = f(left)
		} else {
			low, left, atLeft = left, right, atRight
			right = low + step*(high-low)
			atRight = f(right)
		}
	}
	return (low + high) / 2
}
