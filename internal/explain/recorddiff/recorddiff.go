// Package recorddiff describes how two stored versions of a flag or segment differ.
package recorddiff

import (
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/manifest"
)

// Describe returns a line for each difference between two records, such as "flag checkout: enabled false → true". An empty record stands
// for an item that was deleted, or was not created yet.
func Describe(kind model.ObjectKind, before, after []byte) ([]string, error) {
	var contents [2]fsm.Content
	for i, record := range [][]byte{before, after} {
		var err error
		switch {
		case len(record) == 0:
		case kind == model.ObjectSegment:
			contents[i].Segments = make([]*evaluator.Segment, 1)
			contents[i].Segments[0], err = evaluator.SegmentOf(record)
		default:
			contents[i].Flags = make([]*evaluator.Flag, 1)
			contents[i].Flags[0], err = evaluator.FlagOf(record)
		}
		if err != nil {
			return nil, err
		}
	}
	return manifest.Describe(contents[0], contents[1], true), nil
}

// WithoutItem removes the name of the item from the start of each line, in place.
func WithoutItem(lines []string) []string {
	for i, line := range lines {
		_, lines[i], _ = strings.Cut(line, ": ")
	}
	return lines
}
