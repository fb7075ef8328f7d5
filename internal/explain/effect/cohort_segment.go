package effect

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// enteringSegments is enteringClause for the operator segment.
func (c *comparison) enteringSegments(from, to evaluator.Clause, d direction) (cohorts []cohort) {
	was, is := clauseKeys(from), clauseKeys(to)
	added := without(is, was)
	if len(added) > 0 {
		to.Values = stringValues(added)
		if !c.canName([]evaluator.Clause{to}, d) {
			return unnamedCohort
		}
		cohorts = []cohort{{filter{clauses: []evaluator.Clause{to}}, true, false}}
	}
	for _, key := range without(is, added) {
		for _, x := range c.enteringSegment(key, d) {
			x.outside = x.outside && len(was) == 1
			cohorts = append(cohorts, x)
		}
	}
	return merged(cohorts)
}

// segmentDirection is the key of the cache of enteringSegment.
type segmentDirection struct {
	key string
	to  direction
}

// enteringSegment returns the cohorts that are members of a segment only on the target side. The result must not be modified.
func (c *comparison) enteringSegment(key string, d direction) []cohort {
	if !c.segmentChanged(key) {
		return nil
	}
	return memoize(&c.newMembers, segmentDirection{key, d}, unnamedCohort, func() []cohort { return c.findNewMembers(key, d) })
}

func (c *comparison) findNewMembers(key string, d direction) (cohorts []cohort) {
	pair := c.describer.segment(key)
	from, to := ordered(d, pair.before, pair.after)
	if to == nil {
		return nil
	}
	if from == nil || pair.changed && pair.lists == nil {
		return unnamedCohort
	}
	if pair.changed {
		cohorts = pair.lists.entering(cmp.Or(to.By, targetingKey), len(from.Rules) > 0, len(to.Rules) > 0, d)
	}
	for i, rule := range to.Rules {
		var parts []cohort
		if at := counterpart(from.Rules, to.Rules, i); at >= 0 {
			parts = c.entering(from.Rules[at].If, rule.If, d)
		} else if parts = unnamedCohort; c.canName(rule.If, d) {
			parts = []cohort{{filter{clauses: rule.If}, true, len(from.Rules) == 0}}
		}
		for _, x := range parts {
			x.inside = x.inside && len(to.Exclude) == 0
			x.outside = x.outside && len(from.Rules) <= 1 && len(from.Include) == 0
			cohorts = append(cohorts, x.locatedIn("segment "+quote(key)))
		}
	}
	return merged(cohorts)
}

// counterpart returns the index of the rule in from that to[i] is an edit of, or -1. The rules of a segment have no IDs.
func counterpart(from, to []evaluator.SegmentRule, i int) int {
	equals := func(a evaluator.SegmentRule) func(evaluator.SegmentRule) bool {
		return func(b evaluator.SegmentRule) bool { return slices.EqualFunc(a.If, b.If, evaluator.Clause.Equal) }
	}
	if i < len(from) && equals(to[i])(from[i]) {
		return i
	}
	if at := slices.IndexFunc(from, equals(to[i])); at >= 0 || len(from) != len(to) || slices.ContainsFunc(to, equals(from[i])) {
		return at
	}
	return i
}

// entering returns the listed keys that can be members only on the target side. Only rules make an exclusion matter.
func (l *listChange) entering(attribute string, hadRules, hasRules bool, d direction) (cohorts []cohort) {
	dropped, included := ordered(d, l.dropped, l.included)
	_, readmitted := ordered(d, l.excluded, l.readmitted)
	if len(included) > 0 {
		isSure := !hadRules || len(without(included, readmitted)) == 0
		cohorts = append(cohorts, cohort{filter{attribute: attribute, values: included, areMembers: true}, true, isSure})
	}
	if readmitted = without(readmitted, slices.Concat(included, dropped)); hasRules && len(readmitted) > 0 {
		cohorts = append(cohorts, cohort{filter{attribute: attribute, values: readmitted, areMembers: true}, false, true})
	}
	return cohorts
}

// clauseKeys returns the segments or variants that a clause lists.
func clauseKeys(c evaluator.Clause) (keys []string) {
	for _, v := range c.Values {
		key, _ := v.Key()
		keys = append(keys, key)
	}
	return keys
}

func stringValues(texts []string) (list []evaluator.Value) {
	for _, text := range texts {
		list = append(list, evaluator.String(text))
	}
	return list
}
