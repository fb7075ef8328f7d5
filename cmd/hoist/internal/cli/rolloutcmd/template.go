package rolloutcmd

import (
	"cmp"
	"context"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/format/charset"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Template returns the "hoist template" command.
func Template(a *command.App) *cobra.Command {
	return command.Noun("template", "Manage plan templates: named rollout plans that any flag or config can use",
		"  hoist template put standard -f plan.yaml --default",
		[]string{"templates"}, templatePutCommand(a), templateListCommand(a), templateGetCommand(a), templateDeleteCommand(a))
}

// templatePutCommand keeps the stored fields that are not given. The write is conditional on the revision that it read.
func templatePutCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var file, description string
	var isDefault, noRequestHealth bool
	c := &cobra.Command{
		Use:     "put KEY",
		Aliases: []string{"create", "set"},
		Short:   "Create or change a template",
		Args:    command.Takes("KEY"),
		Long: `Create or change a template. Options that are not given keep their stored values. The file is a rollout plan (see
docs/reference/rollout-plans.md) without name, environment, flag, controls, target.variant and target.value, which each rollout sets.

A new template also gets the metric "requests", which compares the requests that SDKs count, unless you pass --no-request-health or the
plan has "analysis: none", page errors, or the strategy blueGreen. An existing template keeps that choice.

Rollouts that already run keep their plan. In a protected environment, and under the policy --rollouts templates, add --change TITLE.`,
		Example: "  hoist template put standard -f plan.yaml --default\n  hoist template put careful --default\n" +
			"  hoist template put standard -f plan.yaml -e production --change \"longer waits\"",
	}
	f := c.Flags()
	f.StringVarP(&file, "file", "f", "", "plan file in YAML or JSON, or - for standard input")
	f.StringVar(&description, "description", "", "what the template is for")
	f.BoolVar(&isDefault, "default", false, "use it for rollouts that name no template, in place of the previous default")
	f.BoolVar(&noRequestHealth, noRequestHealthOption, false, "leave out the comparison of the requests that SDKs count")
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		if args[0] == "" {
			return failure.Usage(c, "KEY is empty")
		}
		response, err := n.Templates.Get(ctx, &hoistv1.GetTemplateRequest{Environment: n.Environment, Key: args[0]})
		if err != nil && (connect.CodeOf(err) != connect.CodeNotFound || file == "") {
			return err
		}
		stored := response.GetTemplate()
		request := &hoistv1.PutTemplateRequest{
			Environment: n.Environment,
			Key:         args[0],
			Description: stored.GetDescription(),
			Default:     stored.GetDefault(),
		}
		if f.Changed("description") {
			request.Description = description
		}
		if f.Changed("default") {
			request.Default = isDefault
		}
		storedPlan, err := protojson.Marshal(stored.GetPlan())
		if err != nil {
			return err
		}
		request.Plan, err = templatePlan(c, file, storedPlan)
		if err != nil {
			return err
		}
		addsRequestHealth := false
		if f.Changed(noRequestHealthOption) || stored == nil || !lacksRequestHealth(string(storedPlan)) {
			request.Plan, addsRequestHealth = applyRequestHealth(request.GetPlan(), !noRequestHealth)
		}
		w.ForbidReplacing(c)
		if !w.Conditional && w.EditChange == "" {
			w.Conditional, w.IfRevision = true, stored.GetRevision()
		}
		written, err := command.Send(ctx, a, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.TemplateReceipt, error) {
			request.Write = o
			return n.Templates.Put(ctx, request)
		})
		if err != nil {
			return err
		}
		if addsRequestHealth {
			a.Notef("note: the template also checks request health, so its rollouts wait until an application counts requests; "+
				"to leave that out, add --%s", noRequestHealthOption)
		}
		for _, warning := range written.GetWarnings() {
			a.Notef("note: %s", warning)
		}
		return a.Report(ctx, n, w, written, "template "+args[0]+" in "+n.Environment+" saved")
	})
	c, w = a.Changing(c, fsm.PutTemplate{})
	return c
}

// templatePlan returns the plan in file, or the stored plan if there is no file.
func templatePlan(c *cobra.Command, file string, stored []byte) (string, error) {
	if file == "" {
		return string(stored), nil
	}
	data, err := input.ReadFile(c, file)
	return string(charset.Decode(data)), err
}

func templateListCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the templates of an environment",
		Args: command.Takes(), Example: "  hoist template list -e production",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			response, err := n.Templates.List(ctx, &hoistv1.ListTemplatesRequest{Environment: n.Environment})
			if err != nil {
				return err
			}
			v := output.View{Message: response, Header: []string{"KEY", "DEFAULT", "METRICS", "DESCRIPTION", "STEPS"}}
			for _, t := range response.GetTemplates() {
				v.Names = append(v.Names, t.GetKey())
				v.Rows = append(v.Rows, []string{
					t.GetKey(), output.YesNo(t.GetDefault()), cmp.Or(strings.Join(t.GetMetrics(), ", "), "none"),
					t.GetDescription(), strings.Join(t.GetSteps(), ", "),
				})
			}
			return a.ShowList(v, "No templates found in %s.", n.Environment)
		}),
	}
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

func templateGetCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "get KEY", Aliases: []string{"show"}, Short: "Print a template with its plan",
		Args: command.Takes("KEY"), Example: "  hoist template get standard",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			response, err := n.Templates.Get(ctx, &hoistv1.GetTemplateRequest{Environment: n.Environment, Key: args[0]})
			if err != nil {
				return err
			}
			return a.ShowMessage(response.GetTemplate())
		}),
	}
	return a.Printing(a.Scoped(c), "yaml", "json")
}

func templateDeleteCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use: "delete KEY", Aliases: []string{"rm"}, Short: "Delete a template; its rollouts keep their plan", Args: command.Takes("KEY"),
		Example: "  hoist template delete careful",
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		return command.Write(ctx, a, n, w, "template "+args[0]+" in "+n.Environment+" deleted",
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.TemplateReceipt, error) {
				return n.Templates.Delete(ctx, &hoistv1.DeleteTemplateRequest{Environment: n.Environment, Key: args[0], Write: o})
			})
	})
	c, w = a.Changing(c, fsm.DeleteTemplate{})
	return c
}
