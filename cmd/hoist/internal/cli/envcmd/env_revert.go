package envcmd

import (
	"context"
	"fmt"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// envRevert implements "hoist env revert".
type envRevert struct {
	app   *command.App
	write *command.Writing
	at    string
	yes   bool
}

func envRevertCommand(a *command.App) *cobra.Command {
	r := &envRevert{app: a}
	c := &cobra.Command{
		Use:         "revert",
		Annotations: command.Subject("ENV", "env"),
		Short:       "Atomically revert the flags and segments to an earlier time",
		Long: `Restore the flags, segments and file-defined schedules that an environment had at an earlier time, as one atomic write. Objects that were
created since are deleted. The command prints the diff and asks for confirmation, and fails if the environment changes after the diff.

Kills, rollouts, experiments and other schedules stay in effect. An object that cannot be restored without ending one of them is skipped, with
a warning. A protected environment requires --change.`,
		Example: "  hoist env revert staging --at 14:00\n  hoist env revert staging --at 2h --dry-run\n" +
			`  hoist env revert production --at 4711 --change "Revert to before the incident"`,
		Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error { return r.run(cmd) },
	}
	c.Flags().StringVar(&r.at, "at", "", "the point to restore: "+command.HistoryPointHelp)
	c.Flags().BoolVar(&r.yes, "yes", false, "skip the confirmation prompt")
	c, r.write = a.Changing(c, fsm.Batch{})
	command.AddTimezoneOption(c)
	return command.Required(c, "at")
}

func (r *envRevert) run(cmd *cobra.Command) error {
	a, w, ctx := r.app, r.write, cmd.Context()
	at, err := a.ParseHistoryPoint(cmd, "at", r.at)
	if err != nil {
		return err
	}
	confirmed := r.yes || w.DryRun || w.Change+w.EditChange != ""
	if !confirmed && a.Output != "table" {
		return failure.Usage(cmd, "-o %s shows no diff to confirm: add --yes, --dry-run or --change", a.Output)
	}
	n, err := a.Connect()
	if err != nil {
		return err
	}
	diff, err := n.History.DiffRevert(ctx, &hoistv1.DiffRevertRequest{Environment: n.Environment, At: at.RequestValue()})
	if err != nil {
		return command.HistoryError(err, at)
	}
	w.EffectShown = diff.GetEffect() != nil && a.Output == "table"
	if w.EffectShown {
		a.ShowEffect(diff.GetEffect())
	}
	flagfiles.ShowChanges(a, diff.GetChanges())
	summary := english.Plural(len(diff.GetChanges()), "change", "")
	if skipped := showRevertNotes(a, diff.GetNotes()); skipped > 0 {
		summary += fmt.Sprintf(", %d skipped", skipped)
	}
	if !w.Conditional && w.EditChange == "" { // with --edit-change, the condition would refer to the request
		w.Conditional, w.IfRevision = true, diff.GetEnvironmentRevision()
	}
	point := at.Describe(diff.GetSelectedRevision())
	if !confirmed && len(diff.GetChanges()) > 0 {
		if err := r.confirm(cmd, n, at, fmt.Sprintf("Revert %s to %s with %s?", n.Environment, point, summary)); err != nil {
			return err
		}
	}
	var response *hoistv1.RevertResponse
	if w.DryRun {
		response, err = r.dryRun(ctx, n, at, diff)
	} else {
		response, err = r.send(ctx, n, w, at)
	}
	if err != nil {
		return err
	}
	if err := a.Report(ctx, n, w, response, fmt.Sprintf("%s reverted to %s with %s", n.Environment, point, summary)); err != nil {
		return err
	}
	if receipt := response.GetReceipt(); receipt.GetChanged() && !receipt.GetDryRun() &&
		receipt.GetChangeId() == "" && a.Output == "table" {
		a.Notef("to revert it: hoist env revert %s --at %d", n.Environment, receipt.GetRevision()-1)
	}
	return nil
}

func (r *envRevert) send(
	ctx context.Context, n *remote.Node, w *command.Writing, at command.HistoryPoint,
) (*hoistv1.RevertResponse, error) {
	return command.Send(ctx, r.app, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.RevertResponse, error) {
		o.Confirmed = true // run has required --yes, or the environment's name after showing the warnings of a dry run
		return n.History.Revert(ctx, &hoistv1.RevertRequest{Environment: n.Environment, At: at.RequestValue(), Write: o})
	})
}

// dryRun validates the revert as far as the token may. A missing permission or change request is only a note, because a viewer may see the
// diff, in any environment.
func (r *envRevert) dryRun(
	ctx context.Context, n *remote.Node, at command.HistoryPoint, diff *hoistv1.DiffRevertResponse,
) (*hoistv1.RevertResponse, error) {
	options := *r.write
	response, err := r.send(ctx, n, &options, at)
	if client.Info(err).GetCode() == "ENV_PROTECTED" && options.Change+options.EditChange == "" {
		r.app.Notef("note: %s is protected, so applying this revert needs --change TITLE", n.Environment)
		options.Change = "revert"
		response, err = r.send(ctx, n, &options, at)
	}
	if connect.CodeOf(err) != connect.CodePermissionDenied {
		return response, err
	}
	r.app.Notef(
		"note: this token may only see the diff, so the write was not checked; applying it needs the role editor, and --change TITLE if %s is protected",
		n.Environment,
	)
	return &hoistv1.RevertResponse{Changes: diff.GetChanges(), Notes: diff.GetNotes(), SelectedRevision: diff.GetSelectedRevision(),
		Receipt: &hoistv1.Receipt{DryRun: true, Changed: len(diff.GetChanges()) > 0}}, nil
}

// confirm asks for the environment's name. It makes a dry run first, so that it does not ask about a write that would be rejected.
func (r *envRevert) confirm(cmd *cobra.Command, n *remote.Node, at command.HistoryPoint, question string) error {
	options := *r.write
	options.DryRun = true
	if _, err := r.send(cmd.Context(), n, &options, at); err != nil {
		return err
	}
	r.app.Notef("%s Type its name to confirm:", question)
	try := fmt.Sprintf("type the name %s, or apply this diff with --at %s --if-revision %d --yes",
		n.Environment, at.RequestValue(), r.write.IfRevision)
	return requireInputLine(cmd, n.Environment,
		failure.New(try, "environment %s was not reverted: its name was not confirmed", n.Environment))
}

// showRevertNotes prints the notes of a revert, and returns the number of skipped objects.
func showRevertNotes(a *command.App, notes []*hoistv1.RevertNote) (skipped int) {
	for _, note := range notes {
		label := "warning"
		switch note.GetKind() {
		case "override":
			label = "note"
		case "skipped":
			skipped++
		}
		a.Notef("%s: %s", label, note.GetMessage())
	}
	return skipped
}
