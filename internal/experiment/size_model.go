package experiment

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// The planner samples totals instead of users, so that its cost does not depend on the sample size. The sum of a variant's values is
// binomial for a rate and normal otherwise. Sums of squares and products have their expected values.

// distribution describes the value of one user.
type distribution struct{ mean, variance float64 }

// distribution returns the value per user after a relative change. The change scales a rate, or every value before the cap.
func (i SampleSizeInput) distribution(change float64) distribution {
	factor := 1 + change
	switch {
	case i.isRate():
		return distribution{i.Rate * factor, i.Rate * factor * (1 - i.Rate*factor)}
	case i.Cap == 0:
		return distribution{i.Mean * factor, math.Pow(i.StdDev*factor, 2)}
	}
	// The values other than 0 are lognormal, whose capped moments have a closed form.
	active, variance := cmp.Or(i.Rate, 1), i.logVariance()
	mu := math.Log(i.Mean*factor/active) - variance/2
	below := func(shift float64) float64 { return math.Erfc((mu+shift-math.Log(i.Cap))/math.Sqrt(2*variance)) / 2 }
	moment := func(k float64) float64 {
		return active * (math.Exp(k*mu+k*k*variance/2)*below(k*variance) + math.Pow(i.Cap, k)*(1-below(0)))
	}
	return distribution{moment(1), max(moment(2)-moment(1)*moment(1), 0)}
}

// logVariance returns σ² of the lognormal distribution that gives the question's mean and standard deviation.
func (i SampleSizeInput) logVariance() float64 {
	return math.Log(cmp.Or(i.Rate, 1) * (1 + math.Pow(i.StdDev/i.Mean, 2)))
}

// simulatedArm draws the totals of one variant, look by look.
type simulatedArm struct {
	distribution
	correlation float64
	sizes       []int64    // new users at each look
	events      []binomial // at each look; nil for a mean

	users      int64
	sum, noise float64 // of the values, and of the part of the covariate that is independent of them
}

func (i SampleSizeInput) newArm(change float64, users, looks int64) *simulatedArm {
	a := &simulatedArm{distribution: i.distribution(change), correlation: i.Correlation}
	for look := range looks {
		size := users*(look+1)/looks - users*look/looks
		a.sizes = append(a.sizes, size)
		if i.isRate() {
			a.events = append(a.events, newBinomial(size, a.mean))
		}
	}
	return a
}

func (a *simulatedArm) reset() { a.users, a.sum, a.noise = 0, 0, 0 }

// next adds the users of a look and returns the totals.
func (a *simulatedArm) next(look int64, random *rand.Rand) model.OutcomeCount {
	a.users += a.sizes[look]
	size, n, variance := float64(a.sizes[look]), float64(a.users), a.variance
	totals := model.OutcomeCount{Users: a.users}
	if a.events != nil {
		a.sum += float64(a.events[look].draw(random))
		totals.Events, variance = int64(a.sum), a.sum/n*(1-a.sum/n)
	} else {
		a.sum += size*a.mean + math.Sqrt(size*a.variance)*random.NormFloat64()
		totals.Sum, totals.Squares = a.sum, a.sum*a.sum/n+(n-1)*variance
	}
	if r := a.correlation; r != 0 && a.variance > 0 {
		a.noise += math.Sqrt(size) * random.NormFloat64()
		x := r*(a.sum-n*a.mean)/math.Sqrt(a.variance) + math.Sqrt(1-r*r)*a.noise // standard normal in every variant
		totals.Covariate = model.CovariateSums{
			Users:    a.users,
			Sum:      x,
			Squares:  x*x/n + n - 1,
			Values:   a.sum,
			Products: x*a.sum/n + (n-1)*r*math.Sqrt(variance),
		}
	}
	return totals
}

// binomial is the distribution of the number of events among some users, without its negligible tails.
type binomial struct {
	lowest     int64
	cumulative []float64 // probability of at most lowest + index events, up to a common factor
}

func newBinomial(users int64, rate float64) binomial {
	mean := float64(users) * rate
	reach := 6*math.Sqrt(mean*(1-rate)) + 6
	b := binomial{lowest: int64(max(mean-reach, 0))}
	weight, sum := 1.0, 0.0
	for k := b.lowest; k <= min(int64(mean+reach), users); k++ {
		sum += weight
		b.cumulative = append(b.cumulative, sum)
		weight *= float64(users-k) / float64(k+1) * rate / (1 - rate)
	}
	return b
}

func (b binomial) draw(random *rand.Rand) int64 {
	above, _ := slices.BinarySearch(b.cumulative, random.Float64()*b.cumulative[len(b.cumulative)-1])
	return b.lowest + int64(above)
}
