package demo

import (
	"context"
	"os"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
)

// printWelcome prints where the web UI is and what to look at. n has the visitor's token.
func printWelcome(ctx context.Context, a *command.App, r *demonstration, n *remote.Node) error {
	ctx, cancel := context.WithTimeout(ctx, newQuietApp().Timeout)
	defer cancel()
	link, err := command.PageAddress(ctx, n)
	if err != nil {
		return err
	}
	a.Notef(`The demo is ready: a web shop with %[1]d flags in dev, staging and production.

  Web UI   %[2]s
           The link works once, within a minute.
  New link %[3]s ui --addr %[4]s
  Look at  Reviews      a change request is waiting for your approval
                        %[11]s (simulated) approves your own requests
           Rollouts     %[5]s advances, %[6]s rolls back
           Experiments  %[7]s finds a winner in a minute or two
  Try      %[3]s flag list -e production --addr %[4]s
  Tokens   admin   %[8]s
           server  %[9]s (dev)
           client  %[10]s (dev)
`, len(r.shop.flags), link, os.Args[0], n.Addr, longRolloutFlag, brokenFlag, r.effect.flag,
		r.tokens.Admin, r.tokens.Server, r.tokens.Client, approvers)
	return nil
}
