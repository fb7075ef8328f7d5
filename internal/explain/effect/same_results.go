package effect

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
)

// This file recognizes an edit that rearranges conditions and moves no user, such as one rule in place of two. The alignment of decisions
// sees only a removed and an added rule there.

// onlyRearranges reports whether the conditions of a flag or its segments differ, and decision diagrams prove that no result does.
func (c *comparison) onlyRearranges(key string, d *difference) bool {
	if !d.mayBeRearranged() {
		return false
	}
	if slices.ContainsFunc(d.statements, d.canMatterLater) {
		return false
	}
	was, is := c.before.effective(key), c.after.effective(key)
	if was == nil || is == nil || !slices.EqualFunc(was.Variants, is.Variants, isSameVariant) {
		return false // a new value is no move
	}
	if !c.keepsListsAndFlags(was.References()) || !c.keepsListsAndFlags(is.References()) {
		return false
	}
	return len(exposure.Moves(sideDefinitions{&c.before, key}, sideDefinitions{&c.after, key}, key)) == 0
}

// mayBeRearranged spares the most common edits the diagrams: those that keep all conditions, and those that edit one in place.
func (d *difference) mayBeRearranged() bool {
	edited := 0
	for _, pairs := range d.pairs {
		for _, p := range pairs {
			switch {
			case p.sameCondition:
			case p.partner < 0, d.comparison.referencesChanged(clauseReferences(p.clauses)):
				return true
			default:
				edited++
			}
		}
	}
	return edited > len(d.pairs) // each edited condition is on both sides
}

// canMatterLater reports whether a statement is worth a row even if it moves no user now.
func (d *difference) canMatterLater(s statement) bool {
	if len(clauseReferences(s.audience.decision.clauses).Flags) > 0 { // the other flag can be killed
		return true
	}
	hasOverride := slices.ContainsFunc(d.before, func(x decision) bool { return x.isOverride })
	return hasOverride && s.audience.attribute == targetingKey // the salt that assigns the listed users may not be final
}

func isSameVariant(a, b evaluator.Variant) bool {
	return serveBuilder{}.resultOf(a.Key, a.Value) == serveBuilder{}.resultOf(b.Key, b.Value)
}

// keepsListsAndFlags reports whether the write has changed at most the rules of the referenced segments. Diagrams assume that it has.
func (c *comparison) keepsListsAndFlags(refs evaluator.References) bool {
	for _, r := range refs.Segments {
		pair := c.describer.segment(r.Segment)
		switch {
		case pair.before == nil || pair.after == nil:
			return false
		case pair.changed && !pair.keepsLists():
			return false
		case c.referencesChanged(pair.before.references()), c.referencesChanged(pair.after.references()):
			return false
		}
	}
	return !c.referencesChanged(evaluator.References{Flags: refs.Flags})
}

// keepsLists reports whether a changed segment is known to list the same users.
func (p *segmentPair) keepsLists() bool {
	l := p.lists
	return l != nil && cmp.Or(len(l.included), len(l.dropped), len(l.excluded), len(l.readmitted)) == 0
}

// sideDefinitions implements [exposure.Definitions]. It gives each variant of the compared flag a value of its own, because an effect
// also reports a move between two variants with the same value.
type sideDefinitions struct {
	side     *side
	compared string
}

func (d sideDefinitions) Flag(key string) *evaluator.Flag {
	f := d.side.effective(key)
	if f == nil || f.Archived {
		return nil
	}
	if key != d.compared {
		return f
	}
	distinct := *f
	distinct.Variants = nil
	for _, v := range f.Variants {
		distinct.Variants = append(distinct.Variants, evaluator.Variant{Key: v.Key, Value: new(evaluator.String(v.Key))})
	}
	return &distinct
}

func (d sideDefinitions) SegmentRules(key string) []evaluator.SegmentRule {
	if outline := d.side.segment(key); outline != nil {
		return outline.Rules
	}
	return nil
}
