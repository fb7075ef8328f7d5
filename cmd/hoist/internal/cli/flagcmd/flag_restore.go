package flagcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const undoingStop = "ending another user's stop, or serving what a kill has turned off"

// flagRestoreCommand prints the diff and then writes it. The write fails if the flag was edited after it was read.
func flagRestoreCommand(a *command.App) *cobra.Command {
	var revision uint64
	var w *command.Writing
	c := &cobra.Command{
		Use:     "restore KEY",
		Short:   "Restore an earlier version of a flag as a new version",
		Long:    "Restore an earlier version of a flag as a new version, and show the diff. --dry-run only shows the diff.",
		Example: "  hoist flag history new-checkout\n  hoist flag restore new-checkout --revision 42 --dry-run\n  hoist flag restore new-checkout --revision 42",
		Args:    command.Takes("KEY"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			current, target, err := fetchRestoreVersions(ctx, n.Flags.History, n.Environment, "flag", args[0], revision)
			if err != nil {
				return err
			}
			return restoreFlag(ctx, a, n, w, args[0], current, target)
		}),
	}
	c.Flags().Uint64Var(&revision, "revision", 0, "revision of the version to restore, as listed by history")
	c, w = a.Changing(command.Confirming(c, undoingStop), fsm.Restore{})
	restore := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("revision") {
			return restore(cmd, args)
		}
		if err := a.Target.Resolve(a.Variables); err != nil {
			return err
		}
		return &failure.Error{Code: failure.ExitUsage, Message: "--revision is missing",
			Try: failure.Step("hoist flag undo "+output.ShellWord(args[0])+a.ScopedOptions(), "to revert the last edit or a deletion")}
	}
	return c
}

func flagUndoCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use:   "undo KEY",
		Short: "Revert the last change of a flag",
		Long: `Revert the last change of a flag: an edit, a kill, an unkill or a deletion. The command shows the diff; --dry-run
only shows it. A second undo reverts the first.

If the last change was automatic, such as a guard's revert or a trigger's kill, the command stops unless --if-revision
names the revision of that change. It asks before it ends any kill or reverts an undo, and names the "hoist flag restore"
that reverts the last edit instead. A restore keeps the kill. It also asks before it ends another user's stop, such as a
disable, or if the earlier version serves what a kill has turned off. A script answers with --yes.`,
		Example: "  hoist flag undo new-checkout --dry-run\n  hoist flag undo new-checkout --comment \"wrong environment\"",
		Args:    command.Takes("KEY"),
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		last, err := fetchLastChange(ctx, n, args[0])
		if err != nil {
			return err
		}
		if w.Conditional && w.IfRevision == last.GetRevision() {
			w.Conditional = false // a kill or a deletion does not give the flag that revision
		} else if err := checkUndoIsIntended(ctx, a, n, w, args[0], last); err != nil {
			return err
		}
		return undoChange(ctx, a, n, w, args[0], last)
	})
	c, w = a.Changing(command.Confirming(c, "ending a kill, reverting an undo, "+undoingStop), fsm.Restore{})
	return c
}

// undoChange reverts the flag's last audit event. A kill or unkill creates no version, so it is reverted by its opposite. An edit or a
// deletion is reverted by restoring the previous version. Overrides, such as those of a rollout or a schedule, are rejected, because
// restoring a version would revert an unrelated change.
func undoChange(ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, key string, last *hoistv1.AuditRow) error {
	by := fmt.Sprintf("%s by %s at %s", last.GetVerb(), output.Attribution(last), output.Time(last.GetAt()))
	switch verb := last.GetVerb(); {
	case verb == (fsm.Kill{}).Verb():
		if err := checkKillBeganAt(ctx, n, key, last.GetRevision()); err != nil {
			return err
		}
		return writeFlag(ctx, a, n, w, key, flagWrite{pastTense: "unkilled: reverted " + by, singleVariant: true,
			call: func(ctx context.Context, n *remote.Node, key string, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
				return n.Flags.Unkill(ctx, &hoistv1.UnkillRequest{Environment: n.Environment, Key: key, Write: o})
			}})
	case verb == (fsm.Unkill{}).Verb():
		return writeFlag(ctx, a, n, w, key, flagWrite{pastTense: "killed again: reverted " + by, hidesFlag: true,
			call: func(ctx context.Context, n *remote.Node, key string, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
				return n.Flags.Kill(ctx, &hoistv1.KillRequest{Environment: n.Environment, Key: key, Reason: "unkill reverted", Write: o})
			}})
	case last.GetBefore() == last.GetAfter(): // an override: restoring a version would revert an unrelated change
		help := "hoist rollout --help"
		if strings.HasPrefix(verb, "schedule.") {
			help = revertEditCommand(ctx, n, key, a.ScopedOptions()) + ", to revert the last edit; or hoist flag schedule list " + key +
				"; or hoist flag kill " + key + ", which holds its planned raises"
		} else if verb == (fsm.KillRollouts{}).Verb() {
			help = "hoist flag schedule list " + key + " and hoist flag schedule resume ID, to resume a schedule; or " + help
		} else if verb == (fsm.PutFlag{}).Verb() { // the edit only cut a schedule
			help = "hoist flag schedule list " + key + " and hoist flag schedule resume ID, to end the cut"
		} else if verb == "flag.disable" { // the disable only ended an occurrence
			help = "hoist flag schedule --help"
		}
		return failure.New(help, "the last change of flag %s was %s, which did not edit the flag", key, by)
	case last.GetBefore() == "" && last.GetVerb() != (fsm.DeleteFlag{}).Verb():
		return failure.New("hoist flag delete "+key+a.ScopedOptions(), "the last change of flag %s was its creation by %s",
			key, output.Attribution(last))
	}
	history, err := n.Flags.History(ctx, &hoistv1.HistoryRequest{Environment: n.Environment, Key: key, Limit: 2})
	if err != nil {
		return err
	}
	versions := history.GetVersions()
	if len(versions) < 2 {
		return failure.New("", "no earlier version of flag %s is retained", key)
	}
	if versions[0].GetRevision() > last.GetRevision() { // a guard may just have reverted the change
		return &failure.Error{
			Code:    failure.ExitConflict,
			Message: fmt.Sprintf("flag %s was changed again at revision %d; nothing was written", key, versions[0].GetRevision()),
			Try:     "hoist flag history " + key,
		}
	}
	a.Notef("reverting %s", by)
	return restoreFlag(ctx, a, n, w, key, versions[0], versions[1])
}

