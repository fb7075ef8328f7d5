package cloudbees

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/manifest"
)

// unknown is the JSON of an annotation that preserves references to nonexistent groups and flags. Clauses cannot hold them, but Export must
// write them back.
type unknown struct {
	Group      *unknownGroup      `json:"group,omitempty"`
	Dependency *unknownDependency `json:"dependency,omitempty"`
}

type unknownGroup struct {
	Operator string   `json:"operator"`
	Names    []string `json:"names"`
}

type unknownDependency struct {
	Flag  string `json:"flag"`
	Value string `json:"value"`
}

func (u unknown) text() string {
	b, err := json.Marshal(u)
	if err != nil {
		panic("cloudbees: cannot encode strings: " + err.Error())
	}
	return string(b)
}

// convertClauses converts the tests of one alternative of a condition to clauses, all of which must match. id is the rule's ID, and offset
// is the number of preceding clauses.
func (b *flagBuilder) convertClauses(c condition, id string, offset int) []evaluator.Clause {
	var out []evaluator.Clause
	u := unknown{}
	if c.version != nil {
		out = append(out, b.convertPredicate(*c.version, id, offset, b.annotate)...)
	}
	if c.dependency != nil {
		out = append(out, b.convertDependency(c.dependency, &u)...)
	}
	if c.group != nil {
		out = append(out, b.convertMembership(c.group, b.experiment.file, !b.experiment.archived, &u)...)
	}
	if c.property != nil {
		for _, p := range c.property.list {
			out = append(out, b.convertPredicate(p, id, offset+len(out), b.annotate)...)
		}
	}
	if u != (unknown{}) {
		b.annotate(annotationUnknown+id, u.text())
	}
	return out
}

// neverClause returns a clause that matches no context.
func neverClause(attribute string) evaluator.Clause {
	return evaluator.Clause{Attribute: attribute, Operator: evaluator.OpIn}
}

// convertMembership converts a group membership test. A nonexistent group has no members, and the effect depends on the gate:
//
//	         all groups exist      a group is missing
//	all      one clause per group  never matches
//	any      one clause            uses the others; never matches if there are none
//	not      one negated clause    uses the others; always matches if there are none
func (im *importer) convertMembership(m *membership, file string, live bool, u *unknown) []evaluator.Clause {
	var keys []evaluator.Value
	lacking := false
	for _, name := range m.names {
		key, ok := im.groups[name]
		if !ok && im.standaloneFile && im.options.Known == nil {
			key, ok = toKey(name), true
		}
		if ok {
			keys = append(keys, evaluator.String(key))
			continue
		}
		if lacking = true; live {
			im.unknown.groups[name] = true
		}
		im.report(file, m.at, manifest.SeverityWarning,
			"group-unknown", "target group "+strconv.Quote(name)+" does not exist: it has no members")
	}
	if lacking {
		u.Group = &unknownGroup{Operator: m.gate, Names: m.names}
	}
	switch {
	case m.gate == allGroups && lacking, m.gate == anyGroup && len(keys) == 0:
		return []evaluator.Clause{neverClause(targetingKey)}
	case m.gate == allGroups:
		var out []evaluator.Clause
		for _, key := range keys {
			out = append(out, evaluator.Clause{Operator: evaluator.OpSegment, Values: []evaluator.Value{key}})
		}
		return out
	case len(keys) == 0:
		return nil
	}
	return []evaluator.Clause{{Operator: evaluator.OpSegment, Values: keys, Negate: m.gate == noGroup}}
}

// convertDependency converts a test of another flag's value. A nonexistent flag has the value "false".
func (b *flagBuilder) convertDependency(dep *dependency, u *unknown) []evaluator.Clause {
	key, variants, ok := b.resolveDependency(dep)
	if ok && len(variants) > 0 {
		return []evaluator.Clause{{Operator: evaluator.OpPrerequisite, Attribute: key, Values: variants, IfMissing: dep.value == "false"}}
	}
	u.Dependency = &unknownDependency{Flag: dep.flag, Value: dep.value}
	switch {
	case ok:
		b.report(b.experiment.file, dep.at, manifest.SeverityWarning, "dependency-value",
			"flag "+strconv.Quote(dep.flag)+" never serves "+strconv.Quote(dep.value))
	case !b.standaloneFile || b.options.Known != nil:
		if !b.experiment.archived {
			b.unknown.flags[dep.flag] = true
		}
		b.report(b.experiment.file, dep.at, manifest.SeverityWarning, "dependency-unknown",
			"flag "+strconv.Quote(dep.flag)+" does not exist or is archived: it counts as false")
	}
	if dep.value == "false" && !ok { // always matches, so no clause is needed
		return nil
	}
	return []evaluator.Clause{neverClause(targetingKey)}
}

// resolveDependency returns the key of the flag that a dependency names, and its variants that have the required value.
func (b *flagBuilder) resolveDependency(dep *dependency) (key string, variants []evaluator.Value, ok bool) {
	if to := b.flags[dep.flag]; to != nil {
		return b.keys[to], to.variantsOf(dep.value), true
	}
	f := b.known[dep.flag]
	if f == nil {
		return "", nil, false
	}
	for _, v := range f.Variants {
		if v.Value != nil && variantText(f, v) == dep.value {
			variants = append(variants, evaluator.String(v.Key))
		}
	}
	return f.Key, variants, true
}

// variantsOf returns the keys that declareVariants gives to the variants with this value.
func (e *experiment) variantsOf(text string) []evaluator.Value {
	probe := &flagBuilder{experiment: e, variants: map[string]string{}, flag: &evaluator.Flag{Annotations: map[string]string{}}}
	probe.declareVariants()
	var out []evaluator.Value
	for _, v := range probe.flag.Variants {
		if variantText(probe.flag, v) == text {
			out = append(out, evaluator.String(v.Key))
		}
	}
	return out
}

