package sequential_test

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// The traffic patterns and the users of the simulation.

const (
	slotDuration = 10 * time.Second
	day          = 24 * time.Hour
)

// trafficPattern is a traffic pattern. gap returns the mean time until the next user.
type trafficPattern struct {
	name   string
	perDay float64 // as given to the planner
	gap    func(user int, now time.Duration) time.Duration
}

var (
	burstTraffic      = trafficPattern{"one burst", 0, func(int, time.Duration) time.Duration { return 0 }}
	burstAfterTrickle = trafficPattern{
		"a burst after a trickle", float64(day / (5 * time.Millisecond)), func(user int, _ time.Duration) time.Duration {
			if user < 200 {
				return time.Minute
			}
			return 5 * time.Millisecond
		},
	}
)

func steadyUsersPerDay(perDay int) trafficPattern {
	return trafficPattern{
		fmt.Sprint(perDay, " users a day"), float64(perDay), func(int, time.Duration) time.Duration { return day / time.Duration(perDay) },
	}
}

// cyclingUsersPerDay has nine times as much traffic at noon as at midnight.
func cyclingUsersPerDay(perDay int) trafficPattern {
	return trafficPattern{fmt.Sprint("daily cycles, ", perDay, " a day"), float64(perDay), func(_ int, now time.Duration) time.Duration {
		return time.Duration(float64(day) / float64(perDay) / (1 - 0.8*math.Cos(2*math.Pi*float64(now)/float64(day))))
	}}
}

// population describes the users of a simulated comparison.
type population struct {
	trafficPattern
	users  int
	weight float64    // of the treatment
	rates  [2]float64 // probability of the event in the control and in the treatment
	sigma  float64    // of the lognormal order value; 0 for a rate
}

// design is a population with the analysis options of its experiment.
type design struct {
	population
	analysisOptions
}

type analysisOptions struct {
	tuned, plannedEnd bool    // at the population's number of users
	correlation       float64 // of the covariate, which is the user's value in an earlier period; 0: none
	missing           float64 // fraction of the users without the covariate
	cap               float64
	ratio             bool // revenue per order; a buyer has two orders on average, all of the same value
	scales            bool // the treatment multiplies the values by rates[1] / rates[0] instead of adding buyers
}

// randomUser draws the value and the number of orders of a user who has the event with a probability.
func (d *design) randomUser(rate float64, random *rand.Rand) (value, orders float64) {
	if random.Float64() >= rate {
		return 0, 0
	}
	if d.sigma == 0 {
		return 1, 1
	}
	for orders = 1; d.ratio && random.IntN(2) == 0; {
		orders++
	}
	return orders * math.Exp(3+d.sigma*random.NormFloat64()), orders
}

// addRandomUser draws one user of a variant and adds the user to its totals.
func (d *design) addRandomUser(c *model.OutcomeCount, arm int, random *rand.Rand) {
	rate, lift := d.rates[arm], d.rates[arm]/d.rates[0]
	if d.scales || d.correlation > 0 {
		rate = d.rates[0]
	}
	y, orders := d.randomUser(rate, random)
	x := y // the covariate does not depend on the variant
	if d.correlation > 0 && random.Float64() >= d.correlation {
		x, _ = d.randomUser(rate, random)
	}
	if d.scales {
		y *= lift
	} else if orders == 0 && rate < d.rates[arm] {
		y, orders = d.randomUser((d.rates[arm]-rate)/(1-rate), random)
	}
	if d.cap > 0 {
		y = min(y, d.cap)
	}
	if c.Users++; orders > 0 {
		if c.Events++; d.sigma > 0 {
			c.Sum, c.Squares = c.Sum+y, c.Squares+y*y
		}
		if s := &c.Denominator; d.ratio {
			s.Users, s.Sum, s.Squares, s.Products = s.Users+1, s.Sum+orders, s.Squares+orders*orders, s.Products+y*orders
		}
	}
	if s := &c.Covariate; d.correlation > 0 && (d.missing == 0 || random.Float64() >= d.missing) {
		s.Users, s.Sum, s.Squares, s.Values, s.Products = s.Users+1, s.Sum+x, s.Squares+x*x, s.Values+y, s.Products+x*y
		if d.ratio {
			s.Denominators, s.DenominatorProducts = s.Denominators+orders, s.DenominatorProducts+x*orders
		}
	}
}

// blocks yields the counts of each slot that has users.
func (d design) blocks(random *rand.Rand) iter.Seq[[2]model.OutcomeCount] {
	return func(yield func([2]model.OutcomeCount) bool) {
		var block [2]model.OutcomeCount
		var now time.Duration
		for user := range d.users {
			next := now + time.Duration(random.ExpFloat64()*float64(d.gap(user, now)))
			if user > 0 && next/slotDuration != now/slotDuration {
				if !yield(block) {
					return
				}
				block = [2]model.OutcomeCount{}
			}
			now = next
			arm := 0
			if random.Float64() < d.weight {
				arm = 1
			}
			d.addRandomUser(&block[arm], arm, random)
		}
		yield(block)
	}
}

func (d design) metric() model.OutcomeMetric {
	if d.sigma == 0 {
		return model.OutcomeMetric{Key: "sales", Kind: model.OutcomeRate, Good: model.GoodUp}
	}
	m := revenueMetric
	if m.Cap = d.cap; d.ratio {
		m.Denominator = "order"
	}
	return m
}

func (d design) experiment(m model.OutcomeMetric) *model.Experiment {
	x := newExperiment(m, d.weight, 0)
	if x.PlannedEnd = d.plannedEnd; d.tuned || d.plannedEnd {
		x.PlannedUsers = int64(d.users)
	}
	return x
}

// moment returns the mean of a power of the control's values, before the cap.
func (p population) moment(k float64) float64 {
	if p.sigma == 0 {
		return p.rates[0]
	}
	return p.rates[0] * math.Exp(3*k+k*k*p.sigma*p.sigma/2)
}

// controlValue returns the true value of the metric in the control.
func (d design) controlValue() float64 {
	switch {
	case d.ratio:
		return d.moment(1) / d.rates[0]
	case d.cap > 0:
		z := (math.Log(d.cap) - 3) / d.sigma
		return d.moment(1)*math.Erfc((d.sigma-z)/math.Sqrt2)/2 + d.rates[0]*d.cap*math.Erfc(z/math.Sqrt2)/2
	}
	return d.moment(1)
}

func (d design) metricText() string {
	switch {
	case d.sigma == 0:
		return fmt.Sprintf("rate %.4g %%", 100*d.rates[0])
	case d.ratio:
		return fmt.Sprintf("revenue per order, %.4g %% buy, σ %g", 100*d.rates[0], d.sigma)
	}
	return fmt.Sprintf("revenue, %.4g %% buy, σ %g", 100*d.rates[0], d.sigma)
}

func (o analysisOptions) text() string {
	var parts []string
	if o.plannedEnd {
		parts = append(parts, "planned end")
	} else if o.tuned {
		parts = append(parts, "planned users")
	}
	if o.correlation > 0 {
		parts = append(parts, fmt.Sprint("covariate ", o.correlation))
	}
	if o.missing > 0 {
		parts = append(parts, fmt.Sprintf("missing for %g %%", 100*o.missing))
	}
	if o.cap > 0 {
		parts = append(parts, fmt.Sprint("cap ", o.cap))
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}
