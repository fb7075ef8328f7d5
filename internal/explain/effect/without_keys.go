package effect

import (
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/evaluator"
)

// This file counts users' keys instead of naming them, for readers who have no token. It changes only the wording.

// WithoutKeys returns clauses that are fit only for wording: a count replaces the values that each clause compares with the targeting key.
func WithoutKeys(clauses []evaluator.Clause) []evaluator.Clause {
	clauses = slices.Clone(clauses)
	for i := range clauses {
		c := &clauses[i]
		if blankText(*c) != "" { // it names no key
			continue
		}
		c.Clauses = WithoutKeys(c.Clauses)
		if c.Attribute == targetingKey && len(c.Values) > 0 && !slices.Contains(operatorsWithoutKeys, c.Operator) {
			c.Values = []evaluator.Value{evaluator.String(countOfKeys(len(c.Values)))}
		}
	}
	return clauses
}

// operatorsWithoutKeys lists the operators whose values are never a part of a key.
var operatorsWithoutKeys = []string{evaluator.OpShare, evaluator.OpSegment, evaluator.OpModulo, evaluator.OpType}

func countOfKeys(count int) string { return "<" + english.Plural(count, "key", "") + ">" }

// wordedClauses returns clauses as the reader of the difference may see them.
func (d *difference) wordedClauses(clauses []evaluator.Clause) []evaluator.Clause {
	if d.countsKeys {
		return WithoutKeys(clauses)
	}
	return clauses
}

// wordedFilter is wordedClauses for a filter. It also counts the values, which can be the members of a segment.
func (d *difference) wordedFilter(f filter) filter {
	if !d.countsKeys {
		return f
	}
	f.clauses = WithoutKeys(f.clauses)
	if f.except != nil {
		f.except = &WithoutKeys([]evaluator.Clause{*f.except})[0]
	}
	if f.values != nil && f.areMembers {
		f.values = []string{countOfKeys(len(f.values))}
	}
	return f
}
