package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const (
	approvalInterval = 3 * time.Second
	approvalComment  = "Simulated approval: the demo approves your requests automatically."
)

// simulatedApprover approves the visitor's change requests and promotions, because authors cannot approve their own. It never applies them,
// and ignores those of other authors, such as the sample request that waits for the visitor.
type simulatedApprover struct {
	node     *remote.Node // has the token of the approvers
	logf     func(string, ...any)
	previous []pendingRequest // the result of the previous poll
}

// pendingRequest is one version of a change request or promotion that needs an approval.
type pendingRequest struct {
	id, diffHash string
	isPromotion  bool
}

// poll approves the requests that are unchanged since the previous poll, so that the visitor first sees them pending.
func (a *simulatedApprover) poll(ctx context.Context) error {
	pending, err := a.listPending(ctx)
	if err != nil {
		return fmt.Errorf("%s cannot list your requests: %w", approvers, err)
	}
	var errs []error
	for _, request := range pending {
		if !slices.Contains(a.previous, request) {
			continue
		}
		if err := a.approve(ctx, request); err != nil {
			errs = append(errs, fmt.Errorf("%s cannot approve %s: %w", approvers, request.id, err))
			continue
		}
		a.logf("simulated approval of %s", request.id)
	}
	a.previous = pending
	return errors.Join(errs...)
}

// listPending returns the visitor's requests, in all environments, that wait for an approval and have none from the approvers.
func (a *simulatedApprover) listPending(ctx context.Context) (pending []pendingRequest, err error) {
	changes, err := a.node.Changes.List(ctx, &hoistv1.ListChangesRequest{Status: string(fsm.ChangePending), Read: linearizable()})
	if err != nil {
		return nil, err
	}
	for _, c := range changes.GetChanges() {
		if needsSimulatedApproval(c.GetAuthor(), c.GetApprovals()) {
			pending = append(pending, pendingRequest{id: c.GetId(), diffHash: c.GetDiffHash()})
		}
	}
	query := &hoistv1.ListPromotionsRequest{Status: string(fsm.ChangeValidated), Read: linearizable()}
	for {
		page, err := a.node.Promotes.List(ctx, query)
		if err != nil {
			return nil, err
		}
		for _, p := range page.GetPromotions() {
			if !p.GetStale() && needsSimulatedApproval(p.GetCreatedBy(), p.GetApprovals()) {
				pending = append(pending, pendingRequest{id: p.GetId(), diffHash: p.GetValidation().GetDiffHash(), isPromotion: true})
			}
		}
		query.PageToken = page.GetNextPageToken()
		if query.GetPageToken() == "" {
			return pending, nil
		}
	}
}

func needsSimulatedApproval(author *hoistv1.Actor, approvals []*hoistv1.ChangeApproval) bool {
	return author.GetId() == visitor &&
		!slices.ContainsFunc(approvals, func(approval *hoistv1.ChangeApproval) bool { return approval.GetBy().GetId() == approvers })
}

func (a *simulatedApprover) approve(ctx context.Context, r pendingRequest) error {
	if !r.isPromotion {
		return moveChange(ctx, a.node,
			&hoistv1.MoveChangeRequest{Id: r.id, Move: "approve", DiffHash: r.diffHash, Comment: approvalComment})
	}
	request := &hoistv1.MovePromotionRequest{Id: r.id, Move: "approve", DiffHash: r.diffHash, Comment: approvalComment}
	_, err := command.Send(ctx, newQuietApp(), &command.Writing{},
		func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.MovePromotionResponse, error) {
			request.Write = o
			return a.node.Promotes.Move(ctx, request)
		})
	return err
}
