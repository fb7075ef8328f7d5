package effect

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// comparison compares both sides of a write at one moment.
type comparison struct {
	describer      *describer
	before, after  side
	changed        map[string]bool // whether the variants of a flag differ for some user, by key
	segmentsDiffer map[string]bool // whether the members of a segment differ, by key

	newMembers map[segmentDirection][]cohort
	newlyMet   map[string]map[direction][]cohort // by the flag and the variants of a prerequisite
	sizes      map[string]float64                // the sizes of the differences so far, by the key of the flag
}

func (d *describer) comparison() *comparison {
	if d.compared == nil {
		d.compared = &comparison{describer: d,
			before: side{view: d.write.Before, segment: func(key string) *segmentOutline { return d.segment(key).before }},
			after:  side{view: d.write.After, segment: func(key string) *segmentOutline { return d.segment(key).after }},
		}
	}
	return d.compared
}

// compareConditions returns the users to whom a decision can apply only after the write, and those to whom it can apply only before.
func (c *comparison) compareConditions(before, after *decision) (gained, lost []cohort) {
	gained, lost = c.entering(before.clauses, after.clauses, toAfter), c.entering(after.clauses, before.clauses, toBefore)
	if after.kind == prerequisiteDecision { // it applies to the users who do not match
		return complemented(lost), complemented(gained)
	}
	return gained, lost
}

// listedValues returns the strings of a clause that only looks its attribute up in them.
func listedValues(c evaluator.Clause) (values []string, ok bool) {
	if c.Operator != evaluator.OpIn || c.Negate || c.IfMissing || c.Coerce || c.IgnoreCase || c.As != "" {
		return nil, false
	}
	for _, v := range c.Values {
		text, isKey := v.Key()
		if v.Kind() != evaluator.KindString || !isKey {
			return nil, false
		}
		values = append(values, text)
	}
	return values, true
}

// referencesChanged reports whether a referenced flag or segment gives some user another result.
func (c *comparison) referencesChanged(refs evaluator.References) bool {
	return slices.ContainsFunc(refs.Flags, func(r evaluator.FlagReference) bool { return c.flagChanged(r.Flag) }) ||
		slices.ContainsFunc(refs.Segments, func(r evaluator.SegmentReference) bool { return c.segmentChanged(r.Segment) })
}

func (c *comparison) segmentChanged(key string) bool {
	return memoize(&c.segmentsDiffer, key, true, func() bool {
		pair := c.describer.segment(key)
		return pair.changed || c.referencesChanged(pair.after.references())
	})
}

func (c *comparison) flagChanged(key string) bool {
	return memoize(&c.changed, key, true, func() bool {
		was, is := c.before.meetsPrerequisites(key), c.after.meetsPrerequisites(key)
		return was != is || is && c.compareFlag(key, true).differs()
	})
}

// memoize computes the value of a key once. A computation that depends on itself gets inCycle: the ring of a rollout, or the references of
// both sides together, can form a cycle.
func memoize[K comparable, V any](cache *map[K]V, key K, inCycle V, compute func() V) V {
	if *cache == nil {
		*cache = map[K]V{}
	}
	if _, known := (*cache)[key]; !known {
		(*cache)[key] = inCycle
		(*cache)[key] = compute()
	}
	return (*cache)[key]
}

// meetsPrerequisites reports whether a flag can satisfy a prerequisite: it is served, enabled and not killed.
func (s *side) meetsPrerequisites(key string) bool {
	f := s.effective(key)
	return f != nil && !f.Archived && f.Enabled && f.Default.Label != evaluator.LabelKill
}
