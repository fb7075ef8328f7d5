package effect

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/lint"
)

const (
	targetingKey = "targetingKey"
	hashSpace    = 1 << 32
	weightSum    = 100_000
)

// result is what a user gets. The zero value is the caller's default.
type result struct {
	variant string // empty for a config
	value   string // JSON; empty if the variant has no value
	next    bool   // the user continues with the next rule
}

// bucketRange gives a result to the hashes from the end of the previous range up to end.
type bucketRange struct {
	end    uint64
	result result
}

// serve is what a rule or the default serves. A constant has one range, the same result without a key, and no bucketing.
type serve struct {
	ranges    []bucketRange // in ascending order; neighbours differ
	keyless   result        // for users without the bucketing attribute
	bucketing bucketing
}

type bucketing struct{ by, salt, hash string }

func constant(r result) serve { return serve{ranges: []bucketRange{{hashSpace, r}}, keyless: r} }

func (s serve) isConstant() bool { return s.bucketing == bucketing{} }

func (s serve) equal(other serve) bool {
	return s.keyless == other.keyless && s.bucketing == other.bucketing && slices.Equal(s.ranges, other.ranges)
}

// assignsAnew reports whether two serves put users into unrelated buckets, so that their ranges cannot be compared. The salt and the hash
// do not matter for a split that gives one result to all buckets.
func assignsAnew(a, b serve) bool {
	return !a.isConstant() && !b.isConstant() && a.bucketing != b.bucketing &&
		(a.bucketing.by != b.bucketing.by || min(len(a.ranges), len(b.ranges)) > 1)
}

// skipsBuckets reports whether some users with a bucketing key continue with the next rule.
func (s serve) skipsBuckets() bool {
	return slices.ContainsFunc(s.ranges, func(r bucketRange) bool { return r.result.next })
}

// servesAll reports whether no user continues with the next rule.
func (s serve) servesAll() bool { return !s.keyless.next && !s.skipsBuckets() }

// passesSameUsers reports whether two serves let the same users continue with the next rule, and none of those has a bucketing key.
func (s serve) passesSameUsers(other serve) bool {
	return !s.skipsBuckets() && !other.skipsBuckets() && s.keyless.next == other.keyless.next &&
		(!s.keyless.next || s.bucketing.by == other.bucketing.by)
}

// movedSize returns how much of the hash space has different results in two serves.
func movedSize(a, b serve) uint64 { return overlap(a, b, func(x, y result) bool { return x != y }) }

// sizeOf returns the part of the hash space that gets a result.
func (s serve) sizeOf(r result) uint64 {
	return overlap(s, s, func(x, _ result) bool { return x == r })
}

// overlap returns the part of the hash space in which the results of two serves satisfy a predicate.
func overlap(a, b serve, holds func(x, y result) bool) (size uint64) {
	for i, j, start := 0, 0, uint64(0); i < len(a.ranges) && j < len(b.ranges); {
		x, y := a.ranges[i], b.ranges[j]
		end := min(x.end, y.end)
		if holds(x.result, y.result) {
			size += end - start
		}
		if start = end; x.end == end {
			i++
		}
		if y.end == end {
			j++
		}
	}
	return size
}

// normalized merges equal neighbours, and drops the parts of the bucketing that cannot matter. It modifies the ranges.
func (s serve) normalized() serve {
	merged := s.ranges[:1]
	for _, r := range s.ranges[1:] {
		if last := &merged[len(merged)-1]; last.result == r.result {
			last.end = r.end
		} else {
			merged = append(merged, r)
		}
	}
	s.ranges = merged
	if len(merged) == 1 {
		s.bucketing.salt = ""
		if s.keyless == merged[0].result {
			s.bucketing = bucketing{}
		}
	}
	return s
}

// followedBy returns the serve with r for the users who continue with the next rule.
func (s serve) followedBy(r result) serve {
	s.ranges = slices.Clone(s.ranges)
	for i := range s.ranges {
		if s.ranges[i].result.next {
			s.ranges[i].result = r
		}
	}
	if s.keyless.next {
		s.keyless = r
	}
	return s.normalized()
}

// resultOf returns the result for a bucketing key.
func (s serve) resultOf(key string) result {
	position := uint64(evaluator.HashPosition(s.bucketing.hash, s.bucketing.salt, key))
	return s.ranges[slices.IndexFunc(s.ranges, func(r bucketRange) bool { return position < r.end })].result
}

// decision is one step of an evaluation: a prerequisite, which decides for the users who do not meet it, a rule, or the default.
type decision struct {
	kind    decisionKind
	id      string             // the key of the prerequisite, or the ID of the rule
	clauses []evaluator.Clause // of a prerequisite: the clause that users match if they meet it
	serve   serve
	never   bool // it decides for no user

	isOverride bool // a rollout, an experiment or a schedule serves it
}

