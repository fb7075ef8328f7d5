// This file reports a write that went into a change request.

package command

import (
	"context"

	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// printRequestResult prints one line with the ID of the request, and then the next step, if there is one.
func (a *App) printRequestResult(ctx context.Context, n *remote.Node, w *Writing, receipt *hoistv1.Receipt) {
	id := receipt.GetChangeId()
	if w.isScheduledDirectly() {
		a.Print("change request %s scheduled for %s\n", id, w.startAt)
		a.Notef("it needs no approval; to cancel it: hoist change cancel ID%s", a.Target.Options)
		return
	}
	switch {
	case w.EditChange != "":
		a.Print("change request %s changed at revision %d\n", id, receipt.GetRevision())
	case receipt.GetChanged():
		a.Print("change request %s opened at revision %d\n", id, receipt.GetRevision())
	default:
		a.Print("change request %s is already open with this content\n", id)
	}
	response, _ := n.Changes.Get(ctx, &hoistv1.GetChangeRequest{Id: id}) // it only selects the next step, and nil gives the usual one
	switch c := response.GetChange(); fsm.ChangeStatus(c.GetStatus()) {
	case fsm.ChangeApplied:
		a.Print("it needs no approval, so it was applied\n")
	case fsm.ChangeScheduled:
		a.Notef("it needs no further approval, so it runs at its start time")
	default:
		a.Notef("next: %s", describeNextStep(c, a.Target.Options))
	}
}

// describeNextStep returns what an open request needs next. c may be nil. options select the server.
func describeNextStep(c *hoistv1.Change, options string) string {
	who, outcome := "an approver", ""
	if c.GetNeedsOperator() {
		who = "an operator"
	}
	switch {
	case c.GetHold() != nil:
		return "it is held; to resume it: hoist change resume ID" + options
	case c.GetStatus() == string(fsm.ChangeApproved):
		return "hoist change apply ID" + options
	case c.GetStartAt() != nil:
		outcome = " (the last approval schedules it)"
	case c.GetAutoApply():
		outcome = " (the last approval applies it)"
	}
	return who + " runs hoist change approve ID" + options + outcome
}
