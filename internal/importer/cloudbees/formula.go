package cloudbees

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/manifest"
)

// formula is a condition in the Unify format: one test, or formulas combined with allOf, anyOf or not.
type formula struct {
	key   string // one of formulaKeys
	parts []*formula
	test  *condition // has one test and no value
	at    position
}

var formulaKeys = []string{"allOf", "anyOf", "not", "property", "group", "flag"}

// parseFormula parses a mapping with exactly one of formulaKeys, and optionally the keys in extra. It may return nil after an error.
func (d *document) parseFormula(n node, extra ...string) *formula {
	if !d.requireMapping(n, "a condition") {
		return nil
	}
	d.checkKeys(n, manifest.SeverityError, slices.Concat(formulaKeys, extra)...)
	given := slices.DeleteFunc(slices.Clone(formulaKeys), func(key string) bool { return n.get(key).isMissing() })
	if len(given) != 1 {
		d.reject(n.at, "shape", "a condition has exactly one of %s (join several with allOf or anyOf)", strings.Join(formulaKeys, ", "))
		return nil
	}
	f, v := &formula{key: given[0], at: n.at}, n.get(given[0])
	switch {
	case f.key == "allOf" || f.key == "anyOf":
		if len(v.items) == 0 {
			d.reject(v.at, "shape", "%s is not a list of conditions (begin each with a dash)", f.key)
		}
		for _, item := range v.items {
			f.parts = append(f.parts, d.parseFormula(item))
		}
	case f.key == "not":
		f.parts = []*formula{d.parseFormula(v)}
	case !d.requireMapping(v, f.key):
	case f.key == "property":
		d.checkKeys(v, manifest.SeverityError, "name", "operator", "operands")
		f.test = &condition{property: &properties{list: []predicate{d.parsePredicate(v, "name", "operands")}}}
	case f.key == "group":
		d.checkKeys(v, manifest.SeverityError, "name")
		f.test = &condition{
			group: &membership{gate: anyGroup, names: []string{d.requiredString(v, "name", "name the target group")}, at: v.get("name").at},
		}
	default:
		f.test = &condition{dependency: d.parseDependency(v, "name")}
	}
	return f
}

// visitTests visits every test; a nil formula has none.
func (f *formula) visitTests(visit func(*condition)) {
	if f == nil {
		return
	}
	if f.test != nil {
		visit(f.test)
	}
	for _, part := range f.parts {
		part.visitTests(visit)
	}
}

// maxExpanded limits the clauses that one formula expands to, since each anyOf inside an allOf multiplies them.
const maxExpanded = 4096

// rulesOf converts a formula to alternative lists of clauses. If it returns nil, it has reported an error.
func (im *importer) rulesOf(f *formula, file string, note func(name, text string)) [][]evaluator.Clause {
	// Clause annotations are keyed by position, which expansion changes, so only attribute annotations are kept.
	b := &flagBuilder{importer: im, experiment: &experiment{file: file}, flag: &evaluator.Flag{Annotations: map[string]string{}}}
	rules := b.expandFormula(f, false)
	if rules == nil {
		im.report(file, f.at, manifest.SeverityError, "limit",
			fmt.Sprintf("the condition expands to more than %d tests (move each anyOf into a target group)", maxExpanded))
	}
	for name, text := range b.flag.Annotations {
		if strings.HasPrefix(name, annotationRenamed) {
			note(name, text)
		}
	}
	return rules
}

// expandFormula returns the disjunctive normal form of f or of its negation, or nil if it is too large.
func (b *flagBuilder) expandFormula(f *formula, negated bool) (rules [][]evaluator.Clause) {
	switch {
	case f.key == "not":
		return b.expandFormula(f.parts[0], !negated)
	case f.test != nil && !negated:
		return append(rules, b.convertClauses(*f.test, "", 0))
	case f.test != nil:
		for _, c := range b.convertClauses(*f.test, "", 0) {
			c.Negate, c.IfMissing = !c.Negate, !c.IfMissing && c.Operator != evaluator.OpSegment && c.Operator != evaluator.OpExists
			rules = append(rules, []evaluator.Clause{c})
		}
		return rules
	}
	for i, part := range f.parts {
		next := b.expandFormula(part, negated)
		switch {
		case next == nil || clauseCount(rules)+clauseCount(next) > maxExpanded:
			return nil
		case i == 0 || (f.key == "anyOf") != negated:
			rules = append(rules, next...)
		case clauseCount(rules)*len(next)+clauseCount(next)*len(rules) > maxExpanded:
			return nil
		default:
			rules = crossProduct(rules, next)
		}
	}
	return rules
}

func crossProduct(left, right [][]evaluator.Clause) (both [][]evaluator.Clause) {
	for _, l := range left {
		for _, r := range right {
			both = append(both, slices.Concat(l, r))
		}
	}
	return both
}

func clauseCount(rules [][]evaluator.Clause) (n int) {
	for _, clauses := range rules {
		n += len(clauses)
	}
	return n
}
