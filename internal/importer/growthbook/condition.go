package growthbook

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

type (
	value     = importer.Value
	condition = importer.Condition
)

// translateCondition translates a query on the context, or on a list element if base is set.
func (t *translator) translateCondition(base string, query value) condition {
	if query.AsString() != "" {
		t.Exclude("a condition is a string, not an object; import the payload of an SDK connection")
	}
	var all []condition
	for _, m := range query.Fields() {
		switch m.Name {
		case "$and":
			all = append(all, t.translateConditions(base, m.Value)...)
		case "$or", "$nor":
			parts := t.translateConditions(base, m.Value)
			all = append(all, importer.NotIf(m.Name == "$nor", importer.Or(importer.Bool(len(parts) == 0), importer.Or(parts...))))
		case "$not":
			all = append(all, importer.Not(t.translateCondition(base, m.Value)))
		case "$savedGroup":
			all = append(all, t.savedGroup(base, m.Value))
		default:
			all = append(all, t.translateTest(t.Path(base+m.Name), m.Value, false))
		}
	}
	return importer.And(all...)
}

func (t *translator) translateConditions(base string, list value) (parts []condition) {
	for _, query := range list.Elems() {
		parts = append(parts, t.translateCondition(base, query))
	}
	return parts
}

func fieldValue(v value, name string) value {
	m, _ := v.Field(name)
	return m
}

// maxGroups limits the saved group expansions per feature, because nested references can grow exponentially.
const maxGroups = 1000

// savedGroup inlines a saved group. An unknown or self-referencing group never matches.
func (t *translator) savedGroup(base string, reference value) condition {
	id := fieldValue(reference, "id").AsString()
	group := t.groups[id]
	t.expandedGroups++
	switch kind := fieldValue(group, "type").AsString(); {
	case kind == "" || slices.Contains(t.groupStack, id):
	case kind == "list":
		attribute, own := reference.Field("attributeKey")
		if !own {
			attribute = fieldValue(group, "attributeKey")
		}
		return inCondition(t.Path(base+attribute.AsString()), fieldValue(group, "values"), false)
	case kind == "condition" && t.expandedGroups <= maxGroups:
		t.groupStack = append(t.groupStack, id)
		defer func() { t.groupStack = t.groupStack[:len(t.groupStack)-1] }()
		return t.translateCondition(base, fieldValue(group, "condition"))
	default:
		t.Exclude("the saved group %q is remote or nested too often; make it a list", id)
	}
	return importer.Bool(false)
}

// isOperators distinguishes {"$gt": 1} from an object literal. The empty object counts as operators only in SDK 2.
func (t *translator) isOperators(v value) bool {
	return v.Kind() == evaluator.KindObject && (t.strict || len(v.Fields()) > 0) &&
		!slices.ContainsFunc(v.Fields(), func(m evaluator.Attribute) bool { return !strings.HasPrefix(m.Name, "$") })
}

// translateTest translates the query for one attribute: operators, or a value that it must equal.
func (t *translator) translateTest(name string, want value, ignoreCase bool) condition {
	switch kind := want.Kind(); {
	case t.isOperators(want):
		var all []condition
		for _, m := range want.Fields() {
			all = append(all, t.translateOperator(name, m.Name, m.Value))
		}
		return importer.And(all...)
	case kind == evaluator.KindList || kind == evaluator.KindObject:
		return t.translateEqual(name, want)
	case kind == evaluator.KindString:
		return condition{Attribute: name, Operator: evaluator.OpIn, Values: []value{want}, Scalar: true, IgnoreCase: ignoreCase,
			Coerce: !t.strict, IfMissing: !t.strict && want.AsString() == "null"}
	case t.strict || kind == evaluator.KindNull:
		return importer.Is(name, want)
	case kind == evaluator.KindBool:
		return importer.And(importer.Exists(name), importer.NotIf(!want.AsBool(), importer.Truthy(name)))
	}
	return importer.NumericOrZero(name, evaluator.OpIn, want)
}

