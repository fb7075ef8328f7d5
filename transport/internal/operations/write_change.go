package operations

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/auth"
)

// asChange wraps cmd in a new or an existing change request if the caller asked for one. A write is normally merged with the request's
// existing content, but the option replace_change replaces it. A repeated pipeline write opens no second request.
func asChange(state *fsm.State, cmd fsm.Command, req Request) (fsm.Command, error) {
	title, id := req.Options.GetChangeTitle(), req.Options.GetChangeId()
	if req.Options.GetReplaceChange() && id == "" {
		return nil, FieldProblem("/write/replaceChange", "change.id", "requires changeId, the change request whose content is replaced")
	}
	if title == "" && id == "" {
		return cmd, nil
	}
	if b, ok := cmd.(fsm.Batch); ok && len(b.Commands) == 0 && id == "" {
		return cmd, nil // the manifest changes nothing, so there is nothing to review
	}
	env, held, ok := state.Change(req.Caller.Tenant, id)
	if ok && !req.Options.GetReplaceChange() && held.Kind == fsm.ChangeEdit && held.Open() &&
		req.Caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, env.Key()) == nil {
		merged, err := held.With(env, cmd)
		if err != nil {
			return nil, err
		}
		if err := checkRolloutsStart(state, env, req.Caller.Actor, merged.Commands); err != nil {
			return nil, err
		}
		cmd = merged
	}
	cmd, err := fsm.AsChangeRequest(cmd, title, id)
	if open, ok := cmd.(fsm.OpenChange); ok && !req.Options.GetDryRun() && isPipelineWrite(open) {
		if *req.repeatedChange = findEqualChange(state, open, req); *req.repeatedChange != "" {
			return fsm.Batch{Scope: open.Scope}, nil
		}
	}
	if req.changeNotes != nil {
		switch c := cmd.(type) {
		case fsm.OpenChange:
			c.Notes = *req.changeNotes
			return c, nil
		case fsm.EditChange:
			c.Notes = *req.changeNotes
			return c, nil
		}
	}
	return cmd, err
}

// noStartTime is the value of the option start_at that removes the start time of a change request.
const noStartTime = "none"

// withStartTime returns the command that opens or edits a change request or promotion with the option start_at.
func withStartTime(cmd fsm.Command, text string) (fsm.Command, error) {
	const field = "/write/startAt"
	if text == "" {
		return cmd, nil
	}
	var at int64
	if text != noStartTime {
		parsed, err := time.Parse(time.RFC3339, text)
		if at = parsed.UnixMilli(); err != nil || at <= 0 {
			return nil, FieldProblem(field, "change.start",
				fmt.Sprintf("invalid start time %.80q: expected a future time such as 2030-12-01T06:00:00Z, or none", text))
		}
	}
	switch c := cmd.(type) {
	case fsm.OpenChange:
		c.StartAt = at
		return c, nil
	case fsm.EditChange:
		c.StartAt = &at
		return c, nil
	case fsm.OpenPromotion:
		c.StartAt = at
		return c, nil
	case fsm.Batch:
		if len(c.Commands) == 0 { // the manifest changes nothing, now or later
			return c, nil
		}
	}
	return nil, FieldProblem(
		field,
		"change.start",
		"only a change request or a promotion has a start time; add a title for a change request",
	)
}

// changeRequestID returns the ID of the change request that a write opened or extended, or "".
func (wr *writer) changeRequestID(req Request, revision uint64) string {
	if id := req.Options.GetChangeId(); id != "" {
		return id
	}
	for _, env := range wr.store.State().Environments(req.Caller.Tenant) {
		if c, ok := env.Opened(revision); ok && c.Kind == fsm.ChangeEdit && c.Reverts == "" { // the promotion names that request
			return c.ID
		}
	}
	return ""
}

// isPipelineWrite reports whether a request holds what CI jobs send, and so repeat: flag files or the start of a rollout.
func isPipelineWrite(open fsm.OpenChange) bool {
	return open.Files || slices.ContainsFunc(open.Commands, func(c fsm.Command) bool { return c.Verb() == fsm.StartRollout{}.Verb() })
}

// findEqualChange returns the ID of the caller's open change request that has the same title, content, start time and guard, and can
// still be applied. It returns "" if there is none.
func findEqualChange(state *fsm.State, open fsm.OpenChange, req Request) string {
	env, ok := state.Environment(open.Tenant, open.Environment)
	guard, err := parseGuardOptions(req.Options.GetGuard(), req.Options.GetGuardTemplate())
	if !ok || err != nil || req.Caller.May(auth.Permission{Verb: open.Verb()}, env.Key()) != nil {
		return "" // the write reports the error
	}
	timed, err := withStartTime(open, req.Options.GetStartAt())
	if err != nil {
		return "" // the write reports the error
	}
	for _, c := range env.Changes() {
		if c.StartAt != timed.(fsm.OpenChange).StartAt { // withStartTime keeps the type
			continue
		}
		if c.Kind != fsm.ChangeEdit || !c.Open() || c.Status == fsm.ChangeRequested || c.Title != open.Title || c.Files != open.Files ||
			!model.SameApprover(c.Author, req.Caller.Actor) || guard != c.Guard && (guard == nil || c.Guard == nil || *guard != *c.Guard) {
			continue
		}
		held, heldErr := fsm.EncodeCommand(fsm.Batch{Scope: open.Scope, Commands: c.Commands()})
		sent, sentErr := fsm.EncodeCommand(fsm.Batch{Scope: open.Scope, Commands: open.Commands})
		if heldErr == nil && sentErr == nil && bytes.Equal(held, sent) &&
			!slices.ContainsFunc(
				state.Blockers(env, c, req.Caller.Actor),
				func(e *model.Error) bool { return e.Kind != model.KindFrozen },
			) {
			return c.ID
		}
	}
	return ""
}

// repeatedChangeID returns the ID of the open change request that a write has repeated, or "". A replay has built no command, so the
// request is looked up again.
func (wr *writer) repeatedChangeID(req Request, build func(*fsm.State) (fsm.Command, error), replayed bool) string {
	if !replayed || req.Options.GetChangeTitle() == "" {
		return *req.repeatedChange
	}
	state := wr.store.State()
	cmd, err := build(state)
	if err == nil {
		_, err = asChange(state, cmd, req)
	}
	if err != nil {
		return "" // the write no longer applies, so no open request holds it
	}
	return *req.repeatedChange
}