func fetchLastChange(ctx context.Context, n *remote.Node, key string) (*hoistv1.AuditRow, error) {
	response, err := n.Audit.List(ctx, &hoistv1.ListAuditRequest{Newest: true, Limit: 50,
		Filter: &hoistv1.AuditFilter{Environment: n.Environment, Target: itemnode.Flag(key)}})
	if err != nil {
		return nil, err
	}
	rows := slices.DeleteFunc(response.GetRows(), func(row *hoistv1.AuditRow) bool { return fsm.IsHoldEvent(row.GetVerb()) })
	if len(rows) == 0 {
		return nil, &failure.Error{
			Code:    failure.ExitNotFound,
			Message: fmt.Sprintf("no audit events found for flag %s in %s", key, n.Environment),
			Try:     "hoist flag list",
		}
	}
	previous, last := rows[max(0, len(rows)-2)], rows[len(rows)-1]
	switch {
	case previous.GetRevision() != last.GetRevision(), previous.GetBefore() == previous.GetAfter():
	case previous.GetBefore() == "": // the flag was re-created with its kill
		return previous, nil
	case last.GetVerb() == (fsm.PutFlag{}).Verb(): // the edit has also cut or ended a schedule
		return previous, nil
	}
	return last, nil
}

// historyCall is the History method of the flag service or the segment service.
type historyCall func(context.Context, *hoistv1.HistoryRequest) (*hoistv1.HistoryResponse, error)

// fetchRestoreVersions returns the newest version and the version at a revision. It skips the versions in between, because each version of
// a segment can be megabytes.
func fetchRestoreVersions(
	ctx context.Context, history historyCall, env, object, key string, revision uint64,
) (current, target *hoistv1.Version, err error) {
	newest, err := history(ctx, &hoistv1.HistoryRequest{Environment: env, Key: key, Limit: 1})
	if err != nil {
		return nil, nil, err
	}
	older, err := history(ctx, &hoistv1.HistoryRequest{Environment: env, Key: key, Limit: 1, Before: revision + 1})
	if err != nil {
		return nil, nil, err
	}
	if found := older.GetVersions(); len(newest.GetVersions()) > 0 && len(found) > 0 && found[0].GetRevision() == revision {
		return newest.GetVersions()[0], found[0], nil
	}
	return nil, nil, &failure.Error{
		Code:    failure.ExitNotFound,
		Message: fmt.Sprintf("%s %s has no version at revision %d", object, key, revision),
		Try:     fmt.Sprintf("hoist %s history %s", object, key),
	}
}

// restoreFlag prints the diff to an earlier version and restores it.
func restoreFlag(
	ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, key string, current, target *hoistv1.Version,
) error {
	versions, err := fetchRecentVersions(ctx, n, key)
	if err != nil {
		return err
	}
	if err := showRestoreDiff(a, current, withScheduledEnds(target, versions), "flag"); err != nil {
		return err
	}
	pastTense := fmt.Sprintf("restored (from revision %d)", target.GetRevision())
	before, _ := evaluator.DecodeFlag(current.GetRecord()) // nil if the flag is deleted
	after, _ := evaluator.DecodeFlag(target.GetRecord())
	disables := before != nil && after != nil && before.Enabled && !after.Enabled
	return writeFlag(ctx, a, n, w, key, flagWrite{pastTense: pastTense, singleVariant: true, hidesFlag: disables,
		call: func(ctx context.Context, n *remote.Node, key string, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
			requireShownRevision(o, current)
			return n.Flags.Restore(ctx, &hoistv1.RestoreRequest{
				Environment: n.Environment,
				Key:         key,
				Revision:    target.GetRevision(),
				Write:       o,
			})
		}})
}

// requireShownRevision makes a restore conditional on the version whose diff was just shown, unless --if-revision names another.
func requireShownRevision(o *hoistv1.WriteOptions, current *hoistv1.Version) {
	if o.ExpectedRevision != nil { // set by --if-revision
		return
	}
	shownRevision := current.GetRevision()
	if len(current.GetRecord()) == 0 {
		shownRevision = 0 // the object is deleted
	}
	o.ExpectedRevision = &shownRevision
}

// showRestoreDiff prints what a restore changes.
func showRestoreDiff(a *command.App, current, target *hoistv1.Version, object string) error {
	record := enddate.AsWritten(target.GetRecord(), current.GetRecord(), time.Now().UnixMilli())
	lines, err := flagfiles.DiffVersions(object, current, &hoistv1.Version{Revision: target.GetRevision(), Record: record})
	if a.Output == "table" {
		for _, line := range lines {
			a.Print("~ %s\n", line)
		}
	}
	return err
}
