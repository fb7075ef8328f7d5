package clustercmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
)

// Health returns the "hoist health" command. It needs no token, so that load balancers and containers can use it.
func Health(a *command.App) *cobra.Command {
	var current, wait bool
	c := &cobra.Command{
		Use:         "health",
		Annotations: command.Subject("SERVER", "addr"),
		Short:       "Check whether a server is ready",
		Long: `Check whether a server is ready to evaluate flags. The exit code is 0 if it is ready, 1 if it is not, and 9 if it is unreachable. A server
without a leader is ready, and evaluates from its local data. --current also requires the server to be up to date, which needs a leader.`,
		Example: "  hoist health\n  hoist health --current --wait --timeout 30s\n  hoist health --addr 10.0.0.2:7700",
		Args:    command.Takes(),
		RunE: a.ConnectedToOne(func(ctx context.Context, n *remote.Node, _ []string) error {
			ctx, cancel := context.WithTimeout(ctx, a.Timeout) // covers all attempts
			defer cancel()
			path := "/readyz?verbose"
			if current {
				path += "&current"
			}
			report, err := checkReady(ctx, n, path)
			for wait && err != nil {
				if !timing.SleepUntil(ctx, time.Now().Add(100*time.Millisecond)) {
					return &failure.Error{
						Code:    failure.ExitTimeout,
						Message: "timed out: " + err.Error(),
						Try:     "a longer --timeout, or hoist cluster status",
					}
				}
				report, err = checkReady(ctx, n, path)
			}
			if report != "" {
				fmt.Fprintln(a.Stdout, report)
			}
			return err
		}),
	}
	c.Flags().BoolVar(&current, "current", false, "also require the server to be up to date with the leader")
	c.Flags().BoolVar(&wait, "wait", false, "poll until the server is ready or --timeout expires")
	return a.Remote(c)
}

// checkReady returns the server's readiness report, and an error if the server is not ready.
func checkReady(ctx context.Context, n *remote.Node, path string) (string, error) {
	response, err := n.Get(ctx, path)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // the body is fully read
	body, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
	if err != nil {
		return "", fmt.Errorf("reading the response of %s: %w", n.Addr, err)
	}
	report := strings.TrimSpace(string(body))
	var problem struct {
		Message string `json:"message"`
	}
	switch {
	case response.StatusCode == http.StatusOK:
		return report, nil
	case response.StatusCode == http.StatusBadRequest && json.Unmarshal(body, &problem) == nil && problem.Message != "":
		return "", failure.New("", "%s: %s", n.Addr, problem.Message) // not about readiness: for example, plain HTTP sent to a TLS port
	}
	return report, failure.New("hoist cluster status", "%s is not ready (HTTP %d)", n.Addr, response.StatusCode)
}
