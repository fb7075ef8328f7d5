package experiment

import (
	"cmp"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/sequential"
)

// SampleSizeInput describes a planned experiment on a rate or, if Mean is set, on a mean or a count.
type SampleSizeInput struct {
	Rate       float64 // of the control, from 0 to 1. With Mean and Cap: the fraction of users whose value is not 0; 0 means all
	Change     float64 // the minimum detectable effect, relative to the control: 0.1 is from 10 % to 11 %
	Treatments int
	Tuned      bool // the experiment will declare the resulting size as its planned users
	PlannedEnd bool // and a final test at that size; implies Tuned

	Mean, StdDev float64 // of the value per user in the control, before the cap
	Cap          float64 // 0: none
	Correlation  float64 // of the covariate with the metric; 0: no covariate

	// UsersPerDay counts all variants and determines how often the test looks. 0 assumes a single burst, which has the least power.
	UsersPerDay float64

	// The users of the control and of the smallest treatment, relative to the average of all variants; 0 means 1. See WithWeights.
	controlScale, treatmentScale float64
}

// WithWeights returns the question for variants with weights in percent, the control first. It sets Treatments, and plans for the smallest
// treatment. Sample sizes per variant are then averages over the variants.
func (i SampleSizeInput) WithWeights(percents []float64) (SampleSizeInput, error) {
	var sum float64
	for _, p := range percents {
		sum += p
	}
	if n := len(percents); n < 2 || n > 10 || !(slices.Min(percents) > 0) || !(math.Abs(sum-100) < 0.01) {
		return i, errors.New("invalid weights: expected 2 to 10 percentages above 0 that add up to 100, the control first")
	}
	average := sum / float64(len(percents))
	i.Treatments, i.controlScale, i.treatmentScale = len(percents)-1, percents[0]/average, slices.Min(percents[1:])/average
	return i, nil
}

// armSizes returns the users of the control and of the smallest treatment, for an average number per variant.
func (i SampleSizeInput) armSizes(users int64) (control, treatment int64) {
	return int64(float64(users) * cmp.Or(i.controlScale, 1)), int64(float64(users) * cmp.Or(i.treatmentScale, 1))
}

const (
	power         = 0.8
	minPerVariant = 50
	maxPerVariant = 100_000_000
	maxMeanChange = 100

	// The server looks once per lookInterval. More looks than maxLooks add less than two points of power, and with a planned end the
	// final test supplies nearly all of it.
	lookInterval    = 10 * time.Second
	maxLooks        = 48
	maxLooksWithEnd = 6
	// The planner divides simulatedLooks into runs, up to maxRuns.
	simulatedLooks = 120_000
	maxRuns        = 10_000
)

// UsersPerVariant returns the sample size per variant for 80 % power. It simulates the experiment's test with a fixed seed.
func (i SampleSizeInput) UsersPerVariant() (int64, error) {
	if err := i.check(); err != nil {
		return 0, err
	}
	a, b := i.distribution(0), i.distribution(i.Change)
	if i.Change == 0 || !(i.Change > -1) || math.IsInf(i.Change, 0) || i.isRate() && b.mean >= 1 {
		if i.isRate() {
			return 0, errors.New("the rate must be between 0 % and 100 % before and after the change, and the change must not be 0")
		}
		return 0, errors.New("invalid change: expected more than -100 %, and not 0")
	}
	// The size of a fixed-horizon test is a lower bound.
	fixed := 7.8 * (a.variance/cmp.Or(i.controlScale, 1) + b.variance/cmp.Or(i.treatmentScale, 1)) *
		(1 - i.Correlation*i.Correlation) / math.Pow(b.mean-a.mean, 2)
	few := int64(2 * maxPerVariant)
	if fixed < float64(few) { // false for NaN, if the cap removes the whole effect
		few = max(int64(fixed), i.minUsers())
	}
	many := few
	for ; many > maxPerVariant || !i.hasPower(many); many *= 2 {
		if few = many; many > maxPerVariant {
			return 0, errors.New("the experiment would need more than a hundred million users: look for a larger change")
		}
	}
	for many-few > max(many/200, 1) {
		if middle := (few + many) / 2; i.hasPower(middle) {
			many = middle
		} else {
			few = middle
		}
	}
	return many, nil
}

