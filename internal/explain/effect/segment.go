package effect

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/canonical"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// maxComparedBytes is the size up to which the lists of a segment are decoded to find the keys that a write changed.
const maxComparedBytes = 1 << 20

// segmentOutline is a segment in which a placeholder stands for each list that is not empty. That is enough for the static analysis, and
// costs the same for a million keys as for one.
type segmentOutline struct {
	evaluator.Segment
	record  []byte // nil if it lacks edits
	refs    evaluator.References
	isDated bool // it has end dates, which the outline omits
}

func (s *segmentOutline) references() evaluator.References {
	if s == nil {
		return evaluator.References{}
	}
	return s.refs
}

// outlineOf returns nil for a nil record. The names that it searches for cannot occur inside a string, where their quotes would be escaped.
func outlineOf(record []byte, exact bool) (*segmentOutline, error) {
	if record == nil {
		return nil, nil
	}
	short := record
	include := bytes.Index(record, []byte(`,"include":[`))
	first := include
	if first < 0 {
		first = bytes.Index(record, []byte(`,"exclude":[`))
	}
	if first >= 0 {
		rules := len(record) - len("}")
		if bytes.HasSuffix(record, []byte("}]}")) {
			rules = bytes.LastIndex(record, []byte(`,"rules":[`))
		}
		short = slices.Concat(record[:first], record[rules:])
	}
	s, err := evaluator.SegmentOf(canonical.WithoutEndDates(short))
	if err != nil {
		return nil, err
	}
	for i, r := range s.Rules {
		s.Rules[i].If = withoutImpossibleKeys(r.If)
	}
	s.Rules = slices.DeleteFunc(s.Rules, func(r evaluator.SegmentRule) bool { return slices.ContainsFunc(r.If, matchesNobody) })
	if include >= 0 {
		s.Include = []string{"included"}
	}
	if first >= 0 && len(s.Rules) > 0 && bytes.Contains(record[first:], []byte(`,"exclude":[`)) {
		s.Exclude = []string{"excluded"}
	}
	outline := &segmentOutline{Segment: *s, refs: s.References(), isDated: canonical.EndDates(short) != nil}
	if exact {
		outline.record = record
	}
	return outline, nil
}

// segmentPair is a segment before and after the write.
type segmentPair struct {
	before, after *segmentOutline // nil if it does not exist
	known         bool
	changed       bool
	lists         *listChange // nil unless the write changed the segment, and the difference of its lists is known

	// The caches of segmentReach and sideReach.
	reach       *segmentReach
	sideReaches [2]*segmentReach
}

// segmentReach is what a segment and its nested segments refer to, before or after the write.
type segmentReach struct {
	flags []string
	dated []string // the nodes of the segments that have end dates
	known bool     // false if the history lacks one of the segments
}

// segmentReach walks the nested segments once per write, however many flags use them.
func (d *describer) segmentReach(key string) segmentReach {
	pair := d.segment(key)
	if pair.reach == nil {
		before, after := d.sideReach(key, false), d.sideReach(key, true)
		pair.reach = &segmentReach{
			flags: without(slices.Concat(before.flags, after.flags), nil),
			dated: slices.Concat(before.dated, after.dated),
			known: before.known && after.known,
		}
	}
	return *pair.reach
}

// sideReach is segmentReach for one side of the write, whose segments have no cycles.
func (d *describer) sideReach(key string, isAfter bool) segmentReach {
	pair := d.segment(key)
	outline, cached := pair.before, &pair.sideReaches[0]
	if isAfter {
		outline, cached = pair.after, &pair.sideReaches[1]
	}
	if *cached == nil {
		reach, refs := &segmentReach{known: pair.known}, outline.references()
		*cached = reach
		if outline != nil && outline.isDated {
			reach.dated = []string{itemnode.Segment(key)}
		}
		for _, r := range refs.Flags {
			reach.flags = append(reach.flags, r.Flag)
		}
		for _, r := range refs.Segments {
			nested := d.sideReach(r.Segment, isAfter)
			reach.flags, reach.known = append(reach.flags, nested.flags...), reach.known && nested.known
			reach.dated = append(reach.dated, nested.dated...)
		}
		reach.flags, reach.dated = without(reach.flags, nil), without(reach.dated, nil)
	}
	return **cached
}

func (d *describer) segment(key string) *segmentPair {
	if pair, ok := d.segments[key]; ok {
		return pair
	}
	before, exactBefore, knownBefore := d.write.Before.Segment(key)
	after, exactAfter, knownAfter := d.write.After.Segment(key)
	pair := &segmentPair{changed: d.write.Changes(model.ObjectSegment, key)}
	var errBefore, errAfter error
	pair.before, errBefore = outlineOf(before, exactBefore)
	pair.after, errAfter = outlineOf(after, exactAfter)
	pair.known = knownBefore && knownAfter && errBefore == nil && errAfter == nil
	if pair.changed && pair.before != nil && pair.after != nil {
		pair.lists = pair.compareLists(d.write, key)
	}
	if d.segments == nil {
		d.segments = map[string]*segmentPair{}
	}
	d.segments[key] = pair
	return pair
}

// listChange is the keys that a write adds to the lists of a segment, and removes from them.
type listChange struct {
	included, dropped    []string // of the include list
	excluded, readmitted []string // of the exclude list
}

func (p *segmentPair) compareLists(write *fsm.WriteEffect, key string) *listChange {
	if cmp.Or(p.before.By, targetingKey) != cmp.Or(p.after.By, targetingKey) {
		return nil
	}
	if edit, isEdit := write.MemberEdit(key); isEdit {
		return &listChange{included: edit.Append, dropped: edit.Remove}
	}
	before, after := write.Before.ExactSegment(key, maxComparedBytes), write.After.ExactSegment(key, maxComparedBytes)
	if before == nil || after == nil {
		return nil
	}
	was, errBefore := evaluator.SegmentOf(before)
	is, errAfter := evaluator.SegmentOf(after)
	if errBefore != nil || errAfter != nil {
		return nil
	}
	return &listChange{without(is.Include, was.Include), without(was.Include, is.Include),
		without(is.Exclude, was.Exclude), without(was.Exclude, is.Exclude)}
}

// without returns the distinct items of list that other lacks, in order.
func without(list, other []string) (rest []string) {
	seen := make(map[string]bool, len(other))
	for _, item := range other {
		seen[item] = true
	}
	for _, item := range list {
		if !seen[item] {
			rest, seen[item] = append(rest, item), true
		}
	}
	return rest
}
