package importer

import "github.com/hoistflags/hoist/evaluator"

// JavaScriptLimit is a limit of the systems that use JavaScript's comparison semantics. Its value is fixed by earlier releases.
const JavaScriptLimit = "A list or an object is never turned into a text or a number to be compared, and 0x10 is no number."

// Truthy matches everything except a missing attribute, false, 0 and the empty string.
func Truthy(attribute string) Condition {
	return And(Exists(attribute), Not(Is(attribute, evaluator.Bool(false), evaluator.Number(0), evaluator.String(""))))
}

// ToNumber converts a value as JavaScript's arithmetic does. It returns false for NaN.
func ToNumber(v Value) (float64, bool) {
	switch {
	case v.Kind() == evaluator.KindString:
		return evaluator.LooseNumber(v.AsString())
	case v.AsBool():
		return 1, true
	}
	return v.AsNumber(), v.Kind() != evaluator.KindList && v.Kind() != evaluator.KindObject
}

// Numeric compares both sides as numbers. It is false for a missing attribute.
func Numeric(attribute, operator string, v Value) Condition {
	n, ok := ToNumber(v)
	if v.Kind() != evaluator.KindUnusable { // keep an unusable number, so that validation excludes the flag with a reason
		v = evaluator.Number(n)
	}
	return And(Bool(ok), Condition{Attribute: attribute, Operator: operator, Values: []Value{v}, As: evaluator.AsNumber, Scalar: true})
}

// NumericOrZero is Numeric with 0 for a missing attribute.
func NumericOrZero(attribute, operator string, v Value) Condition {
	return IfMissing(attribute, Numeric(attribute, operator, v), HoldsFor(Numeric(evaluator.Item, operator, v), evaluator.Number(0)))
}

// LooseOrder implements JavaScript's <, <=, > and >=: two strings are compared as strings, and everything else as numbers.
func LooseOrder(attribute, operator string, v Value) Condition {
	if v.Kind() != evaluator.KindString {
		return NumericOrZero(attribute, operator, v)
	}
	return Or(Order(attribute, operator, v), And(Not(HasType(attribute, "string")), NumericOrZero(attribute, operator, v)))
}

// Order compares strings with strings and numbers with numbers.
func Order(attribute, operator string, v Value) Condition {
	c := Condition{Attribute: attribute, Operator: operator, Scalar: true}
	if v.Kind() == evaluator.KindString {
		c.As = evaluator.AsText
		return AnyOf(c, v)
	}
	return AnyOf(c, Readable(operator, v)...)
}

// LooseEqual is JavaScript's ==.
func LooseEqual(attribute string, v Value) Condition {
	switch v.Kind() {
	case evaluator.KindNull:
		return Is(attribute, v)
	case evaluator.KindString:
		values := []Value{v}
		if n, ok := ToNumber(v); ok && max(n, -n) < 1<<53 {
			if values = append(values, evaluator.Number(n)); n == 0 || n == 1 {
				values = append(values, evaluator.Bool(n == 1))
			}
		}
		return Is(attribute, values...)
	}
	return Numeric(attribute, evaluator.OpIn, v)
}
