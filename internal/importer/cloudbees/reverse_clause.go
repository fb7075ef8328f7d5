package cloudbees

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// clauseReader converts the clauses of one rule back to tests.
type clauseReader struct {
	*reverseConverter
	at    string // JSON pointer of the rule
	rule  string // rule ID
	notes map[string]string
}

// convertCondition converts the rules of one condition. skip is the number of leading platform clauses.
func (f *flagReverseConverter) convertCondition(rules []evaluator.Rule, skip int) (condition, error) {
	var alternatives []condition
	for _, r := range rules {
		c, err := f.convertAlternative(r, skip)
		if err != nil {
			return c, err
		}
		alternatives = append(alternatives, c)
	}
	if len(alternatives) == 1 {
		return alternatives[0], nil
	}
	if c, ok := foldProperties(alternatives); ok {
		return c, nil
	}
	if c, ok := foldTypes(alternatives); ok {
		return c, nil
	}
	return condition{}, newInexpressibleError("/rules/"+rules[0].ID, "these alternatives cannot be expressed in one condition")
}

// foldProperties merges alternatives that differ only in one property test. It reverses the second expansion of builder.expandAlternatives.
func foldProperties(alternatives []condition) (condition, bool) {
	c := alternatives[0]
	list := &properties{matchAny: true}
	for _, alternative := range alternatives {
		if alternative.property == nil || len(alternative.property.list) != 1 ||
			(alternative.version == nil) != (c.version == nil) || (alternative.group == nil) != (c.group == nil) ||
			(alternative.dependency == nil) != (c.dependency == nil) {
			return c, false
		}
		list.list = append(list.list, alternative.property.list[0])
	}
	c.property = list
	return c, true
}

// foldTypes merges alternatives that have one type of test each. It reverses the first expansion of builder.expandAlternatives.
func foldTypes(alternatives []condition) (condition, bool) {
	c := condition{matchAny: true}
	var list []*properties
	for _, alternative := range alternatives {
		switch {
		case alternative.countTests() != 1, alternative.version != nil && c.version != nil,
			alternative.dependency != nil && c.dependency != nil, alternative.group != nil && c.group != nil:
			return c, false
		case alternative.version != nil:
			c.version = alternative.version
		case alternative.dependency != nil:
			c.dependency = alternative.dependency
		case alternative.group != nil:
			c.group = alternative.group
		default:
			list = append(list, alternative.property)
		}
	}
	switch {
	case len(list) == 1:
		c.property = list[0]
	case len(list) > 1:
		c.property = &properties{matchAny: true}
		for _, p := range list {
			if len(p.list) != 1 {
				return c, false
			}
			c.property.list = append(c.property.list, p.list[0])
		}
	}
	return c, true
}

// convertAlternative converts one rule to a condition whose tests must all match.
func (f *flagReverseConverter) convertAlternative(r evaluator.Rule, skip int) (condition, error) {
	var c condition
	u, err := decodeUnknownAnnotation(f.flag.Annotations[annotationUnknown+r.ID])
	if err != nil {
		return c, newInexpressibleError("/annotations/"+annotationUnknown+r.ID, "%v", err)
	}
	if u.Dependency != nil {
		c.dependency = &dependency{flag: u.Dependency.Flag, value: u.Dependency.Value}
	}
	if u.Group != nil {
		c.group = &membership{gate: u.Group.Operator, names: u.Group.Names}
	}
	reader := &clauseReader{reverseConverter: f.reverseConverter, at: "/rules/" + r.ID, rule: r.ID, notes: f.flag.Annotations}
	for i := skip; i < len(r.If); i++ {
		clause := r.If[i]
		switch {
		case clause.Operator == evaluator.OpPrerequisite:
			err = f.dependsOn(&c, clause, reader.clausePath(i))
		case clause.Operator == evaluator.OpSegment && u.Group == nil:
			err = reader.addGroupTest(&c, clause, i)
		case clause.Operator == evaluator.OpSegment:
		case isNever(clause) && clause.Attribute == targetingKey && u != (unknown{}):
		default:
			i, err = reader.addPropertyTest(&c, r.If, i)
		}
		if err != nil {
			return c, err
		}
	}
	return c, nil
}

