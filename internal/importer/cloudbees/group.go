package cloudbees

import "github.com/hoistflags/hoist/internal/manifest"

// parseTargetGroup is the CloudBees model of one target group.
type targetGroup struct {
	file, name, description string
	nameAt                  position
	matchAny                bool
	tests                   []groupTest
	formula                 *formula // Unify format only; replaces tests
	hasErrors               bool
}

// visitConditions visits at least the tests that refer to other groups or to flags.
func (g *targetGroup) visitConditions(visit func(*condition)) {
	for _, t := range g.tests {
		visit(&condition{group: t.nested})
	}
	g.formula.visitTests(visit)
}

// parseGroupTest is a predicate or, with nested set, a test of other groups.
type groupTest struct {
	predicate predicate
	nested    *membership
}

func (d *document) parseTargetGroup(n node) *targetGroup {
	g := &targetGroup{file: d.file, nameAt: n.get("name").at}
	d.checkKeys(n, manifest.SeverityWarning, "version", "type", "name", "description", "operator", "conditions")
	d.checkHeader(n)
	g.name, g.description = d.requiredString(n, "name", "name the target group"), d.optionalString(n, "description")
	if op := n.get("operator"); !op.isMissing() {
		g.matchAny = op.scalar.text == "or"
		if !g.matchAny && op.scalar.text != "and" {
			d.parseOperator(op, "and", "or")
		}
	}
	list := n.get("conditions")
	switch {
	case list.isMissing(), list.kind == sequenceNode && len(list.items) == 0, list.kind == mappingNode && len(list.entries) == 0:
		d.reject(list.at, "group-empty", "the target group has no conditions (add conditions, or delete the file)")
	case list.kind != sequenceNode:
		d.reject(list.at, "shape", "conditions is not a list (begin each condition with a dash)")
	}
	for _, item := range list.items {
		if d.requireMapping(item, "a condition") {
			g.tests = append(g.tests, d.parseGroupTest(item))
		}
	}
	g.hasErrors = d.errors > 0
	return g
}

func (d *document) parseGroupTest(n node) groupTest {
	if nested := n.get("group"); nested.kind != absentNode {
		d.checkKeys(n, manifest.SeverityError, "group")
		if d.requireMapping(nested, "group") {
			return groupTest{nested: d.parseMembership(nested)}
		}
		return groupTest{}
	}
	d.checkKeys(n, manifest.SeverityError, "property", "operator", "operand", "group")
	return groupTest{predicate: d.parsePredicate(n, "property", "operand")}
}
