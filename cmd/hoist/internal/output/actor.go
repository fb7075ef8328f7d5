package output

import (
	"cmp"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// isController reports whether a is the actor of automatic writes by rollouts, schedules and budgets. Its ID is stored in audit events and
// so cannot change; output never shows it.
func isController(a *hoistv1.Actor) bool {
	return a.GetKind() == string(model.ActorSystem) && a.GetId() == "pilot"
}

// ActorName returns an actor's ID, or else its email address or kind. It returns "automatic" for the controller.
func ActorName(a *hoistv1.Actor) string {
	if isController(a) {
		return "automatic"
	}
	return cmp.Or(a.GetId(), a.GetEmail(), a.GetKind())
}

// ActorDescription returns an actor's email address, or else its kind and ID.
func ActorDescription(a *hoistv1.Actor) string {
	switch {
	case a.GetEmail() != "":
		return a.GetEmail()
	case a.GetId() != "" && !isController(a):
		return a.GetKind() + ":" + a.GetId()
	}
	return ActorName(a)
}

// Write is a version or an audit event.
type Write interface {
	GetActor() *hoistv1.Actor
	GetOrigin() *hoistv1.ChangeOrigin
}

// Attribution returns "AUTHOR, approved by APPROVER: TITLE (request ID)" for the write of a change request or promotion, and otherwise the
// description of its actor.
func Attribution(w Write) string {
	o := w.GetOrigin()
	if o == nil {
		return ActorDescription(w.GetActor())
	}
	return OriginText(o) + " (request " + o.GetChangeId() + ")"
}

// OriginText returns the authors, the approvers and the title of the request that made a write.
func OriginText(o *hoistv1.ChangeOrigin) string {
	text := joinActorNames(o.GetAuthors())
	if len(o.GetApprovers()) > 0 {
		text += ", approved by " + joinActorNames(o.GetApprovers())
	}
	return text + ": " + o.GetTitle()
}

func joinActorNames(actors []*hoistv1.Actor) string {
	names := make([]string, len(actors))
	for i, a := range actors {
		names[i] = ActorName(a)
	}
	return strings.Join(names, " and ")
}

// ByActor returns "by NAME", or "automatically" for the controller.
func ByActor(a *hoistv1.Actor) string {
	if isController(a) {
		return "automatically"
	}
	return "by " + ActorName(a)
}
