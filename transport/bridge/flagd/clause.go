package flagd

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"
	"unicode/utf16"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/bridge"
)

func (t *translator) clauses(clauses []evaluator.Clause) (all []logic) {
	for _, c := range clauses {
		all = append(all, t.clause(c))
	}
	return all
}

// clause translates c into a JSONLogic condition.
func (t *translator) clause(c evaluator.Clause) logic {
	if !t.Charge(1 + len(c.Values)) {
		return false
	}
	switch hit, usable := t.conditions(c); {
	case c.Negate && c.IfMissing:
		return not(hit)
	case c.Negate:
		return and(usable, not(hit))
	case c.IfMissing:
		return or(hit, not(usable))
	default:
		return hit
	}
}

// conditions translates c, ignoring negate and ifMissing. hit is true if one of its values matches, and usable is true if the attribute can
// be compared. hit implies usable.
func (t *translator) conditions(c evaluator.Clause) (hit, usable logic) {
	switch c.Operator {
	case evaluator.OpAll:
		return and(t.clauses(c.Clauses)...), true
	case evaluator.OpAny:
		return or(t.clauses(c.Clauses)...), true
	case evaluator.OpSegment:
		return anyValue(c, t.member), true
	case evaluator.OpPrerequisite:
		requested := func(v evaluator.Variant) bool {
			return v.Value != nil && slices.ContainsFunc(c.Values, evaluator.String(v.Key).Equal)
		}
		return t.serves(c.Attribute, requested), t.serves(c.Attribute, func(v evaluator.Variant) bool { return v.Value != nil })
	}
	x := t.attribute(c.Attribute)
	switch {
	case c.Operator == evaluator.OpExists:
		return isPresent(x), true
	case c.Operator == evaluator.OpType:
		return anyValue(c, func(v evaluator.Value) logic { return types[v.AsString()](x) }), isPresent(x)
	case c.Operator == evaluator.OpBefore && c.Attribute == bridge.CurrentTime:
		return anyValue(c, t.before), true
	case c.As == evaluator.AsSize && c.Operator == evaluator.OpIn && len(c.Values) == 1 && c.Values[0].AsNumber() == 0:
		// Every imported truthiness test contains this clause. Its attribute may be an object, on which isList fails in the Go engine.
		return and(isPresent(x), not(op("some", op("merge", x), is(0, 0)))), isList(x)
	case c.As == evaluator.AsSize:
		size := op("reduce", x, op("+", variable("accumulator"), 1), 0)
		return and(isList(x), arithmetic(c, size)), isList(x)
	case c.Operator != evaluator.OpSome && (c.Scalar || c.Attribute == bridge.TargetingKey):
		return t.compare(c, x)
	}
	defer func(outer bool) { t.inList = outer }(t.inList)
	t.inList = true
	if c.Operator == evaluator.OpSome {
		return and(isList(x), op("some", x, and(isPresent(variable("")), and(t.clauses(c.Clauses)...)))), isList(x)
	}
	hit, usable = t.compare(c, variable(""))
	return op("some", op("merge", x), hit), op("some", op("merge", x), usable)
}

var types = map[string]func(logic) logic{"string": isText, "number": isNumber, "boolean": isBool, "list": isList, "object": isObject}

func anyValue(c evaluator.Clause, fits func(evaluator.Value) logic) logic {
	var parts []logic
	for _, v := range c.Values {
		parts = append(parts, fits(v))
	}
	return or(parts...)
}

func (t *translator) member(segment evaluator.Value) logic {
	members, err := bridge.Members(t.Snapshot, segment.AsString())
	if err != nil {
		t.Reject("%v", err)
	}
	return t.clause(members)
}

func (t *translator) before(v evaluator.Value) logic {
	moment, err := time.Parse(time.RFC3339, v.AsString())
	if err != nil || moment.Nanosecond() != 0 {
		t.Reject("flagd's clock has whole seconds; write the time in RFC 3339 without fractions")
	}
	return op("<", variable("$flagd.timestamp"), moment.Unix())
}

