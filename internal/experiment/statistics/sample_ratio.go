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
func (s *Split) PValue() float64 { return math.Min(1, math.Exp(-s.evidence)) }

func logGamma(x float64) float64 {
	v, _ := math.Lgamma(x) // the sign matters only for negative x
	return v
}
