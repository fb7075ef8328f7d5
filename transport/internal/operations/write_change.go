package operations

import (
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/auth"
)

// asChange wraps cmd in a new or an existing change request if the caller asked for one. A write is normally merged with the request's
// existing content, but the option replace_change replaces it.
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
