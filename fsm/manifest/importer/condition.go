package importer

import (
	"errors"
	"regexp/syntax"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
)

// Condition is a clause, or one of the constants of Bool. And, Or and Not fold the constants away, so no definition has them.
type Condition = evaluator.Clause

// Bool holds for everybody, as all of nothing does, or for nobody, as any of nothing.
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

// And holds when each part does.
func And(parts ...Condition) Condition { return join(true, parts) }

// Or holds when one part does.
func Or(parts ...Condition) Condition { return join(false, parts) }

// join builds an "all" (neutral is true) or an "any". It flattens nested groups of the same kind and drops duplicates, so that generated
// rules stay short enough to read.
func join(neutral bool, parts []Condition) Condition {
	group := Bool(neutral)
	for _, part := range parts {
		if part.Equal(Bool(!neutral)) {
			return part
		}
		for _, member := range members(group.Operator, part) {
			if slices.ContainsFunc(group.Clauses, member.Equal) {
				continue
			}
			if last := len(group.Clauses) - 1; !neutral && last >= 0 && oneList(group.Clauses[last], member) {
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

// oneList reports whether two alternatives are one clause with the values of both.
func oneList(a, b Condition) bool {
	fits := len(a.Values)+len(b.Values) <= maxValues
	a.Values, b.Values = nil, nil
	return fits && (a.Operator == evaluator.OpIn || a.Operator == evaluator.OpSegment) && !a.Negate && a.Equal(b)
}

// members are the clauses that c adds to a group.
func members(operator string, c Condition) []Condition {
	if c.Operator == operator && !c.Negate {
		return c.Clauses
	}
	return []Condition{c}
}

// Not holds exactly when c does not, also for a missing attribute.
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

// Exists holds when the attribute is there and not null.
func Exists(attribute string) Condition {
	return Condition{Attribute: attribute, Operator: evaluator.OpExists}
}

// HasType holds for an attribute of one of the types.
func HasType(attribute string, types ...string) Condition {
	return Condition{Attribute: attribute, Operator: evaluator.OpType, Values: Texts(types...)}
}

// InSegment holds for the members of the segment that has this name in the other system.
func InSegment(name string) Condition {
	return Condition{Operator: evaluator.OpSegment, Values: Texts(Key(name))}
}

// Some holds for a list with an element, evaluator.Item, for which c holds.
func Some(attribute string, c Condition) Condition {
	if IsFalse(c) {
		return c
	}
	if IsTrue(c) {
		c = Exists(evaluator.Item)
	}
	return Condition{Attribute: attribute, Operator: evaluator.OpSome, Clauses: members(evaluator.OpAll, c)}
}

// maxValues is how many values one clause takes.
const maxValues = 10_000

// AnyOf is the comparison c with values, however many. Without any it holds for nobody.
func AnyOf(c Condition, values ...Value) Condition {
	affix := c.Operator == evaluator.OpStartsWith || c.Operator == evaluator.OpEndsWith || c.Operator == evaluator.OpContains
	if empty := evaluator.String(""); affix && slices.ContainsFunc(values, empty.Equal) {
		c.Negate = true // every text has the empty one in it, and every text misses a list of no values
		return c
	}
	var parts []Condition
	for c.Values = range slices.Chunk(values, maxValues) {
		parts = append(parts, c)
	}
	return Or(parts...)
}

// In holds for an attribute that is one of the values, or a list with one of them.
func In(attribute string, values ...Value) Condition {
	return AnyOf(Condition{Attribute: attribute, Operator: evaluator.OpIn}, values...)
}

// Is is In for an attribute that is no list. Null among the values stands for a missing attribute.
func Is(attribute string, values ...Value) Condition {
	others := slices.DeleteFunc(slices.Clone(values), Value{}.Equal)
	return IfMissing(attribute, AnyOf(Condition{Attribute: attribute, Operator: evaluator.OpIn, Scalar: true}, others...), len(others) < len(values))
}

// Readable drops the values that an operator cannot parse, such as an invalid version. Other systems store these and let them match
// nothing. A value that only exceeds a limit of hoist is kept, so that validation refuses the flag and names the reason.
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
			_, err := syntax.Parse(v.AsString(), syntax.Perl)
			return v.Kind() != evaluator.KindString || err != nil
		}
		return len(probe(Condition{Attribute: TargetingKey, Operator: operator, Values: []Value{v}}).Check()) > 0
	})
}

