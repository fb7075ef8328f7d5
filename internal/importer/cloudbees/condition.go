package cloudbees

import (
	"math"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/spelling"
	"github.com/hoistflags/hoist/internal/manifest"
)

// parseBranch parses the conditions and the value of a flag or platform.
func (d *document) parseBranch(n node) branch {
	var b branch
	c := n.get("conditions")
	switch {
	case c.kind == mappingNode && len(c.entries) == 0:
		d.warn(c.at, "shape", "conditions is an empty mapping and is read as no conditions (write a list)")
	case c.isMissing():
	case c.kind != sequenceNode:
		d.reject(c.at, "shape", "conditions is not a list (begin each condition with a dash)")
	default:
		for _, item := range c.items {
			b.conditions = append(b.conditions, d.parseCondition(item))
		}
	}
	b.value = d.parseValue(n.get("value"))
	return b
}

// parseCondition parses one condition. It warns about a missing test only if there was no error, since the invalid part may have been the
// test.
func (d *document) parseCondition(n node) condition {
	c, errors := condition{at: n.at}, d.errors
	if !d.requireMapping(n, "a condition") {
		return c
	}
	d.checkKeys(n, manifest.SeverityError, "dependency", "group", "version", "property", "acrossTypesLogicGate", "value")
	c.matchAny = d.parseLogicGate(n.get("acrossTypesLogicGate"))
	if v := n.get("version"); !v.isMissing() && d.requireMapping(v, "version") {
		c.version = d.parseVersion(v)
	}
	if v := n.get("dependency"); !v.isMissing() && d.requireMapping(v, "dependency") {
		c.dependency = d.parseDependency(v, "flag")
	}
	if v := n.get("group"); !v.isMissing() && d.requireMapping(v, "group") {
		c.group = d.parseMembership(v)
	}
	if v := n.get("property"); !v.isMissing() && d.requireMapping(v, "property") {
		c.property = d.parseProperties(v)
	}
	v := n.get("value")
	c.value = d.parseValue(v)
	switch {
	case c.countTests() > 0 || d.errors > errors:
	case v.kind == absentNode:
		d.warn(n.at, "condition-empty", "a condition with neither test nor value (remove it)")
	default:
		d.warn(n.at,
			"condition-always", "a condition without a test always holds: what follows is never reached (move its value to the flag)")
	}
	return c
}

// parseLogicGate parses a logic gate and reports whether it is "or". The default is "and".
func (d *document) parseLogicGate(n node) (any bool) {
	switch {
	case n.isMissing(), n.kind == scalarNode && n.scalar.text == "and":
		return false
	case n.kind == scalarNode && n.scalar.text == "or":
		return true
	}
	d.reject(n.at, "operator", "the logic gate must be 'and' or 'or'")
	return false
}

// parseDependency parses a test of another flag, whose name is in the field key.
func (d *document) parseDependency(n node, key string) *dependency {
	d.checkKeys(n, manifest.SeverityError, key, "value")
	dep := &dependency{at: n.get(key).at, flag: d.requiredString(n, key, "name the flag this depends on")}
	v := n.get("value")
	if v.isMissing() || v.kind != scalarNode {
		d.reject(v.at, "operand-missing", "the dependency has no value to compare with")
	}
	dep.value = v.scalar.text
	return dep
}

// parseMembership parses a target group test and normalizes the operator's synonyms.
func (d *document) parseMembership(n node) *membership {
	d.checkKeys(n, manifest.SeverityError, "operator", "name")
	m, errors := &membership{gate: anyGroup, at: n.get("name").at}, d.errors
	if op := n.get("operator"); !op.isMissing() {
		switch op.scalar.text {
		case "any", "or", "any-groups":
		case "all", "and", "all-groups":
			m.gate = allGroups
		case "not", "nor":
			m.gate = noGroup
		default:
			d.parseOperator(op, "or", "and", "not", "nor")
		}
	}
	m.names = d.stringList(n.get("name"), "name")
	if len(m.names) == 0 && d.errors == errors {
		d.reject(n.get("name").at, "key-missing", "a group test without a name (name the target groups)")
	}
	return m
}

func (d *document) parseOperator(n node, known ...string) {
	hint := spelling.Nearest(n.scalar.text, known)
	if hint == "" {
		hint = known[0]
	}
	d.reject(n.at, "operator", "unknown operator %q (did you mean %s?)", n.scalar.text, hint)
}

// parseVersion parses a test of the application's release version.
func (d *document) parseVersion(n node) *predicate {
	d.checkKeys(n, manifest.SeverityError, "operator", "semver")
	p := &predicate{property: appRelease, at: n.get("semver").at, operator: n.get("operator").scalar.text}
	if shape, ok := operatorShapes[p.operator]; !ok || shape != versionShape {
		d.parseOperator(n.get("operator"), "semver-gte", "semver-gt", "semver-eq", "semver-ne", "semver-lt", "semver-lte")
	}
	v := n.get("semver")
	p.operands = []scalar{v.scalar}
	if v.isMissing() || v.kind != scalarNode {
		d.reject(v.at, "semver-operand", "an operator without a version (write one, such as 1.2.0)")
	} else {
		d.checkVersion(v)
	}
	return p
}

// checkVersion validates with the evaluator, so that a version accepted here cannot be rejected when the flag is stored.
func (d *document) checkVersion(n node) {
	if !isValidClause(evaluator.Clause{Attribute: appRelease, Operator: evaluator.OpSemverEqual, Coerce: true,
		Values: []evaluator.Value{evaluator.String(shortVersion(n.scalar.text))}}) {
		example := "1.2.0"
		if parts := strings.Split(n.scalar.text, "."); len(parts) > 3 && integerText.MatchString(strings.Join(parts, "")) {
			example = strings.Join(parts[:3], ".")
		}
		d.reject(n.at, "semver-operand", "%q is not a version (write three numbers, such as %s)", n.scalar.text, example)
	}
}

