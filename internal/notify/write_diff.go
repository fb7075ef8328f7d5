package notify

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/manifest"
)

// diffOf returns the first lines of the diff of the items that a receiver sees, as "hoist apply" prints them, and whether there may be
// more. Deleted and created items come last, so that they cannot displace a change to an existing item.
func diffOf(write *fsm.WriteEffect, view *receiverView) (lines []string, more bool) {
	describe := manifest.Describe
	if view.isChat {
		describe = manifest.DescribeWithoutKeys
	}
	var modified, deleted, created []string
	for _, node := range write.WrittenNodes() {
		switch kind, key, _ := strings.Cut(node, "/"); {
		case write.Creates(model.ObjectKind(kind), key):
			created = append(created, node)
		case write.Deletes(model.ObjectKind(kind), key):
			deleted = append(deleted, node)
		default:
			modified = append(modified, node)
		}
	}
	for _, node := range slices.Concat(modified, deleted, created) {
		var own, owners []string
		if kind, key, _ := strings.Cut(node, "/"); kind == string(model.ObjectFlag) {
			own, owners = flagDiff(write, key, describe)
		} else {
			own, owners = segmentDiff(write, key, describe)
		}
		if len(own) == 0 || !view.shows(node, owners, false) {
			continue
		}
		for _, line := range own {
			if len(lines) == maxDiffLines {
				return lines, true
			}
			lines = append(lines, safetext.Sanitize(line, maxDiffLineBytes))
		}
	}
	return lines, false
}

// describeFunc is the type of [manifest.Describe].
type describeFunc func(from, to fsm.Content, prune bool) []string

// flagDiff returns the diff of a flag's definition, and its owners before and after.
func flagDiff(write *fsm.WriteEffect, key string, describe describeFunc) (lines, owners []string) {
	var sides [2]fsm.Content
	for i, f := range []fsm.FlagState{write.Before.Flag(key), write.After.Flag(key)} {
		if f.Definition != nil {
			sides[i].Flags, owners = []*evaluator.Flag{f.Definition}, append(owners, f.Definition.Owner)
		} else if f.Unknown {
			return nil, nil
		}
	}
	return describe(sides[0], sides[1], true), owners
}

// segmentDiff is flagDiff for a segment.
func segmentDiff(write *fsm.WriteEffect, key string, describe describeFunc) (lines, owners []string) {
	var sides [2]fsm.Content
	exact := true
	for i, view := range []*fsm.EnvironmentView{write.Before, write.After} {
		record, exactKeys, known := view.Segment(key)
		if !known {
			return nil, nil
		}
		if record != nil {
			segment := (&fsm.SegmentRecord{Record: record}).Segment()
			sides[i].Segments, owners, exact = []*evaluator.Segment{segment}, append(owners, segment.Owner), exact && exactKeys
		}
	}
	if edit, ok := write.MemberEdit(key); ok {
		listing := func(keys []string) fsm.Content {
			return fsm.Content{Segments: []*evaluator.Segment{{Key: key, Include: keys}}}
		}
		return describe(listing(edit.Remove), listing(edit.Append), false), owners
	}
	if !exact && len(sides[0].Segments) > 0 && len(sides[1].Segments) > 0 { // the keys would be compared with an older list
		old := *sides[0].Segments[0]
		old.Include, sides[0].Segments[0] = sides[1].Segments[0].Include, &old
	}
	return describe(sides[0], sides[1], true), owners
}
