package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/format/charset"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Notification returns the "hoist notification" command.
func Notification(a *command.App) *cobra.Command {
	c := command.Noun("notification", "Manage notification targets: Slack, Teams and generic webhooks",
		"  hoist notification create payments --format slack --url-file slack.url --owners payments", []string{"notifications", "webhook"},
		notificationCreateCommand(a), notificationUpdateCommand(a), notificationListCommand(a),
		notificationGetCommand(a), notificationTestCommand(a),
		notificationDeleteCommand(a), notificationReencryptCommand(a))
	c.Long = `A notification target receives the events of its tenant that pass its filters. Managing targets requires the admin role in the whole
tenant, and servers with a secrets key. URLs and secrets cannot be read back. See docs/guides/webhooks.md.`
	return c
}

// targetOptions holds the options of create and update.
type targetOptions struct {
	cmd                           *cobra.Command
	format, description, severity string
	events, environments, owners  []string
	url, urlFile, secretFile      string
}

func addTargetOptions(c *cobra.Command) *targetOptions {
	o, f := &targetOptions{cmd: c}, c.Flags()
	f.StringVar(&o.format, "format", "", "slack, teams, or json for a generic webhook with a signature")
	f.StringVar(&o.url, "url", "", "the receiver's URL; --url-file keeps it out of the shell's history")
	f.StringVar(&o.urlFile, "url-file", "", "file with the receiver's URL, or - for standard input")
	f.StringVar(&o.secretFile, "secret-file", "", "file with the signing secret, or - for standard input; required for --format json")
	f.StringVar(&o.description, "description", "", "what the target is for")
	f.StringSliceVar(&o.events, "events", nil, "only these event types, such as flag.killed,rollout.*")
	f.StringSliceVar(&o.environments, "environments", nil, "only events in these environments, such as production or prod*")
	f.StringSliceVar(&o.owners, "owners", nil, "only events about flags and segments with one of these owners")
	f.StringVar(&o.severity, "severity", "", "only events of at least this severity: info, warning or critical")
	return o
}

// applyTo overwrites the settings whose options were given, and reports whether there were any.
func (o *targetOptions) applyTo(s *hoistv1.NotificationSettings) (changed bool) {
	for name, set := range map[string]func(){
		"format":       func() { s.Format = o.format },
		"description":  func() { s.Description = o.description },
		"severity":     func() { s.Severity = o.severity },
		"events":       func() { s.Events = input.TrimList(o.events) },
		"environments": func() { s.Environments = input.TrimList(o.environments) },
		"owners":       func() { s.Owners = input.TrimList(o.owners) },
	} {
		if o.cmd.Flags().Changed(name) {
			set()
			changed = true
		}
	}
	return changed
}

// readSecrets returns the URL and the signing secret, each nil if no option sets it.
func (o *targetOptions) readSecrets() (url, secret *string, err error) {
	switch {
	case o.url != "" && o.urlFile != "":
		return nil, nil, failure.Usage(o.cmd, "--url and --url-file exclude each other")
	case o.urlFile == "-" && o.secretFile == "-":
		return nil, nil, failure.Usage(o.cmd, "only one of --url-file and --secret-file can read standard input")
	case o.url != "":
		url = &o.url
	default:
		if url, err = o.readFile("--url-file", o.urlFile); err != nil {
			return nil, nil, err
		}
	}
	secret, err = o.readFile("--secret-file", o.secretFile)
	return url, secret, err
}

// readFile returns nil for an empty path. Its errors omit the path, which may be the secret itself, given by mistake.
func (o *targetOptions) readFile(option, path string) (*string, error) {
	var data []byte
	var err error
	switch path {
	case "":
		return nil, nil
	case "-":
		data, err = io.ReadAll(o.cmd.InOrStdin())
	default:
		data, err = os.ReadFile(path)
	}
	text := input.Trim(string(charset.Decode(data)))
	if err != nil || text == "" {
		return nil, failure.New("the path of a readable file that holds the value",
			"the file of %s is missing, unreadable or empty", option)
	}
	return &text, nil
}

func notificationCreateCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use:     "create KEY",
		Aliases: []string{"add"},
		Short:   "Create a notification target",
		Args:    command.Takes("KEY"),
		Long: `Create a notification target. Without filters it receives every event of the tenant. Private and loopback destinations must be in the
servers' notification_allowlist.`,
		Example: "  hoist notification create payments --format slack --url-file slack.url --owners payments --environments production\n" +
			"  hoist notification create ci --format json --url https://ci.example.com/hooks/hoist --secret-file ci.secret --events 'rollout.*'",
	}
	o := addTargetOptions(c)
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		url, secret, err := o.readSecrets()
		if err != nil {
			return err
		}
		if url == nil || o.format == "" {
			return failure.Usage(c, "--format and one of --url and --url-file are required")
		}
		request := &hoistv1.CreateNotificationTargetRequest{
			Key:      args[0],
			Settings: &hoistv1.NotificationSettings{},
			Url:      *url,
			Secret:   *cmp.Or(secret, new("")),
		}
		o.applyTo(request.GetSettings())
		err = command.Write(ctx, a, n, w, "notification target "+args[0]+" created",
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.NotificationTargetReceipt, error) {
				request.Write = o
				return n.Notifications.Create(ctx, request)
			})
		if err == nil && !w.DryRun {
			a.Notef("send a test: hoist notification test %s%s", args[0], a.Target.Options)
		}
		return err
	})
	c, w = a.ChangingAnywhere(c, fsm.PutNotificationTarget{Create: true})
	return c
}