func isNever(c evaluator.Clause) bool {
	return c.Operator == evaluator.OpIn && len(c.Values) == 0 && !c.Negate && !c.IfMissing && !c.Coerce
}

func (r *clauseReader) clausePath(i int) string { return r.at + "/if/" + strconv.Itoa(i) }

// dependsOn converts a prerequisite clause. CloudBees compares with one value, so only the first variant is used. If the others have
// different values, the round-trip check rejects the file.
func (f *flagReverseConverter) dependsOn(c *condition, clause evaluator.Clause, at string) error {
	if c.dependency != nil {
		return newInexpressibleError(at, "a CloudBees condition depends on one flag at most")
	}
	to := f.flags[clause.Attribute]
	if to == nil || len(clause.Values) == 0 {
		return newInexpressibleError(at, "flag %s is not in the export", clause.Attribute)
	}
	for _, v := range to.Variants {
		if v.Key == clause.Values[0].AsString() && v.Value != nil {
			c.dependency = &dependency{flag: flagName(to), value: variantText(to, v)}
			return nil
		}
	}
	return newInexpressibleError(at, "variant %s of flag %s has no value", clause.Values[0].AsString(), clause.Attribute)
}

// addGroupTest adds a segment clause to the condition's group test. Several clauses with one segment each become an "and" test.
func (r *clauseReader) addGroupTest(c *condition, clause evaluator.Clause, i int) error {
	m := &membership{gate: anyGroup}
	if clause.Negate {
		m.gate = noGroup
	}
	for _, v := range clause.Values {
		name, ok := r.groups[v.AsString()]
		if !ok {
			return newInexpressibleError(r.clausePath(i), "segment %s is not in the export", v.AsString())
		}
		m.names = append(m.names, name)
	}
	if c.group == nil {
		c.group = m
		return nil
	}
	if len(m.names) != 1 || m.gate != anyGroup || c.group.gate == noGroup || c.group.gate == anyGroup && len(c.group.names) > 1 {
		return newInexpressibleError(r.clausePath(i), "a CloudBees condition has one target group test at most")
	}
	c.group.gate = allGroups
	c.group.names = append(c.group.names, m.names...)
	return nil
}

// addPropertyTest adds the test for the clause at i, and returns the index of the last clause that it consumed.
func (r *clauseReader) addPropertyTest(c *condition, clauses []evaluator.Clause, i int) (int, error) {
	p, last, err := r.convertPredicate(clauses, i)
	if err != nil {
		return i, err
	}
	if p.property == appRelease && operatorShapes[p.operator] == versionShape && c.version == nil && c.property == nil {
		c.version = &p
		return last, nil
	}
	if c.property == nil {
		c.property = &properties{}
	}
	c.property.list = append(c.property.list, p)
	return last, nil
}

// convertTests converts one rule of a segment.
func (r *clauseReader) convertTests(clauses []evaluator.Clause) ([]groupTest, error) {
	var out []groupTest
	// A test of unknown groups may have produced no clause. Then i does not advance, and noted prevents reading its annotation twice.
	noted := map[int]bool{}
	for i := 0; ; {
		if u, err := decodeUnknownAnnotation(r.annotation(annotationUnknown, i)); err == nil && u.Group != nil && !noted[i] {
			noted[i] = true
			m := &membership{gate: u.Group.Operator, names: u.Group.Names}
			out = append(out, groupTest{nested: m})
			i += r.groupClauseCount(m)
			continue
		}
		if i >= len(clauses) {
			return out, nil
		}
		if clauses[i].Operator == evaluator.OpSegment {
			c := condition{}
			if err := r.addGroupTest(&c, clauses[i], i); err != nil {
				return nil, err
			}
			for i++; i < len(clauses) && clauses[i].Operator == evaluator.OpSegment && r.annotation(annotationUnknown, i) == ""; i++ {
				if r.addGroupTest(&c, clauses[i], i) != nil {
					break
				}
			}
			out = append(out, groupTest{nested: c.group})
			continue
		}
		p, last, err := r.convertPredicate(clauses, i)
		if err != nil {
			return nil, err
		}
		i = last + 1
		out = append(out, groupTest{predicate: p})
	}
}

func (r *clauseReader) annotation(kind string, i int) string {
	return r.notes[kind+r.rule+"."+strconv.Itoa(i+1)]
}

