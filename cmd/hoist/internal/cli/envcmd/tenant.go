package envcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Tenant returns the "hoist tenant" command.
func Tenant(a *command.App) *cobra.Command {
	c := command.Noun("tenant", "List, create and delete tenants: isolated namespaces in one cluster",
		"  hoist tenant list", []string{"tenants"},
		tenantListCommand(a), tenantCreateCommand(a), tenantDeleteCommand(a))
	c.Long = `A tenant has environments, flags, audit events and tokens that no other tenant can see. Every cluster starts with the tenant "default", and most
need no other. A token belongs to one tenant, so --tenant is needed only with tokens created with --everywhere.`
	return c
}

func tenantListCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the tenants that the token can access",
		Example: "  hoist tenant list", Args: command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			all, err := n.Tenants.List(ctx, &hoistv1.ListTenantsRequest{})
			if err != nil {
				return err
			}
			v := output.View{Message: all, Header: []string{"KEY", "ENVIRONMENTS", "NAME"}}
			for _, t := range all.GetTenants() {
				v.Names = append(v.Names, t.GetKey())
				v.Rows = append(v.Rows, []string{t.GetKey(), fmt.Sprint(t.GetEnvironments()), t.GetName()})
			}
			return a.Show(v)
		}),
	}
	return a.Printing(a.Remote(c), output.ListFormats...)
}

func tenantCreateCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var name string
	c := &cobra.Command{
		Use: "create KEY", Short: "Create a tenant with the environments dev, staging and production",
		Example: `  hoist tenant create acme --name "Acme Inc."
  hoist token create --tenant acme --kind admin --role admin --owner ann`,
		Args: command.Takes("KEY"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			w.Unchanged = "tenant " + args[0] + " exists already"
			return command.Write(ctx, a, n, w, "tenant "+args[0]+" created",
				func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.CreateTenantResponse, error) {
					return n.Tenants.Create(ctx, &hoistv1.CreateTenantRequest{Key: args[0], Name: name, Write: o})
				})
		}),
	}
	c.Flags().StringVar(&name, "name", "", "display name")
	c, w = a.ChangingAnywhere(c, fsm.CreateTenant{})
	return c
}

func tenantDeleteCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var yes bool
	c := &cobra.Command{
		Use:     "delete KEY",
		Aliases: []string{"rm"},
		Short:   "Delete a tenant with all its environments and tokens",
		Long: `Delete a tenant with all its environments, flags, rollouts and tokens. You must type its name to confirm. Its audit log remains, and its key
cannot be reused. The command fails while a protected environment contains flags or segments, or while the tenant has a token created with
--everywhere. The tenant "default" cannot be deleted.`,
		Example: "  hoist tenant delete acme\n  hoist tenant delete acme --yes",
		Args:    command.Takes("KEY"),
	}
	c.Flags().BoolVar(&yes, "yes", false, "skip the confirmation prompt")
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		if !yes && !w.DryRun {
			if err := confirmTenantDeletion(ctx, a, c, n, w, args[0]); err != nil {
				return err
			}
		}
		return command.Write(ctx, a, n, w, "tenant "+args[0]+" deleted",
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.DeleteTenantResponse, error) {
				return n.Tenants.Delete(ctx, &hoistv1.DeleteTenantRequest{Key: args[0], Write: o})
			})
	})
	c, w = a.ChangingAnywhere(c, fsm.DeleteTenant{})
	return c
}

// confirmTenantDeletion prompts for a tenant's name, even if the tenant is empty, because its key cannot be reused. A dry run comes first,
// so that errors precede the prompt. The deletion is conditional on the revision that was read, so it fails if flags change after the
// prompt.
func confirmTenantDeletion(ctx context.Context, a *command.App, c *cobra.Command, n *remote.Node, w *command.Writing, key string) error {
	if _, err := n.Tenants.Delete(ctx, &hoistv1.DeleteTenantRequest{Key: key, Write: &hoistv1.WriteOptions{DryRun: true}}); err != nil {
		return err
	}
	target := n.Target
	target.Tenant = key
	tenantNode, err := remote.Dial(target)
	if err != nil {
		return err
	}
	all, err := tenantNode.Envs.List(ctx, &hoistv1.ListEnvironmentsRequest{})
	if err != nil {
		return err
	}
	flags, revision := 0, uint64(0)
	for _, e := range all.GetEnvironments() {
		flags, revision = flags+int(e.GetFlags()), max(revision, e.GetRevision())
	}
	if !w.Conditional {
		w.Conditional, w.IfRevision = true, revision
	}
	a.Notef("%s holds %s in %s. Its tokens stop working, and its key cannot be used again. Type %[1]s to delete it:",
		key, english.Plural(flags, "flag", ""), english.Plural(len(all.GetEnvironments()), "environment", ""))
	return confirmName(c, "tenant", key)
}
