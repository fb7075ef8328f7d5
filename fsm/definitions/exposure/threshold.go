package exposure

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// This file relates comparisons that differ only in their threshold, so that lowering a minimum version takes a feature from no user.

var orderedOperators = []string{evaluator.OpLess, evaluator.OpLessEqual, evaluator.OpGreater, evaluator.OpGreaterEqual, evaluator.OpBefore,
	evaluator.OpAfter, evaluator.OpSemverLess, evaluator.OpSemverLTE, evaluator.OpSemverMore, evaluator.OpSemverGTE}

// threshold is an ordered comparison with one value.
type threshold struct {
	value     evaluator.Value
	accepts   func(evaluator.Value) bool
	condition Diagram
}

// comparison returns the condition that a user matches a clause with one value. It implies the weaker thresholds that were translated
// before, and follows from the stronger ones.
func (t *Translator) comparison(c evaluator.Clause) Diagram {
	d := t.fact(t.clauseName(c))
	if t.thresholds == nil || !slices.Contains(orderedOperators, c.Operator) {
		return d
	}
	own, stronger := threshold{value: c.Values[0], accepts: acceptor(c)}, None
	c.Values = nil
	family := t.clauseName(c)
	for _, other := range t.thresholds[family] {
		switch {
		case other.value.Equal(own.value):
			return other.condition
		case other.accepts(own.value):
			d = t.Combine(Where, d, other.condition)
		case own.accepts(other.value):
			stronger = t.Combine(OrElse, stronger, other.condition)
		}
	}
	own.condition = t.Combine(OrElse, d, stronger)
	t.thresholds[family] = append(t.thresholds[family], own)
	return own.condition
}

// acceptor returns a function that asks the evaluator whether an attribute with a value matches a clause.
func acceptor(c evaluator.Clause) func(evaluator.Value) bool {
	c.Attribute = "compared"
	compiled, err := evaluator.Compile(&evaluator.Flag{Key: "threshold", Type: evaluator.TypeBoolean, Enabled: true,
		Variants: []evaluator.Variant{{Key: "match", Value: new(evaluator.Bool(true))}, {Key: "other", Value: new(evaluator.Bool(false))}},
		Rules:    []evaluator.Rule{{ID: "clause", If: []evaluator.Clause{c}, Then: evaluator.Serve{Variant: "match"}}},
		Default:  &evaluator.Serve{Variant: "other"}})
	if err != nil { // the threshold then stays an independent fact
		return func(evaluator.Value) bool { return false }
	}
	snapshot := evaluator.EmptySnapshot("").With(evaluator.Changes{Revision: 1, Flags: []*evaluator.Compiled{compiled}})
	return func(v evaluator.Value) bool {
		return snapshot.Evaluate("threshold", evaluator.NewContext("", evaluator.Attribute{Name: c.Attribute, Value: v})).Variant == "match"
	}
}