// notificationUpdateCommand keeps the stored settings that are not given. The write is conditional on the revision that it read.
func notificationUpdateCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var cleared []string
	c := &cobra.Command{
		Use:     "update KEY",
		Aliases: []string{"set"},
		Short:   "Change the filters, URL or secret of a notification target",
		Args:    command.Takes("KEY"),
		Long: `Change a notification target. Options that are not given keep their stored values. Queued notifications are kept, and
retried immediately.`,
		Example: "  hoist notification update payments --severity warning --clear environments\n  hoist notification update payments --url-file slack.url",
	}
	o := addTargetOptions(c)
	c.Flags().StringSliceVar(&cleared, "clear", nil, "remove these: events, environments, owners, severity or secret")
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) (err error) {
		request := &hoistv1.UpdateNotificationTargetRequest{Key: args[0]}
		request.Url, request.Secret, err = o.readSecrets()
		if err != nil {
			return err
		}
		response, err := n.Notifications.Get(ctx, &hoistv1.GetNotificationTargetRequest{Key: args[0]})
		if err != nil {
			return err
		}
		request.Settings = response.GetTarget().GetSettings()
		if !o.applyTo(request.GetSettings()) && request.Url == nil && request.Secret == nil && len(cleared) == 0 {
			return failure.Usage(c, "nothing to change: give a filter, --clear, --format, --description, a URL or a secret")
		}
		if err := clearTargetFields(c, request, input.TrimList(cleared)); err != nil {
			return err
		}
		if !w.Conditional {
			w.Conditional, w.IfRevision = true, response.GetTarget().GetRevision()
		}
		return command.Write(ctx, a, n, w, "notification target "+args[0]+" updated",
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.NotificationTargetReceipt, error) {
				request.Write = o
				return n.Notifications.Update(ctx, request)
			})
	})
	c, w = a.ChangingAnywhere(c, fsm.PutNotificationTarget{})
	return c
}

// clearTargetFields applies --clear. An empty option cannot mean the same, or an unset shell variable would widen a filter.
func clearTargetFields(c *cobra.Command, r *hoistv1.UpdateNotificationTargetRequest, names []string) error {
	for _, name := range names {
		switch name {
		case "events":
			r.Settings.Events = nil
		case "environments":
			r.Settings.Environments = nil
		case "owners":
			r.Settings.Owners = nil
		case "severity":
			r.Settings.Severity = ""
		case "secret":
			r.Secret, name = new(""), "secret-file"
		default:
			return failure.Usage(c, "invalid --clear %q: expected events, environments, owners, severity or secret", name)
		}
		if c.Flags().Changed(name) {
			return failure.Usage(c, "--%s sets what --clear removes; give only one of them", name)
		}
	}
	return nil
}

func notificationListCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the notification targets of the tenant, with their status",
		Args:    command.Takes(),
		Example: "  hoist notification list",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			response, err := n.Notifications.List(ctx, &hoistv1.ListNotificationTargetsRequest{})
			if err != nil {
				return err
			}
			v := output.View{Message: response, Header: []string{"KEY", "FORMAT", "STATUS", "QUEUED", "DELIVERED", "DROPPED", "FILTERS"}}
			for _, t := range response.GetTargets() {
				s := t.GetStatus()
				v.Names = append(v.Names, t.GetKey())
				v.Rows = append(v.Rows, []string{
					t.GetKey(), t.GetSettings().GetFormat(), s.GetState(), fmt.Sprint(s.GetQueued()), fmt.Sprint(s.GetDelivered()),
					fmt.Sprint(s.GetDropped()), describeFilters(t.GetSettings()),
				})
			}
			return a.ShowList(v, "No notification targets found.")
		}),
	}
	return a.Printing(a.Remote(c), output.ListFormats...)
}

func describeFilters(s *hoistv1.NotificationSettings) string {
	var parts []string
	filters := [][2]string{
		{"events", strings.Join(s.GetEvents(), ",")},
		{"environments", strings.Join(s.GetEnvironments(), ",")},
		{"owners", strings.Join(s.GetOwners(), ",")},
		{"severity", s.GetSeverity()},
	}
	for _, filter := range filters {
		if filter[1] != "" {
			parts = append(parts, filter[0]+"="+filter[1])
		}
	}
	return cmp.Or(strings.Join(parts, " "), "none")
}

func notificationGetCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "get KEY", Aliases: []string{"show", "status", "deliveries"},
		Short: "Show a notification target and its last 20 deliveries", Args: command.Takes("KEY"),
		Example: "  hoist notification get payments",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			response, err := n.Notifications.Get(ctx, &hoistv1.GetNotificationTargetRequest{Key: args[0]})
			if err != nil {
				return err
			}
			if a.Output != "table" {
				return a.ShowMessage(response)
			}
			return printNotificationTarget(a, response)
		}),
	}
	return a.Printing(a.Remote(c), "table", "json", "yaml")
}

func printNotificationTarget(a *command.App, response *hoistv1.GetNotificationTargetResponse) error {
	t := response.GetTarget()
	s := t.GetStatus()
	withDetail := func(text, detail string) string { return strings.TrimSuffix(text+": "+detail, ": ") }
	a.Print("target   %s\n", withDetail(t.GetKey(), t.GetSettings().GetDescription()))
	a.Print("format   %s\nsigned   %s\nfilters  %s\n", t.GetSettings().GetFormat(),
		output.YesNo(t.GetSecretRevision() > 0), describeFilters(t.GetSettings()))
	a.Print("url      set by %s\n", cmp.Or(output.ActorName(t.GetUrlSetBy()), "an unknown user"))
	if t.GetSecretRevision() > 0 {
		a.Print("secret   set by %s\n", cmp.Or(output.ActorName(t.GetSecretSetBy()), "an unknown user"))
	}
	a.Print("status   %s\n", withDetail(s.GetState(), s.GetError()))
	a.Print("totals   %s\n", withDetail(fmt.Sprintf("%d queued, %d delivered, %d dropped", s.GetQueued(), s.GetDelivered(), s.GetDropped()),
		s.GetDroppedReason()))
	if len(response.GetDeliveries()) == 0 {
		return nil
	}
	a.Print("\n")
	v := output.View{Message: response, Header: []string{"TIME", "EVENT", "SUBJECT", "ENVIRONMENT", "RESULT", "HTTP", "ATTEMPTS", "ERROR"}}
	for _, d := range response.GetDeliveries() {
		status := "-"
		if d.GetHttpStatus() > 0 {
			status = fmt.Sprint(d.GetHttpStatus())
		}
		v.Rows = append(v.Rows, []string{
			output.Time(d.GetAttemptedAt()), d.GetType(), d.GetSubject(), cmp.Or(d.GetEnvironment(), "-"), d.GetResult(), status,
			fmt.Sprint(d.GetAttempts()), d.GetError(),
		})
	}
	return a.ShowList(v, "No deliveries yet.")
}

// testTimeout is the default timeout of a test. It exceeds the time for which the server waits for the result.
const testTimeout = 30 * time.Second

func notificationTestCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use:   "test KEY",
		Short: "Send a test notification and report the result",
		Args:  command.Takes("KEY"),
		Long: `Make the leader send a test notification once, regardless of the target's filters and queue. The exit code is 1 unless the receiver
accepts it. Without --timeout, the command waits for up to 30 seconds.`,
		Example: "  hoist notification test payments",
	}
	test := a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		response, err := command.Send(ctx, a, w,
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.TestNotificationTargetResponse, error) {
				return n.Notifications.Test(ctx, &hoistv1.TestNotificationTargetRequest{Key: args[0], Write: o})
			})
		if err != nil {
			return err
		}
		if a.Output != "table" || w.DryRun {
			err = a.Report(ctx, n, w, response, "notification target "+args[0]+" can be tested")
		} else if err = a.Await(ctx, n, w, response.GetReceipt()); response.GetDelivery().GetResult() == fsm.DeliverySucceeded {
			a.Print("test notification delivered to %s: HTTP %d\n", args[0], response.GetDelivery().GetHttpStatus())
		}
		if d := response.GetDelivery(); err == nil && !w.DryRun && d.GetResult() != fsm.DeliverySucceeded {
			return failure.New("hoist notification get "+args[0]+a.Target.Options,
				"the test notification was not delivered: %s", cmp.Or(d.GetError(), "there is no result yet"))
		}
		return err
	})
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !cmd.Flags().Changed("timeout") {
			a.Timeout = testTimeout
		}
		return test(cmd, args)
	}
	c, w = a.ChangingAnywhere(c, fsm.TestNotificationTarget{})
	return c
}

func notificationDeleteCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use: "delete KEY", Aliases: []string{"rm"}, Short: "Delete a notification target and its queued notifications",
		Args:    command.Takes("KEY"),
		Example: "  hoist notification delete payments",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			return command.Write(ctx, a, n, w, "notification target "+args[0]+" deleted",
				func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.NotificationTargetReceipt, error) {
					return n.Notifications.Delete(ctx, &hoistv1.DeleteNotificationTargetRequest{Key: args[0], Write: o})
				})
		}),
	}
	c, w = a.ChangingAnywhere(c, fsm.DeleteNotificationTarget{})
	return c
}
