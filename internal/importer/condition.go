package importer

import (
	"errors"
	"regexp/syntax"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/pattern"
	"github.com/hoistflags/hoist/fsm"
)

// Condition is a clause, or a constant from Bool. And, Or and Not fold constants, so they never appear in a definition.
type Condition = evaluator.Clause

// Bool returns a constant condition: an empty "all" always matches, and an empty "any" never does.
func Bool(holds bool) Condition {
	if holds {
		return Condition{Operator: evaluator.OpAll}
	}
	return Condition{Operator: evaluator.OpAny}
}

// IsTrue reports whether c is Bool(true).
func IsTrue(c Condition) bool { return c.Equal(Bool(true)) }

// IsFalse reports whether c is Bool(false).
func IsFalse(c Condition) bool { return c.Equal(Bool(false)) }

// And matches if every part matches.
func And(parts ...Condition) Condition { return joinConditions(true, parts) }

// Or matches if at least one part matches.
func Or(parts ...Condition) Condition { return joinConditions(false, parts) }

// joinConditions builds an "all" (neutral is true) or an "any". It flattens nested groups of the same kind and drops duplicates, so that
// generated rules stay short enough to read.
func joinConditions(neutral bool, parts []Condition) Condition {
	group := Bool(neutral)
	for _, part := range parts {
		if part.Equal(Bool(!neutral)) {
			return part
		}
		for _, member := range groupClauses(group.Operator, part) {
			if slices.ContainsFunc(group.Clauses, member.Equal) {
				continue
			}
			if last := len(group.Clauses) - 1; !neutral && last >= 0 && canMergeValues(group.Clauses[last], member) {
				group.Clauses[last].Values = slices.Concat(group.Clauses[last].Values, member.Values)
			} else {
				group.Clauses = append(group.Clauses, member)
			}
		}
	}
	if len(group.Clauses) == 1 {
		return group.Clauses[0]
	}
	return group
}

// canMergeValues reports whether two alternatives can be merged into one clause with the values of both.
func canMergeValues(a, b Condition) bool {
	fits := len(a.Values)+len(b.Values) <= maxValues
	a.Values, b.Values = nil, nil
	return fits && (a.Operator == evaluator.OpIn || a.Operator == evaluator.OpSegment) && !a.Negate && a.Equal(b)
}

// groupClauses returns the clauses that c contributes to a group with the given operator.
func groupClauses(operator string, c Condition) []Condition {
	if c.Operator == operator && !c.Negate {
		return c.Clauses
	}
	return []Condition{c}
}

// Not matches exactly when c does not, including for a missing attribute.
func Not(c Condition) Condition {
	if IsTrue(c) || IsFalse(c) {
		return Bool(IsFalse(c))
	}
	c.Negate = !c.Negate
	if c.Attribute != "" && c.Operator != evaluator.OpExists {
		c.IfMissing = !c.IfMissing
	}
	return c
}

// NotIf is Not(c) when negate is set, else c.
func NotIf(negate bool, c Condition) Condition {
	if negate {
		return Not(c)
	}
	return c
}

// Exists matches if the attribute is present and not null.
func Exists(attribute string) Condition {
	return Condition{Attribute: attribute, Operator: evaluator.OpExists}
}

// HasType matches if the attribute has one of the types.
func HasType(attribute string, types ...string) Condition {
	return Condition{Attribute: attribute, Operator: evaluator.OpType, Values: Strings(types...)}
}

// InSegment matches the members of the segment with this name in the source system.
func InSegment(name string) Condition {
	return Condition{Operator: evaluator.OpSegment, Values: Strings(Key(name))}
}

// Some matches a list with an element that matches c. c refers to the element as evaluator.Item.
func Some(attribute string, c Condition) Condition {
	if IsFalse(c) {
		return c
	}
	if IsTrue(c) {
		c = Exists(evaluator.Item)
	}
	return Condition{Attribute: attribute, Operator: evaluator.OpSome, Clauses: groupClauses(evaluator.OpAll, c)}
}

// maxValues is the maximum number of values in one clause.
const maxValues = 10_000

// AnyOf returns the comparison c with any number of values. Without values it never matches.
func AnyOf(c Condition, values ...Value) Condition {
	affix := c.Operator == evaluator.OpStartsWith || c.Operator == evaluator.OpEndsWith || c.Operator == evaluator.OpContains
	if empty := evaluator.String(""); affix && slices.ContainsFunc(values, empty.Equal) {
		c.Negate = true // every string contains the empty string, and a negated empty list matches every string
		return c
	}
	var parts []Condition
	for c.Values = range slices.Chunk(values, maxValues) {
		parts = append(parts, c)
	}
	return Or(parts...)
}

// In matches an attribute that is one of the values, or a list that contains one of them.
func In(attribute string, values ...Value) Condition {
	return AnyOf(Condition{Attribute: attribute, Operator: evaluator.OpIn}, values...)
}

// Is is like In, but does not match lists. A null value matches a missing attribute.
func Is(attribute string, values ...Value) Condition {
	others := slices.DeleteFunc(slices.Clone(values), Value{}.Equal)
	return IfMissing(attribute, AnyOf(Condition{Attribute: attribute, Operator: evaluator.OpIn, Scalar: true}, others...),
		len(others) < len(values))
}

