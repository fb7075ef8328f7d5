package sequential

import (
	"math"

	"github.com/hoistflags/hoist/fsm/model"
)

// maxMarginUsers is the number of users above which an estimate is of no use.
const maxMarginUsers = 100_000_000

// MissingUsers estimates how many more users a rate needs to be shown within its margin, if the variants keep their rates. The treatment
// gets the given weight of them, which must be between 0 and 100 %. Until the totals can be tested, both variants are taken to have their
// common rate. The result is rounded up to two digits. It reports false if the rates are too far apart.
func (t Test) MissingUsers(totals Stratum, weight model.Percent) (int64, bool) {
	counted, w := totals.Control.Users+totals.Treatment.Users, fraction(weight)
	control := float64(totals.Control.Events+totals.Treatment.Events) / float64(max(counted, 1))
	treatment := control
	if min(totals.Control.Users, totals.Treatment.Users) >= t.MinUsers() {
		control, treatment = rate(&totals.Control), rate(&totals.Treatment)
	}
	scaled := func(fraction, rate float64) model.OutcomeCount {
		return model.OutcomeCount{Users: int64(fraction * maxMarginUsers), Events: int64(fraction * rate * maxMarginUsers)}
	}
	large, tested := t.Compare(Stratum{scaled(1-w, control), scaled(w, treatment)})
	if !tested || !large.WithinMargin() {
		return 0, false
	}
	gPerUser := large.model.testMargin(t.signedMargin()).g / large.users
	needed := math.Exp(bisect(0, math.Log(maxMarginUsers), func(x float64) bool {
		b := t.boundary(t.marginAlpha, math.Exp(x))
		return b.logE(gPerUser*math.Exp(x)) < -math.Log(b.alpha)
	}))
	missing := max(1, needed-float64(counted),
		float64(t.MinUsers()-totals.Treatment.Users)/w, float64(t.MinUsers()-totals.Control.Users)/(1-w))
	unit := math.Pow(10, max(0, math.Floor(math.Log10(missing))-1))
	return int64(math.Ceil(missing/unit) * unit), true
}

// signedMargin returns the difference between the treatment and the control at which the treatment is worse by the margin.
func (t Test) signedMargin() float64 {
	if t.goodDown {
		return t.margin
	}
	return -t.margin
}
