package operations

import (
	"context"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file finds the flags that a write takes away from applications. It compares the environment with the result of a trial, so the
// result is the same for a command, a batch, a restore and a promotion.

// removalsInUse describes the flags that a trial has removed, and that applications may still evaluate. It omits the flags whose
// removal is confirmed, which must be sorted.
func (wr *writer) removalsInUse(ctx context.Context, before, after *fsm.Environment, confirmed []string) problem.List {
	removed := slices.DeleteFunc(removedFlags(before, after), func(key string) bool {
		_, isConfirmed := slices.BinarySearch(confirmed, key)
		return isConfirmed
	})
	if len(removed) == 0 {
		return nil
	}
	action := "deleting it"
	if slices.ContainsFunc(removed, func(key string) bool { _, exists := after.Flag(key); return exists }) {
		action = "archiving it"
	}
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	return wr.checker.Impact.InUse(ctx, before, action, removed...)
}

// removedFlags returns the keys of the flags that were deleted or archived between two states of an environment.
func removedFlags(before, after *fsm.Environment) (keys []string) {
	for _, node := range fsm.EffectBetween(before, after).WrittenNodes() {
		key, isFlag := strings.CutPrefix(node, string(model.ObjectFlag)+"/")
		if isFlag && isServed(before, key) && !isServed(after, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// isServed reports whether a flag exists and is not archived.
func isServed(env *fsm.Environment, key string) bool {
	f, _, exists := env.Snapshot().Flag(key)
	return exists && !f.Archived()
}

// tryWrite returns the environment as a command leaves it, at once or at its start time. It returns nil if the command cannot remove a
// flag, or if it fails, which the write then reports. built and shaped are those of checkConfirmed.
func (wr *writer) tryWrite(
	ctx context.Context, w *checkedWrite, env *fsm.Environment, p fsm.Proposal, built, shaped fsm.Command,
) *fsm.Environment {
	commands := []fsm.Command{built}
	switch c := shaped.(type) {
	case fsm.OpenPromotion:
		if c.StartAt == 0 {
			return nil // a later write executes or schedules it
		}
		var trial checkedWrite
		if _, err := wr.simulate(ctx, p, c, &trial); err != nil {
			return nil
		}
		withDraft, _ := trial.simulated.Environment(env.Tenant(), env.Key())
		draft, _ := withDraft.Opened(trial.simulated.Index())
		return tryPromotion(trial.simulated, withDraft, draft)
	case fsm.TransitionChange:
		if promotion, ok := env.Change(c.ID); ok && startsPromotion(c, promotion) {
			return tryPromotion(w.Before, env, promotion)
		}
		return nil
	}
	if batch, isBatch := built.(fsm.Batch); isBatch {
		commands = batch.Commands
	}
	if w.request.keepsFlagsInUse || !slices.ContainsFunc(commands, mayRemoveFlag) || fsm.Check(built) != nil {
		return nil
	}
	after, _ := w.Before.AfterCommands(env, w.Caller.Actor, commands)
	return after
}

// mayRemoveFlag spares the frequent writes a trial. It must report true for any command of a flag that it does not know.
func mayRemoveFlag(cmd fsm.Command) bool {
	switch c := cmd.(type) {
	case fsm.PutFlag:
		return c.Flag != nil && c.Flag.Archived
	case fsm.SetEnabled, fsm.Kill, fsm.Unkill, fsm.PutSchedule, fsm.DropSchedule:
		return false
	}
	return fsm.TargetOf(cmd).Object == model.ObjectFlag
}

// startsPromotion reports whether an action executes a promotion, or is the last write before its execution.
func startsPromotion(action fsm.TransitionChange, c *fsm.Change) bool {
	if c.Kind != fsm.ChangePromotion {
		return false
	}
	switch action.Action {
	case fsm.ChangeActionApply, fsm.ChangeActionSchedule:
		return true
	case fsm.ChangeActionValidate:
		return c.StartAt != 0
	}
	return false
}

// tryPromotion is tryWrite for a promotion, which may be nil.
func tryPromotion(state *fsm.State, env *fsm.Environment, c *fsm.Change) *fsm.Environment {
	switch {
	case c == nil || !c.Open() || c.Promotion.Type != fsm.PromotionFull: // only a promotion of everything removes flags
		return nil
	case state.WithRequiredApprovals(env, c).Required > 0: // its approvers get a warning instead, like those of a change request
		return nil
	case c.Status == fsm.ChangeValidated && c.StartAt == 0 && c.Promotion.Validation.Removed == 0: // this spares a large one the trial
		return nil
	}
	after, _ := state.AfterChange(env, c.ID)
	return after
}
