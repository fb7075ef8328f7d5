package flagfiles

import (
	"fmt"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/manifest"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// DiffVersions describes the changes between two versions of a flag or segment.
//
//	flag checkout: enabled false → true
//	flag checkout: rule beta: weight new 25% → 50%
func DiffVersions(object string, from, to *hoistv1.Version) ([]string, error) {
	var contents [2]fsm.Content
	for i, version := range []*hoistv1.Version{from, to} {
		var err error
		switch record := version.GetRecord(); {
		case len(record) == 0: // deleted, or not created yet
		case object == "segment":
			contents[i].Segments = make([]*evaluator.Segment, 1)
			contents[i].Segments[0], err = evaluator.DecodeSegment(record)
		default:
			contents[i].Flags = make([]*evaluator.Flag, 1)
			contents[i].Flags[0], err = evaluator.DecodeFlag(record)
		}
		if err != nil {
			return nil, fmt.Errorf("reading revision %d: %w", version.GetRevision(), err)
		}
	}
	return manifest.Describe(contents[0], contents[1], true), nil
}
