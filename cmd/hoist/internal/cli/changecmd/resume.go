package changecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// resumeCommand is "hoist flag schedule resume" for a request, whose ID identifies the environment.
func resumeCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use:   "resume ID",
		Short: "Resume a change request that a stop has held",
		Long: `Resume a held change request. If it is approved and its time has passed, it runs at once, so at a terminal the command first shows the
effect and asks. In a protected environment, the resume needs --change.`,
		Example: "  hoist change resume 0192f000-0000-7000-8000-000000000001 --change \"The incident is over\"",
		Args:    command.Takes("ID"),
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		held, _, err := changeWorkflow.fetch(ctx, n, args[0])
		if err != nil {
			return err
		}
		resume := func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ScheduleReceipt, error) {
			return n.Schedules.Resume(ctx, &hoistv1.ScheduleRequest{Environment: held.environment, Id: held.id, Write: o})
		}
		if err := command.ConfirmEffect(ctx, a, w, resume); err != nil {
			return err
		}
		return command.Write(ctx, a, n, w, "change request "+held.id+" resumed", resume)
	})
	c, w = a.ChangingAnywhere(command.Confirming(c, "resuming"), fsm.ResumeChange{})
	return c
}
