package statistics

import (
	"math"
	"math/rand/v2"
	"slices"
)

// Design is an experiment that is being planned. Its size comes from runs of the real test: the formulas of textbooks are about
// tests that are read once, and promise a third of the people that are needed.
type Design struct {
	Claim     Claim
	Control   float64 // expected event rate
	Treatment float64 // the rate that should be noticed
	Block     Block   // people per look; events are drawn
	Looks     int     // how many looks at most
	Alpha     float64 // how often, at most, a false claim may be called proven
}

// Outcome says how often the claim was called proven, and after how many looks in the median of those runs.
type Outcome struct {
	Proven float64
	Looks  int
}

// Simulate runs the experiment so many times. The same seed gives the same answer.
func (d Design) Simulate(runs int, seed uint64) Outcome {
	return d.simulate(runs, seed, d.Claim.Evidence)
}

// simulate takes any test, as what a block adds to its evidence.
func (d Design) simulate(runs int, seed uint64, adds func(before, block Block) float64) Outcome {
	random := rand.New(rand.NewPCG(seed, 0))
	control, treatment := newBinomial(d.Block.Control.People, d.Control), newBinomial(d.Block.Treatment.People, d.Treatment)
	wanted := math.Log(1 / d.Alpha)
	var ends []int
	for range runs {
		var before Block
		var evidence float64
		for look := 1; look <= d.Looks; look++ {
			block := d.Block
			block.Control.Events, block.Treatment.Events = control.draw(random), treatment.draw(random)
			if evidence += adds(before, block); evidence >= wanted {
				ends = append(ends, look)
				break
			}
			before = before.Add(block)
		}
	}
	outcome := Outcome{Proven: float64(len(ends)) / float64(runs)}
	if len(ends) > 0 {
		slices.Sort(ends)
		outcome.Looks = ends[len(ends)/2]
	}
	return outcome
}

// binomial holds the probabilities of at most 0, 1, 2 ... events.
type binomial []float64

// newBinomial adds logarithms, because the factorials of thousands of people do not fit into a float64.
func newBinomial(people int64, rate float64) binomial {
	var b binomial
	var sum float64
	for k := range people + 1 {
		chance := logGamma(float64(people+1)) - logGamma(float64(k+1)) - logGamma(float64(people-k+1))
		if k > 0 {
			chance += float64(k) * math.Log(rate)
		}
		if k < people {
			chance += float64(people-k) * math.Log(1-rate)
		}
		sum += math.Exp(chance)
		b = append(b, sum)
	}
	return b
}

func (b binomial) draw(random *rand.Rand) int64 {
	at, _ := slices.BinarySearch(b, random.Float64())
	return int64(min(at, len(b)-1))
}
