package requesthealth

import (
	"math"
	"strconv"

	"github.com/hoistflags/hoist/internal/explain/sentence"
)

// significantG is the value of the G statistic from which a difference counts. For independent requests, it would be four standard
// deviations. It is so high because a rollout repeats the test hundreds of times, and 16 groups give only a rough estimate of the spread.
const significantG = 16

// suspiciousG would be two standard deviations. It is enough for a wait, which more requests end.
const suspiciousG = 4

// rate is a number of bad requests among all requests.
type rate struct{ bad, all float64 }

func newRate(bad, all uint64) rate { return rate{float64(bad), float64(max(bad, all))} }

func (r rate) fraction() float64 {
	if r.all == 0 {
		return 0
	}
	return r.bad / r.all
}

func (r rate) plus(other rate) rate  { return rate{r.bad + other.bad, r.all + other.all} }
func (r rate) minus(other rate) rate { return rate{r.bad - other.bad, r.all - other.all} }

// withoutWorst returns the lowest rate that leaving out one of its groups gives.
func (r rate) withoutWorst(groups *groupRates) rate {
	lowest := r
	for _, group := range groups {
		if rest := r.minus(group); rest.fraction() < lowest.fraction() {
			lowest = rest
		}
	}
	return lowest
}

// independent returns the rate in independent observations, each of which takes spread requests.
func (r rate) independent(spread float64) rate { return rate{r.bad / spread, r.all / spread} }

// deviance returns the G statistic of the rate against an expected fraction.
func (r rate) deviance(expected float64) float64 {
	term := func(observed, fraction float64) float64 {
		if observed == 0 {
			return 0
		}
		return 2 * observed * math.Log(observed/(fraction*r.all))
	}
	return term(r.bad, expected) + term(r.all-r.bad, 1-expected)
}

// distance returns the G statistic of the difference between two rates.
func (r rate) distance(other rate) float64 {
	pooled := r.plus(other).fraction()
	return r.deviance(pooled) + other.deviance(pooled)
}

// clearlyExceeds reports whether the rate is significantly above a fixed limit.
func (r rate) clearlyExceeds(limit float64) bool {
	return r.fraction() > limit && r.deviance(limit) >= significantG
}

// groupRates holds a rate for each group of users.
type groupRates [Groups]rate

func (g *groupRates) sum() (sum rate) {
	for _, r := range g {
		sum = sum.plus(r)
	}
	return sum
}

// countActive returns the number of groups with requests.
func (g *groupRates) countActive() (active int) {
	for _, r := range g {
		if r.all > 0 {
			active++
		}
	}
	return active
}

// spread returns how many requests make one independent observation: the jackknife variance of the rate over the groups, divided by the
// binomial variance, and at least 1.
func (g *groupRates) spread() float64 {
	sum := g.sum()
	fraction := sum.fraction()
	if fraction == 0 || fraction == 1 {
		return 1
	}
	var mean, squares float64
	for _, r := range g {
		if r.all == sum.all {
			return sum.all
		}
		mean += sum.minus(r).fraction() / Groups
	}
	for _, r := range g {
		deviation := sum.minus(r).fraction() - mean
		squares += deviation * deviation
	}
	return max(1, squares*(Groups-1)/Groups/(fraction*(1-fraction)/sum.all))
}

// value returns the rate as a measurement stores it, or "" without requests.
func (r rate) value() string {
	if r.all == 0 {
		return ""
	}
	return strconv.FormatFloat(r.fraction(), 'g', 4, 64)
}

// formatPercent formats a fraction with two significant digits, as in "21 %" or "0.48 %".
func formatPercent(fraction float64) string {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(100*fraction, 'g', 2, 64), 64) // it parses its own output
	return sentence.Percent(rounded)
}
