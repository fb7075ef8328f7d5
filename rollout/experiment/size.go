package experiment

import (
	"errors"
	"math"

	"github.com/hoistflags/hoist/rollout/statistics"
)

// Question is an experiment that is being planned: how many people does it take to notice a change of a rate?
type Question struct {
	Rate       float64 // of the control, from 0 to 1
	Change     float64 // the smallest one that should be noticed, as a share of the rate: 0.1 is from 10 % to 11 %
	Treatments int
}

const (
	power     = 0.8 // how many of the experiments with this change shall notice it
	looks     = 50  // blocks in which the people come
	planned   = 400 // simulated experiments per size
	mostAsked = 100_000_000
)

// PeoplePerVariant runs the real test on simulated people, because textbook formulas are about tests that are read once: they promise less
// than half of the people.
func (q Question) PeoplePerVariant() (int64, error) {
	treated := q.Rate * (1 + q.Change)
	if !(q.Rate > 0 && q.Rate < 1) || !(treated > 0 && treated < 1) || q.Change == 0 {
		return 0, errors.New("the rate must be between 0 % and 100 % before and after the change, and the change must not be 0")
	}
	// Textbooks give the order of size.
	few := int64(min(8*(q.Rate*(1-q.Rate)+treated*(1-treated))/math.Pow(treated-q.Rate, 2), 2*mostAsked))
	few = max(few, looks)
	many := few
	for ; many > mostAsked || !q.noticed(many); many *= 2 {
		if few = many; many > mostAsked {
			return 0, errors.New("it takes more than a hundred million people: look for a larger change")
		}
	}
	for many-few > many/20 {
		if middle := (few + many) / 2; q.noticed(middle) {
			many = middle
		} else {
			few = middle
		}
	}
	return many, nil
}

// SmallestChange asks the other way round: which rise of the rate do so many people per variant notice?
func (q Question) SmallestChange(people float64) (float64, error) {
	if !(q.Rate > 0 && q.Rate < 1) || !(people >= looks && people <= mostAsked) {
		return 0, errors.New("the rate must be between 0 % and 100 %, and each variant needs from 50 to a hundred million people")
	}
	small, large := 0.0, 0.999*(1/q.Rate-1) // nearly everybody has the event then
	if q.Change = large; !q.noticed(int64(people)) {
		return 0, errors.New("too few people to detect any rise of this rate: plan more days")
	}
	for large-small > large/50 {
		if q.Change = (small + large) / 2; q.noticed(int64(people)) {
			large = q.Change
		} else {
			small = q.Change
		}
	}
	return large, nil
}

// noticed tells whether enough simulated experiments with so many people per variant prove the change.
func (q Question) noticed(people int64) bool {
	treated, block := q.Rate*(1+q.Change), statistics.Arm{People: max(1, people/looks)}
	design := statistics.Design{Claim: statistics.Harm(0), Control: min(q.Rate, treated), Treatment: max(q.Rate, treated), Looks: looks,
		Block: statistics.Block{Control: block, Treatment: block}, Alpha: Alpha / float64(2*max(1, q.Treatments))}
	return design.Simulate(planned, 1).Proven >= power
}
