package changecmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/freetext"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// This file implements "hoist apply --supersede". It cancels the earlier request instead of editing it, so that an approver who has
// reviewed one ID can never approve other content under that ID.

// supersedeRequests cancels the caller's other open requests that have the title of an apply. It prints the warnings of the receipt, except
// those about the cancelled requests, and removes such warnings from the apply's own list. If it cannot cancel a request, it still cancels
// the others, and returns the first error.
func supersedeRequests(ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, applied *hoistv1.ApplyResponse) error {
	warnings := output.Warnings(applied.GetReceipt(), a.ScopedOptions())
	defer func() {
		for _, warning := range output.WarningTexts(warnings) {
			a.Notef("warning: %s", warning)
		}
	}()
	superseded, err := findSupersededRequests(ctx, a, n, w.Change, applied.GetReceipt())
	if err != nil {
		return fmt.Errorf("cannot look up the earlier change requests: %w", err)
	}
	reason := "the environment already matches the files"
	if id := applied.GetReceipt().GetChangeId(); id != "" {
		reason = "superseded by change request " + id
	} else if len(applied.GetChanges()) > 0 { // a reviewed binding has written directly
		reason = fmt.Sprintf("superseded by the apply at revision %d", applied.GetReceipt().GetRevision())
	}
	var failed error
	for _, id := range superseded {
		if w.DryRun { // the receipt does not state whether the request has this content
			a.Notef("change request %s would be cancelled, unless it already has this content", id)
		} else if err := cancelRequest(ctx, a, n, id, reason); err == nil {
			a.Notef("change request %s cancelled: %s", id, reason)
		} else {
			if failed == nil {
				rejection := failure.From(err)
				rejection.Message = fmt.Sprintf("the earlier change request %s is still open: %s", id, rejection.Message)
				failed = rejection
			}
			continue
		}
		warnings = slices.DeleteFunc(warnings, func(warning output.ServerWarning) bool {
			return warning.Code != "rejected-before" && strings.Contains(warning.Text, id) // a review outlasts its request
		})
		applied.Warnings = slices.DeleteFunc(applied.Warnings, func(warning *hoistv1.ManifestWarning) bool {
			return strings.Contains(warning.GetMessage(), id)
		})
	}
	return failed
}

// findSupersededRequests returns the IDs of the caller's open requests with the title, except the one that the receipt names. It also
// omits requests that are newer than the receipt, so of two concurrent runs, the later one keeps its request.
func findSupersededRequests(
	ctx context.Context, a *command.App, n *remote.Node, title string, receipt *hoistv1.Receipt,
) (ids []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	self, err := n.Tokens.Self(ctx, &hoistv1.SelfRequest{})
	if err != nil {
		return nil, err
	}
	open, err := n.Changes.List(ctx, &hoistv1.ListChangesRequest{Environment: n.Environment, Open: true,
		Read: &hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE}})
	if err != nil {
		return nil, err
	}
	title, _ = freetext.Normalize(title, freetext.Title)
	caller := remote.DecodeActor(self.GetActor())
	for _, c := range open.GetChanges() {
		if c.GetKind() == string(fsm.ChangeEdit) && c.GetTitle() == title &&
			model.SameApprover(remote.DecodeActor(c.GetAuthor()), caller) &&
			c.GetId() != receipt.GetChangeId() &&
			(receipt.GetDryRun() || c.GetBaseRevision() <= receipt.GetRevision()) {
			ids = append(ids, c.GetId())
		}
	}
	return ids, nil
}

func cancelRequest(ctx context.Context, a *command.App, n *remote.Node, id, reason string) error {
	_, err := command.Send(ctx, a, &command.Writing{Quiet: true},
		func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.MoveChangeResponse, error) {
			return n.Changes.Move(ctx, &hoistv1.MoveChangeRequest{Id: id, Move: string(fsm.ChangeActionCancel), Comment: reason, Write: o})
		})
	return err
}
