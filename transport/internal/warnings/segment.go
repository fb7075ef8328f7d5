package warnings

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// OfSegmentEdit describes effects of an edit of members that its author is unlikely to intend. state is the state before the write.
func OfSegmentEdit(state *fsm.State, scope model.Scope, command fsm.Command) problem.List {
	c, isEdit := command.(fsm.EditMembers)
	if env, ok := state.Environment(scope.Tenant, scope.Environment); ok && isEdit {
		if segment, _, ok := env.Snapshot().Segment(c.Key); ok {
			return absentKeyWarning(segment, c.Remove)
		}
	}
	return nil
}

// absentKeyWarning reports keys to remove that are not listed, which happens when a spreadsheet drops leading zeros.
func absentKeyWarning(segment *evaluator.CompiledSegment, remove []string) problem.List {
	absent := segment.Plan(remove, nil).Append
	if len(absent) == 0 {
		return nil
	}
	warning := problem.New(problem.NoMatch, "%d of the keys to remove are not in the include list, such as %.80q",
		len(absent), slices.Min(absent))
	return problem.List{warning.About(model.ObjectSegment, segment.Key())}
}
