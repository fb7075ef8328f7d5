package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Audit returns the "hoist audit" command.
func Audit(a *command.App) *cobra.Command {
	return command.Noun("audit", "List, export and verify the audit log", "  hoist audit list --flag new-checkout", nil,
		auditListCommand(a), auditTailCommand(a), auditVerifyCommand(a), auditExportCommand(a))
}

// auditOptions are the filters that list, tail and export share.
type auditOptions struct {
	filter      hoistv1.AuditFilter
	flag        string
	omitSignIns bool // unless all is set, or the filter names a verb
	all         bool
}

func (o *auditOptions) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVarP(&o.filter.Environment, "env", "e", "", "only this environment; the default is all")
	f.StringVar(&o.flag, "flag", "", "only this flag or config, with its rollouts and experiments")
	f.StringVar(&o.filter.KeyPattern, "key", "", "only keys that match this pattern: * matches any characters, ? matches one")
	f.StringVar(&o.filter.User, "user", "", "only changes that this user made or requested: ID, email or token owner")
	f.StringVar(&o.filter.Verb, "verb", "", "only this verb, for example flag.kill")
	f.StringVar(&o.filter.CorrelationId, "correlation", "", "only changes made with this X-Correlation-ID")
	f.String("since", "", "only events from this time on: a date, a time, or a duration ago, such as 24h or 7d")
	command.AddTimezoneOption(c)
	f.String("until", "", "only events before this time, in the same formats as --since")
}

// addSignInFlag makes a command omit the sign-ins of workloads by default, because each command of a pipeline adds one.
func (o *auditOptions) addSignInFlag(c *cobra.Command) {
	o.omitSignIns = true
	c.Flags().BoolVar(&o.all, "all", false, "include the sign-ins of workloads")
}

// build converts the options to a filter. A duration such as 24h means that long ago.
func (o *auditOptions) build(a *command.App, cmd *cobra.Command) (*hoistv1.AuditFilter, error) {
	if o.flag != "" {
		o.filter.Target = itemnode.Flag(o.flag)
	}
	o.filter.IncludeReleases = true
	o.filter.OmitWorkloadSignIns = o.omitSignIns && !o.all && o.filter.GetVerb() == ""
	since, sinceErr := a.ReadTimestamp(cmd, "since", input.PastTime)
	until, untilErr := a.ReadTimestamp(cmd, "until", input.PastTime)
	if since != nil && until != nil && !since.AsTime().Before(until.AsTime()) {
		return nil, &failure.Error{Code: failure.ExitUsage, Message: "the period is empty, because it ends where --until begins",
			Try: "a later --until; to include a day, give the date of the next day"}
	}
	o.filter.Since, o.filter.Until = since, until
	return &o.filter, cmp.Or(sinceErr, untilErr)
}