// shadows reports whether a rule leaves no user for a later rule to serve: its clauses are among those of the later rule, and it passes
// on only users whom that rule passes on too.
func (d *decision) shadows(later *decision) bool {
	return d.kind == ruleDecision && (d.serve.servesAll() || !d.serve.skipsBuckets() && later.serve.keyless.next &&
		later.serve.bucketing.by == d.serve.bucketing.by) &&
		!slices.ContainsFunc(d.clauses, func(c evaluator.Clause) bool { return !slices.ContainsFunc(later.clauses, c.Equal) })
}

// mapResults replaces the results of the decisions, except for users who continue with the next rule. It modifies the list.
func mapResults(decisions []decision, replace func(result) result) []decision {
	for i, d := range decisions {
		s := d.serve
		s.ranges = slices.Clone(s.ranges)
		for j, r := range s.ranges {
			if !r.result.next {
				s.ranges[j].result = replace(r.result)
			}
		}
		if !s.keyless.next {
			s.keyless = replace(s.keyless)
		}
		decisions[i].serve = s.normalized()
	}
	return decisions
}

type decisionKind uint8

const (
	prerequisiteDecision decisionKind = iota
	ruleDecision
	defaultDecision // the last decision of a flag; its id is set if a rule or a prerequisite decides for all remaining users
)

// side is the environment before or after the write, at one moment.
type side struct {
	view    *fsm.EnvironmentView
	segment func(key string) *segmentOutline

	snapshot *evaluator.Snapshot  // has the items that coverage has needed so far
	visited  map[string]bool      // the flags that compile has begun
	served   map[string][]string  // the cache of servedWith
	matches  map[matchQuery]match // the cache of matchSegment and matchPrerequisite
}

// decisions returns the decisions of a flag in the order of evaluation. withoutValues treats all values of a variant as equal. The list
// omits shadowed rules. It ends at a prerequisite that no user meets, unless open has that prerequisite: the other side's decisions then
// have counterparts.
func (s *side) decisions(key string, withoutValues bool, open []decision) (list []decision, off result) {
	f := s.effective(key)
	if f == nil || f.Archived {
		return []decision{{kind: defaultDecision, serve: constant(result{})}}, off
	}
	b := serveBuilder{flag: f, isConfig: s.view.Flag(key).Definition.Kind == evaluator.KindConfig, withoutValues: withoutValues}
	if f.Kind == evaluator.KindConfig {
		return []decision{{kind: defaultDecision, serve: constant(b.resultOf("", f.Value))}}, off
	}
	if off = b.result(f.Off); !f.Enabled {
		return []decision{{kind: defaultDecision, serve: constant(off)}}, off
	}
	for _, p := range f.Prerequisites {
		required := evaluator.Clause{Operator: evaluator.OpPrerequisite, Attribute: p.Flag, Values: stringValues(p.Variants)}
		d := decision{kind: prerequisiteDecision, id: p.Flag, clauses: []evaluator.Clause{required}, serve: constant(off)}
		some, all := s.coverage(d.clauses)
		isOpen := slices.ContainsFunc(open, func(x decision) bool { return x.kind == prerequisiteDecision && x.id == p.Flag })
		d.never = all
		if !some && !isOpen {
			return append(list, decision{kind: defaultDecision, id: d.id, serve: d.serve}), off
		}
		list = append(list, d)
	}
	for _, r := range f.Rules {
		d := decision{
			kind:       ruleDecision,
			id:         r.ID,
			clauses:    withoutImpossibleKeys(r.If),
			serve:      b.serve(r.Then, true),
			isOverride: r.Then.Label != "",
		}
		if slices.ContainsFunc(list, func(earlier decision) bool { return earlier.shadows(&d) }) {
			continue
		}
		some, all := s.coverage(d.clauses)
		d.never = !some || d.serve.isConstant() && d.serve.keyless.next
		if all && d.serve.servesAll() {
			return append(list, decision{kind: defaultDecision, id: d.id, serve: d.serve, isOverride: d.isOverride}), off
		}
		list = append(list, d)
	}
	return append(list, decision{kind: defaultDecision, serve: b.serve(*f.Default, false), isOverride: f.Default.Label != ""}), off
}

// coverage reports whether some users may match the clauses, and whether all do.
func (s *side) coverage(clauses []evaluator.Clause) (some, all bool) {
	if slices.ContainsFunc(clauses, matchesNobody) {
		return false, false
	}
	refs := clauseReferences(clauses)
	if len(refs.Flags)+len(refs.Segments) == 0 {
		return true, len(clauses) == 0
	}
	if s.snapshot == nil {
		s.snapshot, s.visited = evaluator.EmptySnapshot(""), map[string]bool{}
	}
	if !s.compile(refs) {
		return true, false
	}
	return s.snapshot.Coverage(clauses)
}

