package effect

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// This file finds the users who enter a condition: they match it on one side of the write, the target side, and not on the other. The
// users who leave a condition are those who enter it in the opposite direction.

// maxCohorts limits the cohorts of one condition. More than that are replaced by an unnamed one.
const maxCohorts = 3

// cohort is some of the users who may enter a condition. Together, the cohorts of a condition have all who do, so there is none if no
// user can. The zero value is unnamed: nothing is known about its users.
type cohort struct {
	filter
	inside  bool // all its users match the condition on the target side
	outside bool // none of its users matches it on the other side
}

// filter selects users. Its clauses are evaluated after the write.
type filter struct {
	attribute  string
	values     []string           // if set, the attribute has one of them
	areMembers bool               // the values include keys from the lists of a segment
	clauses    []evaluator.Clause // they match all of these
	except     *evaluator.Clause  // they do not match this
	buckets    *bucketChange

	scalarAttribute string // if set, what is known about the users holds only if this attribute is not a list
}

func (f filter) isUnnamed() bool { return f.values == nil && f.onlyListsValues() }

func (f filter) onlyListsValues() bool {
	return f.clauses == nil && f.except == nil && f.buckets == nil
}

// bucketChange is the users whom a changed percentage adds or removes.
type bucketChange struct {
	before, after evaluator.Clause // the added users match only the second, and the removed users only the first
	isAdded       bool

	place          string // the segment or flag that has the share; empty for the flag's own rule
	from, to       uint64 // the percentages, as parts of the hash space
	added, removed uint64 // both are 0 if all users are assigned anew
}

// direction is the target side of a comparison.
type direction bool

const toAfter, toBefore direction = true, false

// ordered returns the parts of a comparison in the order of time.
func ordered[T any](d direction, from, to T) (before, after T) {
	if d == toAfter {
		return from, to
	}
	return to, from
}

var unnamedCohort = []cohort{{}}

// entering returns the cohorts that match all clauses of to, and not all clauses of from.
func (c *comparison) entering(from, to []evaluator.Clause, d direction) (cohorts []cohort) {
	for i, failed := range from {
		implies := func(x evaluator.Clause) bool {
			x.IfMissing = x.IfMissing || failed.IfMissing // the option only adds users
			return failed.Equal(x)
		}
		if slices.ContainsFunc(to, implies) && !c.referencesChanged(clauseReferences(from[i:i+1])) {
			continue
		}
		at := slices.IndexFunc(to, failed.Equal)
		if at < 0 {
			at = slices.IndexFunc(to,
				func(x evaluator.Clause) bool { return areComparable(failed, x) && !slices.ContainsFunc(from, x.Equal) })
		}
		parts, others := unnamedCohort, to
		if at >= 0 {
			parts, others = c.enteringClause(failed, to[at], d), slices.Delete(slices.Clone(to), at, at+1)
		} else if c.canName(from[i:i+1], !d) {
			parts = []cohort{{filter{except: &from[i]}, true, true}}
		} else if c.canName(to, d) {
			parts, others = []cohort{{filter{clauses: to}, true, false}}, nil
		}
		for _, part := range parts {
			if len(others) > 0 && !part.isUnnamed() && c.canName(others, d) {
				part.clauses = slices.Concat(others, part.clauses)
			} else if len(others) > 0 {
				part.inside = false
			}
			cohorts = append(cohorts, part)
		}
	}
	return merged(cohorts)
}

// canName reports whether a filter can have the clauses of one side.
func (c *comparison) canName(clauses []evaluator.Clause, side direction) bool {
	return clausesText(clauses) != "" && (side == toAfter || !c.referencesChanged(clauseReferences(clauses)))
}

// merged joins the cohorts that list values of one attribute, and gives up if one is unnamed or too many remain.
func merged(cohorts []cohort) (list []cohort) {
	if len(cohorts) <= 1 {
		return cohorts
	}
	for _, x := range cohorts {
		if x.isUnnamed() {
			return unnamedCohort
		}
		at := slices.IndexFunc(list, func(y cohort) bool {
			return x.onlyListsValues() && y.onlyListsValues() && x.attribute == y.attribute
		})
		if at >= 0 {
			y := &list[at]
			y.values, y.inside, y.outside = append(y.values, x.values...), y.inside && x.inside, y.outside && x.outside
			y.scalarAttribute, y.areMembers = cmp.Or(y.scalarAttribute, x.scalarAttribute), y.areMembers || x.areMembers
			continue
		}
		x.values = slices.Clip(x.values)
		if list = append(list, x); len(list) > maxCohorts {
			return unnamedCohort
		}
	}
	for i := range list {
		list[i].values = without(list[i].values, nil)
	}
	return list
}

// bounds has the operators that compare with a threshold. Those with the same entry bound the same values from the same end.
var bounds = map[string]string{
	evaluator.OpGreater: "least number", evaluator.OpGreaterEqual: "least number",
	evaluator.OpLess: "greatest number", evaluator.OpLessEqual: "greatest number",
	evaluator.OpSemverMore: "least version", evaluator.OpSemverGTE: "least version",
	evaluator.OpSemverLess: "greatest version", evaluator.OpSemverLTE: "greatest version",
	evaluator.OpAfter: "earliest time", evaluator.OpBefore: "latest time",
}

// areComparable reports whether two clauses differ only in their values, in the salt, or in whether a threshold is inclusive.
func areComparable(a, b evaluator.Clause) bool {
	if bounds[a.Operator] != "" && bounds[a.Operator] == bounds[b.Operator] {
		a.Operator = b.Operator
	}
	a.Values, a.Salt = b.Values, b.Salt
	return a.Equal(b)
}

