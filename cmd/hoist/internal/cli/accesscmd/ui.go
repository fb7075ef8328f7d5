package accesscmd

import (
	"context"
	"fmt"
	"os/exec"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
)

// UI returns the "hoist ui" command.
func UI(a *command.App) *cobra.Command {
	var show bool
	c := &cobra.Command{
		Use:   "ui",
		Short: "Open the web UI in a browser, signed in",
		Long: `Open a server's web UI in a browser, signed in with the CLI's token. The printed URL works once, within a minute. Without the part after #, it
opens the sign-in page.`,
		Example: "  hoist ui\n  hoist ui --print --addr https://10.0.0.2:7700",
		Args:    command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			requestCtx, cancel := context.WithTimeout(ctx, a.Timeout) // plain HTTP requests have no default timeout
			defer cancel()
			address, err := command.PageAddress(requestCtx, n)
			if err != nil {
				return err
			}
			fmt.Fprintln(a.Stdout, address)
			if show {
				return nil
			}
			if err := openBrowser(ctx, address); err != nil {
				a.Notef("cannot open a browser (%v): open the URL above manually", err)
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&show, "print", false, "only print the URL")
	return a.Remote(c)
}

// openBrowser opens a URL in the user's browser. Some launchers return only when the browser is closed, so one that has not failed after
// two seconds counts as successful.
func openBrowser(ctx context.Context, address string) error {
	command := []string{"xdg-open", address}
	switch runtime.GOOS {
	case "darwin":
		command = []string{"open", address}
	case "windows":
		command = []string{"rundll32", "url.dll,FileProtocolHandler", address}
	}
	opened := make(chan error, 1)
	go func() { opened <- exec.Command(command[0], command[1:]...).Run() }() //nolint:noctx // it outlives this command
	select {
	case err := <-opened:
		return err
	case <-time.After(2 * time.Second):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
