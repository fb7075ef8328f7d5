package warnings

import (
	"context"
	"fmt"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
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
	for _, item := range state.Items(target, c) {
		object := model.ObjectFlag
		if item.Kind == fsm.ItemSegment {
			object = model.ObjectSegment
		}
		for i, w := range fsm.UndoneWrites(from, target, item.Kind, item.Key) {
			warning := problem.New(problem.UndoesWrite, "the promotion undoes the write to %s %s in %s by %s at %s",
				item.Kind, item.Key, target.Key(), actorName(w.Actor), problem.TimeText(w.At))
			if w.Reason != "" {
				warning.Message += fmt.Sprintf(" (%.300q)", w.Reason)
			}
			if isExecuted {
				warning = warning.WithCommand("to restore it", "hoist promotion rollback "+c.ID)
			}
			warning.IsInformational = isInformationalUndo(i == 0, isExecuted)
			warnings = append(warnings, warning.About(object, item.Key).WithTime(w.At))
		}
	}
	return warnings
}
