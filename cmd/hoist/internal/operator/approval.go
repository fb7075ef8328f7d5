package operator

import (
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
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
	_, err := command.Send(ctx, o.app, &command.Writing{Comment: origin(set)}, call)
	return err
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
	done, err := command.Send(ctx, o.app, proposal, call)
	if err == nil {
		set.Status.Change = changeRequest{ID: done.GetReceipt().GetChangeId(), Generation: set.Generation}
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
