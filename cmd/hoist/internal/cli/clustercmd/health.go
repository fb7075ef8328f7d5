package clustercmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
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
without a leader is ready, and evaluates from its local data. A server that cannot store the writes that the others commit is not ready.
--current also requires the server to be up to date and able to forward writes, which needs a leader.

With a list of addresses, it prints one line for each, and succeeds only if all are ready and serve the same epoch of one cluster.`,
		Example: "  hoist health\n  hoist health --current --wait --timeout 30s\n  hoist health --addr https://10.0.0.2:7700",
		Args:    command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			ctx, cancel := context.WithTimeout(ctx, a.Timeout) // covers all attempts
			defer cancel()
			path := "/readyz?verbose"
			if current {
				path += "&current"
			}
			if n.Servers() > 1 {
				return checkEachServer(ctx, a, n, path, wait)
			}
			report, err := awaitReady(ctx, n, path, wait)
			if report != "" {
				fmt.Fprintln(a.Stdout, readinessText(a, report, err))
			}
			return err
		}),
	}
	c.Flags().BoolVar(&current, "current", false, "also require the server to be up to date with the leader")
	c.Flags().BoolVar(&wait, "wait", false, "poll until the server is ready or --timeout expires")
	return a.Remote(c)
}

// readinessText returns a server's report in JSON, or at a terminal one word if the server is ready.
func readinessText(a *command.App, report string, err error) string {
	if err == nil && output.IsTerminal(a.Stdout) {
		return "ready"
	}
	return report
}

// checkEachServer checks all servers of an address list. It fails if their epochs differ, and otherwise returns the error of the first that
// is not ready.
func checkEachServer(ctx context.Context, a *command.App, n *remote.Node, path string, wait bool) error {
	addresses := remote.Addresses(n.Addr)
	reports, errs := fetchReadiness(ctx, n, path, wait)
	mismatch := checkSameEpoch(addresses, reports)
	for wait && mismatch != nil { // the servers do not install a backup at the same moment
		if !timing.SleepUntil(ctx, time.Now().Add(100*time.Millisecond)) {
			mismatch.Code = failure.ExitTimeout
			break
		}
		if again, againErrs := fetchReadiness(ctx, n, path, wait); cmp.Or(againErrs...) == nil {
			reports, errs, mismatch = again, againErrs, checkSameEpoch(addresses, again)
		}
	}
	for i, addr := range addresses {
		if reports[i] == "" && errs[i] != nil {
			reports[i] = failure.From(errs[i]).Message
		}
		a.Print("%s  %s\n", addr, readinessText(a, reports[i], errs[i]))
	}
	if mismatch != nil {
		return mismatch
	}
	return cmp.Or(errs...)
}

// fetchReadiness calls awaitReady for all servers of an address list at once, and returns the results in the order of the list.
func fetchReadiness(ctx context.Context, n *remote.Node, path string, wait bool) (reports []string, errs []error) {
	addresses := remote.Addresses(n.Addr)
	reports, errs = make([]string, len(addresses)), make([]error, len(addresses))
	var checks sync.WaitGroup
	for i, addr := range addresses {
		checks.Go(func() {
			target := n.Target
			target.Addr = addr
			var one *remote.Node
			if one, errs[i] = remote.Dial(target); errs[i] == nil {
				reports[i], errs[i] = awaitReady(ctx, one, path, wait)
			}
		})
	}
	checks.Wait()
	return reports, errs
}

// awaitReady is checkReady, which with wait it repeats until the server is ready or ctx ends.
func awaitReady(ctx context.Context, n *remote.Node, path string, wait bool) (string, error) {
	report, err := checkReady(ctx, n, path)
	for wait && err != nil {
		if !timing.SleepUntil(ctx, time.Now().Add(100*time.Millisecond)) {
			return "", &failure.Error{
				Code:    failure.ExitTimeout,
				Message: "timed out: " + err.Error(),
				Try:     "a longer --timeout, or hoist cluster status",
			}
		}
		report, err = checkReady(ctx, n, path)
	}
	return report, err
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
