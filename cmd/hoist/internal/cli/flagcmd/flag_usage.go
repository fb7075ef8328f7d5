package flagcmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func flagUsageCommand(a *command.App) *cobra.Command {
	var window, step time.Duration
	var unknown, attributes bool
	c := &cobra.Command{
		Use:   "usage [KEY]",
		Short: "Show which applications evaluate a flag, and which variants they get",
		Args:  command.Between(0, "KEY"),
		Long: `Show the evaluations of a flag by variant over time, and the applications that use it directly or through a flag that depends on it.
Without KEY, list the totals of all flags. --unknown lists evaluated keys that are not flags, and --attributes the names and types of the
context attributes that applications send.

Counts are kept by minute for 24 hours and by hour for 30 days. SDKs report about every 25 s. The output covers all servers, and a warning
says when it is partial.`,
		Example: "  hoist flag usage checkout\n  hoist flag usage checkout --since 30m -o json\n  hoist flag usage --since 30d\n  hoist flag usage --unknown",
	}
	c.PreRunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case unknown && attributes || (unknown || attributes) && len(args) > 0:
			return failure.Usage(cmd, "specify only one of KEY, --unknown and --attributes")
		case window > 30*24*time.Hour:
			return failure.Usage(cmd, "invalid --since: counts are kept for 30d")
		case step != 0 && len(args) == 0:
			return failure.Usage(cmd, "--step needs a KEY")
		}
		return nil
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		if len(args) > 0 {
			request := &hoistv1.GetUsageRequest{Environment: n.Environment, Key: args[0], Window: window.String()}
			if step != 0 {
				request.Step = step.String()
			}
			response, err := n.Usage.Get(ctx, request)
			if err != nil {
				return err
			}
			return showFlagUsage(a, response)
		}
		part, view := "flags", flagTotalsView
		if unknown {
			part, view = "unknown-keys", unknownKeysView
		} else if attributes {
			part, view = "attributes", attributesView
		}
		response, err := n.Usage.List(ctx, &hoistv1.ListUsageRequest{
			Environment: n.Environment,
			Window:      window.String(),
			Include:     []string{part},
		})
		if err != nil {
			return err
		}
		v := view(response)
		none := fmt.Sprintf("%s in %s since %s", strings.ReplaceAll(part, "-", " "), n.Environment,
			output.Time(response.GetCoverage().GetSince()))
		if len(v.Rows) == 0 && !output.IsTerminal(a.Stdout) {
			a.Notef("no %s", none)
		}
		err = a.ShowList(v, "No %s.", none)
		printUsageCaveats(a, response.GetCoverage(), response.GetBulkReaders())
		return err
	})
	f := c.Flags()
	input.DurationFlag(f, &window, "since", time.Minute, 24*time.Hour, "how far to look back, from 1m to 30d, or a time")
	command.AcceptTime(c, "since", input.PastTime)
	input.DurationFlag(f, &step, "step", time.Minute, 0, "length of an interval, such as 1m, 15m, 1h or 1d (default: depends on --since)")
	f.BoolVar(&unknown, "unknown", false, "list evaluated keys that are not flags")
	f.BoolVar(&attributes, "attributes", false, "list the context attributes that applications send")
	return a.Printing(a.Scoped(c), "table", "json", "yaml")
}

// showFlagUsage prints a summary, the intervals and the applications of one flag.
func showFlagUsage(a *command.App, response *hoistv1.GetUsageResponse) error {
	defer printUsageCaveats(a, response.GetCoverage(), response.GetBulkReaders())
	if a.Output != "table" {
		return a.Show(output.View{Message: response})
	}
	flag := response.GetFlag()
	a.Print("%s: %s since %s", flag.GetKey(), english.Plural(int(flag.GetEvaluations()), "evaluation", ""),
		output.Time(response.GetCoverage().GetSince()))
	if flag.GetLastUsed() != nil {
		a.Print(", last used %s", output.Time(flag.GetLastUsed()))
	}
	fmt.Fprintln(a.Stdout)
	if len(flag.GetThrough()) > 0 {
		a.Print("used as a prerequisite: %s of %s\n", english.Plural(int(flag.GetIndirectEvaluations()), "evaluation", ""),
			strings.Join(flag.GetThrough(), ", "))
	}
	if len(response.GetIntervals()) > 0 {
		fmt.Fprintln(a.Stdout)
		printIntervals(a, response)
	}
	if len(flag.GetApplications()) == 0 {
		return nil
	}
	var rows [][]string
	var total uint64
	for _, u := range flag.GetApplications() {
		dependents := "-"
		if len(u.GetThrough()) > 0 {
			dependents = fmt.Sprintf("%s (%d)", strings.Join(u.GetThrough(), ", "), u.GetIndirectEvaluations())
		}
		total += u.GetEvaluations()
		rows = append(rows, []string{
			applicationName(u), evaluationCountText(u), variantCounts(u.GetVariants()), dependents, output.Time(u.GetLastUsed()),
		})
	}
	fmt.Fprintln(a.Stdout)
	output.Table(a.Stdout, []string{"APPLICATION", "EVALUATIONS", "VARIANTS", "THROUGH", "LAST USED"}, rows)
	if total > flag.GetEvaluations() {
		a.Notef("the counts of applications include earlier evaluations: they are stored by hour, and by day after 24 hours")
	}
	return nil
}

