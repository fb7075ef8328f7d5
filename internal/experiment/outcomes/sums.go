package outcomes

import (
	"math"
	"math/big"

	"github.com/hoistflags/hoist/fsm/model"
)

// fixedPointScale is 1 in millionths, the unit of values and covariates.
const fixedPointScale = 1_000_000

// observation is what one user contributes to one metric.
type observation struct {
	value       int64 // in millionths; 0 for a rate
	hasOutcome  bool
	capped      bool
	denominator int64 // number of events
}

// observe adds up a user's outcomes within the window of a metric, and applies its cap.
func (a *Account) observe(p userState, metric uint8) (user observation) {
	m := &a.cfg.Metrics[metric]
	for i := p.outcomes(); i != 0; i = a.outcomes[i].next {
		switch o := a.outcomes[i]; {
		case o.metric != metric || o.at < p.first || o.at-p.first > a.window(metric):
		case o.value == DenominatorValue:
			user.denominator++
		default:
			user.value, user.hasOutcome = user.value+o.value, true
			if m.PerOutcome {
				user.denominator++
			}
		}
	}
	if events := max(user.denominator, 1); m.Cap > 0 && events <= math.MaxInt64/m.Cap {
		limited := min(max(user.value, -m.Cap*events), m.Cap*events)
		user.value, user.capped = limited, limited != user.value
	}
	return user
}

// sums accumulates integers exactly, because a floating-point sum would depend on the order of users.
type sums struct {
	users, events, capped int64
	sum, squares          big.Int // in millionths, and in millionths of millionths

	withDenominator, withCovariate int64
	moments                        *moments // nil unless a user has a denominator or a covariate
}

// moments holds the sums of model.DenominatorSums and model.CovariateSums, in millionths of millionths.
type moments [momentCount]big.Int

const (
	denominatorSum = iota
	denominatorSquares
	denominatorProducts
	covariateSum
	covariateSquares
	covariateValues
	covariateProducts
	covariateDenominators
	covariateDenominatorProducts
	momentCount
)

func (s *sums) add(user observation) {
	s.users++
	if user.hasOutcome {
		s.events++
	}
	if user.capped {
		s.capped++
	}
	if user.value != 0 {
		v := big.NewInt(user.value)
		s.sum.Add(&s.sum, v)
		s.squares.Add(&s.squares, v.Mul(v, v))
	}
	if d := user.denominator * fixedPointScale; d > 0 {
		s.withDenominator++
		s.addProduct(denominatorSum, d, fixedPointScale)
		s.addProduct(denominatorSquares, d, d)
		s.addProduct(denominatorProducts, d, user.value)
	}
}

// addCovariate adds the covariate x of a user whom add has counted.
func (s *sums) addCovariate(user observation, x int64, rate bool) {
	y, d := user.value, user.denominator*fixedPointScale
	if rate && user.hasOutcome {
		y = fixedPointScale
	}
	s.withCovariate++
	s.addProduct(covariateSum, x, fixedPointScale)
	s.addProduct(covariateSquares, x, x)
	s.addProduct(covariateValues, y, fixedPointScale)
	s.addProduct(covariateProducts, x, y)
	s.addProduct(covariateDenominators, d, fixedPointScale)
	s.addProduct(covariateDenominatorProducts, x, d)
}

func (s *sums) addProduct(moment int, a, b int64) {
	if s.moments == nil {
		s.moments = &moments{}
	}
	if a != 0 && b != 0 {
		product := big.NewInt(a)
		s.moments[moment].Add(&s.moments[moment], product.Mul(product, big.NewInt(b)))
	}
}

func (s *sums) merge(other *sums) {
	s.users += other.users
	s.events += other.events
	s.capped += other.capped
	s.withDenominator += other.withDenominator
	s.withCovariate += other.withCovariate
	s.sum.Add(&s.sum, &other.sum)
	s.squares.Add(&s.squares, &other.squares)
	if other.moments == nil {
		return
	}
	if s.moments == nil {
		s.moments = &moments{}
	}
	for i := range s.moments {
		s.moments[i].Add(&s.moments[i], &other.moments[i])
	}
}

func (s *sums) count() Count {
	c := Count{
		Users:   s.users,
		Events:  s.events,
		Sum:     fraction(&s.sum, fixedPointScale),
		Squares: fraction(&s.squares, fixedPointScale*fixedPointScale),
		Capped:  s.capped,
	}
	if s.moments == nil {
		return c
	}
	moment := func(i int) float64 { return fraction(&s.moments[i], fixedPointScale*fixedPointScale) }
	c.Denominator = model.DenominatorSums{Users: s.withDenominator, Sum: moment(denominatorSum), Squares: moment(denominatorSquares),
		Products: moment(denominatorProducts)}
	c.Covariate = model.CovariateSums{Users: s.withCovariate, Sum: moment(covariateSum), Squares: moment(covariateSquares),
		Values: moment(covariateValues), Products: moment(covariateProducts),
		Denominators: moment(covariateDenominators), DenominatorProducts: moment(covariateDenominatorProducts)}
	return c
}

func counts(arms []sums) []Count {
	c := make([]Count, len(arms))
	for i := range arms {
		c[i] = arms[i].count()
	}
	return c
}

// fraction returns n / by with a single rounding.
func fraction(n *big.Int, by int64) float64 {
	f, _ := new(big.Rat).SetFrac(n, big.NewInt(by)).Float64()
	return f
}
