package launchdarkly

import (
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

type clause struct {
	ContextKind, Attribute, Op string
	Values                     []importer.Value
	Negate                     bool
}

var operators = map[string]string{
	"in": evaluator.OpIn, "startsWith": evaluator.OpStartsWith, "endsWith": evaluator.OpEndsWith, "contains": evaluator.OpContains,
	"matches": evaluator.OpMatches, "before": evaluator.OpBefore, "after": evaluator.OpAfter,
	"lessThan": evaluator.OpLess, "lessThanOrEqual": evaluator.OpLessEqual,
	"greaterThan": evaluator.OpGreater, "greaterThanOrEqual": evaluator.OpGreaterEqual,
	"semVerEqual": evaluator.OpSemverEqual, "semVerLessThan": evaluator.OpSemverLess, "semVerGreaterThan": evaluator.OpSemverMore,
}

func (d *document) translateClauses(it *importer.Item, clauses []clause) importer.Condition {
	var all []importer.Condition
	for _, c := range clauses {
		all = append(all, d.translateClause(it, c))
	}
	return importer.And(all...)
}

// translateClause translates one clause. A segment that is missing from the SDK payload never matches. The flag API returns no segments, so
// there the reference is kept, and the flag is later excluded because of it.
func (d *document) translateClause(it *importer.Item, c clause) importer.Condition {
	var either []importer.Condition
	switch name := attributeName(c.ContextKind, c.Attribute); {
	case c.Op == "segmentMatch":
		for _, v := range c.Values {
			if s := d.Segments[v.AsString()]; s != nil && !s.Deleted || !d.isComplete() {
				either = append(either, importer.InSegment(v.AsString()))
			}
		}
	case c.Attribute == "kind" && c.Op == "in":
		for _, v := range c.Values {
			either = append(either, importer.And(importer.Bool(v.AsString() != ""), importer.Exists(keyOf(v.AsString()))))
		}
	case c.Attribute == "kind":
		it.Differs("it tests the context kind with %s; send the kinds as a list in the attribute 'kind'", c.Op)
		either = append(either, c.compare(it, "kind"))
	case name == attributeName(c.ContextKind, "anonymous"): // defaults to false
		holds := importer.IfMissing(name, c.compare(it, name), importer.HoldsFor(c.compare(it, evaluator.Item), evaluator.Bool(false)))
		return importer.And(importer.Exists(keyOf(c.ContextKind)), importer.NotIf(c.Negate, holds))
	case c.Negate: // true for an attribute of the wrong type, false for a missing one
		return importer.And(importer.Exists(name), importer.Not(c.compare(it, name)))
	default:
		return c.compare(it, name)
	}
	return importer.NotIf(c.Negate, importer.Or(either...))
}

func (c clause) compare(it *importer.Item, name string) importer.Condition {
	operator, known := operators[c.Op]
	if !known {
		it.Differs("the operator %q is unknown and never matches", c.Op)
		return importer.Bool(false)
	}
	values := importer.Readable(operator, c.Values...)
	if operator == evaluator.OpMatches && len(values) < len(c.Values) {
		it.Differs("a pattern that is not RE2 never matches, as in LaunchDarkly's Go SDK; its other SDKs may support it")
	}
	composite := func(v importer.Value) bool { return v.Kind() == evaluator.KindList || v.Kind() == evaluator.KindObject }
	if operator == evaluator.OpIn && slices.ContainsFunc(c.Values, composite) {
		it.Differs("lists and objects among the values of %s never match", name)
	}
	return importer.AnyOf(importer.Condition{Attribute: name, Operator: operator}, values...)
}

func isUser(kind string) bool { return kind == "" || kind == "user" }

func keyOf(kind string) string { return attributeName(kind, "key") }

// attributeName returns where flatten puts an attribute of a context kind. A leading slash starts a path only if a kind is given.
func attributeName(kind, reference string) string {
	if kind == "" || !strings.HasPrefix(reference, "/") {
		if !isUser(kind) {
			return importer.Attribute(kind, reference)
		}
		reference = importer.Attribute(reference)
	} else if !isUser(kind) {
		return "/" + kind + reference
	} else if !strings.ContainsAny(reference[1:], "/~") {
		reference = reference[1:]
	}
	if reference == "key" {
		return importer.TargetingKey
	}
	return reference
}

// flattenContext moves the user's attributes to the top level, and nests every other kind under its name.
func flattenContext(theirs map[string]any) map[string]any {
	kind, _ := theirs["kind"].(string)
	kinds := maps.Clone(theirs)
	delete(kinds, "kind")
	switch kind {
	case "multi":
	case "": // a legacy user without a kind
		user := map[string]any{}
		custom, _ := kinds["custom"].(map[string]any)
		delete(kinds, "custom")
		maps.Copy(user, custom)
		maps.Copy(user, kinds)
		kinds = map[string]any{"user": user}
	default:
		kinds = map[string]any{kind: kinds}
	}
	ours := map[string]any{}
	user, _ := kinds["user"].(map[string]any)
	maps.Copy(ours, user)
	if key, ok := user["key"]; ok {
		ours[importer.TargetingKey] = key
		delete(ours, "key")
	}
	ours["kind"] = importer.Sorted(kinds)
	delete(kinds, "user")
	maps.Copy(ours, kinds)
	return ours
}
