package statistics

import "math"

// Split is a sequential test for sample ratio mismatch. A mismatch means that users of one arm were lost or counted twice, which
// invalidates all other results of the experiment.
type Split struct {
	evidence float64 // log evidence, summed over all periods of constant weights
}

// priorUsers is the strength of the Dirichlet prior around the expected weights, in users.
const priorUsers = 100

// Add adds the users per arm of one period with constant weights. The weights must sum to 1. See Lindon and Malek, NeurIPS 2022.
func (s *Split) Add(users []int64, shares []float64) {
	var total float64
	for i, n := range users {
		x, prior := float64(n), priorUsers*shares[i]
		s.evidence += logGamma(prior+x) - logGamma(prior) - x*math.Log(shares[i])
		total += x
	}
	s.evidence += logGamma(priorUsers) - logGamma(priorUsers+total)
}

// PValue returns a p-value that is valid at every look. A value below 0.001 indicates a mismatch.
func (s *Split) PValue() float64 { return PValue(s.evidence) }

// ChiSquare is the fixed-horizon test for sample ratio mismatch. Its p-value is invalid under continuous monitoring.
func ChiSquare(users []int64, shares []float64) (statistic, p float64) {
	var total float64
	for _, n := range users {
		total += float64(n)
	}
	for i, n := range users {
		expected := total * shares[i]
		statistic += (float64(n) - expected) * (float64(n) - expected) / expected
	}
	return statistic, chiSquareTail(statistic, len(users)-1)
}

// chiSquareTail returns the upper tail probability of the χ² distribution, from the closed forms for even and odd degrees of freedom.
func chiSquareTail(x float64, degrees int) float64 {
	tail, term, from := 0.0, 0.0, 0
	if degrees%2 == 0 {
		term, from = math.Exp(-x/2), 2
		tail = term
	} else {
		tail = math.Erfc(math.Sqrt(x / 2))
		term, from = math.Sqrt(2*x/math.Pi)*math.Exp(-x/2), 3
		if degrees > 1 {
			tail += term
		}
	}
	for k := from; k < degrees; k += 2 {
		term *= x / float64(k)
		tail += term
	}
	return tail
}

func logGamma(x float64) float64 {
	v, _ := math.Lgamma(x) // the sign matters only for negative x
	return v
}

func logBeta(a, b float64) float64 { return logGamma(a) + logGamma(b) - logGamma(a+b) }
