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
	changed, known := c.segmentsDiffer[key]
	if !known {
		pair := c.describer.segment(key)
		changed = pair.changed || c.referencesChanged(pair.after.references())
		if c.segmentsDiffer == nil {
			c.segmentsDiffer = map[string]bool{}
		}
		c.segmentsDiffer[key] = changed
	}
	return changed
}

func (c *comparison) flagChanged(key string) bool {
	changed, known := c.changed[key]
	if !known {
		if c.changed == nil {
			c.changed = map[string]bool{}
		}
		c.changed[key] = true // a ring, or the references of both sides together, can form a cycle
		was, is := c.before.meetsPrerequisites(key), c.after.meetsPrerequisites(key)
		changed = was != is || is && c.compareFlag(key, true).differs()
		c.changed[key] = changed
	}
	return changed
}

// meetsPrerequisites reports whether a flag can satisfy a prerequisite: it is served, enabled and not killed.
func (s *side) meetsPrerequisites(key string) bool {
	f := s.effective(key)
	return f != nil && !f.Archived && f.Enabled && f.Default.Label != evaluator.LabelKill
}
