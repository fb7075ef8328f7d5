package flagsmith

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

type segment struct {
	ID            int64
	Name          string
	Rules         []rule
	FeatureStates []featureState
}

type rule struct {
	Type       string
	Rules      []rule
	Conditions []struct {
		Property, Operator string
		Value              importer.Value
	}
}

// translator translates one segment.
type translator struct {
	*importer.Item
	document *document
	id       string
}

// translateSegment translates a segment and returns its key, which is based on the ID because names need not be unique.
func (d *document) translateSegment(b *importer.Builder, s segment) string {
	out := b.Segment(fmt.Sprint("segment-", s.ID))
	out.Def.Name = s.Name
	if t := (translator{out.Item, d, fmt.Sprint(s.ID)}); len(s.Rules) > 0 {
		out.Rule(t.translateRule(rule{Type: "ALL", Rules: s.Rules}))
	}
	return out.Key
}

// translateRule applies the rule's type separately to its conditions and to its nested rules.
func (t translator) translateRule(r rule) importer.Condition {
	var conditions, rules []importer.Condition
	for _, c := range r.Conditions {
		conditions = append(conditions, t.translateCondition(c.Property, c.Operator, importer.Text(c.Value)))
	}
	for _, inner := range r.Rules {
		rules = append(rules, t.translateRule(inner))
	}
	join := func(parts []importer.Condition) importer.Condition {
		if r.Type == "ALL" || len(parts) == 0 {
			return importer.And(parts...)
		}
		if r.Type != "ANY" && r.Type != "NONE" {
			t.Exclude("a rule has the type %q; write ALL, ANY or NONE", r.Type)
		}
		return importer.NotIf(r.Type == "NONE", importer.Or(parts...))
	}
	return importer.And(join(conditions), join(rules))
}

// traitPath matches a JSONPath to one trait, in dot or bracket notation.
var traitPath = regexp.MustCompile(`^\$\.identity\.traits(?:\.([^.\[*]+)|\['([^'\\]+)'\]|\["([^"\\]+)"\])$`)

// translateCondition resolves the property, which may be a JSONPath into Flagsmith's evaluation context. The name of the environment is
// known at import time, so a test of it becomes a constant.
func (t translator) translateCondition(property, operator, text string) importer.Condition {
	switch trait := traitPath.FindStringSubmatch(property); {
	case operator == "PERCENTAGE_SPLIT" && (property == "" || property == "$.identity.key"):
		return percentageCondition(t.document.byIdentity(t.Item, t.id), text)
	case property == "$.environment.name":
		return importer.Bool(importer.HoldsFor(t.Accepts(t.translateTest(evaluator.Item, operator, text)),
			evaluator.String(t.document.Name)))
	case property == "$.identity.identifier":
		property = importer.TargetingKey
	case trait != nil:
		property = cmp.Or(trait[1:]...)
	case strings.HasPrefix(property, "$."):
		t.Exclude("hoist cannot target by %s; send it as a trait, or write a prerequisite", property)
	}
	return t.translateTest(importer.Attribute(property), operator, text)
}

func percentageCondition(bucketing importer.Bucketing, text string) importer.Condition {
	limit, ok := parseNumber(text)
	return importer.And(importer.Bool(ok), bucketing.Share(0, bucketBoundary(func(percent float64) bool { return percent > limit })))
}

// parseNumber parses an operand. It rejects blank strings, and numbers too large for a float64 to hold exactly.
func parseNumber(text string) (float64, bool) {
	n, ok := evaluator.LooseNumber(text)
	return n, ok && strings.TrimSpace(text) != "" && max(n, -n) < 1<<53
}

var orderingOperators = map[string]string{"LESS_THAN": evaluator.OpLess, "LESS_THAN_INCLUSIVE": evaluator.OpLessEqual,
	"GREATER_THAN": evaluator.OpGreater, "GREATER_THAN_INCLUSIVE": evaluator.OpGreaterEqual,
	"EQUAL": evaluator.OpIn, "NOT_EQUAL": evaluator.OpIn}

func (t translator) translateTest(name, operator, text string) importer.Condition {
	contains := importer.AnyOf(importer.Condition{Attribute: name, Operator: evaluator.OpContains}, evaluator.String(text))
	switch operator {
	case "IS_SET", "IS_NOT_SET":
		return importer.NotIf(operator == "IS_NOT_SET", importer.Exists(name))
	case "CONTAINS", "NOT_CONTAINS":
		contains.Negate = contains.Negate != (operator == "NOT_CONTAINS")
		if !contains.Negate && strings.Trim(text, "-.0123456789") != "" { // the operand cannot be a substring of a number
			return contains
		}
		return importer.And(contains, importer.Not(isNumber(name)))
	case "IN":
		return inCondition(name, text)
	case "REGEX":
		return importer.And(importer.Bool(t.Pattern(text)), patternCondition(name, text))
	case "MODULO":
		return moduloCondition(name, text)
	case "PERCENTAGE_SPLIT":
		return percentageCondition(importer.Bucketing{
			By:   name,
			Hash: evaluator.HashFlagsmith,
			Salt: t.id + "," + evaluator.KeyPlaceholder,
		}, text)
	}
	if orderingOperators[operator] == "" {
		t.Differs("the operator %q is unknown and never matches", operator)
		return importer.Bool(false)
	}
	return t.compare(name, orderingOperators[operator], operator == "NOT_EQUAL", text)
}

