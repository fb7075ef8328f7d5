package envcmd

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func envPolicyCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	p := &hoistv1.EnvironmentPolicy{}
	var defaults bool
	var approvals int32
	var approverScopes []string
	var ifPolicy string
	c := &cobra.Command{
		Use:         "policy",
		Annotations: command.Subject("ENV", "env"),
		Short:       "Show or change the policy of an environment: approvals, protection, maximum step",
		Long: `Show the policy of an environment, or change the fields given as options. By default an environment requires one approval, or none if
it is the first and is not protected, and accepts promotions from the preceding environment. production is protected: its flags change only
through change requests and promotions.

In a protected environment, starting a rollout or an experiment also requires a change request, unless you choose --rollouts direct.
With --rollouts templates, a rollout from an unchanged template requires none, but every other start and every edit of a template does.
Pause, abort and kill never require approval. A kill requires the operator role, or the editor role with --editors-may-kill.
docs/guides/approvals.md lists everything that one user can do alone.

A list such as --approvers replaces the stored list. To detect a concurrent save, store the policy with -o json and pass that file to
--if-policy. --if-revision cannot detect it, because a policy has no revision.`,
		Example: "  hoist env policy -e production\n  hoist env policy -e production --approvals 2 --approvers release-managers\n" +
			"  hoist env policy -e production --protected=false\n  hoist env policy -e production --max-step 25\n  hoist env policy -e production --rollouts templates",
		Args: command.Takes(),
	}
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := input.CheckGroups("approvers", p.Approvers); err != nil {
			return err
		}
		var err error
		p.ApproverScopes, err = parseApproverScopes(cmd, approverScopes)
		if err != nil {
			return err
		}
		n, err := a.Connect()
		if err != nil {
			return err
		}
		r := &hoistv1.SetPolicyRequest{Environment: n.Environment, Policy: p, Defaults: defaults}
		p.RequiredApprovals = approvals
		// Only the fields that are listed change; the others stay as they are.
		for option, field := range map[string]string{"approvals": "requiredApprovals", "approvers": "approvers", "allow-from": "allowFrom",
			"protected": "protected", "max-step": "maxStep", "temporary-owner": "temporaryOwner", "rollouts": "rollouts",
			"guard": "guard", "guard-template": "guardTemplate", "approver-scope": "approverScopes", "team-approval": "teamApproval",
			"editors-may-kill": "editorsMayKill"} {
			if cmd.Flags().Changed(option) {
				r.Fields = append(r.Fields, field)
			}
		}
		if len(r.Fields) == 0 && !defaults {
			if ifPolicy != "" {
				return failure.Usage(cmd, "--if-policy needs a change, such as --approvals 2")
			}
			return showPolicy(cmd.Context(), a, n)
		}
		if ifPolicy != "" {
			r.Expected = &hoistv1.EnvironmentPolicy{}
			if _, err := input.ReadDefinition(cmd, ifPolicy, r.Expected); err != nil {
				return err
			}
		}
		response, err := command.Send(cmd.Context(), a, w,
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.SetPolicyResponse, error) {
				r.Write = o
				return n.Envs.SetPolicy(ctx, r)
			})
		if err != nil {
			return err
		}
		if err := a.Report(cmd.Context(), n, w, response, "policy of "+n.Environment+" set"); err != nil || w.DryRun {
			return err
		}
		notePolicyGaps(a, response.GetEnvironment())
		if p.GetRollouts() == model.RolloutsTemplates {
			noteApprovedTemplates(cmd.Context(), a, n)
		}
		if p.GetRollouts() == model.RolloutsApproval || p.GetRollouts() == model.RolloutsTemplates {
			a.Notef(
				"note: rollouts and experiments that already run continue without approval; hoist rollout list --live and hoist experiment list show them",
			)
		}
		return nil
	}
	f := c.Flags()
	f.Int32Var(&approvals, "approvals", 0, "number of approvals that a change request or a promotion requires")
	f.StringSliceVar(&p.Approvers, "approvers", nil, "groups that may approve; empty: all users with the approver role")
	f.StringSliceVar(
		&approverScopes,
		"approver-scope",
		nil,
		"limit a group of --approvers, as GROUP=key:PATTERN or GROUP=owner:NAME; repeatable; replaces all such limits, and empty removes them",
	)
	f.BoolVar(&p.TeamApproval, "team-approval", false,
		"require the approval of other teams whose flags use an edited segment or prerequisite")
	f.BoolVar(&p.EditorsMayKill, "editors-may-kill", false,
		"let editors and approvers kill the flags in their scope; unkill still requires the operator role")
	f.StringSliceVar(&p.AllowFrom, "allow-from", nil, "environments whose flags may be promoted into this one")
	f.BoolVar(&p.Protected, "protected", false, "allow flag changes only through change requests and promotions")
	input.PercentFlag(f, &p.MaxStep, "max-step",
		"maximum increase of a variant's weight in one change, in percent; below 100 it prevents a jump from 0 to 100")
	f.BoolVar(&p.TemporaryOwner, "temporary-owner", false, "require an owner for temporary flags, in addition to their expiry")
	f.StringVar(
		&p.Rollouts,
		"rollouts",
		"",
		"what starting a rollout or an experiment requires: direct (nothing), approval (a change request; the default if protected), or templates (approval unless a template is used)",
	)
	f.StringVar(&p.Guard, "guard", "", "guard writes by default for this duration, such as 15m; off ends that")
	f.StringVar(&p.GuardTemplate, "guard-template", "", "template of guards that name none; empty: the default template")
	f.Lookup("guard-template").Annotations = map[string][]string{input.EmptyResets: {"true"}}
	f.BoolVar(&defaults, "defaults", false, "reset all fields that are not given to their defaults")
	f.StringVar(&ifPolicy, "if-policy", "",
		"write only if the policy still equals this file, the output of hoist env policy -o json; - for standard input")
	c, w = a.Changing(c, fsm.SetPolicy{})
	return c
}

