package operations

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/changereview"
)

// An object that is sent unchanged with a start time ends a temporary edit: the merge sets back the fields of the older requests. It does
// not say which fields its author means, so it is accepted only if the open requests leave no choice.

// checkSetBackIsClear rejects a request that sends an object unchanged unless it ends its author's edit, and no other.
func checkSetBackIsClear(state *fsm.State, cmd fsm.Command, req Request) error {
	request, ok := cmd.(fsm.OpenChange)
	edit, isEdit := cmd.(fsm.EditChange)
	if _, held, found := state.Change(edit.Tenant, edit.ID); isEdit && found {
		request, ok = fsm.OpenChange{Scope: edit.Scope, Commands: edit.Commands, Named: edit.Named, StartAt: held.StartTime()}, true
		if edit.StartAt != nil {
			request.StartAt = *edit.StartAt
		}
	}
	env, exists := state.Environment(request.Tenant, request.Environment)
	if !ok || !exists || request.StartAt == 0 || req.Caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()) != nil {
		return nil
	}
	for _, command := range request.Commands {
		put, isPut := command.(fsm.PutFlag)
		if !isPut || put.Flag == nil || put.Flag.Type != evaluator.TypeObject {
			continue
		}
		stored, isStored := env.Flag(put.Flag.Key)
		named := merge.PathsOf(request.Named, itemnode.Flag(put.Flag.Key))
		if !isStored || !merge.SetsBackValues(merge.Edit[evaluator.Flag]{Base: stored.Flag(), Edited: put.Flag, Named: named}) {
			continue
		}
		isAboutValue := len(named) > 0 || put.Flag.Kind == evaluator.KindConfig // a whole flag may end an edit of its rules instead
		switch edits, hasOwn := requestedFieldEdits(env, put.Flag.Key, edit.ID, req.Caller.Actor); {
		case len(edits) > 1:
			return unclearSetBack(put.Flag.Key, fmt.Sprintf("open requests edit different fields (%.300s)", strings.Join(edits, "; ")))
		case len(edits) == 1 && !hasOwn:
			return unclearSetBack(put.Flag.Key, fmt.Sprintf("it would set back another author's edit (%.300s)", edits[0]))
		case len(edits) == 0 && isAboutValue && len(request.Commands) == 1:
			return unclearSetBack(put.Flag.Key, "no open request edits it")
		}
	}
	return nil
}

func unclearSetBack(key, reason string) error {
	return FieldProblem("/write/namedPaths", "change.unchanged", fmt.Sprintf("the value of %s is unchanged, and %s; to end a temporary "+
		"edit, name the fields to set back (--field PATH=JSON on the command line, namedPaths over Connect)", key, reason))
}

// requestedFieldEdits returns the distinct sets of fields that open requests change in the values of a flag, each as one text.
// hasOwn reports whether author has opened one of these requests.
func requestedFieldEdits(env *fsm.Environment, key, exceptID string, author model.Actor) (edits []string, hasOwn bool) {
	history := env.History(model.ObjectFlag, key) // newest first
	for _, c := range env.Changes() {
		base := slices.IndexFunc(history, func(v fsm.Version) bool { return v.Revision <= c.Base })
		if !changereview.IsPending(c) || c.ID == exceptID || base < 0 ||
			history[base].Record == nil { // without its base, a request cannot run
			continue
		}
		for _, command := range c.Commands() {
			if put, ok := command.(fsm.PutFlag); ok && put.Flag.Key == key {
				if fields := changedFields((&fsm.FlagRecord{Record: history[base].Record}).Flag(), put.Flag); fields != "" {
					edits, hasOwn = append(edits, fields), hasOwn || model.SameApprover(c.Author, author)
				}
			}
		}
	}
	slices.Sort(edits)
	return slices.Compact(edits), hasOwn
}

// changedFields lists the fields in which the values of two definitions differ, such as "export.maxRows, seats".
func changedFields(before, after *evaluator.Flag) string {
	var fields []string
	for _, path := range merge.ChangedFlagPaths(before, after) {
		if _, field, _ := strings.Cut(path, "/"); merge.IsValuePath(path) {
			fields = append(fields, strings.ReplaceAll(field, "/", "."))
		}
	}
	slices.Sort(fields)
	return strings.Join(fields, ", ")
}
