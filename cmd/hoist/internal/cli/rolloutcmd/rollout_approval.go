package rolloutcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const approvalPollInterval = time.Second

// approvalWait follows the change request that holds the start or the retry of a rollout.
type approvalWait struct {
	app    *command.App
	node   *remote.Node
	opened *hoistv1.Receipt // of the write that opened or found the request

	change *hoistv1.Change // as it was last read
	noted  string          // the last progress message
}

// awaitApplied waits for the approvals of the request that a write has opened or found, and applies it. If that fails, it prints the
// record of --wait, which starts from summary.
func awaitApplied(
	ctx context.Context, a *command.App, n *remote.Node, opened *hoistv1.Receipt, w *waitOptions, summary rolloutSummary,
) (*hoistv1.Change, error) {
	wait, id := approvalWait{app: a, node: n, opened: opened}, opened.GetChangeId()
	if opened.GetChanged() {
		a.Notef("change request %s opened at revision %d", id, opened.GetRevision())
	} else {
		a.Notef("change request %s is already open with this content", id)
	}
	ctx, cancel := w.limit(ctx)
	defer cancel()
	err := wait.run(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = wait.newError(failure.ExitTimeout, "has not been applied before the timeout; to keep waiting, run the same command again")
	}
	if err != nil && !w.noRecord {
		summary.Verdict, summary.Change, summary.Cause = "not_started", id, failure.From(err).Message
		err = cmp.Or(printSummary(a, summary), err)
	}
	return wait.change, err
}

func (w *approvalWait) run(ctx context.Context) error {
	outage := command.Outage{App: w.app, Node: w.node, Responded: true}
	for {
		err := w.advance(ctx)
		if _, isFinal := errors.AsType[*failure.Error](err); isFinal || w.change.GetStatus() == string(fsm.ChangeApplied) {
			return err
		}
		if err != nil {
			if err := outage.Wait(ctx, err); err != nil {
				return err
			}
			continue
		}
		outage.Reset()
		select {
		case <-time.After(approvalPollInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// advance reads the request, and applies it if it is ready.
func (w *approvalWait) advance(ctx context.Context) error {
	response, err := w.node.Changes.Get(ctx, &hoistv1.GetChangeRequest{Id: w.opened.GetChangeId(),
		Read: &hoistv1.ReadOptions{Epoch: w.opened.GetEpoch(), MinRevision: w.opened.GetRevision()}})
	if err != nil {
		return err
	}
	w.change = response.GetChange()
	if err := w.checkApplicable(); err != nil {
		return err
	}
	switch c, status := w.change, fsm.ChangeStatus(w.change.GetStatus()); {
	case status == fsm.ChangeApplied:
	case len(c.GetBlockers()) > 0:
		w.note("waiting: " + c.GetBlockers()[0].GetMessage())
	case status == fsm.ChangeScheduled:
		w.note("waiting for its start at " + output.Time(c.GetScheduledAt()))
	case status == fsm.ChangePending:
		w.note("waiting for its approval: hoist change approve " + c.GetId() + w.app.Target.Options)
	default:
		return w.apply(ctx)
	}
	return nil
}

// checkApplicable returns an error if waiting cannot lead to the rollout that the command has asked for.
func (w *approvalWait) checkApplicable() error {
	var decision *hoistv1.ChangeEvent
	for _, e := range w.change.GetEvents() {
		if e.GetMove() == string(fsm.ChangeActionEdit) && e.GetRevision() > w.opened.GetRevision() {
			return w.newError(failure.ExitConflict, "was edited "+output.ByActor(e.GetActor())+", so it may contain another plan")
		}
		if e.GetFrom() != e.GetTo() {
			decision = e
		}
	}
	endings := map[fsm.ChangeStatus]string{
		fsm.ChangeRejected: "was rejected", fsm.ChangeCancelled: "was cancelled", fsm.ChangeRequested: "was sent back for changes",
		fsm.ChangeFailed: "could not be applied",
	}
	if ending, ok := endings[fsm.ChangeStatus(w.change.GetStatus())]; ok {
		text := fmt.Sprintf("%s %s: %s", ending, output.ByActor(decision.GetActor()), cmp.Or(w.change.GetCause(), decision.GetComment()))
		return w.newError(failure.ExitConflict, strings.TrimSuffix(text, ": "))
	}
	for _, blocker := range w.change.GetBlockers() {
		// A freeze ends, and an approval that has lapsed can be given again.
		if kind := model.Kind(blocker.GetCode()); kind != model.KindFrozen && (kind != model.KindState || !w.lacksApprovals()) {
			return w.newError(failure.ExitConflict, "cannot be applied: "+blocker.GetMessage())
		}
	}
	return nil
}

func (w *approvalWait) lacksApprovals() bool {
	return w.change.GetStatus() == string(fsm.ChangePending)
}

func (w *approvalWait) apply(ctx context.Context) error {
	response, err := command.Send(ctx, w.app, &command.Writing{Quiet: true},
		func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.MoveChangeResponse, error) {
			return w.node.Changes.Move(ctx, &hoistv1.MoveChangeRequest{
				Id: w.change.GetId(), Move: string(fsm.ChangeActionApply), DiffHash: w.change.GetDiffHash(), Write: o,
			})
		})
	if err == nil {
		w.change = response.GetChange()
	}
	return err
}

func (w *approvalWait) note(text string) {
	if text != w.noted {
		w.app.Notef("%s", text)
	}
	w.noted = text
}

func (w *approvalWait) newError(code int, predicate string) error {
	id := w.opened.GetChangeId()
	return &failure.Error{
		Code:    code,
		Message: "change request " + id + " " + output.Escaped(predicate, ""),
		Try:     "hoist change get " + id + w.app.Target.Options,
	}
}

// receiptOfApplied returns the receipt that a direct write would have had in place of an applied request.
func receiptOfApplied(opened *hoistv1.Receipt, c *hoistv1.Change) *hoistv1.Receipt {
	return &hoistv1.Receipt{Epoch: opened.GetEpoch(), Revision: c.GetExecutedRevision(), Changed: true, Items: 1}
}