// attribute translates an attribute name or JSON pointer into a variable reference.
func (t *translator) attribute(name string) logic {
	if strings.ContainsAny(name, `.\`) {
		t.Reject("flagd would read the attribute %q as a path", name)
	}
	if pointer, ok := strings.CutPrefix(name, "/"); ok {
		name = strings.NewReplacer("/", ".", "~1", "/", "~0", "~").Replace(pointer)
	}
	if t.inList { // the first path element is evaluator.Item
		_, name, _ = strings.Cut(name, ".")
	}
	return variable(name)
}

var signs = map[string]string{
	evaluator.OpLess:         "<",
	evaluator.OpLessEqual:    "<=",
	evaluator.OpGreater:      ">",
	evaluator.OpGreaterEqual: ">=",
	"eq":                     "=",
}

// compare is like conditions for a single value x. Inside a list it avoids flagd's custom operators, on which the JavaScript provider fails
// there.
func (t *translator) compare(c evaluator.Clause, x logic) (hit, usable logic) {
	order, version := strings.CutPrefix(c.Operator, "semver-")
	switch sign := signs[order]; {
	case c.IgnoreCase:
		t.Reject("flagd cannot ignore case")
	case version && (t.inList || c.As != evaluator.AsTaggedVersion):
		t.Reject("flagd compares versions only if the clause has 'scalar: true' and 'as: tagged-version'")
	case version:
		single := and(isPresent(x), is(x, x), isSingle(x))
		return and(single, anyValue(c, func(v evaluator.Value) logic { return op("sem_ver", x, sign, v) })),
			and(single, op("sem_ver", x, ">=", "0.0.0-0"))
	case c.Operator == evaluator.OpShare:
		usable = t.hasKey(c.Attribute)
		return and(usable, anyValue(c, func(v evaluator.Value) logic { return t.share(c, v) })), usable
	case c.As == evaluator.AsText:
		return and(isText(x), anyValue(c, func(v evaluator.Value) logic { return op(sign, x, v) })), isText(x)
	case c.As == evaluator.AsNumber:
		n := op("or", x, 0) // Python does not convert the empty string to a number
		usable = and(looksNumeric(x), or(op("<", n, 1), op(">", n, 0)))
		return and(usable, arithmetic(c, n)), usable
	case (sign != "" || c.Operator == evaluator.OpModulo) && !c.Coerce:
		return and(isNumber(x), arithmetic(c, x)), isNumber(x)
	case c.Operator == evaluator.OpIn:
		return oneOf(c, x), isScalar(x)
	case c.Coerce:
		t.Reject("flagd has no %s with coerce", c.Operator)
	case c.Operator == evaluator.OpStartsWith, c.Operator == evaluator.OpEndsWith, c.Operator == evaluator.OpContains:
		checksType := !t.inList && c.Operator != evaluator.OpContains
		return and(or(checksType, isText(x)),
			anyValue(c, func(v evaluator.Value) logic { return t.matchSubstring(c.Operator, x, v.AsString()) })), isText(x)
	default:
		t.Reject("flagd has no operator %s", c.Operator)
	}
	return false, false
}

// share returns a condition that is true for users whose hash lies in the range v.
func (t *translator) share(c evaluator.Clause, v evaluator.Value) logic {
	from, to := bridge.Share(v)
	return t.inAssignedRange(&evaluator.Split{By: c.Attribute, Hash: c.Hash, Salt: c.Salt},
		[]evaluator.Range{{To: from}, {Variant: "drawn", From: from, To: to}, {From: to, To: bridge.HashSpace}})
}

// arithmetic translates in, modulo and the ordering operators for an x that is known to be a number.
func arithmetic(c evaluator.Clause, x logic) logic {
	if c.Operator == evaluator.OpModulo { // engines differ in the sign of a remainder
		divisor, remainder := c.Values[0].AsNumber(), c.Values[1].AsNumber()
		return op("in", op("%", x, divisor), []float64{remainder, remainder - divisor})
	}
	return anyValue(c, func(v evaluator.Value) logic { return op(cmp.Or(signs[c.Operator], "=="), x, v) })
}

// oneOf translates the operator in. With coerce, each value is listed in every type that has the same string representation.
func oneOf(c evaluator.Clause, x logic) logic {
	byKind := map[evaluator.ValueKind][]evaluator.Value{}
	for _, v := range c.Values {
		if c.Coerce {
			var typed evaluator.Value
			if v = evaluator.String(bridge.Text(v)); json.Unmarshal([]byte(v.AsString()), &typed) == nil &&
				bridge.Text(typed) == v.AsString() {
				byKind[typed.Kind()] = append(byKind[typed.Kind()], typed)
			}
		}
		byKind[v.Kind()] = append(byKind[v.Kind()], v)
	}
	among := func(kind evaluator.ValueKind, isKind logic) logic {
		const few = 4 // up to this many values, separate comparisons are shorter than a type check and a list
		if values := byKind[kind]; len(values) > few && kind != evaluator.KindBool {
			return and(isKind, op("in", x, values))
		}
		return anyValue(evaluator.Clause{Values: byKind[kind]}, func(v evaluator.Value) logic {
			switch n := v.AsNumber(); {
			case kind == evaluator.KindBool:
				return and(is(x, v), not(isBit(x)))
			case kind == evaluator.KindNumber && (n == 0 || n == 1):
				return and(is(x, v), isBit(x))
			}
			return is(x, v)
		})
	}
	return or(among(evaluator.KindString, isText(x)), among(evaluator.KindNumber, isNumber(x)), among(evaluator.KindBool, nil))
}

// matchSubstring returns a condition that is true if the string x starts with, ends with or contains text.
func (t *translator) matchSubstring(operator string, x logic, text string) logic {
	letters := []rune(text)
	switch {
	case operator == evaluator.OpContains:
		return op("in", text, x)
	case !t.inList:
		return op(strings.ReplaceAll(operator, "-", "_"), x, text)
	case len(utf16.Encode(letters)) != len(letters):
		t.Reject("flagd's engines disagree about the length of %q; add scalar: true", text)
	case operator == evaluator.OpStartsWith:
		return is(op("substr", x, 0, len(letters)), text)
	}
	return is(op("substr", x, -len(letters)), text)
}
