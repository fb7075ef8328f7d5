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
}

func (d *describer) at(m moment) *comparison {
	if c, ok := d.comparisons[m]; ok {
		return c
	}
	c := &comparison{describer: d,
		before: side{
			view:      d.write.Before,
			otherView: d.write.After,
			moment:    m,
			segment:   func(key string) *segmentOutline { return d.segment(key).before },
		},
		after: side{
			view:      d.write.After,
			otherView: d.write.Before,
			moment:    m,
			segment:   func(key string) *segmentOutline { return d.segment(key).after },
		}}
	if d.comparisons == nil {
		d.comparisons = map[moment]*comparison{}
	}
	d.comparisons[m] = c
	return c
}

// stage returns the flags as both sides serve them.
func (c *comparison) stage(flags []string) (s Stage) {
	for _, key := range flags {
		if f := c.before.effective(key); f != nil {
			s.Before = append(s.Before, f)
		}
		if f := c.after.effective(key); f != nil {
			s.After = append(s.After, f)
		}
	}
	return s
}

// listChange narrows a changed condition down to some values of one attribute.
type listChange struct {
	attribute      string
	added, removed []string // only users with these values can have begun or ceased to match
	addedMatch     bool     // all users with an added value match now
	removedMiss    bool     // all users with a removed value matched, and no longer do
}

// compareConditions reports whether the same users match two lists of clauses. If not, it may be able to name the users who differ.
func (c *comparison) compareConditions(before, after []evaluator.Clause) (same bool, change *listChange) {
	if len(before) != len(after) {
		return false, nil
	}
	differing := -1
	for i := range after {
		if before[i].Equal(after[i]) && !c.referencesChanged(clauseReferences(after[i:i+1])) {
			continue
		}
		if differing >= 0 {
			return false, nil
		}
		differing = i
	}
	if differing < 0 {
		return true, nil
	}
	if change = c.clauseChange(before[differing], after[differing]); change == nil {
		return false, nil
	}
	if len(after) > 1 {
		change.addedMatch, change.removedMiss = false, false
	}
	return len(change.added)+len(change.removed) == 0, change
}

// clauseChange returns nil unless two clauses differ only in their own list, or in the lists of one segment.
func (c *comparison) clauseChange(before, after evaluator.Clause) *listChange {
	was, wasList := listedValues(before)
	is, isList := listedValues(after)
	if wasList && isList && before.Attribute == after.Attribute && before.Scalar == after.Scalar {
		// Any other attribute can be a list, of which another element still matches.
		return &listChange{attribute: after.Attribute, added: without(is, was), removed: without(was, is), addedMatch: true,
			removedMiss: after.Attribute == targetingKey}
	}
	if after.Operator != evaluator.OpSegment || !before.Equal(after) {
		return nil
	}
	segments := clauseReferences([]evaluator.Clause{after}).Segments
	changed := slices.DeleteFunc(slices.Clone(segments), func(r evaluator.SegmentReference) bool { return !c.segmentChanged(r.Segment) })
	pair := c.describer.segment(changed[0].Segment)
	if len(changed) > 1 || pair.members == nil || c.referencesChanged(pair.after.references()) {
		return nil
	}
	change := *pair.members
	change.removedMiss = change.removedMiss && len(segments) == 1
	if after.Negate {
		return &listChange{attribute: change.attribute, added: change.removed, removed: change.added}
	}
	return &change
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
