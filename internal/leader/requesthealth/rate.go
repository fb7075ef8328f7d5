package requesthealth

import (
	"math"
	"strconv"

	"github.com/hoistflags/hoist/internal/explain/sentence"
)

// significantG is the value of the G statistic from which a difference counts. It corresponds to four standard deviations, because a
// rollout repeats the test hundreds of times.
const significantG = 16

// rate is a number of bad requests among all requests.
type rate struct{ bad, all uint64 }

func (r rate) fraction() float64 { return float64(r.bad) / float64(max(r.all, 1)) }

func (r rate) plus(other rate) rate { return rate{r.bad + other.bad, r.all + other.all} }

// deviance returns the G statistic of the rate against an expected fraction.
func (r rate) deviance(expected float64) float64 {
	term := func(observed uint64, fraction float64) float64 {
		if observed == 0 {
			return 0
		}
		return 2 * float64(observed) * math.Log(float64(observed)/(fraction*float64(r.all)))
	}
	return term(r.bad, expected) + term(r.all-r.bad, 1-expected)
}

// differsFrom reports whether two rates differ significantly.
func (r rate) differsFrom(other rate) bool {
	pooled := r.plus(other).fraction()
	return r.deviance(pooled)+other.deviance(pooled) >= significantG
}

// clearlyExceeds reports whether the rate is significantly above a fixed limit.
func (r rate) clearlyExceeds(limit float64) bool {
	return r.fraction() > limit && r.deviance(limit) >= significantG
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
