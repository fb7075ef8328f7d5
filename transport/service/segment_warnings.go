package service

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// segmentWarnings describes effects of a segment write that its author is unlikely to intend. state is the state before the write.
func segmentWarnings(state *fsm.State, scope model.Scope, command fsm.Command) []string {
	env, ok := state.Environment(scope.Tenant, scope.Environment)
	if !ok {
		return nil
	}
	switch c := command.(type) {
	case fsm.EditMembers:
		if segment, _, ok := env.Snapshot().Segment(c.Key); ok {
			return absentKeyWarning(segment, c.Remove)
		}
	case fsm.PutSegment:
		if record, ok := env.Segment(c.Segment.Key); ok && (len(c.Segment.Rules) == 0 || c.Segment.Owner == "") {
			return replacementWarnings(record.Segment(), c.Segment)
		}
	}
	return nil
}

// replacementWarnings reports the rules and the owner that a new definition drops.
func replacementWarnings(old, now *evaluator.Segment) (warnings []string) {
	if len(old.Rules) > 0 && len(now.Rules) == 0 {
		warnings = append(warnings, fmt.Sprintf("this replaces the whole segment and deletes its %d rule(s); hoist segment add and remove keep them", len(old.Rules)))
	}
	if old.Owner != "" && now.Owner == "" {
		warnings = append(warnings, fmt.Sprintf("this removes the segment's owner, %s; tokens that are scoped to that owner can no longer edit it", old.Owner))
	}
	return warnings
}

// absentKeyWarning reports keys to remove that are not listed, which happens when a spreadsheet drops leading zeros.
func absentKeyWarning(segment *evaluator.CompiledSegment, remove []string) []string {
	absent := segment.Plan(remove, nil).Append
	if len(absent) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%d of the keys to remove are not in the include list, such as %.80q", len(absent), slices.Min(absent))}
}

// addEffectWarnings omits the warnings for a retry, which sees the state after its first attempt.
func addEffectWarnings(receipt *hoistv1.Receipt, warnings []string) {
	if !receipt.GetReplayed() {
		receipt.Warnings = append(receipt.Warnings, warnings...)
	}
}