// enteringClause is entering for two comparable clauses.
func (c *comparison) enteringClause(from, to evaluator.Clause, d direction) []cohort {
	if to.Operator == evaluator.OpPrerequisite && (to.Negate || to.IfMissing) && c.flagChanged(to.Attribute) {
		return unnamedCohort // a flag without a result is neither met nor unmet
	}
	from.IfMissing, to.IfMissing = false, false // users without the attribute have the same result on both sides
	if to.Negate {
		from.Negate, to.Negate = false, false
		cohorts := complemented(c.enteringClause(to, from, !d))
		for i := range cohorts { // to match a negated comparison, a user must also have the attribute
			cohorts[i].inside = cohorts[i].inside && (cohorts[i].outside || to.Operator == evaluator.OpSegment)
		}
		return cohorts
	}
	switch {
	case to.Operator == evaluator.OpSegment:
		return c.enteringSegments(from, to, d)
	case to.Operator == evaluator.OpPrerequisite && c.flagChanged(to.Attribute):
		before, after := ordered(d, from, to)
		return c.enteringFlag(before, after)[d]
	case to.Operator == evaluator.OpShare:
		return enteringShare(from, to, d)
	case to.Clauses != nil || to.Operator == evaluator.OpModulo: // its values are not alternatives
		return unnamedCohort
	case bounds[to.Operator] != "" && len(from.Values) == 1 && len(to.Values) == 1 && to.As == "":
		if matchesValue(from, to.Values[0]) || from.Values[0].Equal(to.Values[0]) && !matchesValue(to, to.Values[0]) {
			return nil
		}
		return namedIfShort(cohort{filter{clauses: []evaluator.Clause{to}, except: &from}, true, true})
	case from.Operator != to.Operator:
		return unnamedCohort
	}
	return c.enteringValues(from, to)
}

// complemented returns the cohorts that enter the negation of a condition, given those that leave the condition.
func complemented(leaving []cohort) []cohort {
	cohorts := slices.Clone(leaving)
	for i, x := range cohorts {
		cohorts[i].inside, cohorts[i].outside = x.outside, x.inside
	}
	return cohorts
}

// namedIfShort returns the cohort, or an unnamed one if its first clause has no wording.
func namedIfShort(x cohort) []cohort {
	if clauseText(x.clauses[0], false) == "" {
		return unnamedCohort
	}
	return []cohort{x}
}

// enteringValues is enteringClause for a clause that matches if any of its values does.
func (c *comparison) enteringValues(from, to evaluator.Clause) []cohort {
	known := make(map[string]bool, len(from.Values))
	for _, v := range from.Values {
		known[string(v.AppendJSON(nil))] = true
	}
	to.Values = slices.DeleteFunc(slices.Clone(to.Values), func(v evaluator.Value) bool { return known[string(v.AppendJSON(nil))] })
	if len(to.Values) == 0 {
		return nil
	}
	if values, ok := listedValues(to); ok {
		_, outside := listedValues(from)
		mayBeList := outside && to.Attribute != targetingKey && !to.Scalar // then another element may match on the other side
		f := filter{attribute: to.Attribute, values: without(values, nil), scalarAttribute: ifTrue(mayBeList, to.Attribute)}
		return []cohort{{f, true, outside}}
	}
	isVariant := to.Operator == evaluator.OpPrerequisite
	if isVariant && c.after.lacksValue(to) {
		return unnamedCohort
	}
	return namedIfShort(cohort{filter{clauses: []evaluator.Clause{to}}, true, isVariant})
}

// matchesValue reports whether a clause matches a user whose attribute has the value.
func matchesValue(clause evaluator.Clause, value evaluator.Value) bool {
	clause.Attribute = "value"
	compiled, err := evaluator.Compile(&evaluator.Flag{
		Key: "probe", Type: evaluator.TypeNumber, Enabled: true, Default: &evaluator.Serve{Variant: "miss"},
		Variants: []evaluator.Variant{{Key: "hit", Value: new(evaluator.Number(1))}, {Key: "miss", Value: new(evaluator.Number(0))}},
		Rules:    []evaluator.Rule{{ID: "rule", If: []evaluator.Clause{clause}, Then: evaluator.Serve{Variant: "hit"}}},
	})
	user := &evaluator.Context{}
	if err != nil || evaluator.ParseContext(append(value.AppendJSON([]byte(`{"value":`)), '}'), user) != nil {
		return false
	}
	snapshot := evaluator.EmptySnapshot("").With(evaluator.Changes{Revision: 1, Flags: []*evaluator.Compiled{compiled}})
	return snapshot.Evaluate("probe", user).Variant == "hit"
}

// enteringShare is enteringClause for the operator share.
func enteringShare(from, to evaluator.Clause, d direction) []cohort {
	b := &bucketChange{isAdded: d == toAfter}
	b.before, b.after = ordered(d, from, to)
	b.from, b.to = shareSize(b.before), shareSize(b.after)
	if from.Salt == to.Salt {
		union := to
		union.Values = slices.Concat(from.Values, to.Values)
		b.added, b.removed = shareSize(union)-b.from, shareSize(union)-b.to
		if shareSize(union) == shareSize(from) {
			return nil
		}
	}
	return []cohort{{filter{buckets: b}, true, true}}
}

// shareSize returns the part of the hash space that the ranges of a share clause hold.
func shareSize(c evaluator.Clause) uint64 {
	c.Negate = false
	return uint64(evaluator.SelectedFraction([]evaluator.Clause{c})) * hashSpace / weightSum
}

// locatedIn returns the cohort with the place of its share, unless it has one.
func (c cohort) locatedIn(place string) cohort {
	if c.buckets != nil && c.buckets.place == "" {
		b := *c.buckets
		b.place, c.buckets = place, &b
	}
	return c
}
