package operations

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
)

// changeWarnings reports what a write or a dry run has done to the change request that it opened, edited or moved to another time.
func (wr *writer) changeWarnings(before *fsm.State, req Request, receipt *hoistv1.Receipt) (warnings []string) {
	w := req.checked
	state := cmp.Or(w.simulated, wr.store.State())
	env, ok := state.Environment(w.target.Tenant, w.target.Environment)
	if !ok || before == nil || receipt.GetReplayed() || !receipt.GetChanged() ||
		req.Caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()) != nil {
		return nil
	}
	c, ok := w.changeRequest(env, receipt)
	if !ok || !isPending(c) {
		return nil
	}
	if _, old, existed := before.Change(w.target.Tenant, c.ID); existed {
		if w.editedChange != "" && !req.Options.GetReplaceChange() {
			warnings = replacedWriteWarnings(env, old, c)
		}
		if len(old.Approvals) > 0 && len(c.Approvals) == 0 && c.Status == fsm.ChangePending {
			text := "approvals cleared: the request must be approved again"
			if old.Status == fsm.ChangeScheduled {
				text += ", and is not scheduled until then"
			}
			warnings = append(warnings, text)
		}
		warnings = append(warnings, reorderWarnings(env, old, c)...)
	}
	if c.Status == fsm.ChangeScheduled && !receipt.GetDryRun() {
		return warnings // newlyBlocked reports its conflict
	}
	if conflict := state.CertainConflict(env, c); conflict != nil {
		warnings = append(warnings,
			fmt.Sprintf("the request will fail at its start time, %s: %s", TimeText(c.StartTime()), blockerText(conflict)))
	}
	return warnings
}

// replacedWriteWarnings names the writes that an edit has removed from a request. It omits whole flag definitions, because clients build
// the new definition from the request's version.
func replacedWriteWarnings(env *fsm.Environment, old, edited *fsm.Change) (warnings []string) {
	if old.Oversized() || edited.Oversized() {
		return nil
	}
	for _, command := range old.Commands() {
		if command.Verb() == (fsm.PutFlag{}).Verb() ||
			slices.ContainsFunc(edited.Commands(), func(kept fsm.Command) bool { return reflect.DeepEqual(kept, command) }) {
			continue
		}
		item := DescribeProposal(env, old, command)
		text := fmt.Sprintf("replaced: this write replaces the request's earlier write to %s %s", item.GetKind(), item.GetKey())
		if lines := item.GetLines(); len(lines) > 0 {
			text += " (" + lines[0] + strings.Repeat(", …", min(len(lines)-1, 1)) + ")"
		}
		warnings = append(warnings, text+"; to keep both, use two requests")
	}
	return warnings
}

// reorderWarnings names the scheduled requests for the same items that a request has passed by moving to another time.
func reorderWarnings(env *fsm.Environment, old, moved *fsm.Change) (warnings []string) {
	if old.StartTime() == 0 || moved.StartTime() == 0 || old.StartTime() == moved.StartTime() || moved.Footprint == nil {
		return nil
	}
	for _, other := range env.ScheduledChanges() {
		if other.ID == moved.ID || other.Footprint == nil || runsBefore(other, old) == runsBefore(other, moved) ||
			!slices.ContainsFunc(other.Footprint.Writes, func(node string) bool { return slices.Contains(moved.Footprint.Writes, node) }) {
			continue
		}
		order := "after"
		if runsBefore(other, moved) {
			order = "before"
		}
		warnings = append(warnings, fmt.Sprintf("order changed: request %s (%q) writes the same flag or segment at %s, which is now %s "+
			"this request", other.ID, other.Title, TimeText(other.NotBefore), order))
	}
	return warnings
}

// runsBefore reports whether a request with a start time runs before another.
func runsBefore(a, b *fsm.Change) bool {
	return cmp.Or(cmp.Compare(a.StartTime(), b.StartTime()), cmp.Compare(a.Created, b.Created)) < 0
}