// withoutImpossibleKeys returns the clauses without the numbers and booleans that they compare with the targeting key, which is a string.
func withoutImpossibleKeys(clauses []evaluator.Clause) []evaluator.Clause {
	clauses = slices.Clone(clauses)
	for i, c := range clauses {
		switch {
		case c.Operator == evaluator.OpAny || c.Operator == evaluator.OpAll:
			clauses[i].Clauses = withoutImpossibleKeys(c.Clauses)
		case lint.NeedsStringValues(&c):
			clauses[i].Values = slices.DeleteFunc(slices.Clone(c.Values), func(v evaluator.Value) bool {
				return v.Kind() != evaluator.KindString
			})
		}
	}
	return clauses
}

// matchesNobody reports whether a clause cannot match, because it compares with an empty list, or the targeting key with a number.
func matchesNobody(c evaluator.Clause) bool {
	switch {
	case lint.ComparesKeyAsNumber(&c):
		return !c.IfMissing
	case c.Negate || c.IfMissing || c.Operator == evaluator.OpExists:
		return false
	case c.Operator == evaluator.OpAny:
		return !slices.ContainsFunc(c.Clauses, func(inner evaluator.Clause) bool { return !matchesNobody(inner) })
	case c.Clauses != nil:
		return slices.ContainsFunc(c.Clauses, matchesNobody)
	}
	return len(c.Values) == 0
}

// compile adds the referenced items to the snapshot, after those that they refer to. It returns false if one does not compile, or
// is part of a cycle: the ring of a rollout can name a segment that depends on the rollout's flag.
func (s *side) compile(refs evaluator.References) bool {
	for _, r := range refs.Flags {
		if _, _, added := s.snapshot.Flag(r.Flag); added {
			continue
		}
		if f := s.effective(r.Flag); f != nil {
			if s.visited[r.Flag] {
				return false
			}
			s.visited[r.Flag] = true
			compiled, err := evaluator.Compile(f)
			if err != nil || !f.Archived && !s.compile(f.References()) {
				return false
			}
			s.snapshot = s.snapshot.With(evaluator.Changes{Revision: s.snapshot.Revision() + 1, Flags: []*evaluator.Compiled{compiled}})
		}
	}
	for _, r := range refs.Segments {
		if _, _, added := s.snapshot.Segment(r.Segment); added {
			continue
		}
		if outline := s.segment(r.Segment); outline != nil {
			compiled, err := evaluator.CompileSegment(&outline.Segment)
			if err != nil || !s.compile(outline.references()) {
				return false
			}
			s.addSegment(compiled)
			if len(outline.references().Segments) > 0 && !s.flatten(r.Segment) {
				return false
			}
		}
	}
	return true
}

func (s *side) addSegment(compiled *evaluator.CompiledSegment) {
	s.snapshot = s.snapshot.With(evaluator.Changes{Revision: s.snapshot.Revision() + 1, Segments: []*evaluator.CompiledSegment{compiled}})
}

// flatten replaces a segment with one that has the same coverage and no rules, so that each flag does not walk its nested segments again.
func (s *side) flatten(key string) bool {
	some, all := s.snapshot.Coverage([]evaluator.Clause{{Operator: evaluator.OpSegment, Values: []evaluator.Value{evaluator.String(key)}}})
	if all {
		return true
	}
	flat := &evaluator.Segment{Key: key}
	if some {
		flat.Include = []string{"included"}
	}
	compiled, err := evaluator.CompileSegment(flat)
	if err == nil {
		s.addSegment(compiled)
	}
	return err == nil
}

func clauseReferences(clauses []evaluator.Clause) evaluator.References {
	return (&evaluator.Flag{Rules: []evaluator.Rule{{If: clauses}}}).References()
}

// serveBuilder converts the serves of one flag.
type serveBuilder struct {
	flag          *evaluator.Flag
	isConfig      bool // a rollout gives a config variants, which are not shown
	withoutValues bool
}

func (b serveBuilder) result(variant string) result {
	for _, v := range b.flag.Variants {
		if v.Key == variant {
			return b.resultOf(variant, v.Value)
		}
	}
	return result{}
}

func (b serveBuilder) resultOf(variant string, value *evaluator.Value) result {
	r := result{variant: ifTrue(!b.isConfig, variant)}
	switch {
	case value == nil:
	case b.withoutValues:
		r.value = "true"
	default:
		r.value = string(value.AppendJSON(nil))
	}
	return r
}

func (b serveBuilder) serve(from evaluator.Serve, inRule bool) serve {
	split := from.Split
	if split == nil {
		return constant(b.result(from.Variant))
	}
	assigned := func(variant string) result {
		if variant == "" {
			return result{next: inRule}
		}
		return b.result(variant)
	}
	s := serve{
		keyless:   assigned(split.Missing),
		bucketing: bucketing{cmp.Or(split.By, targetingKey), split.Salt, cmp.Or(split.Hash, evaluator.HashMurmur3)},
	}
	for _, r := range split.Ranges {
		if r.From < r.To {
			s.ranges = append(s.ranges, bucketRange{r.To, assigned(r.Variant)})
		}
	}
	slices.SortFunc(s.ranges, func(a, b bucketRange) int { return cmp.Compare(a.end, b.end) })
	return s.normalized()
}
