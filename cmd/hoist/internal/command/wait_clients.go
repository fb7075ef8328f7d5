// This file implements --wait-for clients.

package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const (
	maxNamedClients = 20   // of each state, in the result of a wait
	maxWaitedFlags  = 1000 // in one request; without keys, the server checks every flag that changed
)

// AddWaitFor adds --wait-for to a command. Changing calls it.
func AddWaitFor(c *cobra.Command, w *Writing) {
	c.Flags().Func("wait-for",
		"with the value `clients`, wait up to --timeout after the write until every SDK and edge of the environment serves it; otherwise exit with 7",
		func(value string) error {
			w.WaitForClients = value == "clients"
			if !w.WaitForClients {
				return errors.New("expected clients; to wait for the servers, use --wait")
			}
			return nil
		})
}

// checkWaitFor rejects a wait for a write that will not be applied.
func (w *Writing) checkWaitFor() error {
	if w.WaitForClients && w.GoesIntoRequest() {
		return &failure.Error{
			Code:    failure.ExitUsage,
			Message: "--wait-for clients: a change request reaches no client until it is applied; nothing was written",
			Try:     "the same command without --wait-for, and after the approval: hoist change apply ID --wait-for clients",
		}
	}
	return nil
}

// reachesClients reports whether a command belongs to an environment whose clients could confirm it.
func reachesClients(sends fsm.Command) bool {
	switch sends.(type) {
	case fsm.EndGuard, fsm.ResolveGuard, fsm.CreateTenant, fsm.DeleteTenant, fsm.CreateEnvironment, fsm.DeleteEnvironment,
		fsm.OrderEnvironments, fsm.CreateToken, fsm.RevokeToken,
		fsm.OffboardMember, fsm.OpenChange:
		return false
	}
	return true
}

// deliveryRequest returns the request that confirms a write. Change requests and promotions are found by ID, so their environment comes
// from the response.
func deliveryRequest(n *remote.Node, done writeResponse) *hoistv1.WaitForDeliveryRequest {
	r := &hoistv1.WaitForDeliveryRequest{Epoch: done.GetReceipt().GetEpoch(), Revision: done.GetReceipt().GetRevision()}
	switch m := done.(type) {
	case interface{ GetChange() *hoistv1.Change }:
		r.Environment = m.GetChange().GetEnvironment()
	case interface{ GetPromotion() *hoistv1.Promotion }:
		r.Environment = m.GetPromotion().GetTargetEnvironment()
	case interface{ GetRollout() *hoistv1.Rollout }:
		if rollout := m.GetRollout(); rollout != nil {
			r.Environment, r.Flags = rollout.GetEnvironment(), []string{rollout.GetFlag()}
		}
	case *hoistv1.FlagReceipt:
		if key := m.GetState().GetFlag().GetKey(); key != "" {
			r.Flags = []string{key}
		} else if len(m.GetKeys()) <= maxWaitedFlags {
			r.Flags = m.GetKeys()
		}
	}
	r.Environment = cmp.Or(r.Environment, n.Environment)
	return r
}

// AwaitClients implements --wait-for clients. Report calls it after printing the write's result.
func (a *App) AwaitClients(ctx context.Context, n *remote.Node, w *Writing, done writeResponse) error {
	receipt := done.GetReceipt()
	if !w.WaitForClients || receipt.GetDryRun() {
		return nil
	}
	if receipt.GetChangeId() != "" {
		return &failure.Error{Code: failure.ExitPaused, Message: "the write waits in a change request, so no client has it",
			Try: "hoist change apply " + receipt.GetChangeId() + " --wait-for clients"}
	}
	if receipt.GetChanged() && receipt.GetItems() == 0 {
		a.Notef("note: this write changed no flag or segment, so the wait covers only earlier changes")
	}
	r := deliveryRequest(n, done)
	lines, err := a.ConfirmDelivery(ctx, n, r, fmt.Sprintf("written at revision %d, but", r.Revision))
	if err != nil {
		return err
	}
	out := a.Stdout
	if a.Output != "table" || w.PrintsRecord {
		out = a.Stderr
	}
	output.Printf(out, "%s\n", lines[0])
	for _, line := range lines[1:] {
		output.Printf(out, "  %s\n", line)
	}
	return nil
}

