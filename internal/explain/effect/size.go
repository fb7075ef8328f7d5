package effect

import (
	"math"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// The assumed fractions of all users, for audiences whose size is not known. They only order the flags of an effect.
const (
	assumedKey       = 1e-6 // a listed targeting key
	assumedValue     = 1e-3 // another listed value, such as a company
	assumedCondition = 0.1
	assumedRest      = 0.9 // the users who match no rule
	assumedLater     = 0.5 // a change at a later stage
)

// size estimates the fraction of users whose result changes. For a new flag, it is that of the users who do not get the off variant.
func (d *difference) size() (sum float64) {
	_, endsUniform := uniformResult(d.after)
	for _, s := range d.statements {
		isUniform := endsUniform && s.audience.decision.kind == defaultDecision // the statement is about all users
		from := s.from
		if d.created {
			from = new(constant(d.off))
		} else if isUniform {
			from = &d.before[len(d.before)-1].serve
		}
		changed := 1.0
		if to := s.to[0]; from != nil && len(s.to) == 1 && !assignsAnew(*from, to) {
			changed = float64(movedSize(*from, to)) / hashSpace
		}
		if isUniform && slices.ContainsFunc(d.before, func(x decision) bool { return x.kind != defaultDecision && !x.never }) {
			changed = max(changed, assumedCondition)
		}
		sum += changed * s.audience.size()
	}
	return math.Round(min(sum, 1)/assumedKey) * assumedKey
}

func (a *audience) size() float64 {
	switch {
	case a.buckets != nil && a.clauses == nil:
		return float64(a.buckets.size()) / hashSpace
	case a.buckets != nil:
		return float64(a.buckets.size()) / hashSpace * assumedCondition
	case a.attribute == targetingKey:
		return min(float64(len(a.values))*assumedKey, assumedCondition)
	case a.values != nil:
		return min(float64(len(a.values))*assumedValue, assumedCondition)
	case a.decision.kind == defaultDecision && len(a.earlier) == 0:
		return 1
	case a.decision.kind == defaultDecision:
		return assumedRest
	}
	selected := float64(evaluator.SelectedFraction(a.decision.clauses)) / weightSum
	if a.coversRule() &&
		!slices.ContainsFunc(a.decision.clauses, func(c evaluator.Clause) bool { return c.Operator != evaluator.OpShare }) {
		return selected
	}
	return selected * assumedCondition
}