// variantText returns a variant's value as the source file spells it.
func variantText(f *evaluator.Flag, v evaluator.Variant) string {
	if text, ok := f.Annotations[annotationText+v.Key]; ok {
		return text
	}
	switch v.Value.Kind() {
	case evaluator.KindBool:
		return strconv.FormatBool(v.Value.AsBool())
	case evaluator.KindNumber:
		return numberText(v.Value.AsNumber())
	}
	return v.Value.AsString()
}

// operation is the hoist equivalent of a CloudBees operator.
type operation struct {
	operator          string
	negate, ifMissing bool
	coerce            bool
}

// operations maps CloudBees operators to clause settings. For eq and ne, predicate derives the result for a missing property from the
// operand.
var operations = map[string]operation{
	"in-array": {operator: evaluator.OpIn},
	"eq":       {operator: evaluator.OpIn},
	"ne":       {operator: evaluator.OpIn, negate: true, ifMissing: true},

	"is-undefined": {operator: evaluator.OpExists, negate: true},
	"is-true":      {operator: evaluator.OpIn},
	"is-false":     {operator: evaluator.OpIn, ifMissing: true},

	"gt": {operator: evaluator.OpGreater, coerce: true}, "gte": {operator: evaluator.OpGreaterEqual, coerce: true},
	"lt": {operator: evaluator.OpLess, coerce: true}, "lte": {operator: evaluator.OpLessEqual, coerce: true},

	"regex": {operator: evaluator.OpMatches},

	"semver-gt": {operator: evaluator.OpSemverMore, coerce: true}, "semver-gte": {operator: evaluator.OpSemverGTE, coerce: true},
	"semver-lt": {operator: evaluator.OpSemverLess, coerce: true}, "semver-lte": {operator: evaluator.OpSemverLTE, coerce: true},
	"semver-eq": {operator: evaluator.OpSemverEqual, coerce: true},
	"semver-ne": {operator: evaluator.OpSemverEqual, negate: true, coerce: true},

	"before": {operator: evaluator.OpBefore, coerce: true}, "after": {operator: evaluator.OpAfter, coerce: true},
}

// convertPredicate converts one test to clauses. Only in-between needs two. at is the clause's index in its rule.
func (im *importer) convertPredicate(p predicate, rule string, at int, note func(name, text string)) []evaluator.Clause {
	attribute := im.attributeName(p.property, note)
	if p.operator == "in-between" {
		low, high := p, p
		low.operator, low.operands = "after", p.operands[:1]
		high.operator, high.operands = "before", p.operands[1:]
		return append(im.convertPredicate(low, rule, at, note), im.convertPredicate(high, rule, at+1, note)...)
	}
	if p.operator == "regex" {
		c := p.patternClause()
		c.Attribute = attribute
		if !isValidClause(c) {
			note(annotationRegex+rule+"."+strconv.Itoa(at+1), p.patternText())
			c = neverClause(attribute)
		}
		return []evaluator.Clause{c}
	}
	op := operations[p.operator]
	c := evaluator.Clause{Attribute: attribute, Operator: op.operator, Negate: op.negate, IfMissing: op.ifMissing, Coerce: op.coerce}
	switch p.operator {
	case "is-true":
		c.Values = []evaluator.Value{evaluator.Bool(true)}
	case "is-false":
		c.Values = []evaluator.Value{evaluator.Bool(false)}
	case "eq", "ne": // a missing property counts as false
		isFalse := len(p.operands) > 0 && p.operands[0].kind == boolScalar && !p.operands[0].isTrue()
		c.IfMissing = isFalse == (p.operator == "eq")
	}
	for _, s := range p.operands {
		c.Values = append(c.Values, operandValue(s, operatorShapes[p.operator]))
	}
	return []evaluator.Clause{c}
}

// operandValue converts an operand. Times in RFC 3339 or milliseconds are kept as they are, and other formats are converted to RFC 3339.
func operandValue(s scalar, kind operandShape) evaluator.Value {
	switch {
	case kind == versionShape:
		return evaluator.String(shortVersion(s.text))
	case kind == dateShape && s.kind != numberScalar:
		text := strings.TrimSpace(s.text)
		if _, err := time.Parse(time.RFC3339, text); err == nil {
			return evaluator.String(text)
		}
		at, _ := parseDate(s) // validated during parsing
		return evaluator.String(at.Format(time.RFC3339Nano))
	case s.kind == boolScalar:
		return evaluator.Bool(s.isTrue())
	case s.kind == numberScalar:
		return evaluator.Number(s.number)
	}
	return evaluator.String(s.text)
}

// patternClause returns the clause for a regex test. An optional second operand holds the regex flags.
func (p predicate) patternClause() evaluator.Clause {
	return evaluator.Clause{Attribute: "probe", Operator: evaluator.OpMatches, Values: []evaluator.Value{evaluator.String(p.patternText())}}
}

// patternText returns the pattern with inline flags: "^a" with "gi" becomes "(?i)^a". It keeps flags that Go does not support, so that the
// pattern is rejected instead of silently changing its meaning.
func (p predicate) patternText() string {
	text := p.operands[0].text
	if len(p.operands) < 2 {
		return text
	}
	flags := ""
	for _, r := range p.operands[1].text {
		switch {
		case strings.ContainsRune("ims", r) && !strings.ContainsRune(flags, r):
			flags += string(r)
		case !strings.ContainsRune("gu", r): // g and u do not affect matching
			flags += string(r)
		}
	}
	if flags == "" {
		return text
	}
	return "(?" + flags + ")" + text
}
