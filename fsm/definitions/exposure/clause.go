package exposure

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/evaluator"
)

// MatchAll returns the condition that a user matches all clauses.
func (t *Translator) MatchAll(clauses []evaluator.Clause) Diagram {
	d := Yes
	if t.isCoarse {
		d, clauses = t.coarseFact(clauses)
	}
	for _, c := range clauses {
		d = t.Combine(Where, d, t.match(c))
	}
	return d
}

// match returns the condition that a user matches a clause.
func (t *Translator) match(c evaluator.Clause) Diagram {
	negate, ifMissing := c.Negate, c.IfMissing
	c.Negate, c.IfMissing = false, false
	hit := t.hit(c)
	switch {
	case negate && ifMissing:
		return t.not(hit)
	case negate:
		return t.Combine(Unless, t.usable(c), hit)
	case ifMissing:
		return t.Combine(OrElse, hit, t.not(t.usable(c)))
	}
	return hit
}

// usable returns the condition that the comparison of a clause takes place, so that its ifMissing does not apply.
func (t *Translator) usable(c evaluator.Clause) Diagram {
	switch c.Operator {
	case evaluator.OpSegment, evaluator.OpAny, evaluator.OpAll, evaluator.OpExists:
		return Yes
	case evaluator.OpPrerequisite:
		if t.servedFlag != nil {
			return t.serves(c.Attribute, func(v evaluator.Variant) bool { return v.Value != nil })
		}
	case evaluator.OpIn:
		if c.As == "" {
			c.Values = nil
		}
	}
	return t.fact("usable " + t.clauseName(c))
}

// hit returns the condition that a user matches a clause without negate and ifMissing.
func (t *Translator) hit(c evaluator.Clause) Diagram {
	keys, areStrings := stringsOf(c.Values)
	isKey := c.Attribute == targetingKey && c.As == "" && !c.Coerce && !c.IgnoreCase && areStrings
	var parts []Diagram
	switch {
	case c.Operator == evaluator.OpAll:
		return t.MatchAll(c.Clauses)
	case c.Operator == evaluator.OpAny:
		for _, inner := range c.Clauses {
			parts = append(parts, t.match(inner))
		}
	case c.Operator == evaluator.OpSegment:
		for _, key := range keys {
			parts = append(parts, t.member(key))
		}
	case c.Operator == evaluator.OpPrerequisite && t.servedFlag != nil:
		return t.serves(c.Attribute, func(v evaluator.Variant) bool { return v.Value != nil && slices.Contains(keys, v.Key) })
	case c.Operator == evaluator.OpIn && isKey:
		return t.listed(targetingKey, keys)
	case c.Operator == evaluator.OpShare && isKey:
		usable, bucket := t.bucketing(c.Attribute, c.Salt, c.Hash)
		for _, text := range keys {
			from, to := t.shareRange(text)
			parts = append(parts, t.Combine(Where, usable, t.between(bucket, from, to)))
		}
	case len(c.Values) == 0 || len(c.Values) > t.MaxListed || c.Operator == evaluator.OpModulo: // the operands of modulo are a pair
		return t.fact(t.clauseName(c))
	default: // an attribute can be a list, so its values do not exclude each other
		for _, v := range c.Values {
			one := c
			one.Values = []evaluator.Value{v}
			parts = append(parts, t.comparison(one))
		}
	}
	return t.First(parts)
}

func (b *Builder) fact(name string) Diagram {
	return b.test(variable{Kind: opaqueVariable, Name: shortened(name)}, "")
}

// clauseName identifies a clause. The order of the values of an in clause does not matter.
func (t *Translator) clauseName(c evaluator.Clause) string {
	if c.Operator == evaluator.OpIn && len(c.Values) > 1 {
		c.Values = evaluator.SortedValues(c.Values)
	}
	text, err := json.Marshal(c)
	t.HasFailed = t.HasFailed || err != nil
	return string(text)
}

// stringsOf returns the values as keys, and reports whether all are strings.
func stringsOf(values []evaluator.Value) (keys []string, areStrings bool) {
	areStrings = true
	for _, v := range values {
		key, isKey := v.Key()
		keys, areStrings = append(keys, key), areStrings && isKey && v.Kind() == evaluator.KindString
	}
	return keys, areStrings
}

// shareRange returns the hashes that a value of a share clause selects, such as 20% or 20-45.5%.
func (t *Translator) shareRange(text string) (from, to uint64) {
	const units = 100_000
	position := func(percent string) uint64 {
		p, err := strconv.ParseFloat(percent, 64)
		t.HasFailed = t.HasFailed || err != nil
		return (uint64(math.Round(p*units/100))*hashSpace + units - 1) / units
	}
	first, last, isRange := strings.Cut(strings.TrimSuffix(text, "%"), "-")
	if !isRange {
		return 0, position(first)
	}
	return position(first), position(last)
}