// translateEqual compares a whole list or object, as closely as clauses allow.
func (t *translator) translateEqual(name string, want value) condition {
	switch want.Kind() {
	case evaluator.KindList:
		if len(want.Elems()) > 1 {
			t.Differs("%s is compared with a list in any order", name)
		}
		all := t.translateSize(name, evaluator.Number(float64(len(want.Elems()))))
		for _, e := range want.Elems() {
			all = importer.And(all, importer.Some(name, t.translateEqual(evaluator.Item, e)))
		}
		return all
	case evaluator.KindObject:
		t.Differs("%s is compared with an object field by field, so it also matches with extra fields", name)
		all := importer.HasType(name, "object")
		for _, m := range want.Fields() {
			inner := importer.Attribute(name, m.Name)
			if strings.HasPrefix(name, "/") {
				inner = name + importer.Attribute("", m.Name)[1:]
			}
			all = importer.And(all, t.translateEqual(inner, m.Value))
		}
		return all
	}
	return importer.Is(name, want)
}

var versionOperators = map[string]string{"$veq": evaluator.OpSemverEqual, "$vne": evaluator.OpSemverEqual,
	"$vlt": evaluator.OpSemverLess, "$vlte": evaluator.OpSemverLTE, "$vgt": evaluator.OpSemverMore, "$vgte": evaluator.OpSemverGTE}

var typeNames = map[string]string{"string": "string", "number": "number", "boolean": "boolean", "array": "list", "object": "object"}

func (t *translator) translateOperator(name, operator string, v value) condition {
	isList := importer.Bool(v.Kind() == evaluator.KindList)
	switch operator {
	case "$eq", "$ne":
		return importer.NotIf(operator == "$ne",
			importer.And(importer.Bool(importer.IsScalar(v) || v.Kind() == evaluator.KindNull), importer.Is(name, v)))
	case "$lt", "$lte", "$gt", "$gte":
		if t.strict {
			return importer.Order(name, operator[1:], v)
		}
		return importer.LooseOrder(name, operator[1:], v)
	case "$veq", "$vne", "$vlt", "$vlte", "$vgt", "$vgte":
		return importer.NotIf(operator == "$vne", t.translateVersion(name, versionOperators[operator], v))
	case "$in", "$ini", "$nin", "$nini":
		return importer.And(isList, importer.NotIf(operator[1] == 'n', inCondition(name, v, strings.HasSuffix(operator, "i"))))
	case "$inGroup", "$notInGroup":
		return importer.NotIf(operator == "$notInGroup", inCondition(name, t.savedGroupMembers(importer.Text(v)), false))
	case "$exists":
		return importer.NotIf(!importer.HoldsFor(importer.Truthy(evaluator.Item), v), importer.Exists(name))
	case "$type":
		kind := typeNames[v.AsString()]
		return importer.IfMissing(name, importer.And(importer.Bool(kind != ""), importer.HasType(name, kind)), v.AsString() == "null")
	case "$not":
		return importer.Not(t.translateTest(name, v, false))
	case "$regex", "$regexi":
		return t.translatePattern(name, v, operator == "$regexi")
	case "$notRegex", "$notRegexi":
		t.Differs("%s is read as in GrowthBook's Python SDK; in an SDK that does not support it, it never matches", operator)
		return importer.And(importer.Bool(t.Pattern(v.AsString())), importer.HasType(name, "string"),
			importer.Not(t.translatePattern(name, v, operator == "$notRegexi")))
	case "$size":
		return t.translateSize(name, v)
	case "$elemMatch":
		return t.translateElemMatch(name, v)
	case "$all", "$alli":
		all := importer.And(isList, importer.HasType(name, "list"))
		for _, want := range v.Elems() {
			all = importer.And(all, importer.Some(name, t.translateTest(evaluator.Item, want, operator == "$alli")))
		}
		return all
	}
	t.Differs("the operator %s is unknown and never matches", operator)
	return importer.Bool(false)
}

