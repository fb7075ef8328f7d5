package flagcmd

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const verbGuardRevert = "guard.revert"

// checkUndoIsIntended keeps an undo from reverting a mitigation that came just before it. It rejects the undo of an automatic mitigation.
// The caller must confirm an undo that ends a kill or reverts a restore.
func checkUndoIsIntended(
	ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, key string, last *hoistv1.AuditRow,
) error {
	actor, by, at := last.GetActor(), output.Attribution(last), output.Time(last.GetAt())
	options := " -e " + n.Environment + a.Target.Options
	anyway := fmt.Sprintf("hoist flag undo %s --if-revision %d%s", key, last.GetRevision(), options)
	isKill := last.GetVerb() == (fsm.Kill{}).Verb()
	isExpiry := followsFromEndDate(last.GetVerb())
	if last.GetVerb() == verbScheduleRun {
		versions, err := fetchRecentVersions(ctx, n, key)
		if err != nil {
			return err
		}
		isExpiry = scheduledExpiries(versions)[last.GetRevision()] != nil
	}
	var risk, instead string
	switch {
	case isExpiry:
		return failure.New(revertEditCommand(ctx, n, key, options)+", to revert the last edit; or hoist flag target, to add a key again",
			"the last change of flag %s was %s at %s, which follows from an end date and cannot be undone; nothing was written",
			key, last.GetVerb(), at)
	case last.GetVerb() == verbGuardRevert:
		return failure.New(failure.Step(anyway, "to restore the change that failed"),
			"a guard already reverted the last change of flag %s at %s (revision %d); nothing to undo", key, at, last.GetRevision())
	case isKill && (actor.GetKind() == model.ActorTrigger || actor.GetKind() == model.ActorSystem && last.GetOrigin() == nil):
		if actor.GetKind() == model.ActorSystem {
			by = "hoist"
		}
		return failure.New(fmt.Sprintf("%s, to revert an edit; or %s, to end the kill", revertEditCommand(ctx, n, key, options), anyway),
			"flag %s was killed automatically by %s at %s (revision %d), and an undo would end that kill; nothing was written",
			key, by, at, last.GetRevision())
	case isKill:
		if err := checkKillBeganAt(ctx, n, key, last.GetRevision()); err != nil {
			return err
		}
		risk = output.Sprintf("this ends the kill of flag %s by %s at %s", key, by, at)
		instead = "to revert the last edit instead, and keep the kill"
	case last.GetVerb() == (fsm.Restore{}).Verb():
		risk = output.Sprintf("this brings back the definition of flag %s that %s reverted at %s", key, by, at)
		instead = "to go further back instead"
	default:
		return nil
	}
	a.Notef("%s: %s", instead, revertEditCommand(ctx, n, key, options))
	return a.Confirm(ctx, w, risk)
}

// followsFromEndDate reports whether a verb is that of an expiry, or of the migration of end dates.
func followsFromEndDate(verb string) bool {
	return verb == fsm.ExpireKeys{}.Verb() || verb == verbMigrateFlag
}

// fetchRecentVersions returns the newest versions of a flag.
func fetchRecentVersions(ctx context.Context, n *remote.Node, key string) ([]*hoistv1.Version, error) {
	history, err := n.Flags.History(ctx, &hoistv1.HistoryRequest{Environment: n.Environment, Key: key, Limit: 20})
	return history.GetVersions(), err
}

// revertEditCommand returns the command that reverts the last edit of a flag that is still in effect. If the history is unavailable or
// lacks that edit, the result names the commands that find it.
func revertEditCommand(ctx context.Context, n *remote.Node, key, options string) string {
	versions, err := fetchRecentVersions(ctx, n, key)
	expiries := scheduledExpiries(versions)
	edits := slices.DeleteFunc(versions, func(v *hoistv1.Version) bool {
		return followsFromEndDate(v.GetVerb()) || expiries[v.GetRevision()] != nil
	})
	if earlier := versionBeforeLastEdit(edits); err == nil && len(earlier.GetRecord()) > 0 {
		return fmt.Sprintf("hoist flag restore %s --revision %d%s", key, earlier.GetRevision(), options)
	}
	return fmt.Sprintf("hoist flag history %s%s and hoist flag restore", key, options)
}

// versionBeforeLastEdit returns the version that preceded the current definition when an edit first wrote it, or nil. A restore or a
// guard's revert is no edit, and the version before it is the one that was wrong. versions are newest first.
func versionBeforeLastEdit(versions []*hoistv1.Version) *hoistv1.Version {
	for i := 0; i+1 < len(versions); i++ {
		v := versions[i]
		if v.GetVerb() != (fsm.Restore{}).Verb() && v.GetVerb() != verbGuardRevert && bytes.Equal(v.GetRecord(), versions[0].GetRecord()) {
			return versions[i+1]
		}
	}
	return nil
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