// groupClauseCount returns the number of clauses that a group test was converted to.
func (r *clauseReader) groupClauseCount(m *membership) int {
	for _, name := range r.groups {
		if slices.Contains(m.names, name) {
			return 1
		}
	}
	if m.gate == noGroup {
		return 0
	}
	return 1
}

// convertPredicate converts the clause at i, together with the next if they form an in-between test. It also returns the index of the last
// clause that it consumed.
func (r *clauseReader) convertPredicate(clauses []evaluator.Clause, i int) (predicate, int, error) {
	c := clauses[i]
	p := predicate{property: r.reverseConverter.propertyName(c.Attribute)}
	if strings.HasPrefix(c.Attribute, "/") && p.property == c.Attribute {
		return p, i, newInexpressibleError(r.clausePath(i)+"/attribute", "CloudBees has no nested attributes")
	}
	if c.IgnoreCase {
		return p, i, newInexpressibleError(r.clausePath(i)+"/ignoreCase", "CloudBees cannot ignore case")
	}
	if text := r.annotation(annotationRegex, i); text != "" && isNever(c) {
		p.operator, p.operands = "regex", []scalar{{kind: textScalar, text: text}}
		return p, i, nil
	}
	p.operator = operatorOf(c)
	if p.operator == "" {
		return p, i, newInexpressibleError(r.clausePath(i)+"/operator", "CloudBees has no operator like %s with these settings", c.Operator)
	}
	if p.operator == "after" && i+1 < len(clauses) && clauses[i+1].Attribute == c.Attribute && operatorOf(clauses[i+1]) == "before" &&
		len(c.Values) == 1 && len(clauses[i+1].Values) == 1 {
		p.operator, p.isList = "in-between", true
		p.operands = []scalar{operandOf(c.Values[0]), operandOf(clauses[i+1].Values[0])}
		return p, i + 1, nil
	}
	if kind := operatorShapes[p.operator]; kind != noneShape {
		if kind != listShape && len(c.Values) != 1 {
			return p, i, newInexpressibleError(r.clausePath(i)+"/values", "%s takes one operand in CloudBees", p.operator)
		}
		for _, v := range c.Values {
			p.operands = append(p.operands, operandOf(v))
		}
		p.isList = kind == listShape
	}
	if p.operator == "regex" {
		p.splitFlags()
	}
	return p, i, nil
}

// operatorOf returns the CloudBees operator for a clause, or "". An eq is exported as the equivalent in-array, is-true or is-false.
func operatorOf(c evaluator.Clause) string {
	only := func(want bool) bool {
		return len(c.Values) == 1 && c.Values[0].Kind() == evaluator.KindBool && c.Values[0].AsBool() == want
	}
	if c.Operator == evaluator.OpIn && !c.Negate && !c.Coerce {
		switch {
		case !c.IfMissing && only(true):
			return "is-true"
		case c.IfMissing && only(false):
			return "is-false"
		case !c.IfMissing:
			return "in-array"
		}
		return ""
	}
	names := make([]string, 0, len(operations))
	for name := range operations {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		op := operations[name]
		if op.operator == c.Operator && op.operator != evaluator.OpIn &&
			op.negate == c.Negate && op.ifMissing == c.IfMissing && op.coerce == c.Coerce {
			return name
		}
	}
	if c.Operator == evaluator.OpIn && c.Negate && !c.Coerce && c.IfMissing != only(false) {
		return "ne"
	}
	return ""
}

func operandOf(v evaluator.Value) scalar {
	switch v.Kind() {
	case evaluator.KindBool:
		return scalar{kind: boolScalar, text: strconv.FormatBool(v.AsBool())}
	case evaluator.KindNumber:
		return scalar{kind: numberScalar, text: numberText(v.AsNumber()), number: v.AsNumber()}
	}
	return scalar{kind: textScalar, text: v.AsString()}
}

var leadingFlags = regexp.MustCompile(`^\(\?([ims]+)\)`)

// splitFlags moves a pattern's inline flags to a second operand, as CloudBees expects.
func (p *predicate) splitFlags() {
	text := p.operands[0].text
	m := leadingFlags.FindStringSubmatch(text)
	if m == nil {
		return
	}
	p.isList = true
	p.operands = []scalar{{kind: textScalar, text: text[len(m[0]):]}, {kind: textScalar, text: m[1]}}
}
