package accesscmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Whoami returns the "hoist whoami" command.
func Whoami(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "whoami",
		Short:   "Show your identity, role and token",
		Example: "  hoist whoami\n  hoist whoami -o json",
		Args:    command.Takes(),
		RunE:    a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error { return showCaller(ctx, a, n) }),
	}
	return a.Printing(a.Remote(c), output.ListFormats...)
}

// showCaller prints the identity under which the server records the caller's writes.
func showCaller(ctx context.Context, a *command.App, n *remote.Node) error {
	self, err := n.Tokens.Self(ctx, &hoistv1.SelfRequest{})
	if err != nil {
		return err
	}
	name := output.ActorName(self.GetActor())
	row := []string{name, "authentication is disabled", "", "", "", ""}
	if t := self.GetToken(); t != nil {
		kind, role := kindAndRole(t)
		row = []string{name, kind, role, tokenScopeText(t), t.GetId(), "never"}
		if t.GetExpires() != nil {
			row[len(row)-1] = output.Time(t.GetExpires())
		}
	}
	return a.Show(output.View{
		Message: self, Header: []string{"USER", "KIND", "ROLE", "FOR", "TOKEN", "EXPIRES"}, Names: []string{name}, Rows: [][]string{row},
	})
}
