package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Clients returns the "hoist clients" command.
func Clients(a *command.App) *cobra.Command {
	request := &hoistv1.ListClientsRequest{}
	var revision uint64
	c := &cobra.Command{
		Use:         "clients",
		Annotations: command.Subject("ENV", "env"),
		Short:       "List the SDKs, edges and other clients of an environment, with their lag",
		Args:        command.Takes(),
		Long: `List the clients that any server or edge has heard from. SDKs and edges get one second to confirm the environment's last change.

A client is current if it serves that change, lagging if it does not or cannot read a flag, and silent if it has not reported for 60 s without
exiting cleanly. It is rejected while it calls with a revoked or expired token. Clients that do not report revisions are unconfirmed: SDKs
with reporting off, and clients of OFREP, flagd and Unleash. Browsers and clients that never connected cannot be listed.

An edge that disappears without exiting cleanly is presumed to be serving. It lags until it reconnects or restarts, its token is revoked, or
30 minutes have passed.`,
		Example: "  hoist clients\n  hoist clients -e production -o json\n  hoist clients --wait-for-revision 42 --timeout 1m",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			request.Environment = n.Environment
			var unconfirmed error
			if revision > 0 {
				unconfirmed = awaitRevision(ctx, a, n, revision)
			}
			response, err := n.Delivery.ListClients(ctx, request)
			if err != nil {
				return cmp.Or(unconfirmed, err)
			}
			v := output.View{
				Message: response, Wide: 2,
				Header: []string{"CLIENT", "VERSION", "SDK", "STATE", "REVISION", "LAG", "HEARD", "REASON", "TOKEN", "COUNTS REQUESTS"},
			}
			for _, c := range response.GetClients() {
				v.Names, v.Rows = append(v.Names, c.GetName()), append(v.Rows, clientRow(c))
			}
			if err := a.ShowList(v, "No clients found in %s.", n.Environment); err != nil {
				return err
			}
			counts := response.GetCounts()
			if a.Output == "table" {
				a.Notef("%s: %d current, %d lagging, %d silent, %d unconfirmed", n.Environment, counts.GetCurrent(),
					counts.GetLagging(), counts.GetSilent()-command.CountPlaceholders(response.GetClients()), counts.GetUnconfirmed())
			}
			if counts.GetRejected() > 0 {
				a.Notef("warning: %d rejected, which get no kills; %s", counts.GetRejected(), command.RejectedAdvice)
			}
			total := command.CountClients(counts)
			if int(total) > len(response.GetClients()) {
				a.Notef("%d of %d clients are shown; raise --limit for more", len(response.GetClients()), total)
			}
			for _, reason := range response.GetPartial() {
				a.Notef("warning: the list is partial: %s", reason)
			}
			return unconfirmed
		}),
	}
	c.Flags().Func("wait-for-revision",
		"first wait up to --timeout until every SDK and edge serves the write at this `revision`; otherwise exit with 7",
		func(value string) (err error) {
			if revision, err = strconv.ParseUint(value, 10, 64); err != nil || revision == 0 {
				return errors.New("expected the revision that a write printed, such as 42")
			}
			return nil
		})
	c.Flags().Uint32Var(&request.Limit, "limit", 1000, "maximum number of clients to show; those that are not current come first")
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

// awaitRevision implements --wait-for-revision. The revision belongs to the cluster's current epoch.
func awaitRevision(ctx context.Context, a *command.App, n *remote.Node, revision uint64) error {
	now, err := n.Delivery.ListClients(ctx, &hoistv1.ListClientsRequest{Environment: n.Environment, Limit: 1})
	if err != nil {
		return err
	}
	request := &hoistv1.WaitForDeliveryRequest{Environment: n.Environment, Epoch: now.GetPosition().GetEpoch(), Revision: revision}
	lines, err := a.ConfirmDelivery(ctx, n, request, fmt.Sprintf("revision %d:", revision))
	if err == nil {
		a.Notef("revision %d: %s", revision, lines[0])
	}
	return err
}