// Version compares versions in one of the syntaxes of Clause.As. A bound that is not of that syntax matches nothing.
func Version(attribute, operator, as string, bound Value) Condition {
	if !HoldsFor(IsVersion(evaluator.Item, as), bound) {
		return Bool(false)
	}
	return Condition{Attribute: attribute, Operator: operator, Values: Texts(strings.TrimLeft(Text(bound), "vV")), As: as, Scalar: true}
}

// IsVersion holds for every version of a syntax: none is lower than 0.0.0-0.
func IsVersion(attribute, as string) Condition {
	return Condition{Attribute: attribute, Operator: evaluator.OpSemverGTE, Values: Texts("0.0.0-0"), As: as, Scalar: true}
}

// probe is a flag whose only rule is c.
func probe(c Condition) *evaluator.Flag {
	f := Flag{Def: evaluator.Flag{Key: "probe", Type: evaluator.TypeBoolean, Enabled: true}}
	f.Rule("probe", c, f.Serve(evaluator.Bool(true)))
	f.Default(f.Serve(evaluator.Bool(false)))
	return &f.Def
}

// Holds evaluates c at import time with the real evaluator, so no operator is implemented twice. An invalid condition gives false; call
// Accepts first to have it reported.
func Holds(c Condition, attributes ...evaluator.Attribute) bool {
	s, err := Snapshot(fsm.Content{Flags: []*evaluator.Flag{probe(c)}})
	return err == nil && s.Evaluate("probe", evaluator.NewContext("", attributes...)).Value.AsBool()
}

// HoldsFor is Holds for a condition on evaluator.Item.
func HoldsFor(c Condition, item Value) bool {
	return Holds(c, evaluator.Attribute{Name: evaluator.Item, Value: item})
}

// Accepts leaves the item out unless the evaluator accepts c. It is for conditions that are only asked, and become no part of a definition.
func (it *Item) Accepts(c Condition) Condition {
	if problems := probe(c).Check(); len(problems) > 0 {
		it.Refuse("%s; change it at the source", problems[0].Text())
	}
	return c
}

// IfMissing is c, which is false for a missing attribute, with a given result for that case.
func IfMissing(attribute string, c Condition, holds bool) Condition {
	return Or(c, And(Bool(holds), Not(Exists(attribute))))
}

// CurrentTime is the attribute that stands in for the clock of other systems: hoist's evaluation has none.
const CurrentTime = "currentTime"

// Clock holds before or after a moment. A context without CurrentTime gets the answer of now.
func (it *Item) Clock(operator string, moment, now time.Time) Condition {
	text := moment.UTC().Format(time.RFC3339Nano)
	if !moment.Before(now) {
		it.Differs("it changes at %s only for contexts with %s; send that, or add a schedule", text, CurrentTime)
	}
	return Condition{Attribute: CurrentTime, Operator: operator, Values: Texts(text), Coerce: true,
		IfMissing: moment.Before(now) == (operator == evaluator.OpAfter)}
}

// Pattern reports whether RE2 reads a pattern that was written for a backtracking engine. One that needs such an engine leaves the item
// out; one that no engine reads matches nobody.
func (it *Item) Pattern(pattern string) bool {
	_, err := syntax.Parse(pattern, syntax.Perl)
	var wrong *syntax.Error
	broken := []syntax.ErrorCode{syntax.ErrMissingParen, syntax.ErrUnexpectedParen, syntax.ErrMissingRepeatArgument, syntax.ErrInvalidRepeatOp, syntax.ErrMissingBracket}
	if errors.As(err, &wrong) && slices.Contains(broken, wrong.Code) {
		it.Differs("%q is not a valid regular expression and matches nobody", pattern)
	} else if err != nil {
		it.Refuse("the pattern %q is not RE2; write it without look-around and back-references", pattern)
	}
	return err == nil
}
