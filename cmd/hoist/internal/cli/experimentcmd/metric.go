package experimentcmd

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Metric returns the "hoist metric" command.
func Metric(a *command.App) *cobra.Command {
	return command.Noun("metric", "Define the metrics of experiments, and list metric sources",
		"  hoist metric put sales --event purchase", []string{"metrics"},
		metricPutCommand(a), metricListCommand(a), metricDeleteCommand(a), metricSourcesCommand(a))
}

func metricPutCommand(a *command.App) *cobra.Command {
	m, counters := &hoistv1.Metric{}, &hoistv1.MetricCounters{}
	var window time.Duration
	var w *command.Writing
	c := &cobra.Command{
		Use:     "put KEY",
		Aliases: []string{"create", "set"},
		Short:   "Create or change a metric",
		Args:    command.Takes("KEY"),
		Long: `Create or change a metric. Options that are not given keep their stored values, unless the kind or the source changes.
Experiments that have started keep the definition that they started with. The kinds are:

  rate      whether the user had the event
  quantile  whether the user had the event with a value above --threshold, such as a slow response
  mean      sum of the values of the user's events, such as revenue
  count     number of the user's events

With --denominator, a mean or count is a ratio metric: it is divided by the number of those events instead of the number of users.

A rate can also come from two Prometheus counters. They count requests instead of users, and the results are labelled accordingly.`,
		Example: `  hoist metric put sales --event purchase
  hoist metric put revenue --event purchase --kind mean --window 7d
  hoist metric put order-value --event purchase --kind mean --denominator purchase --cap 500
  hoist metric put slow --event answer --kind quantile --threshold 0.3 --good down --margin 0.5
  hoist metric put errors --good down --prometheus http://prometheus:9090 --events 'sum by (variant) (flag_request_seconds_count{flag="{{args.flag}}", code=~"5.."})' --total 'sum by (variant) (flag_request_seconds_count{flag="{{args.flag}}"})'`,
	}
	f := c.Flags()
	f.StringVar(&m.Event, "event", "", "name of the outcome event to count")
	f.StringVar(&m.Kind, "kind", "rate", "rate, quantile, mean or count")
	f.StringVar(&m.Good, "good", "up", "direction of improvement: up or down")
	input.DurationFlag(f, &window, "window", 0, 24*time.Hour, "how long outcomes count after a user's first exposure")
	f.StringVar(&m.Grace, "grace", "", "how long after the window late events are still accepted; results wait for it (default 105s)")
	f.Float64Var(&m.Threshold, "threshold", 0, "for a quantile: the value above which a user counts")
	input.PercentFlag(f, &m.Margin, "margin", "largest difference that is negligible: percentage points of a rate, or percent of a mean")
	f.Float64Var(&m.Cap, "cap", 0, "for a mean or count: the largest value that one user contributes; for a ratio, per denominator event")
	f.StringVar(&m.Denominator, "denominator", "",
		"for a mean or count: divide by the number of events with this name, as in revenue per order")
	f.StringVar(&m.From, "from", "",
		"whose events count: servers, or any, which includes pages (default: any for a client-visible flag, otherwise servers)")
	f.StringVar(&m.Name, "name", "", "display name")
	f.StringVar(&counters.Address, "prometheus", "", "address of a Prometheus server to query, instead of --event")
	f.StringVar(&counters.Source, "source", "", "name of a Prometheus server in the servers' metrics_file, instead of --prometheus")
	f.StringVar(&counters.Events, "events", "", "with --prometheus: the counter of requests with the event, as sum by (variant) (...)")
	f.StringVar(&counters.Total, "total", "", "with --prometheus: the counter of all requests, in the same form")
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		m.Key, m.Window = args[0], window.String()
		w.ForbidReplacing(c)
		usesCounters := f.Changed("prometheus") || f.Changed("source")
		if usesCounters {
			m.Prometheus = counters
			if !f.Changed("window") {
				m.Window = ""
			}
		}
		stored, err := n.Experiments.ListMetrics(ctx, &hoistv1.ListMetricsRequest{Environment: n.Environment})
		if err != nil {
			return err
		}
		at := slices.IndexFunc(stored.GetMetrics(), func(old *hoistv1.Metric) bool { return old.GetKey() == m.GetKey() })
		if at >= 0 {
			if kept := keepUnnamedOptions(c, m, stored.GetMetrics()[at]); len(kept) > 0 && c.CalledAs() != "create" {
				a.Notef("note: metric %s keeps its %s", m.GetKey(), strings.Join(kept, ", "))
			}
		}
		switch {
		case f.Changed("cap") && m.GetCap() == 0 && at < 0: // the API reads 0 as no cap
			return failure.Usage(c, "invalid --cap 0: expected a positive number; omit the option for no cap")
		case isZeroDuration(m.GetGrace()): // the API reads 0s as the default
			return failure.Usage(c, "invalid grace period %s: expected at least 1s; the default is 105s", m.GetGrace())
		case m.GetKind() == "ratio":
			return failure.Usage(c,
				"a ratio metric is --kind mean (sum of the values) or --kind count (number of events) with --denominator EVENT")
		case f.Changed("events") != usesCounters || f.Changed("total") != usesCounters:
			return failure.Usage(c, "--prometheus (or --source), --events and --total must be used together; "+
				"for an event that your application reports, use --event")
		case m.GetPrometheus() == nil && m.GetEvent() == "" && !f.Changed("event"):
			return failure.Usage(c, "--event is missing")
		}
		return command.Write(ctx, a, n, w, "metric "+args[0]+" saved",
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.MetricReceipt, error) {
				return n.Experiments.PutMetric(ctx, &hoistv1.PutMetricRequest{Environment: n.Environment, Metric: m, Write: o})
			})
	})
	c, w = a.Changing(c, fsm.PutMetric{})
	return c
}

