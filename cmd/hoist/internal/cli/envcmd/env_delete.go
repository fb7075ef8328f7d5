package envcmd

import (
	"bufio"
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func envDeleteCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var yes bool
	c := &cobra.Command{
		Use:     "delete KEY",
		Aliases: []string{"rm"},
		Short:   "Delete an environment with all its flags",
		Long: `Delete an environment with all its flags, segments and their history. Only the audit log remains. The command fails, and explains what to do
first, if the environment is protected or is used by a promotion, a rollout, an experiment or a token. Unless the environment is empty, you must
type its name to confirm.`,
		Example: "  hoist env delete branch-42\n  hoist env delete branch-42 --yes",
		Args:    command.Takes("KEY"),
	}
	c.Flags().BoolVar(&yes, "yes", false, "skip the confirmation prompt")
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		if err := confirmEnvDeletion(ctx, a, c, n, w, args[0], yes); err != nil {
			return err
		}
		return command.Write(ctx, a, n, w, "environment "+args[0]+" deleted",
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.DeleteEnvironmentResponse, error) {
				return n.Envs.Delete(ctx, &hoistv1.DeleteEnvironmentRequest{Key: args[0], Write: o})
			})
	})
	c, w = a.ChangingAnywhere(c, fsm.DeleteEnvironment{})
	return c
}

// confirmEnvDeletion prompts for the name of a non-empty environment. It makes the deletion conditional on the revision that it read, so
// that objects added after the prompt are not deleted.
func confirmEnvDeletion(
	ctx context.Context, a *command.App, c *cobra.Command, n *remote.Node, w *command.Writing, key string, yes bool,
) error {
	if yes || w.DryRun {
		return nil
	}
	all, err := n.Envs.List(ctx, &hoistv1.ListEnvironmentsRequest{})
	if err != nil {
		return err
	}
	at := slices.IndexFunc(all.GetEnvironments(), func(e *hoistv1.Environment) bool { return e.GetKey() == key })
	if at < 0 {
		return nil // the server reports the error
	}
	e := all.GetEnvironments()[at]
	if !w.Conditional && e.GetRevision() > 0 {
		w.Conditional, w.IfRevision = true, e.GetRevision()
	}
	if e.GetFlags()+e.GetSegments() == 0 {
		return nil
	}
	a.Notef("%s holds %s and %s. Type its name to delete them all:",
		key, english.Plural(int(e.GetFlags()), "flag", ""), english.Plural(int(e.GetSegments()), "segment", ""))
	return confirmName(c, "environment", key)
}

// confirmName confirms the deletion of an object by its key.
func confirmName(c *cobra.Command, kind, key string) error {
	return requireInputLine(c, key,
		failure.New("type the name "+key+", or use --yes in scripts", "%s %s was not deleted: its name was not confirmed", kind, key))
}

// requireInputLine reads a line from standard input, and returns mismatch unless it equals want.
func requireInputLine(c *cobra.Command, want string, mismatch error) error {
	line, err := bufio.NewReader(c.InOrStdin()).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if strings.TrimSpace(line) != want {
		return mismatch
	}
	return nil
}
