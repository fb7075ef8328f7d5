package operations

import (
	"fmt"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/wire"
)

// This file merges a client's draft with a version that was stored meanwhile. A draft may be incomplete, so it is not validated.

// MergeFlag applies the edit of a flag to its stored version.
func MergeFlag(r *hoistv1.MergeFlagRequest) (*hoistv1.MergeFlagResponse, error) {
	flag, conflicts, err := mergeDraft([]*hoistv1.Flag{r.GetBase(), r.GetEdited(), r.GetStored()}, r.GetKeepStored(), wire.DecodeFlag,
		merge.Flag)
	if err != nil {
		return nil, err
	}
	return &hoistv1.MergeFlagResponse{Flag: wire.EncodeFlag(flag), Conflicts: conflicts}, nil
}

// MergeSegment applies the edit of a segment to its stored version.
func MergeSegment(r *hoistv1.MergeSegmentRequest) (*hoistv1.MergeSegmentResponse, error) {
	versions := []*hoistv1.Segment{r.GetBase(), r.GetEdited(), r.GetStored()}
	segment, conflicts, err := mergeDraft(versions, r.GetKeepStored(), wire.DecodeSegment, merge.Segment)
	if err != nil {
		return nil, err
	}
	return &hoistv1.MergeSegmentResponse{Segment: wire.EncodeSegment(segment), Conflicts: conflicts}, nil
}

// maxDraftRules limits the work of a merge. A draft may have more rules than can be saved.
const maxDraftRules = 2 * evaluator.MaxRules

// mergeDraft merges the base, the edited and the stored version, in that order.
func mergeDraft[Message interface{ GetRules() []Rule }, Rule, T any](
	messages []Message,
	keepStored []string,
	decode func(Message) (*T, error),
	apply func(merge.Edit[T], []merge.Write[T]) (*T, []merge.Conflict),
) (merged *T, conflicts []*hoistv1.MergeConflict, err error) {
	var versions [3]*T
	for i, field := range []string{"/base", "/edited", "/stored"} {
		if len(messages[i].GetRules()) > maxDraftRules {
			return nil, nil, FieldProblem(field+"/rules", "rules.many", fmt.Sprintf("too many rules: keep at most %d", evaluator.MaxRules))
		}
		if versions[i], err = decode(messages[i]); err != nil {
			return nil, nil, err
		}
	}
	merged, found := apply(merge.Edit[T]{Base: versions[0], Edited: versions[1], Yields: keepStored},
		[]merge.Write[T]{{Definition: versions[2]}})
	for _, c := range found {
		conflicts = append(conflicts, &hoistv1.MergeConflict{Path: c.Path, Label: c.Label, Edited: c.Edited, Stored: c.Stored})
	}
	return merged, conflicts, nil
}
