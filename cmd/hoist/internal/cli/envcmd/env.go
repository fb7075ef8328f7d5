package envcmd

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Env returns the "hoist env" command.
func Env(a *command.App) *cobra.Command {
	return command.Noun("env", "List, create, delete, freeze and revert environments",
		"  hoist env list", []string{"envs", "environment", "environments"},
		envListCommand(a), envCreateCommand(a), envDeleteCommand(a), envPolicyCommand(a), envOrderCommand(a),
		envFreezeCommand(a), envUnfreezeCommand(a), envBudgetCommand(a),
		envRevertCommand(a))
}

func envListCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the environments of the tenant, in order",
		Example: "  hoist env list -o wide",
		Args:    command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			all, err := n.Envs.List(ctx, &hoistv1.ListEnvironmentsRequest{})
			if err != nil {
				return err
			}
			v := output.View{Message: all, Header: []string{"KEY", "FLAGS", "SEGMENTS", "REVISION", "FROZEN", "NAME", "HASH"}, Wide: 2}
			for _, e := range all.GetEnvironments() {
				frozen, err := describeFreezes(ctx, a, n, e.GetKey())
				if err != nil {
					return err
				}
				v.Names = append(v.Names, e.GetKey())
				v.Rows = append(v.Rows, []string{e.GetKey(), fmt.Sprint(e.GetFlags()), fmt.Sprint(e.GetSegments()),
					output.Revision(e.GetRevision()), frozen, e.GetName(), e.GetDeclaredHash()})
			}
			return a.ShowList(v, "No environments found. Create one with: hoist env create KEY")
		}),
	}
	return a.Printing(a.Remote(c), output.ListFormats...)
}

// describeFreezes returns who froze an environment, why and until when. It costs one call per environment, so it returns "" except for
// table output.
func describeFreezes(ctx context.Context, a *command.App, n *remote.Node, environment string) (string, error) {
	if a.Output != "table" && a.Output != "wide" {
		return "", nil
	}
	response, err := n.Rollouts.GetBudget(ctx, &hoistv1.GetBudgetRequest{Environment: environment})
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		return "?", nil // the token does not cover this environment
	}
	if err != nil {
		return "", err
	}
	var all []string
	for _, f := range response.GetFreezes() {
		all = append(all, freezeText(f))
	}
	return strings.Join(all, "; "), nil
}

func envCreateCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var name string
	c := &cobra.Command{
		Use:     "create KEY",
		Short:   "Create an environment, last in the promotion order",
		Example: `  hoist env create qa --name "Quality assurance"`,
		Args:    command.Takes("KEY"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			w.Unchanged = "environment " + args[0] + " exists already"
			return command.Write(ctx, a, n, w, "environment "+args[0]+" created",
				func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.CreateEnvironmentResponse, error) {
					return n.Envs.Create(ctx, &hoistv1.CreateEnvironmentRequest{Key: args[0], Name: name, Write: o})
				})
		}),
	}
	c.Flags().StringVar(&name, "name", "", "display name")
	c, w = a.ChangingAnywhere(c, fsm.CreateEnvironment{})
	return c
}
