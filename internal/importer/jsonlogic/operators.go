package jsonlogic

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

var orderingOperators = map[string]string{
	"<":  evaluator.OpLess,
	"<=": evaluator.OpLessEqual,
	">":  evaluator.OpGreater,
	">=": evaluator.OpGreaterEqual,
}

// Mirrored returns the equivalent comparison for swapped operands.
func Mirrored(name string) string { return strings.NewReplacer("<", ">", ">", "<").Replace(name) }

// applyOperator applies an operator that needs all of its operands.
func (t *Translator) applyOperator(name string, terms []Term) []Case {
	switch n := len(terms); {
	case name == "cat":
		return t.translateCat(terms)
	case n == 2 && (name == "==" || name == "===" || orderingOperators[name] != ""):
		return Boolean(t.compare(name, terms[0], terms[1]))
	case n == 2 && (name == "!=" || name == "!=="):
		return Boolean(importer.Not(t.compare("="+name[1:], terms[0], terms[1])))
	case n == 3 && (name == "<" || name == "<="):
		return Boolean(importer.And(t.compare(name, terms[0], terms[1]), t.compare(name, terms[1], terms[2])))
	case n == 2 && name == "in":
		return Boolean(t.translateIn(terms[0], terms[1]))
	case n == 2 && name == "%" && terms[0].IsAttribute() && terms[1].Value.AsNumber() > 0:
		return Always(Term{Attribute: terms[0].Attribute, Divisor: terms[1].Value.AsNumber()})
	}
	return t.foldArithmetic(name, terms)
}

var arithmeticOperators = map[string]func(x, y float64) float64{
	"+": func(x, y float64) float64 { return x + y }, "-": func(x, y float64) float64 { return x - y },
	"*": func(x, y float64) float64 { return x * y }, "/": func(x, y float64) float64 { return x / y },
	"%": math.Mod, "min": math.Min, "max": math.Max,
}

// otherOperators lists the JSONLogic operators that are only partly supported, or not at all.
var otherOperators = strings.Fields("== === != !== < <= > >= in missing missing_some map filter reduce merge substr log")

// foldArithmetic folds operations on constants.
func (t *Translator) foldArithmetic(name string, terms []Term) []Case {
	if arithmeticOperators[name] == nil && !slices.Contains(otherOperators, name) {
		t.Exclude("the operator %s is unknown; correct it at the source", name)
		return Constant(value{})
	}
	terms = slices.Clone(terms)
	for i, term := range terms {
		if term.Clock && t.InWeights {
			t.Differs("its weights depend on the time and are frozen at their current values; import again, or continue with a schedule")
			terms[i] = Term{Value: evaluator.Number(float64(t.Builder.Now.Unix()))}
		}
	}
	if arithmeticOperators[name] == nil || len(terms) < 2 ||
		slices.ContainsFunc(terms, func(x Term) bool { return x.Value.Kind() != evaluator.KindNumber }) {
		return t.Unsupported("this use of the operator " + name)
	}
	result := terms[0].Value.AsNumber()
	for _, term := range terms[1:] {
		result = arithmeticOperators[name](result, term.Value.AsNumber())
	}
	return Constant(evaluator.Number(result))
}

// translateCat supports one attribute between constant strings, which is what the salt of a split can express.
func (t *Translator) translateCat(terms []Term) []Case {
	joined, text := Term{Joined: true}, ""
	for _, term := range terms {
		switch {
		case term.IsConstant() && term.Value.Kind() == evaluator.KindNull:
		case importer.IsScalar(term.Value):
			text += importer.Text(term.Value)
		case joined.Attribute == "" && (term.IsAttribute() || term.Joined):
			joined.Attribute, joined.Prefix, text = term.Attribute, text+term.Prefix, term.Suffix
		default:
			return t.Unsupported("cat of more than one attribute")
		}
	}
	joined.Suffix = text
	if joined.Attribute == "" {
		return Constant(evaluator.String(text))
	}
	return Always(joined)
}

func (t *Translator) compare(name string, left, right Term) condition {
	if !right.IsConstant() {
		name, left, right = Mirrored(name), right, left
	}
	order, v := orderingOperators[name], right.Value
	switch number := v.Kind() == evaluator.KindNumber; {
	case !right.IsConstant():
		t.Unsupported("a comparison of two attributes")
	case left.Clock && order != "" && number:
		// The clock has whole seconds, so "> 5" starts at 6.
		first := math.Ceil(v.AsNumber())
		if name == ">" || name == "<=" {
			first = math.Floor(v.AsNumber()) + 1
		}
		const year10000 = 253_402_300_800
		return importer.NotIf(name[0] == '>',
			t.Clock(evaluator.OpBefore, time.Unix(int64(min(max(first, 0), year10000-1)), 0), t.Builder.Now))
	case left.Divisor != 0 && order == "" && number && v.AsNumber() >= 0:
		c := condition{Attribute: left.Attribute, Operator: evaluator.OpModulo, Values: []value{evaluator.Number(left.Divisor), v},
			As: evaluator.AsNumber, Scalar: true, IfMissing: v.AsNumber() == 0}
		// In JavaScript a negative number leaves a negative remainder.
		return importer.And(c,
			importer.Or(importer.Bool(c.IfMissing), importer.Numeric(left.Attribute, evaluator.OpGreater, evaluator.Number(0))))
	}
	return t.Test(left, func(attribute string) condition {
		switch name {
		case "==":
			return importer.LooseEqual(attribute, v)
		case "===":
			return importer.Is(attribute, v)
		}
		// In the engines of both systems, a missing attribute is below 1 and above -1, but not equal to 0.
		if n, ok := importer.ToNumber(v); ok && n == 0 && importer.IsScalar(v) {
			return importer.And(importer.Exists(attribute), importer.LooseOrder(attribute, order, v))
		}
		return importer.LooseOrder(attribute, order, v)
	})
}

// longestHaystack limits a constant string in which an attribute is searched. hoist has no such operator, so every substring is listed, and
// their number is quadratic in the length.
const longestHaystack = 64

// translateIn tests for an element of a list, or a substring of a string.
func (t *Translator) translateIn(needle, haystack Term) condition {
	if needle.IsConstant() {
		return t.Test(haystack, func(attribute string) condition {
			part := importer.AnyOf(condition{Attribute: attribute, Operator: evaluator.OpContains, Scalar: true},
				importer.Strings(importer.Text(needle.Value))...)
			return importer.Or(part, importer.Some(attribute, importer.Is(evaluator.Item, needle.Value)))
		})
	}
	values, text := haystack.Value.Elems(), []rune(haystack.Value.AsString())
	if !haystack.IsConstant() || len(text) > longestHaystack {
		t.Unsupported("whether an attribute is part of another, or of a long string")
		return importer.Bool(false)
	}
	parts := map[string]bool{}
	for from := range text {
		for to := from; to <= len(text); to++ {
			parts[string(text[from:to])] = true
		}
	}
	values = slices.Concat(values, importer.Strings(importer.Sorted(parts)...))
	return t.Test(needle, func(attribute string) condition { return importer.Is(attribute, values...) })
}
