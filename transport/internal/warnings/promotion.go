package warnings

import (
	"context"
	"fmt"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

const moreUndoneWrites = "the promotion undoes %d more writes"

// promotionWarnings names the writes that the promotion which a write has opened, advanced or executed undoes in its target.
func (*Checker) promotionWarnings(_ context.Context, w *Write) problem.List {
	env, readable := w.readableEnvironment()
	if !readable || w.Before == nil {
		return nil
	}
	c, ok := w.ChangeRequest(env, w.Receipt)
	if !ok || c.Kind != fsm.ChangePromotion {
		return nil
	}
	state, isExecuted := w.After, c.Executed == w.revision()
	if isExecuted { // the items no longer differ
		state = w.Before
		if env, c, ok = state.Change(env.Tenant(), c.ID); !ok {
			return nil
		}
	}
	return undoneWriteWarnings(state, env, c, isExecuted).Limit(maxFlagWarnings, moreUndoneWrites)
}

// undoneWriteWarnings returns a warning for each write in target that an open promotion undoes, and none for any other request.
func undoneWriteWarnings(state *fsm.State, target *fsm.Environment, c *fsm.Change, isExecuted bool) (warnings problem.List) {
	if c.Kind != fsm.ChangePromotion || !c.Open() {
		return nil
	}
	from, ok := state.Environment(target.Tenant(), c.Promotion.Source)
	if !ok {
		return nil
	}
	namer := &driftNamer{state: state, env: target}
	for _, item := range state.Items(target, c) {
		object, undone := model.ObjectFlag, fsm.UndoneWrites(from, target, item.Kind, item.Key)
		itemNamesWrite, isPartial := len(undone) > 0, false
		if item.Kind == fsm.ItemSegment {
			object = model.ObjectSegment
			undone, isPartial = namer.addUndoneSegmentWrites(undone, from, item.Key)
		}
		for i, w := range undone {
			subject := fmt.Sprintf("%s %s in %s", item.Kind, item.Key, target.Key())
			line := fmt.Sprintf("by %s at %s", actorName(w.Actor), problem.TimeText(w.At))
			if w.Reason != "" {
				line += fmt.Sprintf(" (%.300q)", w.Reason)
			}
			warning := problem.New(problem.UndoesWrite, "the promotion undoes the write to %s %s", subject, line)
			warning.Group = &hoistv1.WarningGroup{Heading: "the promotion undoes these writes to " + subject, Line: line}
			if isExecuted {
				warning = warning.WithCommand("to restore it", "hoist promotion rollback "+c.ID)
			}
			warning.IsInformational = isInformationalUndo(i == 0 && itemNamesWrite, isExecuted)
			warnings = append(warnings, warning.About(object, item.Key).WithTime(w.At))
		}
		if isPartial {
			warning := problem.New(problem.UndoesWrite, "the promotion may also undo older writes to segment %s", item.Key)
			warnings = append(warnings, warning.About(object, item.Key).WithCommand("to list them", "hoist audit list --key "+item.Key))
		}
	}
	return warnings
}