// findEnvironment returns the environment that n addresses.
func findEnvironment(ctx context.Context, n *remote.Node, read *hoistv1.ReadOptions) (*hoistv1.Environment, error) {
	all, err := n.Envs.List(ctx, &hoistv1.ListEnvironmentsRequest{Read: read})
	if err != nil {
		return nil, err
	}
	for _, e := range all.GetEnvironments() {
		if e.GetKey() == n.Environment {
			return e, nil
		}
	}
	return nil, &failure.Error{Code: failure.ExitNotFound, Message: "environment not found: " + n.Environment, Try: "hoist env list"}
}

// parseApproverScopes groups the terms of --approver-scope. A group name may contain "=", so the term starts at the first known prefix.
func parseApproverScopes(cmd *cobra.Command, pairs []string) (map[string]*hoistv1.Scope, error) {
	scopes := map[string]*hoistv1.Scope{}
	syntax := regexp.MustCompile(`^(.+?)=((?:key|owner):.*)$`)
	for _, pair := range pairs {
		parts := syntax.FindStringSubmatch(pair)
		if parts == nil {
			return nil, failure.Usage(cmd, "invalid --approver-scope %q: expected GROUP=key:PATTERN or GROUP=owner:NAME", pair)
		}
		scopes[parts[1]] = &hoistv1.Scope{Terms: append(scopes[parts[1]].GetTerms(), parts[2])}
	}
	return scopes, nil
}

// approversText lists the approver groups, each with its scope if it has one.
func approversText(p *hoistv1.EnvironmentPolicy) string {
	groups := slices.Clone(p.GetApprovers())
	for i, group := range groups {
		if terms := p.GetApproverScopes()[group].GetTerms(); len(terms) > 0 {
			groups[i] += " (" + strings.Join(terms, " ") + ")"
		}
	}
	return cmp.Or(strings.Join(groups, ", "), "all users with the approver role")
}

func showPolicy(ctx context.Context, a *command.App, n *remote.Node) error {
	read := &hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE}
	if a.ShowsTable() { // no write follows, and no script depends on it
		read.Consistency = hoistv1.Consistency_CONSISTENCY_LOCAL
	}
	e, err := findEnvironment(ctx, n, read)
	if err != nil {
		return err
	}
	if a.Output != "table" {
		return a.ShowMessage(e.GetPolicy())
	}
	p := e.GetPolicy()
	for _, row := range [][2]string{
		{"protected", output.YesNo(p.GetProtected())}, {"rollouts", cmp.Or(p.GetRollouts(), model.RolloutsDirect)},
		{"approvals", fmt.Sprint(p.GetRequiredApprovals())},
		{"approvers", approversText(p)}, {"team approval", output.YesNo(p.GetTeamApproval())},
		{"editors may kill", output.YesNo(p.GetEditorsMayKill())},
		{"allow from", cmp.Or(strings.Join(p.GetAllowFrom(), ", "), "nowhere")}, {"max step", sentence.PercentCell(p.GetMaxStep())},
		{"temporary flags need an owner", output.YesNo(p.GetTemporaryOwner())},
		{"guard", cmp.Or(output.DurationText(p.GetGuard()), model.GuardOff)}, {"guard template", cmp.Or(p.GetGuardTemplate(), "the default template")},
	} {
		a.Print("%-30s %s\n", row[0], row[1])
	}
	notePolicyGaps(a, e)
	return nil
}

func notePolicyGaps(a *command.App, e *hoistv1.Environment) {
	for _, gap := range command.PolicyGaps(e) {
		a.Notef("note: %s; to change that: %s%s", gap.Problem, gap.Fix, a.Target.Options)
	}
}

// envOrderCommand sets the promotion order. The arguments must list all environments of the tenant.
func envOrderCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use: "order ENV...", Short: "Set the order in which changes are promoted through the environments",
		Example: "  hoist env order dev qa staging production",
		Args:    cobra.MinimumNArgs(1),
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		return command.Write(ctx, a, n, w, "order of environments set",
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.OrderEnvironmentsResponse, error) {
				return n.Envs.Order(ctx, &hoistv1.OrderEnvironmentsRequest{Environments: args, Write: o})
			})
	})
	c, w = a.ChangingAnywhere(c, fsm.OrderEnvironments{})
	return c
}

// noteApprovedTemplates lists the templates that the policy "templates" approves as they are.
func noteApprovedTemplates(ctx context.Context, a *command.App, n *remote.Node) {
	response, err := n.Templates.List(ctx, &hoistv1.ListTemplatesRequest{Environment: n.Environment})
	var keys []string
	for _, t := range response.GetTemplates() {
		keys = append(keys, t.GetKey())
	}
	switch {
	case err != nil:
		a.Notef("note: every existing template now counts as approved, but they cannot be listed: %s", failure.From(err).Message)
	case len(keys) == 0:
		a.Notef("note: %s has no template yet, so every rollout needs approval; add one with hoist template put KEY -f PLAN --change TITLE",
			n.Environment)
	default:
		a.Notef("note: these templates now count as approved; review them with hoist template get: %s", strings.Join(keys, ", "))
	}
}
