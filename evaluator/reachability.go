package evaluator

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator/message"
)

// UnreachableReason returns why no user can be served the variant under the given label, or "" if some user may be. by is the bucketing
// attribute (the targeting key if empty); users without it are never selected. The analysis is static: a clause on an attribute may always
// match some user, whereas a clause on an empty segment never does.
func (s *Snapshot) UnreachableReason(key, label, variant, by string) string {
	return s.unreachableReason(key, label, variant, by, false)
}

// UnreachableReasonWithKeys is like UnreachableReason, but assumes that users have every bucketing attribute. Older state versions use this
// rule, and their log entries are still replayed.
func (s *Snapshot) UnreachableReasonWithKeys(key, label, variant, by string) string {
	return s.unreachableReason(key, label, variant, by, true)
}

func (s *Snapshot) unreachableReason(key, label, variant, by string, withKeys bool) string {
	f, _, ok := s.Flag(key)
	if !ok || f.archived {
		return message.Record("the flag is not served")
	}
	if !f.enabled {
		return message.Record("the flag is %s", f.offStateText())
	}
	if by == "" {
		by = targetingKey
	}
	r := reachability{snapshot: s, by: by, withKeys: withKeys, known: map[string][]*Result{}, segmentCoverages: map[string]coverage{}}
	for i := range f.prerequisites {
		if why := r.unmetReason(&f.prerequisites[i]); why != "" {
			return why
		}
	}
	expected := func(t *target) bool {
		return slices.ContainsFunc(r.targetResults(t), func(x *Result) bool { return x.Label == label && x.Variant == variant })
	}
	why := message.Record("no rule serves it")
	for i := range f.rules {
		rule := &f.rules[i]
		held, serves := r.clausesCoverage(rule.clauses, 0), expected(&rule.then)
		switch {
		case serves && held != never:
			return ""
		case serves:
			why = message.Record("rule %q matches no users", rule.id)
		case held == always && r.servesAll(&rule.then):
			return message.Record("rule %q precedes it and matches all users", rule.id)
		}
	}
	if expected(&f.fallback) {
		return ""
	}
	return why
}

// Coverage reports whether some users may match all the clauses, and whether all users do. The analysis is that of UnreachableReason, for
// users who may lack any attribute. The clauses must be valid.
func (s *Snapshot) Coverage(clauses []Clause) (some, all bool) {
	r := reachability{snapshot: s, known: map[string][]*Result{}, segmentCoverages: map[string]coverage{}}
	found := r.clausesCoverage(compileClauses(clauses, make(selectors)), 0)
	return found != never, found == always
}

// offStateText returns "killed" or "disabled" for a flag that is not enabled.
func (c *Compiled) offStateText() string {
	if c.constant != nil && c.constant.Label == LabelKill {
		return "killed"
	}
	return "disabled"
}

// reachability statically determines which results are possible for users who have the attribute by.
type reachability struct {
	withKeys         bool // assume that users have every bucketing attribute
	snapshot         *Snapshot
	by               string
	known            map[string][]*Result // memoized possible results, by flag key
	segmentCoverages map[string]coverage  // memoized coverage, by segment key
}

// coverage states whether a condition holds for no users, some users or all users. perhaps also means unknown.
type coverage uint8

const (
	never coverage = iota
	sometimes
	always
)

// targetResults returns the results that a target can serve.
func (r *reachability) targetResults(t *target) (all []*Result) {
	t.outcomes(func(results ...*Result) {
		for _, x := range results {
			if x != nil {
				all = append(all, x)
			}
		}
	})
	return all
}

// servesAll reports whether a target serves every user who reaches it. A split falls through for users without a bucketing key unless it
// has a Missing variant, and for weights without a variant.
func (r *reachability) servesAll(t *target) bool {
	return t.split == nil || (t.split.missing != nil || t.split.name == r.by) &&
		!slices.ContainsFunc(t.split.pieces, func(s splitRange) bool { return s.result == nil })
}

// unmetReason returns why no user meets a prerequisite, or "" if some user may.
func (r *reachability) unmetReason(p *prerequisite) string {
	f, _, ok := r.snapshot.Flag(p.flag.key)
	switch {
	case !ok || f.archived:
		return message.Record("its prerequisite %s is not served", p.flag.key)
	case !f.enabled:
		return message.Record("its prerequisite %s is %s", p.flag.key, f.offStateText())
	case r.variantCoverage(f, p.variants) == never:
		return message.Record("its prerequisite %s never serves %s", p.flag.key, strings.Join(p.variants, " or "))
	}
	return ""
}

