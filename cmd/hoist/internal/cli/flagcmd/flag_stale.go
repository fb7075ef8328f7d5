package flagcmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func flagStaleCommand(a *command.App) *cobra.Command {
	request := &hoistv1.StaleRequest{}
	c := &cobra.Command{
		Use:         "stale",
		Annotations: command.Subject("ENV", "env"),
		Short:       "List flags that can probably be deleted, with owners and reasons",
		Args:        command.Takes(),
		Long: `List flags that have expired, have served one result unchanged for --days, or were not used for as long, oldest first. The verdicts are:

  unused    nothing evaluates or needs the flag; "hoist flag refs" shows whether the code still mentions it
  constant  all callers got one value, which can replace the flag in the code
  review    the flag has expired, or a kill, trigger, experiment, dependent or missing data prevents those verdicts

Flags with the tag "permanent" are never listed.`,
		Example: "  hoist flag stale\n  hoist flag stale --days 90 -e production -o json",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			days := request.GetDays()
			if days == 0 { // the API reads 0 as its default
				request.Days, request.IncludeRecent = 1, true
			}
			request.Environment = n.Environment
			response, err := n.Flags.Stale(ctx, request)
			if err != nil {
				return err
			}
			for _, warning := range response.GetWarnings() {
				a.Notef("warning: %s", warning)
			}
			if len(response.GetFlags()) == 0 {
				if err := explainNoStaleFlags(ctx, a, n, days); err != nil {
					return err
				}
			}
			v := output.View{Message: response, Header: []string{"KEY", "OWNER", "SINCE", "VERDICT", "WHY"}}
			for _, f := range response.GetFlags() {
				v.Names = append(v.Names, f.GetKey())
				v.Rows = append(v.Rows, []string{
					f.GetKey(), f.GetOwner(), output.Time(f.GetSince()), f.GetVerdict(), strings.Join(f.GetReasons(), "; "),
				})
			}
			return a.ShowList(v, "No stale flags found in %s.", n.Environment)
		}),
	}
	c.Flags().Int32Var(&request.Days, "days", 30, "days without a change or an evaluation after which a flag is stale")
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

// explainNoStaleFlags prints what was checked, because an empty list may only mean that no flag is old enough.
func explainNoStaleFlags(ctx context.Context, a *command.App, n *remote.Node, days int32) error {
	all, err := listFlags(ctx, a, n, &hoistv1.ListFlagsRequest{Environment: n.Environment})
	if err != nil {
		return err
	}
	if len(all.GetFlags()) == 0 {
		a.Notef("%s has no flags", n.Environment)
		return nil
	}
	oldest := slices.MinFunc(all.GetFlags(), func(a, b *hoistv1.FlagState) int {
		return a.GetUpdatedAt().AsTime().Compare(b.GetUpdatedAt().AsTime())
	})
	a.Notef(
		"none of the %d flags of %s is past its expiry, or unused for %d days since its last change; %s has been unchanged for longest, since %s",
		len(all.GetFlags()),
		n.Environment,
		days,
		oldest.GetFlag().GetKey(),
		output.Time(oldest.GetUpdatedAt()),
	)
	return nil
}