// ConfirmDelivery waits up to --timeout for the clients to serve a revision, and returns the lines of the result. The message of an error
// starts with prefix.
func (a *App) ConfirmDelivery(ctx context.Context, n *remote.Node, r *hoistv1.WaitForDeliveryRequest, prefix string) ([]string, error) {
	stop := a.Progress("waiting for the clients")
	got, err := a.pollDelivery(ctx, n, r)
	stop()
	list := "hoist clients -e " + r.Environment
	try := fmt.Sprintf("%s --wait-for-revision %d%s", list, r.Revision, a.Target.Options)
	if err != nil {
		cause := failure.From(err)
		if cause.Code != failure.ExitUnavailable && cause.Code != failure.ExitTimeout {
			// after a restore, the revision is another write
			try = list + a.Target.Options
		}
		return nil, &failure.Error{Code: failure.ExitTimeout, Try: try, Message: prefix + " cannot confirm its delivery: " + cause.Message}
	}
	if !got.GetConfirmed() {
		lines := describeDelivery(got, r.Environment)
		for i, line := range lines {
			lines[i] = output.Escaped(line, "") // clients choose their names
		}
		return nil, &failure.Error{Code: failure.ExitTimeout, Try: try,
			Message: fmt.Sprintf("%s not confirmed within %s: %s", prefix, duration.Format(a.Timeout), strings.Join(lines, "\n  "))}
	}
	return describeConfirmation(got, r.Environment, list+a.Target.Options), nil
}

// pollDelivery waits in short calls, so that the wait survives the restart of a server. It returns the last response, or an error if there
// was none or the wait cannot succeed.
func (a *App) pollDelivery(
	ctx context.Context, n *remote.Node, r *hoistv1.WaitForDeliveryRequest,
) (last *hoistv1.WaitForDeliveryResponse, err error) {
	for began := time.Now(); ; {
		waited := time.Since(began)
		r.WaitedMs, r.TimeoutMs =
			uint32(waited.Milliseconds()), uint32(max(min(time.Second, a.Timeout/4, a.Timeout-waited), 0).Milliseconds())
		got, err := n.Delivery.Wait(ctx, r)
		if err == nil {
			last = got
		} else if code := failure.From(err).Code; code != failure.ExitUnavailable && code != failure.ExitTimeout {
			return nil, err
		} else if !timing.SleepUntil(ctx, time.Now().Add(100*time.Millisecond)) {
			return nil, ctx.Err()
		}
		if over := time.Since(began) >= a.Timeout; last.GetConfirmed() || over && last != nil {
			return last, nil
		} else if over {
			return nil, err
		}
	}
}

// IsPlaceholder reports whether an entry stands for the unknown clients of a lost server. The API counts it as a silent client.
func IsPlaceholder(c *hoistv1.Client) bool {
	return c.GetState() == "silent" && c.GetProtocol() == "" && c.GetVia() == ""
}

// CountClients returns the number of clients in all states, including placeholders.
func CountClients(counts *hoistv1.ClientCounts) uint32 {
	return counts.GetCurrent() + counts.GetRejected() + counts.GetLagging() + counts.GetSilent() + counts.GetUnconfirmed()
}

// RejectedAdvice is the remedy for rejected clients.
const RejectedAdvice = "give each rejected client a new token, or stop it; if it is not yours: hoist token revoke ID --dismiss-clients"

// CountPlaceholders returns the number of placeholders in a list of clients.
func CountPlaceholders(clients []*hoistv1.Client) (count uint32) {
	for _, c := range clients {
		if IsPlaceholder(c) {
			count++
		}
	}
	return count
}

