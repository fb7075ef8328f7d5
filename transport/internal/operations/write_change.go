package operations

import (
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

// changeRequestID returns the ID of the change request that a write opened or extended, or "".
func (wr *writer) changeRequestID(req Request, revision uint64) string {
	if id := req.Options.GetChangeId(); id != "" {
		return id
	}
	for _, env := range wr.store.State().Environments(req.Caller.Tenant) {
		if c, ok := env.Opened(revision); ok && c.Kind == fsm.ChangeEdit {
			return c.ID
		}
	}
	return ""
}
