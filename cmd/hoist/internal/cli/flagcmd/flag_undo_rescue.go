package flagcmd

import (
	"context"
	"fmt"
	"io"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// checkUndoIsIntended keeps an undo from reverting a rescue that came just before it. It rejects the undo of an automatic rescue. It
// warns before it ends another operator's kill, and asks at the terminal, which may be nil.
func checkUndoIsIntended(
	ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, terminal io.Reader, key string, last *hoistv1.AuditRow,
) error {
	actor, at := last.GetActor(), output.Time(last.GetAt())
	anyway := fmt.Sprintf("hoist flag undo %s --if-revision %d%s", key, last.GetRevision(), a.Target.Options)
	switch {
	case last.GetVerb() == "guard.revert":
		return failure.New(anyway+", to restore the change that failed",
			"a guard already reverted the last change of flag %s at %s (revision %d); nothing to undo", key, at, last.GetRevision())
	case last.GetVerb() != (fsm.Kill{}).Verb():
		return nil
	case actor.GetKind() == model.ActorTrigger || actor.GetKind() == model.ActorSystem && last.GetOrigin() == nil:
		by := output.Attribution(last)
		if actor.GetKind() == model.ActorSystem {
			by = "hoist"
		}
		return failure.New(
			fmt.Sprintf("hoist flag history %s and hoist flag restore, to revert an edit; or %s, to end the kill", key, anyway),
			"flag %s was killed automatically by %s at %s (revision %d), and an undo would end that kill; nothing was written",
			key, by, at, last.GetRevision())
	case actor.GetKind() == model.ActorAnonymous:
		return nil
	}
	self, err := n.Tokens.Self(ctx, &hoistv1.SelfRequest{})
	if err != nil {
		return err
	}
	if self.GetActor().GetId() == actor.GetId() {
		return nil
	}
	a.Notef("warning: this ends the kill of flag %s by %s at %s", key, output.Attribution(last), at)
	if terminal == nil || w.DryRun || w.Change != "" || w.EditChange != "" {
		return nil
	}
	return a.AskToContinue(ctx, terminal, anyway)
}

// checkKillBeganAt rejects the undo of "flag kill --update". Its audit event has the verb of a kill, but the kill itself is older.
func checkKillBeganAt(ctx context.Context, n *remote.Node, key string, revision uint64) error {
	response, err := n.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: n.Environment, Key: key})
	if err != nil {
		return err
	}
	if began := killOf(response.GetState()).GetRevision(); began != 0 && began < revision {
		return failure.New(
			fmt.Sprintf("hoist flag restore and hoist flag kill %s --update, to serve the earlier value; or hoist flag unkill %[1]s", key),
			"the last change of flag %s updated what its kill serves, and an undo would end the kill; nothing was written", key)
	}
	return nil
}