// shortVersion removes trailing zero components after the third: 3.0.1.0 becomes 3.0.1.
func shortVersion(text string) string {
	for strings.Count(text, ".") > 2 && strings.HasSuffix(text, ".0") && !strings.ContainsAny(text, "-+") {
		text = strings.TrimSuffix(text, ".0")
	}
	return text
}

// isValidClause reports whether the evaluator accepts a clause.
func isValidClause(c evaluator.Clause) bool {
	probe := evaluator.Segment{Key: "probe", Rules: []evaluator.SegmentRule{{If: []evaluator.Clause{c}}}}
	return len(probe.Check()) == 0
}

// parseProperties parses one property test, or a list of them with a logic gate.
func (d *document) parseProperties(n node) *properties {
	list := n.get("propertyConditions")
	if list.kind == absentNode {
		d.checkKeys(n, manifest.SeverityError, "name", "operator", "operand", "propertyConditions", "logicGate")
		return &properties{list: []predicate{d.parsePredicate(n, "name", "operand")}}
	}
	d.checkKeys(n, manifest.SeverityError, "propertyConditions", "logicGate")
	p := &properties{matchAny: d.parseLogicGate(n.get("logicGate"))}
	if list.kind != sequenceNode || len(list.items) == 0 {
		d.reject(list.at, "shape", "propertyConditions is not a list of tests")
	}
	for _, item := range list.items {
		if d.requireMapping(item, "a test") {
			d.checkKeys(item, manifest.SeverityError, "property", "operator", "operand")
			p.list = append(p.list, d.parsePredicate(item, "property", "operand"))
		}
	}
	return p
}

// operandShape describes the operands that an operator takes.
type operandShape uint8

const (
	anyShape operandShape = iota // one value of any type
	noneShape
	listShape // any number of values
	numberShape
	versionShape
	patternShape // a pattern and optional regex flags
	dateShape
	pairShape // two dates
)

// operatorShapes maps every CloudBees operator to its operands.
var operatorShapes = map[string]operandShape{
	"in-array": listShape, "eq": anyShape, "ne": anyShape,
	"is-undefined": noneShape, "is-true": noneShape, "is-false": noneShape,
	"gt": numberShape, "gte": numberShape, "lt": numberShape, "lte": numberShape,
	"regex":     patternShape,
	"semver-gt": versionShape, "semver-gte": versionShape, "semver-lt": versionShape, "semver-lte": versionShape,
	"semver-eq": versionShape, "semver-ne": versionShape,
	"before": dateShape, "after": dateShape, "in-between": pairShape,
}

// parsePredicate parses a property test. key and operand name the fields that hold the property and the operands.
func (d *document) parsePredicate(n node, key, operand string) predicate {
	p := predicate{at: n.at, property: d.requiredString(n, key, "name the property to test")}
	op := n.get("operator")
	p.operator = op.scalar.text
	kind, known := operatorShapes[p.operator]
	if !known {
		names := make([]string, 0, len(operatorShapes))
		for name := range operatorShapes {
			names = append(names, name)
		}
		slices.Sort(names)
		d.parseOperator(op, names...)
		return p
	}
	v := n.get(operand)
	if kind == noneShape {
		return p
	}
	if v.isMissing() {
		d.reject(v.at, "operand-missing", "%s needs an operand", p.operator)
		return p
	}
	list := v.items
	p.isList = v.kind == sequenceNode
	if !p.isList {
		list = []node{v}
	}
	for _, item := range list {
		if item.kind != scalarNode || item.scalar.kind == nullScalar {
			d.reject(item.at, "shape", "an operand is not a single value")
			return p
		}
		p.operands = append(p.operands, d.parseOperand(item, kind))
	}
	d.checkOperandCount(&p, v, kind)
	return p
}

// checkOperandCount validates the number of operands. A pattern that is not valid RE2 is only a warning, because an annotation preserves it
// for export.
func (d *document) checkOperandCount(p *predicate, v node, kind operandShape) {
	low, high := 1, 1
	switch kind {
	case listShape:
		low, high = 0, math.MaxInt
	case patternShape:
		high = 2
	case pairShape:
		low, high = 2, 2
		d.report(v.at, manifest.SeverityInfo, "in-between-bounds", "in-between excludes both bounds")
	}
	if len(p.operands) < low || len(p.operands) > high {
		d.reject(v.at, "operand-missing", "%s does not take %d operands", p.operator, len(p.operands))
	}
	if kind == patternShape && len(p.operands) > 0 && !isValidClause(p.patternClause()) {
		d.warn(v.at, "regex", "%q is not an RE2 regular expression: the test never matches (correct the pattern)", p.operands[0].text)
	}
}

// parseOperand validates one operand, and converts a quoted number to a number.
func (d *document) parseOperand(n node, kind operandShape) scalar {
	s := n.scalar
	switch kind {
	case numberShape:
		if s.kind == textScalar {
			if plain := plainScalar(s.text); plain.kind == numberScalar {
				d.warn(n.at, "operand-type", "the number %s is quoted and is read as a number (remove the quotes)", s.text)
				s = plain
			}
		}
		if s.kind != numberScalar || math.IsInf(s.number, 0) || math.IsNaN(s.number) {
			d.reject(n.at, "operand-type", "%q is not a number", s.text)
		}
	case versionShape:
		d.checkVersion(n)
	case dateShape, pairShape:
		if _, ok := parseDate(s); !ok {
			d.reject(n.at, "operand-type", "%q is not a date (write 2026-12-31T00:00:00Z)", s.text)
		}
	}
	return s
}