// variantCoverage returns which users are served one of the variants.
func (r *reachability) variantCoverage(f *Compiled, variants []string) coverage {
	is, not := false, false
	for _, x := range r.possibleResults(f) {
		if x.ErrorCode == "" && slices.Contains(variants, x.Variant) {
			is = true
		} else {
			not = true
		}
	}
	return coverageOf(is, not)
}

func coverageOf(is, not bool) coverage {
	switch {
	case is && not:
		return sometimes
	case is:
		return always
	}
	return never
}

// possibleResults returns the results that an enabled flag can serve. It follows the order of evaluation: a prerequisite that may fail adds
// the failure result, a rule that may match adds its results, and a rule that serves all users ends the search.
func (r *reachability) possibleResults(f *Compiled) []*Result {
	if f.constant != nil {
		return []*Result{f.constant}
	}
	if all, ok := r.known[f.key]; ok {
		return all
	}
	r.known[f.key] = f.Outcomes() // ends the recursion in a cycle, which the ring of a rollout can form
	var all []*Result
	for i := range f.prerequisites {
		p := &f.prerequisites[i]
		other, _, ok := r.snapshot.Flag(p.flag.key)
		met := never
		if ok && !other.archived && other.enabled {
			met = r.variantCoverage(other, p.variants)
		}
		if met != always {
			all = append(all, f.failed)
		}
		if met == never {
			r.known[f.key] = all
			return all
		}
	}
	for i := range f.rules {
		rule := &f.rules[i]
		held := r.clausesCoverage(rule.clauses, 0)
		if held != never {
			all = append(all, r.targetResults(&rule.then)...)
		}
		if held == always && r.servesAll(&rule.then) {
			r.known[f.key] = all
			return all
		}
	}
	all = append(all, r.targetResults(&f.fallback)...)
	if !r.withKeys && !r.servesAll(&f.fallback) {
		all = append(all, f.fallback.split.missingKeyError)
	}
	r.known[f.key] = all
	return all
}

// clausesCoverage returns for which users all clauses match.
func (r *reachability) clausesCoverage(clauses []clause, level int) coverage {
	least := always
	for i := range clauses {
		least = min(least, r.clauseCoverage(&clauses[i], level))
	}
	return least
}

// clauseCoverage returns for which users one clause matches.
func (r *reachability) clauseCoverage(c *clause, level int) coverage {
	found := sometimes
	switch {
	case c.matcher != nil:
		return sometimes
	case c.operator == OpSegment:
		found = r.segmentsCoverage(c.relation.segments, level)
	case c.operator == OpPrerequisite:
		f, _, ok := r.snapshot.Flag(c.relation.flag.key)
		if !ok || f.archived || !f.enabled {
			return coverageOf(c.ifMissing, !c.ifMissing)
		}
		if slices.ContainsFunc(r.possibleResults(f), func(x *Result) bool { return !x.HasValue }) {
			return sometimes
		}
		found = r.variantCoverage(f, c.relation.variants)
	case c.operator == OpAll:
		found = r.clausesCoverage(c.relation.clauses, level)
	case c.operator == OpAny:
		found = never
		for i := range c.relation.clauses {
			found = max(found, r.clauseCoverage(&c.relation.clauses[i], level))
		}
	case c.relation == nil && c.attribute == r.by: // exists
		found = always
	}
	if c.negate {
		return always - found // swaps never and always, and keeps perhaps
	}
	return found
}

// segmentsCoverage returns which users belong to at least one of the segments.
func (r *reachability) segmentsCoverage(segments []reference, level int) coverage {
	most := never
	for _, segment := range segments {
		s, _, ok := r.snapshot.Segment(segment.key)
		if !ok {
			continue
		}
		if level >= maxSegmentDepth {
			return sometimes
		}
		inside, known := r.segmentCoverages[segment.key]
		if !known {
			inside = r.segmentCoverage(s, level)
			r.segmentCoverages[segment.key] = inside
		}
		most = max(most, inside)
	}
	return most
}

// segmentCoverage returns which users belong to a segment.
func (r *reachability) segmentCoverage(s *CompiledSegment, level int) coverage {
	inside := never
	for _, rule := range s.rules {
		inside = max(inside, r.clausesCoverage(rule, level+1))
	}
	if len(s.include.texts) > 0 {
		inside = max(inside, sometimes)
	}
	if len(s.exclude.texts) > 0 {
		inside = min(inside, sometimes)
	}
	return inside
}
