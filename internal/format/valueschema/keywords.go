package valueschema

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/spelling"
)

// keywords lists the keywords of all supported drafts, and the common annotation "example".
var keywords = strings.Fields(`type enum const format properties patternProperties additionalProperties unevaluatedProperties propertyNames
	required dependencies dependentRequired dependentSchemas minProperties maxProperties items prefixItems additionalItems unevaluatedItems
	contains minContains maxContains minItems maxItems uniqueItems minLength maxLength pattern minimum maximum exclusiveMinimum
	exclusiveMaximum multipleOf allOf anyOf oneOf not if then else $ref $defs definitions $schema $id id $anchor $dynamicRef $dynamicAnchor
	$recursiveRef $recursiveAnchor $vocabulary $comment title description default examples example deprecated readOnly writeOnly
	contentEncoding contentMediaType contentSchema`)

// synonyms maps the names that other validators use, in lower case and without separators, to keywords.
var synonyms = map[string]string{
	"min": "minimum", "minvalue": "minimum", "gte": "minimum", "ge": "minimum",
	"gt": "exclusiveMinimum", "exclusivemin": "exclusiveMinimum",
	"max": "maximum", "maxvalue": "maximum", "lte": "maximum", "le": "maximum",
	"lt": "exclusiveMaximum", "exclusivemax": "exclusiveMaximum",
	"minlen": "minLength", "minsize": "minLength", "mincount": "minItems", "minprops": "minProperties", "minkeys": "minProperties",
	"maxlen": "maxLength", "maxsize": "maxLength", "maxcount": "maxItems", "maxprops": "maxProperties", "maxkeys": "maxProperties",
	"regex": "pattern", "regexp": "pattern", "match": "pattern", "matches": "pattern", "unique": "uniqueItems", "divisibleby": "multipleOf",
	"choices": "enum", "allowed": "enum", "allowedvalues": "enum", "props": "properties", "fields": "properties", "mandatory": "required",
	"additionalprops": "additionalProperties", "ref": "$ref",
}

// intendedKeyword returns the keyword that an unknown name in schema probably stands for, or "".
func intendedKeyword(name string, schema evaluator.Value) string {
	plain := strings.ToLower(strings.NewReplacer("_", "", "-", "").Replace(name))
	if i := slices.IndexFunc(keywords, func(k string) bool { return strings.EqualFold(k, plain) }); i >= 0 {
		return keywords[i]
	}
	keyword := synonyms[plain]
	if keyword == "" {
		return spelling.Nearest(name, keywords)
	}
	if bound := keyword[:3]; bound == "min" || bound == "max" { // a bound has no effect on other types, so name the one for this type
		typ, _ := schema.Field("type")
		suffixes := map[string]string{
			`"number"`:  "imum",
			`"integer"`: "imum",
			`"string"`:  "Length",
			`"array"`:   "Items",
			`"object"`:  "Properties",
		}
		if suffix, ok := suffixes[string(typ.AppendJSON(nil))]; ok {
			return bound + suffix
		}
	}
	return keyword
}

// checkKeywords rejects what the library accepts but hoist does not: references to the library's built-in metaschemas, dynamic references,
// whose cost cannot be estimated, reference cycles, and misspelled keywords, which would silently validate nothing.
func checkKeywords(source evaluator.Value, root *jsonschema.Schema) (problems evaluator.Problems) {
	seen := map[*jsonschema.Schema]bool{root: true}
	acyclic := map[*jsonschema.Schema]bool{}
	for queue := []*jsonschema.Schema{root}; len(queue) > 0; queue = queue[1:] {
		s := queue[0]
		field, inside := fieldOf(s)
		switch {
		case !inside:
			return externalReference("", s.Location)
		case s.DynamicRef != nil || s.RecursiveRef != nil:
			return problem(field, "schema.reference", "$dynamicRef and $recursiveRef are not supported; use $ref")
		case hasCycle(s, acyclic):
			return problem(field, "schema.reference", "the references form a cycle that never reaches a property or an item")
		}
		for _, m := range lookup(source, field).Fields() {
			if slices.Contains(keywords, m.Name) || strings.HasPrefix(m.Name, "x-") || len(m.Name) > 30 {
				continue
			}
			if nearest := intendedKeyword(m.Name, lookup(source, field)); nearest != "" {
				problems = append(problems, problem(field+pointer([]string{m.Name}), "schema.keyword",
					"unknown keyword %q; did you mean %q? Start the name of your own annotation with x-", m.Name, nearest)...)
			}
		}
		for _, inner := range append(inPlace(s), nested(s)...) {
			if !seen[inner] {
				seen[inner] = true
				queue = append(queue, inner)
			}
		}
	}
	slices.SortFunc(problems, func(a, b evaluator.Problem) int { return cmp.Compare(a.Field, b.Field) })
	return problems[:min(len(problems), maxProblems)]
}

// hasCycle reports whether validating s applies a schema to the same value endlessly. acyclic is true for the schemas that are known to be
// free of cycles, and false for those on the current path.
func hasCycle(s *jsonschema.Schema, acyclic map[*jsonschema.Schema]bool) bool {
	if finished, visited := acyclic[s]; visited {
		return !finished
	}
	acyclic[s] = false
	acyclic[s] = !slices.ContainsFunc(inPlace(s), func(inner *jsonschema.Schema) bool { return hasCycle(inner, acyclic) })
	return !acyclic[s]
}

// fieldOf returns the JSON pointer of a subschema. inside is false for a schema of another document.
func fieldOf(s *jsonschema.Schema) (field string, inside bool) {
	fragment, inside := strings.CutPrefix(s.Location, location+"#")
	field, err := url.PathUnescape(fragment)
	return field, inside && err == nil
}

// lookup returns the part of v at a JSON pointer, or null.
func lookup(v evaluator.Value, field string) evaluator.Value {
	for _, token := range strings.Split(field, "/")[1:] {
		if i, err := strconv.Atoi(token); err == nil && i >= 0 && i < len(v.Elems()) {
			v = v.Elems()[i]
		} else {
			v, _ = v.Field(unescapeToken.Replace(token))
		}
	}
	return v
}

// inPlace returns the subschemas that apply to the same value as s.
func inPlace(s *jsonschema.Schema) []*jsonschema.Schema {
	list := slices.Concat(schemas(s.Ref, s.Not, s.If, s.Then, s.Else), s.AllOf, s.AnyOf, s.OneOf)
	for _, dependency := range s.Dependencies {
		list = append(list, schemas(dependency)...)
	}
	return slices.AppendSeq(list, maps.Values(s.DependentSchemas))
}

// nested returns the subschemas that apply to the properties or items of a value.
func nested(s *jsonschema.Schema) []*jsonschema.Schema {
	list := schemas(s.PropertyNames, s.AdditionalProperties, s.UnevaluatedProperties,
		s.Contains, s.Items, s.AdditionalItems, s.PrefixItems, s.Items2020, s.UnevaluatedItems)
	return slices.AppendSeq(slices.AppendSeq(list, maps.Values(s.Properties)), maps.Values(s.PatternProperties))
}

// schemas returns the schemas in keyword values, which may also be nil, booleans or lists of names.
func schemas(values ...any) (list []*jsonschema.Schema) {
	for _, value := range values {
		switch value := value.(type) {
		case *jsonschema.Schema:
			if value != nil {
				list = append(list, value)
			}
		case []*jsonschema.Schema:
			list = append(list, value...)
		}
	}
	return list
}