// Readable drops the values that an operator cannot parse, such as an invalid version. Other systems store such values and never match
// them. A value that only exceeds one of hoist's limits is kept, so that validation rejects the flag with a reason.
func Readable(operator string, values ...Value) []Value {
	return slices.DeleteFunc(slices.Clone(values), func(v Value) bool {
		switch operator {
		case evaluator.OpIn:
			return !IsScalar(v)
		case evaluator.OpStartsWith, evaluator.OpEndsWith, evaluator.OpContains:
			return v.Kind() != evaluator.KindString
		case evaluator.OpLess, evaluator.OpLessEqual, evaluator.OpGreater, evaluator.OpGreaterEqual:
			return v.Kind() != evaluator.KindNumber && v.Kind() != evaluator.KindUnusable
		case evaluator.OpMatches:
			_, err := pattern.Parse(v.AsString())
			return v.Kind() != evaluator.KindString || err != nil
		}
		return len(probeFlag(Condition{Attribute: TargetingKey, Operator: operator, Values: []Value{v}}).Check()) > 0
	})
}

// Version compares versions in one of the syntaxes of Clause.As. An invalid bound never matches.
func Version(attribute, operator, as string, bound Value) Condition {
	if !HoldsFor(IsVersion(evaluator.Item, as), bound) {
		return Bool(false)
	}
	return Condition{Attribute: attribute, Operator: operator, Values: Strings(strings.TrimLeft(Text(bound), "vV")), As: as, Scalar: true}
}

// IsVersion matches every valid version of a syntax, since none is lower than 0.0.0-0.
func IsVersion(attribute, as string) Condition {
	return Condition{Attribute: attribute, Operator: evaluator.OpSemverGTE, Values: Strings("0.0.0-0"), As: as, Scalar: true}
}

// probeFlag returns a flag whose only rule is c.
func probeFlag(c Condition) *evaluator.Flag {
	f := Flag{Def: evaluator.Flag{Key: "probe", Type: evaluator.TypeBoolean, Enabled: true}}
	f.Rule("probe", c, f.Serve(evaluator.Bool(true)))
	f.Default(f.Serve(evaluator.Bool(false)))
	return &f.Def
}

// Holds evaluates c at import time with the real evaluator, so that no operator is implemented twice. It returns false for an invalid
// condition; call Accepts first to report that.
func Holds(c Condition, attributes ...evaluator.Attribute) bool {
	s, err := Snapshot(fsm.Content{Flags: []*evaluator.Flag{probeFlag(c)}})
	return err == nil && s.Evaluate("probe", evaluator.NewContext("", attributes...)).Value.AsBool()
}

// HoldsFor is Holds for a condition on evaluator.Item.
func HoldsFor(c Condition, item Value) bool {
	return Holds(c, evaluator.Attribute{Name: evaluator.Item, Value: item})
}

// Accepts excludes the item if c is invalid. Use it for conditions that are evaluated at import time and not stored in a definition.
func (it *Item) Accepts(c Condition) Condition {
	if problems := probeFlag(c).Check(); len(problems) > 0 {
		it.Exclude("%s; change it at the source", problems[0].Text())
	}
	return c
}

// IfMissing extends c, which must be false for a missing attribute, with the given result for that case.
func IfMissing(attribute string, c Condition, holds bool) Condition {
	return Or(c, And(Bool(holds), Not(Exists(attribute))))
}

// CurrentTime is the attribute that replaces the clock of other systems, because hoist evaluates without a clock.
const CurrentTime = "currentTime"

// Clock matches before or after a point in time. A context without CurrentTime gets the result that applies at now.
func (it *Item) Clock(operator string, moment, now time.Time) Condition {
	text := moment.UTC().Format(time.RFC3339Nano)
	if !moment.Before(now) {
		it.Differs("it changes at %s only for contexts with %s; send that, or add a schedule", text, CurrentTime)
	}
	return Condition{Attribute: CurrentTime, Operator: operator, Values: Strings(text), Coerce: true,
		IfMissing: moment.Before(now) == (operator == evaluator.OpAfter)}
}

// Pattern reports whether a pattern written for a backtracking engine is valid RE2. A pattern that needs backtracking excludes the item. A
// pattern that is invalid in every engine never matches.
func (it *Item) Pattern(text string) bool {
	_, err := pattern.Parse(text)
	var syntaxErr *syntax.Error
	broken := []syntax.ErrorCode{
		syntax.ErrMissingParen, syntax.ErrUnexpectedParen, syntax.ErrMissingRepeatArgument,
		syntax.ErrInvalidRepeatOp, syntax.ErrMissingBracket,
	}
	if errors.As(err, &syntaxErr) && slices.Contains(broken, syntaxErr.Code) {
		it.Differs("%q is not a valid regular expression and never matches", text)
	} else if err != nil {
		it.Exclude("the pattern %q is not RE2; write it without look-around and back-references", text)
	}
	return err == nil
}
