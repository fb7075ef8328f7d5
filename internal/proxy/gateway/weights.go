package gateway

const (
	apiMaxWeight   = 1_000_000 // the limit of the Gateway API
	minWeightLimit = 99        // the smallest max_weight; it allows steps of 1 %
)

// scaleWeights returns the smallest integers with the proportions of weights. If they do not fit limit, it rounds them to a total of about
// limit+1, which keeps round percentages exact for a limit of 99 or 999. A positive weight stays positive.
//
// The total is bounded, not only each weight, because a rollback in a rule with another backend moves the total to one target.
func scaleWeights(weights map[string]int64, limit int64) (scaled map[string]int64, rounded bool) {
	var divisor, sum int64
	for _, weight := range weights {
		divisor, sum = gcd(divisor, weight), sum+weight
	}
	scaled = make(map[string]int64, len(weights))
	total := min(sum/max(divisor, 1), limit+1)
	for target, weight := range weights {
		if scaled[target] = 0; weight > 0 {
			scaled[target] = min(max((weight*total+sum/2)/sum, 1), limit)
			rounded = rounded || scaled[target]*sum != weight*total
		}
	}
	return scaled, rounded
}

func gcd(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// firstDisproportionate returns the index of the first backend whose weight gives it another percentage of its rule than desired, or -1.
// The scale does not matter, so the weights that an earlier release or the HTTPRoute's manifest wrote do not count as edits.
func firstDisproportionate(changes []change) int {
	current, desired := map[int]int64{}, map[int]int64{} // totals by rule
	for _, c := range changes {
		current[c.rule] += c.Weight
		desired[c.rule] += c.to
	}
	for i, c := range changes {
		if (c.Weight > 0) != (c.to > 0) || c.Weight*desired[c.rule] != c.to*current[c.rule] {
			return i
		}
	}
	return -1
}
