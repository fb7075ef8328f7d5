package warnings

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/schedules/due"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// changeWarnings reports what a write or a dry run has done to the change request that it opened, edited or moved to another time.
func (checker *Checker) changeWarnings(_ context.Context, w *Write) (warnings problem.List) {
	env, ok := w.readableEnvironment()
	if !ok || w.Before == nil || !w.Receipt.GetChanged() {
		return nil
	}
	c, ok := w.ChangeRequest(env, w.Receipt)
	if !ok || !changereview.IsPending(c) {
		return nil
	}
	if _, old, existed := w.Before.Change(w.Target.Tenant, c.ID); existed {
		if options := w.Options; options.GetChangeId() != "" && !options.GetReplaceChange() {
			warnings = checker.replacedWriteWarnings(env, old, c, w.Target)
		}
		if (len(old.Approvals) > 0 || old.Status == fsm.ChangeScheduled && c.Required > 0) &&
			len(c.Approvals) == 0 && c.Status == fsm.ChangePending {
			text := "the request must be approved"
			if len(old.Approvals) > 0 {
				text += " again"
			}
			if old.Status == fsm.ChangeScheduled {
				text += ", and is not scheduled until then"
			}
			warnings = append(warnings, problem.New(problem.ApprovalsCleared, "%s", text).About(model.ObjectChange, c.ID))
		}
		warnings = append(warnings, reorderWarnings(env, old, c)...)
	}
	if c.Status == fsm.ChangeScheduled {
		return warnings // blockedWarnings reports its conflict
	}
	if conflict := changereview.UnscheduledBlocker(w.After, env, c); conflict != nil {
		warning := problem.New(problem.Blocked, "the request is approved, but not scheduled: ")
		return append(warnings, withBlocker(warning, conflict).About(model.ObjectChange, c.ID))
	}
	if conflict := w.After.CertainConflict(env, c); conflict != nil {
		warning := problem.New(problem.Blocked, "the request will fail at its start time, %s: ", problem.TimeText(c.StartTime()))
		warnings = append(warnings, withBlocker(warning, conflict).About(model.ObjectChange, c.ID).WithTime(c.StartTime()))
	}
	return warnings
}

// replacedWriteWarnings names the writes that an edit has removed from a request. It omits whole flag definitions, because clients build
// the new definition from the request's version.
func (checker *Checker) replacedWriteWarnings(env *fsm.Environment, old, edited *fsm.Change, written model.Target) (warnings problem.List) {
	if old.Oversized() || edited.Oversized() {
		return nil
	}
	for _, command := range old.Commands() {
		isMerged := command.Verb() == (fsm.PutSegment{}).Verb() && fsm.TargetOf(command) != written
		if command.Verb() == (fsm.PutFlag{}).Verb() || isMerged ||
			slices.ContainsFunc(edited.Commands(), func(kept fsm.Command) bool { return includesWrite(kept, command) }) {
			continue
		}
		item := checker.DescribeProposal(env, old, command)
		warning := problem.New(problem.Replaced, "this write replaces the request's earlier write to %s %s", item.GetKind(), item.GetKey())
		if lines := item.GetLines(); len(lines) > 0 {
			warning.Message += " (" + lines[0] + strings.Repeat(", …", min(len(lines)-1, 1)) + ")"
		}
		warnings = append(warnings, warning.About(model.ObjectChange, edited.ID).WithRemedy("to keep both, use two requests"))
	}
	return warnings
}

// includesWrite reports whether a command equals an earlier one, or writes a segment in which an earlier edit of keys has been made.
func includesWrite(command, earlier fsm.Command) bool {
	put, isPut := command.(fsm.PutSegment)
	if keys, ok := earlier.(fsm.EditMembers); ok && isPut && put.Segment.Key == keys.Key {
		return slices.Equal(keys.On(put.Segment).Include, put.Segment.Include)
	}
	return reflect.DeepEqual(command, earlier)
}

// reorderWarnings names the scheduled requests for the same items that a request has passed by moving to another time.
func reorderWarnings(env *fsm.Environment, old, moved *fsm.Change) (warnings problem.List) {
	if old.StartTime() == 0 || moved.StartTime() == 0 || old.StartTime() == moved.StartTime() || moved.Footprint == nil {
		return nil
	}
	for _, other := range env.ScheduledChanges() {
		if other.ID == moved.ID || other.Footprint == nil || runsBefore(env, other, old) == runsBefore(env, other, moved) ||
			!slices.ContainsFunc(other.Footprint.Writes, func(node string) bool { return slices.Contains(moved.Footprint.Writes, node) }) {
			continue
		}
		order := "after"
		if runsBefore(env, other, moved) {
			order = "before"
		}
		warning := problem.New(problem.OrderChanged, "request %s (%q) writes the same flag or segment at %s, which is now %s this request",
			other.ID, other.Title, problem.TimeText(other.NotBefore), order)
		warnings = append(warnings, warning.About(model.ObjectChange, other.ID).WithTime(other.NotBefore))
	}
	return warnings
}

// runsBefore reports whether a request with a start time runs before another.
func runsBefore(env *fsm.Environment, a, b *fsm.Change) bool {
	return due.Compare(due.OfChange(env, a), due.OfChange(env, b)) < 0
}