// decimalPattern matches a string that converts to a number with a decimal point.
var decimalPattern = regexp.MustCompile(`^-?\d+\.\d+$`)

// inCondition parses a JSON list or comma-separated strings. Besides strings, only integers can match.
func inCondition(name, text string) importer.Condition {
	var list, values []importer.Value
	if !strings.HasPrefix(text, "[") || importer.Decode([]byte(text), &list) != nil {
		list = importer.Strings(strings.Split(text, ",")...)
	}
	for _, v := range list {
		text := importer.Text(v)
		if !decimalPattern.MatchString(text) {
			values = append(values, evaluator.String(text))
		}
		if n, ok := parseNumber(text); ok && strconv.FormatInt(int64(n), 10) == text {
			values = append(values, evaluator.Number(n))
		}
	}
	return importer.In(name, values...)
}

// matchingBooleans returns the boolean traits that pass a test. forFalse and forTrue are the values that Flagsmith's Python engine compares
// instead: 0 and 1, or "False" and "True".
func matchingBooleans(test importer.Condition, forFalse, forTrue importer.Value) (values []importer.Value) {
	test.Attribute = evaluator.Item
	for i, v := range []importer.Value{forFalse, forTrue} {
		if importer.HoldsFor(test, v) {
			values = append(values, evaluator.Bool(i == 1))
		}
	}
	return values
}

var zero, one = evaluator.Number(0), evaluator.Number(1)

// patternCondition matches at the start of the trait's string form.
func patternCondition(name, text string) importer.Condition {
	c := importer.Condition{Attribute: name, Operator: evaluator.OpMatches, Values: importer.Strings("^(?:" + text + ")"), Coerce: true}
	ours, theirs := matchingBooleans(c, evaluator.Bool(false), evaluator.Bool(true)),
		matchingBooleans(c, evaluator.String("False"), evaluator.String("True"))
	return importer.Or(importer.And(c, importer.Not(importer.In(name, ours...))), importer.In(name, theirs...))
}

// moduloCondition parses the operand "DIVISOR|REMAINDER". A malformed operand never matches.
func moduloCondition(name, text string) importer.Condition {
	before, after, _ := strings.Cut(text, "|")
	divisor, first := parseNumber(before)
	rest, second := parseNumber(after)
	if !first || !second {
		return importer.Bool(false)
	}
	c := importer.Condition{
		Attribute: name,
		Operator:  evaluator.OpModulo,
		Values:    []importer.Value{evaluator.Number(divisor), evaluator.Number(rest)},
		As:        evaluator.AsNumber,
	}
	return importer.Or(importer.And(c, isNumber(name)), importer.In(name, matchingBooleans(c, zero, one)...))
}

// isNumber also matches numeric strings, which Flagsmith converts before comparing.
func isNumber(name string) importer.Condition {
	// a negated empty list matches every number
	return importer.Condition{Attribute: name, Operator: evaluator.OpLess, Coerce: true, Negate: true}
}

// compare converts the operand to the trait's type, and does not match if that fails. The result therefore has one alternative per type.
func (t translator) compare(name, operator string, negate bool, text string) importer.Condition {
	truth := importer.Condition{Operator: operator, Values: []importer.Value{one}, Negate: negate}
	if text == "false" || text == "False" {
		truth.Values[0] = zero
	}
	return importer.Or(compareTexts(name, operator, negate, text), importer.In(name, matchingBooleans(truth, zero, one)...),
		t.compareNumbers(name, operator, negate, text))
}

func compareTexts(name, operator string, negate bool, text string) importer.Condition {
	c := importer.Condition{Attribute: name, Operator: operator, Values: importer.Strings(text), Negate: negate}
	switch version, isVersion := strings.CutSuffix(text, ":semver"); {
	case isVersion:
		c = importer.Version(name, "semver-"+strings.Replace(operator, evaluator.OpIn, "eq", 1),
			evaluator.AsFullVersion, evaluator.String(version))
		c.Negate = negate && !importer.IsFalse(c)
		return c
	case operator != evaluator.OpIn:
		c.As = evaluator.AsText
	case negate:
		c = importer.And(c, importer.HasType(name, "string"))
	default:
		return c
	}
	return importer.And(c, importer.Not(isNumber(name)))
}

func (t translator) compareNumbers(name, operator string, negate bool, text string) importer.Condition {
	n, ok := parseNumber(text)
	with := func(operator string) importer.Condition {
		return importer.Condition{Attribute: name, Operator: operator, Values: []importer.Value{evaluator.Number(n)}, Coerce: true}
	}
	c := with(operator)
	switch {
	case !ok:
		return importer.Bool(false)
	case negate:
		c = importer.Or(with(evaluator.OpLess), with(evaluator.OpGreater))
	case operator == evaluator.OpIn:
		c = importer.And(with(evaluator.OpLessEqual), with(evaluator.OpGreaterEqual))
	}
	if !strings.ContainsAny(text, ".eE") {
		return c
	}
	t.Differs("in Flagsmith an integer trait never matches %s, and hoist treats 5.0 as an integer; send such values of %s as text",
		text, name)
	return importer.And(c, importer.Condition{Attribute: name, Operator: evaluator.OpContains, Values: importer.Strings("."), Coerce: true})
}