// savedGroupMembers reads both forms of a saved group: a bare list, or an object with type and values.
func (t *translator) savedGroupMembers(id string) value {
	group := t.groups[id]
	if group.Kind() != evaluator.KindObject {
		return group
	}
	if fieldValue(group, "type").AsString() != "list" {
		t.Exclude("the members of the saved group %q are not in the payload; make it a list", id)
	}
	return fieldValue(group, "values")
}

func inCondition(name string, list value, ignoreCase bool) condition {
	c := importer.AnyOf(condition{Attribute: name, Operator: evaluator.OpIn, IgnoreCase: ignoreCase},
		importer.Readable(evaluator.OpIn, list.Elems()...)...)
	return importer.IfMissing(name, c, slices.ContainsFunc(list.Elems(), value{}.Equal))
}

// translateVersion compares versions. SDK 1 treats anything but a string or number as version 0, and SDK 2 compares only values of the same
// type.
func (t *translator) translateVersion(name, operator string, bound value) condition {
	kind := map[evaluator.ValueKind]string{evaluator.KindString: "string", evaluator.KindNumber: "number"}[bound.Kind()]
	if kind == "" {
		bound = evaluator.Number(0)
	}
	c := condition{
		Attribute: evaluator.Item,
		Operator:  operator,
		Values:    importer.Strings(importer.Text(bound)),
		As:        evaluator.AsPaddedVersion,
		Scalar:    true,
	}
	c.IfMissing = !t.strict && importer.HoldsFor(c, evaluator.Number(0))
	c.Attribute = name
	if t.strict {
		return importer.And(importer.Bool(kind != ""), importer.HasType(name, kind), c)
	}
	return c
}

// translatePattern translates a regex test. SDK 1 matches a missing attribute as the string "null".
func (t *translator) translatePattern(name string, pattern value, ignoreCase bool) condition {
	if !t.Pattern(pattern.AsString()) {
		return importer.Bool(false)
	}
	c := condition{
		Attribute:  evaluator.Item,
		Operator:   evaluator.OpMatches,
		Values:     []value{pattern},
		Scalar:     true,
		IgnoreCase: ignoreCase,
		Coerce:     !t.strict,
	}
	missing := !t.strict && importer.HoldsFor(c, evaluator.String("null"))
	c.Attribute = name
	return importer.IfMissing(name, c, missing)
}

func (t *translator) translateSize(name string, want value) condition {
	tests := want.Fields()
	if !t.isOperators(want) {
		tests = []evaluator.Attribute{{Name: "$eq", Value: want}}
	}
	all := importer.Or(importer.Bool(len(tests) > 0), importer.HasType(name, "list"))
	for _, m := range tests {
		c := condition{
			Attribute: name,
			Operator:  evaluator.OpIn,
			Values:    []value{m.Value},
			As:        evaluator.AsSize,
			Negate:    m.Name == "$ne" || m.Name == "$nin",
		}
		switch m.Name {
		case "$eq", "$ne":
		case "$in", "$nin":
			c.Values = m.Value.Elems()
		case "$lt", "$lte", "$gt", "$gte":
			c.Operator = m.Name[1:]
		default:
			t.Exclude("hoist cannot express %s inside $size; compare the size with numbers", m.Name)
		}
		all = importer.And(all, c)
	}
	return all
}

// translateElemMatch translates $elemMatch. SDK 1 skips elements that are not truthy.
func (t *translator) translateElemMatch(name string, want value) condition {
	logical := func(m evaluator.Attribute) bool {
		return slices.Contains([]string{"$and", "$or", "$nor", "$savedGroup"}, m.Name)
	}
	counts := importer.Or(importer.Bool(t.strict), importer.Truthy(evaluator.Item))
	if t.isOperators(want) && !(t.strict && slices.ContainsFunc(want.Fields(), logical)) {
		return importer.Some(name, importer.And(counts, t.translateTest(evaluator.Item, want, false)))
	}
	return importer.Some(name, importer.And(counts, t.translateCondition(evaluator.Item+".", want)))
}