// printIntervals prints one row for each interval and one column for each variant.
func printIntervals(a *command.App, response *hoistv1.GetUsageResponse) {
	variants := slices.Sorted(maps.Keys(response.GetFlag().GetVariants()))
	header := []string{"FROM", "EVALUATIONS"}
	for _, name := range variants {
		header = append(header, cmp.Or(name, noVariantLabel))
	}
	var rows [][]string
	for _, interval := range response.GetIntervals() {
		row := []string{output.Time(interval.GetStart()), ""}
		var total uint64
		for _, name := range variants {
			n := interval.GetVariants()[name]
			row, total = append(row, fmt.Sprint(n)), total+n
		}
		row[1] = fmt.Sprint(total)
		rows = append(rows, row)
	}
	output.Table(a.Stdout, header, rows)
}

func flagTotalsView(response *hoistv1.ListUsageResponse) output.View {
	v := output.View{Message: response, Header: []string{"KEY", "EVALUATIONS", "VARIANTS", "THROUGH", "LAST USED"}}
	for _, f := range response.GetFlags() {
		v.Rows = append(v.Rows, []string{
			f.GetKey(), fmt.Sprint(f.GetEvaluations()), variantCounts(f.GetVariants()), cmp.Or(strings.Join(f.GetThrough(), ", "), "-"),
			output.Time(f.GetLastUsed()),
		})
	}
	return v
}

func unknownKeysView(response *hoistv1.ListUsageResponse) output.View {
	v := output.View{Message: response, Header: []string{"KEY", "PROBLEM", "EVALUATIONS", "APPLICATIONS", "LAST USED"}}
	for _, k := range response.GetUnknownKeys() {
		problem := "not found"
		if k.GetHidden() {
			problem = "not client-visible"
		}
		v.Rows = append(v.Rows, []string{
			k.GetKey(), problem, fmt.Sprint(k.GetEvaluations()), applicationNames(k.GetApplications()), output.Time(k.GetLastUsed()),
		})
	}
	return v
}

func attributesView(response *hoistv1.ListUsageResponse) output.View {
	v := output.View{Message: response, Header: []string{"ATTRIBUTE", "TYPES", "APPLICATIONS", "LAST SENT"}}
	for _, attribute := range response.GetAttributes() {
		var senders []string
		for _, sender := range attribute.GetApplications() {
			name := applicationName(sender)
			if len(attribute.GetTypes()) > 1 {
				name += " (" + strings.Join(sender.GetTypes(), ", ") + ")"
			}
			senders = append(senders, name)
		}
		v.Rows = append(v.Rows, []string{
			attribute.GetName(), strings.Join(attribute.GetTypes(), ", "), strings.Join(senders, ", "),
			output.Time(attribute.GetLastUsed()),
		})
	}
	return v
}

// printUsageCaveats prints the reasons why a flag without counts may still be in use.
func printUsageCaveats(a *command.App, coverage *hoistv1.UsageCoverage, readers []*hoistv1.BulkReader) {
	for _, r := range readers {
		if r.GetRequests() > 0 {
			a.Notef("%s made %s, last at %s; they are not counted by flag",
				applicationName(r), english.Plural(int(r.GetRequests()), "bulk request", ""), output.Time(r.GetLastUsed()))
		}
		if r.GetSubscribed() {
			a.Notef("%s received flags, last at %s, and may use them without reporting it",
				applicationName(r), output.Time(r.GetLastUsed()))
		}
	}
	for _, gap := range coverage.GetGaps() {
		a.Notef("warning: usage is partial: %s", gap.GetMessage())
	}
}

// noVariantLabel is shown for results without a variant. It is not a valid variant key.
const noVariantLabel = "(none)"

func variantCounts(counts map[string]uint64) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s=%d", cmp.Or(name, noVariantLabel), counts[name]))
	}
	return cmp.Or(strings.Join(parts, " "), "-")
}

func evaluationCountText(u *hoistv1.FlagUser) string {
	switch {
	case !u.GetUncounted():
		return fmt.Sprint(u.GetEvaluations())
	case u.GetEvaluations() == 0:
		return "unknown"
	}
	return fmt.Sprintf("at least %d", u.GetEvaluations())
}

// applicationMessage is a message that names an application.
type applicationMessage interface {
	GetApplication() string
	GetClientToken() bool
}

func applicationName(m applicationMessage) string {
	if m.GetClientToken() {
		return m.GetApplication() + " [client token]"
	}
	return m.GetApplication()
}

func applicationNames(users []*hoistv1.FlagUser) string {
	var names []string
	for _, u := range users {
		names = append(names, applicationName(u))
	}
	return strings.Join(names, ", ")
}
