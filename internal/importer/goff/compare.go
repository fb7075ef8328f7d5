package goff

import (
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

var valueTypeNames = map[evaluator.ValueKind]string{
	evaluator.KindString: "string",
	evaluator.KindNumber: "number",
	evaluator.KindBool:   "boolean",
}

// completeComparison completes c with a literal. The result matches only attributes of the literal's type. Strings are compared in lower
// case.
func (p *queryParser) completeComparison(c importer.Condition, literal string) importer.Condition {
	affix := c.Operator == evaluator.OpContains || c.Operator == evaluator.OpStartsWith || c.Operator == evaluator.OpEndsWith
	order := !affix && c.Operator != evaluator.OpIn
	if !affix && versionPattern.MatchString(literal) {
		c.Operator, c.As = "semver-"+strings.Replace(c.Operator, evaluator.OpIn, "eq", 1), evaluator.AsFullVersion
		return importer.AnyOf(c, evaluator.String(literal))
	}
	v := p.parseValue(literal)
	isText := v.Kind() == evaluator.KindString
	switch {
	case affix && !isText:
		p.fail(literal, "a string")
	case v.Kind() == evaluator.KindNumber && !strings.ContainsAny(literal, ".eE"):
		return compareWhole(c, v.AsNumber())
	case order && (v.Kind() == evaluator.KindBool || v.Kind() == evaluator.KindNull):
		p.fail(literal, "a number, a version or a string")
	case order:
		if isText {
			p.Differs("%s is compared as text, with upper case before lower case", c.Attribute)
		}
		return importer.Order(c.Attribute, c.Operator, v)
	case v.Kind() == evaluator.KindNull:
		return importer.NotIf(!c.Negate, importer.Exists(c.Attribute))
	}
	c.IgnoreCase = isText
	typed := importer.Or(importer.Bool(!c.Negate), importer.HasType(c.Attribute, valueTypeNames[v.Kind()]))
	return importer.And(typed, importer.AnyOf(c, importer.Readable(c.Operator, v)...))
}

// compareWhole compares with an integer after truncating the attribute toward zero: 5.5 equals 5 and is not greater.
func compareWhole(c importer.Condition, n float64) importer.Condition {
	atLeast := func(n float64) importer.Condition {
		if n > 0 {
			return importer.Order(c.Attribute, evaluator.OpGreaterEqual, evaluator.Number(n))
		}
		return importer.Order(c.Attribute, evaluator.OpGreater, evaluator.Number(n-1))
	}
	atMost := func(n float64) importer.Condition {
		if n < 0 {
			return importer.Order(c.Attribute, evaluator.OpLessEqual, evaluator.Number(n))
		}
		return importer.Order(c.Attribute, evaluator.OpLess, evaluator.Number(n+1))
	}
	switch c.Operator {
	case evaluator.OpLess:
		return atMost(n - 1)
	case evaluator.OpLessEqual:
		return atMost(n)
	case evaluator.OpGreater:
		return atLeast(n + 1)
	case evaluator.OpGreaterEqual:
		return atLeast(n)
	}
	if c.Negate {
		return importer.Or(atMost(n-1), atLeast(n+1))
	}
	return importer.And(atLeast(n), atMost(n))
}

// defaultValues holds the values that a query sees if a context lacks these attributes.
var defaultValues = map[string]importer.Value{"anonymous": evaluator.Bool(false), importer.TargetingKey: evaluator.String("")}

// withDefaults makes each clause treat a missing attribute like its default value.
func withDefaults(c importer.Condition) importer.Condition {
	if c.Operator == evaluator.OpAll || c.Operator == evaluator.OpAny {
		parts := make([]importer.Condition, len(c.Clauses))
		for i, part := range c.Clauses {
			parts[i] = withDefaults(part)
		}
		if c.Operator == evaluator.OpAll {
			return importer.NotIf(c.Negate, importer.And(parts...))
		}
		return importer.NotIf(c.Negate, importer.Or(parts...))
	}
	value, has := defaultValues[c.Attribute]
	probe := c
	probe.Attribute = evaluator.Item
	switch {
	case !has || importer.HoldsFor(probe, value) == importer.Holds(probe):
		return c
	case importer.Holds(probe):
		return importer.And(importer.Exists(c.Attribute), c)
	}
	return importer.IfMissing(c.Attribute, c, true)
}
