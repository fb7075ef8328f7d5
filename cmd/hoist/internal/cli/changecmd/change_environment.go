package changecmd

import (
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// addEnvironmentCheck adds --env to a command whose argument is the ID of a change request. The ID determines the environment, so the
// option is only checked, and HOIST_ENV does not apply.
func addEnvironmentCheck(a *command.App, c *cobra.Command) {
	env := command.CheckedEnvironment(c, "fail unless the change request belongs to this environment")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !cmd.Flags().Changed("env") {
			return run(cmd, args)
		}
		n, err := a.Connect()
		if err != nil {
			return err
		}
		response, err := n.Changes.Get(cmd.Context(), &hoistv1.GetChangeRequest{Id: args[0],
			Read: &hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE}})
		if err != nil {
			return err
		}
		if actual := response.GetChange().GetEnvironment(); actual != *env {
			return failure.Usage(cmd, "invalid --env %q: change request %s belongs to %s; check the ID", *env, args[0], actual)
		}
		return run(cmd, args)
	}
}