// auditListCommand prints one page. Pages are addressed by sequence number instead of offset, so concurrent writes do not shift them.
func auditListCommand(a *command.App) *cobra.Command {
	o := &auditOptions{}
	var limit int32
	var before uint64
	c := &cobra.Command{
		Use: "list", Annotations: command.Subject("ENV", "env"), Aliases: []string{"ls"},
		Short: "List audit events, newest first", Args: command.Takes(),
		Example: `  hoist audit list
  hoist audit list --flag new-checkout --since 24h
  hoist audit list --user ada@example.com --key "query.*" -o json`,
		PreRunE: func(*cobra.Command, []string) error {
			if a.Output == "csv" {
				return &failure.Error{Code: failure.ExitUsage, Message: `invalid -o "csv": a list has only the newest events`,
					Try: "hoist audit export -o csv, with the same filters"}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			filter, err := o.build(a, cmd)
			if err != nil {
				return err
			}
			n, err := a.Connect()
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
			defer cancel()
			response, err := n.Audit.List(ctx,
				&hoistv1.ListAuditRequest{Filter: filter, Newest: true, Before: before, Limit: limit, Evidence: true})
			if err != nil {
				return err
			}
			noteLimitedAudit(ctx, a, n, filter)
			if len(response.GetRows()) == 0 {
				if err := checkAuditFilter(ctx, a, n, filter); err != nil {
					return err
				}
			}
			slices.Reverse(response.Rows) // the server returns a page in log order
			v := output.View{
				Message: response,
				Header:  []string{"SEQ", "AT", "ACTOR", "VERB", "TARGET", "ENVIRONMENT", "REASON", "REVISION", "TOKEN", "CORRELATION"},
				Wide:    2,
			}
			for _, r := range response.GetRows() {
				v.Names = append(v.Names, fmt.Sprint(r.GetSeq()))
				v.Rows = append(v.Rows, []string{
					fmt.Sprint(r.GetSeq()), output.Time(r.GetAt()), output.ActorDescription(r.GetActor()), r.GetVerb(), r.GetTarget(),
					r.GetEnvironment(), auditReason(r), output.Revision(r.GetRevision()), r.GetActor().GetTokenId(), r.GetCorrelationId(),
				})
			}
			if len(response.GetRows()) > 0 && a.Output == "table" && len(response.GetRows()) == int(limit) {
				defer a.Notef("for older events: --before %d", response.GetRows()[len(response.GetRows())-1].GetSeq())
			}
			if a.ShowsTable() && output.IsTerminal(a.Stdout) { // scripts rely on the columns in a pipe
				v = withAuditChanges(a, v, response.GetRows())
			}
			return a.ShowList(v, "No audit events found.")
		},
	}
	o.addFlags(c)
	o.addSignInFlag(c)
	c.Flags().Int32Var(&limit, "limit", 50, "maximum number of events, 1 to 1000")
	c.Flags().Uint64Var(&before, "before", 0, "only events before this sequence number, to fetch the next page")
	return a.Printing(a.Remote(c), output.ListFormats...)
}

// auditReason returns the reason of an event. For the write of a change request or a rollout it adds the author and the approvers, because
// the actor is the user who applied the request, or the cluster.
func auditReason(event *hoistv1.AuditRow) string {
	if output.EventOrigin(event) == "" {
		return event.GetReason()
	}
	return strings.TrimPrefix(event.GetReason()+"; by "+output.EventAttribution(event), "; ")
}

// forEachAuditEvent calls each for every matching event after the given sequence number, oldest first. It returns the last sequence number
// that the server scanned, which may be past the last match and is where the next call resumes.
func forEachAuditEvent(
	ctx context.Context, n *remote.Node, filter *hoistv1.AuditFilter, after uint64, handle func(*hoistv1.AuditRow) error,
) (uint64, error) {
	for {
		response, err := n.Audit.List(ctx, &hoistv1.ListAuditRequest{Filter: filter, After: after, Limit: 1000, Evidence: true})
		if err != nil {
			return after, err
		}
		for _, event := range response.GetRows() {
			if err := handle(event); err != nil {
				return after, err
			}
		}
		if response.GetScanned() <= after {
			return after, nil
		}
		after = response.GetScanned()
	}
}

// auditTailCommand prints the events written after it starts. It polls from the last scanned sequence number, so it misses no event when
// the server restarts.
func auditTailCommand(a *command.App) *cobra.Command {
	o := &auditOptions{}
	c := &cobra.Command{
		Use: "tail", Annotations: command.Subject("ENV", "env"), Short: "Follow the audit log, one line per event",
		Args: command.Takes(), Example: "  hoist audit tail --verb flag.kill",
		RunE: func(cmd *cobra.Command, _ []string) error {
			filter, err := o.build(a, cmd)
			if err != nil {
				return err
			}
			n, err := a.Connect()
			if err != nil {
				return err
			}
			head, err := n.Audit.List(cmd.Context(), &hoistv1.ListAuditRequest{Newest: true, Limit: 1,
				Filter: &hoistv1.AuditFilter{Environment: filter.GetEnvironment()}})
			if err != nil {
				return err
			}
			noteLimitedAudit(cmd.Context(), a, n, filter)
			after, outage := head.GetHeadSeq(), command.Outage{App: a, Node: n, Responded: true}
			for {
				pause := time.Second
				printEvent := func(r *hoistv1.AuditRow) error { return printAuditEvent(a, r) }
				if after, err = forEachAuditEvent(cmd.Context(), n, filter, after, printEvent); err == nil {
					outage.Reset()
				} else if err, pause = outage.Wait(cmd.Context(), err), 0; err != nil {
					return command.Uninterrupted(cmd.Context(), err)
				}
				select {
				case <-time.After(pause):
				case <-cmd.Context().Done():
					return nil
				}
			}
		},
	}
	o.addFlags(c)
	o.addSignInFlag(c)
	return a.Printing(a.Remote(c), "table", "json")
}

// printAuditEvent prints an event as one line of text, or with -o json in the export format.
func printAuditEvent(a *command.App, r *hoistv1.AuditRow) error {
	if a.Output == "json" {
		return writeAuditEvent(a.Stdout, r)
	}
	a.Print("%s\n", strings.TrimRight(fmt.Sprintf("%d  %s  %s  %s  %s %s  %s", r.GetSeq(),
		output.Time(r.GetAt()), output.ActorDescription(r.GetActor()), r.GetVerb(),
		r.GetTarget(), r.GetEnvironment(), r.GetReason()), " "))
	return nil
}
