package warnings

import (
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// proposedEdit is one value that a command sets. An empty path stands for the whole command.
type proposedEdit struct{ item, path, value string }

// rejectedEditWarnings is OfRejectedEdits for a pending request.
func rejectedEditWarnings(env *fsm.Environment, c *fsm.Change) problem.List {
	if c.Oversized() {
		return nil
	}
	return OfRejectedEdits(env, c.Commands(), c.Base, c.ID)
}

// OfRejectedEdits names the retained requests in which a reviewer has rejected an edit that the commands repeat. Only the newest decision
// on an edit counts. base is the revision from which the commands were built, and ownID is their request, or "".
func OfRejectedEdits(env *fsm.Environment, commands []fsm.Command, base uint64, ownID string) (warnings problem.List) {
	changes := env.Changes() // newest first
	disputed := map[model.Target]bool{}
	for _, c := range changes {
		if findRejection(c) != nil {
			for _, cmd := range c.Commands() {
				disputed[fsm.TargetOf(cmd)] = true
			}
		}
	}
	undecided, targets := map[proposedEdit]bool{}, map[model.Target]bool{}
	for _, cmd := range commands {
		if target := fsm.TargetOf(cmd); disputed[target] {
			targets[target] = true
			for _, edit := range listEdits(env, cmd, base) {
				undecided[edit] = true
			}
		}
	}
	for _, c := range changes {
		rejection := findRejection(c)
		if c.ID == ownID || rejection == nil && c.Status != fsm.ChangeApplied {
			continue
		}
		var items []string
		for _, cmd := range c.Commands() {
			if len(undecided) == 0 || !targets[fsm.TargetOf(cmd)] {
				continue
			}
			for _, edit := range listEdits(env, cmd, c.Base) {
				if undecided[edit] {
					items = append(items, edit.item)
					delete(undecided, edit)
				}
			}
		}
		if rejection != nil && len(items) > 0 {
			warnings = append(warnings, rejectionWarning(c, rejection, slices.Compact(items)))
		}
	}
	return warnings.Limit(maxFlagWarnings, "%d more rejected requests had some of these edits")
}

// findRejection returns the event in which a reviewer rejected the present content of a request or requested changes to it, or nil.
func findRejection(c *fsm.Change) *fsm.ChangeEvent {
	if c.Kind != fsm.ChangeEdit || c.Status == fsm.ChangeApplied {
		return nil
	}
	for i, event := range slices.Backward(c.Events) {
		switch event.Action {
		case fsm.ChangeActionReject, fsm.ChangeActionReturn:
			return &c.Events[i]
		case fsm.ChangeActionEdit, fsm.ChangeActionApprove:
			return nil
		}
	}
	return nil
}

// listEdits returns the values that a command changes, compared with the revision base.
func listEdits(env *fsm.Environment, cmd fsm.Command, base uint64) (edits []proposedEdit) {
	d := fsm.DiffCommand(env, cmd, base)
	item := string(d.Object) + " " + d.Key
	var differences []merge.Difference
	switch {
	case d.Before != nil && len(d.After.Flags) == 1:
		differences = merge.FlagDifferences((&fsm.FlagRecord{Record: d.Before}).Flag(), d.After.Flags[0])
	case d.Before != nil && len(d.After.Segments) == 1:
		before, _ := evaluator.SegmentOf(d.Before) // stored records always decode
		differences = merge.SegmentDifferences(before, d.After.Segments[0])
	case len(d.After.Flags) == 1:
		return []proposedEdit{{item: item, value: string(d.After.Flags[0].Canonical())}}
	case len(d.After.Segments) == 1:
		return []proposedEdit{{item: item, value: string(d.After.Segments[0].Canonical())}}
	default:
		encoded, _ := json.Marshal(cmd, json.Deterministic(true)) // the log stores commands in this encoding
		return []proposedEdit{{item: item, value: cmd.Verb() + string(encoded)}}
	}
	for _, difference := range differences {
		edits = append(edits, proposedEdit{item, difference.Path, difference.After})
	}
	return edits
}

func rejectionWarning(c *fsm.Change, event *fsm.ChangeEvent, items []string) problem.Problem {
	decision := "rejected"
	if event.Action == fsm.ChangeActionReturn {
		decision = "requested changes to"
	}
	warning := problem.New(problem.RejectedBefore, "%s %s the same edit of %s at %s (%.300q), in change request %s",
		actorName(event.Actor), decision, JoinFirst(items, maxFlagWarnings), problem.TimeText(event.At), event.Comment, c.ID)
	if c.Files {
		warning = warning.WithRemedy("to drop the edit, revert its commit")
	}
	return warning.About(model.ObjectChange, c.ID).WithTime(event.At)
}