// keepUnnamedOptions gives m the stored value of each option that was not given, and returns those that differ from their defaults. It
// leaves out the options that do not apply to a new kind or source. The options have the names of the fields.
func keepUnnamedOptions(cmd *cobra.Command, m, stored *hoistv1.Metric) (kept []string) {
	options := []string{"name", "good"}
	isSet := cmd.Flags().Changed
	if hadCounters := stored.GetPrometheus() != nil; !hadCounters && m.GetPrometheus() == nil || hadCounters && !isSet("event") {
		m.Prometheus = cmp.Or(m.GetPrometheus(), stored.GetPrometheus())
		options = append(options, "event", "window", "grace", "from")
		if !isSet("kind") || m.GetKind() == stored.GetKind() {
			options = append(options, "kind", "threshold", "margin", "cap", "denominator")
		}
	}
	from, to := stored.ProtoReflect(), m.ProtoReflect()
	for _, option := range options {
		field := from.Descriptor().Fields().ByJSONName(option)
		if isSet(option) || from.Get(field).Equal(to.Get(field)) {
			continue
		}
		to.Set(field, from.Get(field))
		kept = append(kept, "--"+option)
	}
	return kept
}

func metricListCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the metrics of an environment",
		Args: command.Takes(), Example: "  hoist metric list",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			response, err := n.Experiments.ListMetrics(ctx, &hoistv1.ListMetricsRequest{Environment: n.Environment})
			if err != nil {
				return err
			}
			v := output.View{
				Message: response,
				Header:  []string{"KEY", "KIND", "EVENT", "BETTER", "WINDOW", "MARGIN", "NAME", "GRACE", "CAP", "FROM"},
			}
			for _, m := range response.GetMetrics() {
				v.Names = append(v.Names, m.GetKey())
				event, limit := cmp.Or(m.GetEvent(), m.GetPrometheus().GetEvents()), ""
				if m.GetDenominator() != "" {
					event += " per " + m.GetDenominator()
				}
				if m.GetCap() > 0 {
					limit = strconv.FormatFloat(m.GetCap(), 'f', -1, 64)
				}
				v.Rows = append(v.Rows, []string{
					m.GetKey(), m.GetKind(), event, m.GetGood(), output.DurationText(m.GetWindow()), sentence.PercentCell(m.GetMargin()),
					m.GetName(), m.GetGrace(), limit, m.GetFrom(),
				})
			}
			return a.ShowList(v, "No metrics found in %s.", n.Environment)
		}),
	}
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

func metricSourcesCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "sources", Short: "List the names of the metric sources in the server's metrics_file",
		Args: command.Takes(), Example: "  hoist metric sources",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			response, err := n.Rollouts.ListMetricSources(ctx, &hoistv1.ListMetricSourcesRequest{})
			if err != nil {
				return err
			}
			v := output.View{Message: response, Header: []string{"NAME"}, Names: response.GetNames()}
			for _, name := range response.GetNames() {
				v.Rows = append(v.Rows, []string{name})
			}
			return a.ShowList(v, "No metric sources are configured.")
		}),
	}
	return a.Printing(a.Remote(c), output.ListFormats...)
}

func metricDeleteCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use:     "delete KEY",
		Aliases: []string{"rm"},
		Short:   "Delete a metric that no draft experiment uses",
		Example: "  hoist metric delete sales",
		Args:    command.Takes("KEY"),
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		return command.Write(ctx, a, n, w, "metric "+args[0]+" deleted",
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.MetricReceipt, error) {
				return n.Experiments.DeleteMetric(ctx, &hoistv1.DeleteMetricRequest{Environment: n.Environment, Key: args[0], Write: o})
			})
	})
	c, w = a.Changing(c, fsm.DeleteMetric{})
	return c
}

func isZeroDuration(text string) bool {
	d, err := duration.Parse(text)
	return err == nil && d == 0
}