func clientRow(c *hoistv1.Client) []string {
	revision, lag := "", ""
	if c.GetEpoch() != "" {
		revision, lag = output.Revision(c.GetRevision()), roundedMillis(c.GetLagMs())
	}
	name := c.GetName()
	if c.GetState() == "unconfirmed" && c.GetConnections() > 1 {
		name += " (" + strconv.Itoa(int(c.GetConnections())) + " streams)"
	}
	sdk := strings.TrimSpace(c.GetSdk() + " " + c.GetSdkVersion())
	countsRequests := "no"
	if c.GetCountsRequests() {
		countsRequests = "yes"
	}
	return []string{
		name, c.GetApplicationVersion(), sdk, c.GetState(), revision, lag, roundedMillis(c.GetHeardMs()) + " ago", c.GetReason(),
		c.GetTokenName(), countsRequests,
	}
}

func roundedMillis(ms int64) string {
	return duration.Format((time.Duration(ms) * time.Millisecond).Round(time.Second))
}

const (
	maxDoctorClients = 5 // how many clients of an environment the doctor names
	// doctorClientsPage also has room for the placeholders of lost servers, which would otherwise count as silent clients.
	doctorClientsPage = 100
)

// checkClients reports the clients of an environment that are rejected, lag or are silent. It returns the reasons why clients may be
// missing from the list, which usually apply to all environments.
func (d *diagnosis) checkClients(ctx context.Context, n *remote.Node, environment string) (gaps []string) {
	response, err := n.Delivery.ListClients(ctx, &hoistv1.ListClientsRequest{Environment: environment, Limit: doctorClientsPage})
	if err != nil {
		d.add(cluster.SeverityWarning, "hoist clients -e "+environment,
			"the clients of %s were not checked: %s", environment, failure.From(err).Message)
		return nil
	}
	return d.assessClients(environment, response)
}

// assessClients is checkClients for a list whose outdated clients come first.
func (d *diagnosis) assessClients(environment string, list *hoistv1.ListClientsResponse) (gaps []string) {
	counts := list.GetCounts()
	severity, names, silent := cluster.SeverityWarning, []string{}, counts.GetSilent()
	var rejected []string
	for _, c := range list.GetClients()[:min(int(counts.GetRejected()+counts.GetLagging()+silent), len(list.GetClients()))] {
		if c.GetState() == "rejected" {
			rejected = append(rejected, command.DescribeClient(c))
			continue
		}
		if command.IsPlaceholder(c) {
			gaps, silent = append(gaps, c.GetName()+": "+c.GetReason()), silent-1
			continue
		}
		names = append(names, command.DescribeClient(c))
		// A silent client without a stream has most likely crashed, and serves nothing.
		if c.GetLagMs() > time.Minute.Milliseconds() && (c.GetState() == "lagging" || c.GetConnections() > 0) {
			severity = cluster.SeverityProblem
		}
	}
	if len(list.GetClients()) > 0 {
		gaps = append(gaps, list.GetPartial()...)
	}
	rejected = rejected[:min(len(rejected), maxDoctorClients)]
	names = names[:min(len(names), maxDoctorClients-len(rejected))]
	switch {
	case len(rejected) > 0:
		d.add(cluster.SeverityProblem, command.RejectedAdvice,
			"clients of %s: %d rejected, which get no kills, %d lagging and %d silent: %s",
			environment, counts.GetRejected(), counts.GetLagging(), silent, strings.Join(append(rejected, names...), "; "))
	case counts.GetLagging()+silent > 0:
		d.add(severity, "check their processes and their network; hoist clients -e "+environment+" lists all",
			"clients of %s: %d lagging and %d silent, so a kill may not reach them: %s",
			environment, counts.GetLagging(), silent, strings.Join(names, "; "))
	case counts.GetCurrent() > 0 && len(gaps) == 0:
		d.add(cluster.SeverityOK, "", "clients of %s: %d current, and %d that cannot confirm a revision",
			environment, counts.GetCurrent(), counts.GetUnconfirmed())
	}
	return gaps
}

// reportClientGaps reports in one finding why the lists of clients are partial.
func (d *diagnosis) reportClientGaps(gaps []string) {
	slices.Sort(gaps)
	gaps = slices.CompactFunc(gaps, func(a, b string) bool { // a reason may end in a countdown, which differs between environments
		return strings.TrimRight(a, "0123456789s") == strings.TrimRight(b, "0123456789s")
	})
	if len(gaps) > 0 {
		d.add(cluster.SeverityWarning, "hoist clients -e ENV; check that it lists the applications that you expect",
			"the lists of clients are partial: %s", strings.Join(gaps, "; "))
	}
}