// describeConfirmation returns the result of a successful wait: one line, and a second if known clients have not confirmed. A silent client
// with an open stream is named, because it still runs with outdated flags.
func describeConfirmation(got *hoistv1.WaitForDeliveryResponse, environment, listCommand string) []string {
	counts, placeholders := got.GetCounts(), CountPlaceholders(got.GetClients())
	lines := []string{summarizeDelivery(got, environment)}
	if current := counts.GetCurrent(); current == 1 {
		lines[0] = "served by the only reporting client of " + environment
	} else if current > 1 {
		lines[0] = fmt.Sprintf("served by all %d reporting clients of %s", current, environment)
	}
	var rest []string
	if silent := counts.GetSilent() - placeholders; silent > 0 {
		rest = append(rest, fmt.Sprintf("%d silent", silent))
	}
	if counts.GetUnconfirmed() > 0 {
		rest = append(rest, fmt.Sprintf("%d that cannot confirm", counts.GetUnconfirmed()))
	}
	if placeholders > 0 {
		rest = append(rest, "any that only a lost server knew")
	}
	if len(rest) > 0 {
		lines = append(lines, "other clients: "+strings.Join(rest, ", ")+"; see "+listCommand)
	}
	for _, c := range got.GetClients() {
		if c.GetState() == "silent" && c.GetConnections() > 0 && len(lines) < maxNamedClients {
			lines = append(lines, "silent: "+DescribeClient(c))
		}
	}
	return lines
}

// summarizeDelivery returns how many of the known clients serve a write.
func summarizeDelivery(got *hoistv1.WaitForDeliveryResponse, environment string) string {
	counts := got.GetCounts()
	total := CountClients(counts) - CountPlaceholders(got.GetClients())
	switch total {
	case 0:
		return "no client of " + environment + " is known"
	case counts.GetUnconfirmed():
		return fmt.Sprintf("no client of %s can confirm a change (%d known)", environment, total)
	}
	return fmt.Sprintf("served by %d of %d clients of %s", counts.GetCurrent(), total, environment)
}

// describeDelivery returns the result of a failed wait: a summary, and a line for each client that has not confirmed.
func describeDelivery(got *hoistv1.WaitForDeliveryResponse, environment string) []string {
	counts, lines := got.GetCounts(), []string{summarizeDelivery(got, environment)}
	for _, reason := range got.GetPartial() {
		lines = append(lines, "partial: "+reason)
	}
	for _, group := range []struct {
		state string
		count uint32
	}{
		{"rejected", counts.GetRejected()}, {"lagging", counts.GetLagging()},
		{"silent", counts.GetSilent()}, {"unconfirmed", counts.GetUnconfirmed()},
	} {
		var named uint32
		for _, c := range got.GetClients() {
			if c.GetState() == group.state && named < maxNamedClients {
				named++
				lines = append(lines, group.state+": "+DescribeClient(c))
			}
		}
		if named < group.count {
			lines = append(lines, fmt.Sprintf("%s: %d more", group.state, group.count-named))
		}
	}
	if counts.GetRejected() > 0 {
		lines = append(lines, RejectedAdvice)
	} else if counts.GetSilent() > 0 && counts.GetLagging() == 0 && len(got.GetPartial()) == 0 {
		lines = append(lines, "at least one client must confirm, not only edges; a silent client is forgotten 10m after its last report")
	}
	return lines
}

// DescribeClient returns a client's name and why it is not current.
func DescribeClient(c *hoistv1.Client) string {
	reason := c.GetReason()
	if c.GetState() != "unconfirmed" {
		reason += fmt.Sprintf(", last heard %s ago", duration.Format((time.Duration(c.GetHeardMs()) * time.Millisecond).Round(time.Second)))
	}
	return c.GetName() + " (" + reason + ")"
}
