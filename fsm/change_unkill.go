package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// An editor can propose an unkill. This file keeps such a request from running until an operator has approved, applied or scheduled it.

// proposalVerb returns the verb whose permission is needed to put a command with the given verb into a change request.
func (s *State) proposalVerb(verb string) string {
	if s.version < stateversion.ProposedUnkills {
		return verb
	}
	return ifElse(verb == verbUnkill, verbOpenChange, verb)
}

// nestedVerb returns the verb whose permission a command needs inside outer, which may be nil.
func (s *State) nestedVerb(outer, c Command) string {
	switch outer.(type) {
	case OpenChange, EditChange:
		return s.proposalVerb(permissionVerb(c))
	}
	return permissionVerb(c)
}

// authorVerb returns the verb whose permission the request's author must keep for a command with the given verb.
func (ct *changeTransition) authorVerb(verb string) string {
	return ifElse(ct.change.ProposesUnkill, ct.draft.state.proposalVerb(verb), verb)
}

// mayUnkill reports whether the actor's role and scope allow an unkill.
func (d *draft) mayUnkill(actor model.Actor, unkill Unkill) bool {
	return Can(d.state, actor, verbUnkill, unkill.target()) == nil && d.state.CheckScope(d.before, actor, unkill) == nil
}

// unauthorizedUnkill returns the first flag that the request unkills although none of the actors may, or "".
func (ct *changeTransition) unauthorizedUnkill(actors ...model.Actor) string {
	for _, c := range ct.change.Commands() {
		unkill, ok := c.(Unkill)
		if ok && !slices.ContainsFunc(actors, func(a model.Actor) bool { return ct.draft.mayUnkill(a, unkill) }) {
			return unkill.Key
		}
	}
	return ""
}

// proposesUnkill reports whether the new content of a request has an unkill that its author or its editor may only propose.
func (ct *changeTransition) proposesUnkill() bool {
	if ct.draft.state.version < stateversion.ProposedUnkills {
		return false
	}
	return ct.unauthorizedUnkill(ct.actor()) != "" || ct.unauthorizedUnkill(ct.change.Author) != ""
}

// checkUnkillAuthorized returns an error unless each proposed unkill is approved, applied or scheduled by a user who may unkill that flag.
func (ct *changeTransition) checkUnkillAuthorized() error {
	if !ct.change.ProposesUnkill {
		return nil
	}
	actors := ct.permittedApprovers()
	if (ct.action == ChangeActionApply || ct.action == ChangeActionSchedule) && ct.actor().Kind != model.ActorSystem {
		actors = append(actors, ct.actor())
	} else if by, ok := ct.change.scheduledBy(); ok {
		actors = append(actors, by)
	}
	if flag := ct.unauthorizedUnkill(actors...); flag != "" {
		return ct.newError(model.KindDenied, "the unkill of flag %q needs an operator; ask one to approve or apply the request", flag)
	}
	return nil
}

// scheduledBy returns the actor whose action "schedule" set the time of a scheduled request. It returns false if an approval or an edit
// scheduled it.
func (c *Change) scheduledBy() (by model.Actor, ok bool) {
	for _, e := range slices.Backward(c.Events) {
		if c.Status != ChangeScheduled || e.To != ChangeScheduled || e.Action == ChangeActionEdit {
			break
		}
		if e.Action == ChangeActionSchedule {
			return e.Actor, true
		}
	}
	return by, false
}

// NeedsOperator reports whether an open request has a proposed unkill that no operator has authorized, even if caller applies it. For the
// system actor, only the approvals and the scheduling count.
func (s *State) NeedsOperator(e *Environment, c *Change, caller model.Actor) bool {
	return c.ProposesUnkill && c.Open() && s.trialTransition(e, c, caller, c.StartTime()).checkUnkillAuthorized() != nil
}
