package operator

import (
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

func isProtected(err error) bool { return client.Info(err).GetCode() == "ENV_PROTECTED" }

// isOutdatedChange reports whether err means that an object of a change request was edited after the request was opened.
func isOutdatedChange(err error) bool {
	return slices.ContainsFunc(client.Info(err).GetProblems(), func(p *hoistv1.Problem) bool { return p.GetCode() == "change.moved" })
}

// origin identifies the FlagSet in the audit log and in change requests.
func origin(set *flagSet) string { return fmt.Sprintf("%.160s, generation %d", set, set.Generation) }

func (o *operator) write(ctx context.Context, set *flagSet, call writeFunc) error {
	_, err := o.send(ctx, set, &command.Writing{Comment: origin(set)}, call)
	return err
}

// send performs a write, logs its effect and warnings, and creates an event for each write that it overwrites or asks to overwrite.
func (o *operator) send(ctx context.Context, set *flagSet, w *command.Writing, call writeFunc) (*hoistv1.Receipt, error) {
	w.Quiet = true
	done, err := command.Send(ctx, o.app, w, call)
	if err != nil {
		return nil, err
	}
	receipt := done.GetReceipt()
	if summary := receipt.GetEffect().GetSummary(); summary != "" && receipt.GetItems() > 0 {
		o.log.Info(set.String(), "effect", summary)
	}
	for _, warning := range receipt.GetWarnings() {
		o.log.Warn(set.String(), "message", warning)
	}
	applied, _ := done.(*hoistv1.ApplyResponse)
	overwritten := flagfiles.Warnings(applied.GetWarnings(), drift.WarningOverwritten)
	for _, warning := range receipt.GetWarningDetails() {
		if warning.GetCode() == drift.CodeOverwritesDrift {
			overwritten = append(overwritten, warning.GetMessage())
		}
	}
	reason := "DriftOverwritten"
	if w.GoesIntoRequest() {
		reason = "DriftOverwriteRequested"
	}
	for _, message := range overwritten {
		if err := o.store.createWarningEvent(context.WithoutCancel(ctx), set, reason, message); err != nil {
			o.log.Warn("cannot create an event for "+set.String()+"; grant the RBAC rules of deploy/kubernetes/operator.yaml",
				"message", message, "error", err)
		}
	}
	return receipt, nil
}

// writeOrPropose writes directly if possible. In a protected environment it collects a FlagSet's writes in one change request.
func (o *operator) writeOrPropose(ctx context.Context, set *flagSet, call writeFunc) error {
	proposal := &command.Writing{EditChange: set.Status.Change.ID}
	if proposal.EditChange == "" {
		if err := o.write(ctx, set, call); !isProtected(err) {
			return err
		}
		proposal.Change = origin(set)
	}
	receipt, err := o.send(ctx, set, proposal, call)
	if receipt.GetChangeId() != "" {
		set.Status.Change = changeRequest{ID: receipt.GetChangeId(), Generation: set.Generation}
	}
	return err
}

// pendingApproval returns an error while the FlagSet has an open change request.
func pendingApproval(set *flagSet) error {
	if id := set.Status.Change.ID; id != "" {
		return notReady{
			"WaitingForApproval", fmt.Sprintf("change request %s is waiting to be approved or applied; see hoist change get %s", id, id),
		}
	}
	return nil
}

// followChange applies a FlagSet's change request once it is approved, and cancels it if it is outdated. It returns nil when no change
// request remains.
func (o *operator) followChange(ctx context.Context, set *flagSet) error {
	id := set.Status.Change.ID
	if id == "" {
		return nil
	}
	got, err := o.hoist.Changes.Get(ctx, &hoistv1.GetChangeRequest{Id: id, Read: linearizable})
	if err != nil && connect.CodeOf(err) != connect.CodeNotFound {
		return err
	}
	transition := func(name string) error {
		return o.write(ctx, set, func(ctx context.Context, options *hoistv1.WriteOptions) (writeResponse, error) {
			return o.hoist.Changes.Move(ctx, &hoistv1.MoveChangeRequest{Id: id, Move: name, Write: options})
		})
	}
	outdated := set.Status.Change.Generation != set.Generation
	switch status := got.GetChange().GetStatus(); status {
	case "REJECTED":
		if !outdated {
			return notReady{"Rejected", fmt.Sprintf("change request %s was rejected; edit the spec to open a new one", id)}
		}
	case "PENDING", "CHANGES_REQUESTED", "SCHEDULED", "APPROVED":
		switch {
		case outdated:
			err = transition("cancel")
		case status == "APPROVED":
			if err = transition("apply"); isOutdatedChange(err) { // it can never be applied, so replace it
				err = transition("cancel")
			}
		default:
			err = pendingApproval(set)
		}
		if err != nil {
			return err
		}
	}
	set.Status.Change = changeRequest{}
	return nil
}