// SmallestChange returns the smallest relative increase that a sample size per variant detects with 80 % power.
func (i SampleSizeInput) SmallestChange(users float64) (float64, error) {
	if err := i.check(); err != nil {
		return 0, err
	}
	if !(users >= float64(i.minUsers()) && users <= maxPerVariant) {
		return 0, errors.New("invalid sample size: each variant needs from 50 users (100 for a mean) to a hundred million")
	}
	small, large := 0.0, float64(maxMeanChange)
	if i.isRate() {
		large = 0.999 * (1/i.Rate - 1) // nearly all users have the event
	}
	i.Change = large
	if !i.hasPower(int64(users)) {
		return 0, errors.New("too few users to detect any increase of this metric: plan more days")
	}
	for large-small > large/200 {
		i.Change = (small + large) / 2
		if i.hasPower(int64(users)) {
			large = i.Change
		} else {
			small = i.Change
		}
	}
	return large, nil
}

func (i SampleSizeInput) isRate() bool { return i.Mean == 0 }

func (i SampleSizeInput) minUsers() int64 {
	if i.isRate() {
		return minPerVariant
	}
	return sequential.MinUsersForMeans
}

// check validates everything but the change.
func (i SampleSizeInput) check() error {
	const maxValue = 1e9
	switch {
	case !(math.Abs(i.Correlation) <= 0.99):
		return errors.New("invalid correlation: expected a number from -0.99 to 0.99")
	case !(i.UsersPerDay >= 0):
		return errors.New("invalid number of users per day: it must not be negative")
	case i.isRate() && (i.StdDev != 0 || i.Cap != 0):
		return errors.New("a standard deviation and a cap need a mean")
	case i.isRate() && !(i.Rate > 0 && i.Rate < 1), !(i.Rate >= 0 && i.Rate <= 1):
		return errors.New("the rate must be between 0 % and 100 %")
	case i.isRate():
		return nil
	case !(i.Mean > 0 && i.Mean <= maxValue && i.StdDev > 0 && i.StdDev <= maxValue && i.Cap >= 0 && i.Cap <= maxValue):
		return errors.New("invalid mean, standard deviation or cap: expected numbers above 0 and up to 1e9")
	case i.Rate != 0 && i.Cap == 0:
		return errors.New("a mean needs a rate only together with a cap")
	case i.Cap != 0 && !(i.logVariance() > 0):
		return errors.New(
			"the standard deviation is too small for this mean and rate: compute both over all users, including those with the value 0")
	}
	return nil
}

// looks returns how often the planner tests while a number of users per variant arrives.
func (i SampleSizeInput) looks(users int64) int64 {
	if i.UsersPerDay == 0 {
		return 1
	}
	limit := float64(maxLooks)
	if i.PlannedEnd {
		limit = maxLooksWithEnd
	}
	days := float64(users) * float64(max(1, i.Treatments)+1) / i.UsersPerDay
	return int64(max(min(days*float64(day/lookInterval), limit), 1))
}

// test returns the test of one treatment in an experiment with a sample size per variant.
func (i SampleSizeInput) test(users int64) sequential.Test {
	metric, planned := model.OutcomeMetric{Kind: model.OutcomeMean, Good: model.GoodUp}, 0.0
	if i.isRate() {
		metric.Kind = model.OutcomeRate
	}
	control, treatment := i.armSizes(users)
	if i.Tuned || i.PlannedEnd {
		planned = float64(control + treatment)
	}
	test := sequential.ForPrimary(&metric, max(1, i.Treatments), planned)
	if i.PlannedEnd {
		return test.WithPlannedEnd(control + treatment)
	}
	return test
}

// hasPower reports whether enough simulated experiments with a sample size per variant detect the change.
func (i SampleSizeInput) hasPower(users int64) bool {
	test, looks := i.test(users), i.looks(users)
	controlUsers, treatmentUsers := i.armSizes(users)
	control, treatment := i.newArm(0, controlUsers, looks), i.newArm(i.Change, treatmentUsers, looks)
	source := rand.NewPCG(0, 0)
	random, runs, detected := rand.New(source), min(simulatedLooks/looks, maxRuns), 0.0
	for run := range runs {
		source.Seed(uint64(run), 1) // the same numbers at every size, so that power is nearly monotonic for the search
		control.reset()
		treatment.reset()
		for look := range looks {
			current := test
			if look == looks-1 {
				current = test.Final()
			}
			r, ok := current.Compare(sequential.Stratum{Control: control.next(look, random), Treatment: treatment.next(look, random)})
			if ok && r.Significant && r.Worse == (i.Change < 0) {
				detected++
				break
			}
		}
	}
	return detected >= power*float64(runs)
}
