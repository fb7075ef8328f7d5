package evaluator

import (
	"math"
	"slices"
	"strings"
)

// checkAttribute validates an attribute reference.
func (c *checker) checkAttribute(at fieldPath, reference string) {
	switch _, ok := parseSelector(reference); {
	case reference == "":
		c.add(at, "attribute.missing", "an attribute name is required")
	case !ok:
		c.add(at, "attribute", "%.80q is not a JSON pointer; write / as ~1 and ~ as ~0, or leave out the leading slash", reference)
	case len(reference) > 8*maxAttributeName:
		c.add(at, "attribute", "the reference is too long")
	}
}

func (c *checker) checkClauses(at fieldPath, clauses []Clause) {
	if len(clauses) > MaxClauses {
		c.add(at, "clauses.many", "a rule has at most %d clauses", MaxClauses)
	}
	for i := range clauses {
		c.checkClause(at.nth(i), &clauses[i])
	}
}

func (c *checker) checkClause(at fieldPath, clause *Clause) {
	if len(c.problems) >= MaxProblems { // further problems would be discarded
		return
	}
	o := findOperator(clause.Operator)
	if o == &unknownOperator {
		c.add(at.at("operator"), "operator", "operator %.40q is unknown; %s", clause.Operator, operatorHint(clause.Operator))
		return
	}
	c.checkClauseFields(at, clause, o)
	if o.accepts(optClauses) {
		c.checkNested(at.at("clauses"), clause)
	}
	if clause.As != "" && !c.checkAs(at.at("as"), clause, o.as) {
		return
	}
	values := at.at("values")
	if clause.Operator == OpModulo && (len(clause.Values) != 2 || clause.Values[0].num <= 0) {
		c.add(values, "value.modulo", "modulo needs a divisor above 0 and a remainder, such as [2, 0] for even numbers")
	}
	if len(clause.Values) > maxClauseValues {
		c.add(values, "values.many", "a clause has at most %d values; put longer lists into a segment", maxClauseValues)
		return
	}
	for i, v := range clause.Values {
		c.clauseValue(values.nth(i), clause, o.values, v)
	}
}

// checkAs validates Clause.As and reports whether it is valid. The values are validated only if it is.
func (c *checker) checkAs(at fieldPath, clause *Clause, known []string) bool {
	switch {
	case known == nil:
		c.add(at, "clause.field", "operator %s does not accept the field as", clause.Operator)
	case !slices.Contains(known, clause.As):
		c.add(at, "clause.as", "%s cannot read an attribute as %.40q; use one of %s", clause.Operator, clause.As, strings.Join(known, ", "))
	case clause.Coerce || clause.IgnoreCase:
		c.add(at, "clause.as", "as cannot be combined with coerce or ignoreCase; remove them")
	case clause.Scalar && clause.As == AsSize:
		c.add(at, "clause.as", "as: size applies to lists; remove scalar")
	default:
		return true
	}
	return false
}

// checkClauseFields rejects fields that the operator ignores, because they would mislead the flag's author.
func (c *checker) checkClauseFields(at fieldPath, clause *Clause, o *operator) {
	switch {
	case clause.Operator == OpPrerequisite:
		c.checkKey(at.at("attribute"), clause.Attribute)
	case o.accepts(optAttribute):
		c.checkAttribute(at.at("attribute"), clause.Attribute)
	case clause.Attribute != "":
		c.add(at.at("attribute"), "clause.field", "operator %s does not accept an attribute", clause.Operator)
	}
	for _, given := range []struct {
		name      string
		is, taken bool
	}{
		{"values", len(clause.Values) > 0, o.values != noValues},
		{"ifMissing", clause.IfMissing, o.accepts(optIfMissing)},
		{"coerce", clause.Coerce, o.accepts(optCoerce)},
		{"ignoreCase", clause.IgnoreCase, o.accepts(optIgnoreCase)},
		{"salt", clause.Salt != "", o.accepts(optSalt)},
		{"hash", clause.Hash != "", o.accepts(optSalt)},
		{"scalar", clause.Scalar, o.accepts(optScalar)},
		{"clauses", len(clause.Clauses) > 0, o.accepts(optClauses)},
	} {
		if given.is && !given.taken {
			c.add(at.at(given.name), "clause.field", "operator %s does not accept %s", clause.Operator, given.name)
		}
	}
	if o.accepts(optSalt) {
		c.checkHash(at.at("hash"), clause.Hash)
		c.checkText(at.at("salt"), clause.Salt, "")
		if clause.Salt == "" {
			c.add(at.at("salt"), "salt.missing",
				"a salt is required; every %s clause with the same salt selects the same users", clause.Operator)
		}
	}
}

// clauseValue validates one value against the operator's value type. Coerce applies to context attributes; its only effect here is to allow
// the loose version syntax.
func (c *checker) clauseValue(at fieldPath, clause *Clause, want valueType, v Value) {
	if v.kind == KindString && len(v.text) > maxValueBytes {
		c.add(at, "value.size", "a value is at most %d bytes", maxValueBytes)
		return
	}
	switch clause.As {
	case AsText, AsPaddedVersion:
		if v.kind != KindString {
			c.add(at, "value.type", "as %s compares strings", clause.As)
		}
		return
	case AsNumber, AsSize:
		if v.kind != KindNumber {
			c.add(at, "value.type", "as %s compares numbers", clause.As)
			return
		}
	}
	switch want {
	case typeNameValues:
		if v.AsString() == "" || !slices.Contains(typeNames[:], v.text) {
			c.add(at, "value.type", "invalid type name: expected string, number, boolean, list or object")
		}
	case scalarValues:
		if v.kind != KindString && v.kind != KindBool && (v.kind != KindNumber || !v.exact()) {
			c.add(at, "value.type", "operator in needs strings, booleans, or numbers that JSON represents exactly")
		}
	case stringValues:
		if v.kind != KindString || v.text == "" {
			c.add(at, "value.type", "%s needs non-empty strings", clause.Operator)
		}
	case patternValues:
		if v.kind != KindString {
			c.add(at, "value.type", "matches needs patterns")
			return
		}
		c.checkPattern(at, v.text, clause.IgnoreCase)
	case numberValues:
		if v.kind != KindNumber || math.IsInf(v.num, 0) || !v.exact() {
			c.add(at, "value.type", "%s needs numbers that JSON represents exactly; write them like 1000 or 9.99", clause.Operator)
		}
	case timeValues:
		if _, ok := instantOf(v.kind, v.num, v.text, false); !ok {
			c.add(at, "value.date", "write a date as 2026-12-31T00:00:00Z, or as milliseconds since 1970")
		}
	case versionValues:
		if _, ok := parseVersion(v.text, clause.Coerce); v.kind != KindString || !ok {
			c.add(at, "value.version", "not a semantic version such as 2.1.0 or 2.1.0-rc.1")
		}
	case prefixValues:
		if _, ok := parsePrefix(v.text); v.kind != KindString || !ok {
			c.add(at, "value.cidr", "not an address or prefix such as 10.0.0.0/8 or 2001:db8::/32 (IPv4 inside IPv6: write the IPv4 form)")
		}
	case percentageValues:
		if _, _, ok := parseShare(v.text); v.kind != KindString || !ok {
			c.add(at, "value.share",
				"invalid percentage: expected a value such as \"20%%\" or a range such as \"20-45.5%%\", with at most three decimals")
		}
	case keyValues:
		if v.kind != KindString {
			c.add(at, "value.type", "%s needs keys", clause.Operator)
			return
		}
		c.checkKey(at, v.text)
	}
}
