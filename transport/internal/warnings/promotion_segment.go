package warnings

import (
	"cmp"
	"encoding/json"
	"maps"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const (
	// maxComparedSegmentBytes is the size of a segment above which its versions are not decoded for a warning.
	maxComparedSegmentBytes = 128 << 10
	// fullHistory is the number of versions at which a history may have lost older versions.
	fullHistory = 20
)

// addUndoneSegmentWrites extends the result of fsm.UndoneWrites, which has at most the last write. It adds each write that changed a
// differing key or field later than the source did, newest first. isPartial reports that older writes were not examined.
func (n *driftNamer) addUndoneSegmentWrites(
	last []*fsm.ItemWrite, source *fsm.Environment, key string,
) (undone []*fsm.ItemWrite, isPartial bool) {
	promoted, inSource := source.Segment(key)
	replaced, inTarget := n.env.Segment(key)
	if !inSource || !inTarget || max(len(promoted.Record), len(replaced.Record)) > maxComparedSegmentBytes {
		return last, len(last) > 0
	}
	from, to := source.History(model.ObjectSegment, key), n.env.History(model.ObjectSegment, key)
	differing := differingParts(promoted.Record, replaced.Record)
	removeEdited := func(history []fsm.Version) (found bool) {
		edited, count := differingParts(history[0].Record, history[1].Record), len(differing)
		maps.DeleteFunc(differing, func(part string, _ bool) bool { return edited[part] })
		return len(differing) < count
	}
	undone = last
	for i, v := range to {
		for len(differing) > 0 && len(from) > 1 && from[0].Revision > v.Revision {
			removeEdited(from)
			from = from[1:]
		}
		if len(differing) > 0 && i+1 < len(to) && removeEdited(to[i:]) && i >= len(last) {
			undone = append(undone, n.writeOf(v))
		}
	}
	return undone, len(undone) > 0 && len(differing) > 0 && len(to) >= fullHistory
}

func (n *driftNamer) writeOf(v fsm.Version) *fsm.ItemWrite {
	if v.Origin != nil && len(v.Origin.Authors) > 0 { // the actor only applied the request
		return &fsm.ItemWrite{At: v.At, Actor: v.Origin.Authors[0], Reason: cmp.Or(v.Origin.Reason, v.Origin.Title)}
	}
	return &fsm.ItemWrite{At: v.At, Actor: v.Actor, Reason: n.auditedReason(v.Revision)}
}

// differingParts returns the parts that only one of two records of a segment has.
func differingParts(a, b []byte) map[string]bool {
	parts := segmentParts(a)
	for part := range segmentParts(b) {
		parts[part] = !parts[part]
	}
	maps.DeleteFunc(parts, func(_ string, differs bool) bool { return !differs })
	return parts
}

// segmentParts returns the keys, rules and other fields of a segment's record, with their values. A deletion has none.
func segmentParts(record []byte) map[string]bool {
	parts := map[string]bool{}
	var fields map[string]json.RawMessage
	if json.Unmarshal(record, &fields) != nil {
		return parts
	}
	for name, value := range fields {
		var elements []json.RawMessage
		if json.Unmarshal(value, &elements) != nil {
			elements = []json.RawMessage{value}
		}
		for _, element := range elements {
			parts[name+"/"+string(element)] = true
		}
	}
	return parts
}
