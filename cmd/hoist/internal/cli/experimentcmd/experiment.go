package experimentcmd

import (
	"context"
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

// Experiment returns the "hoist experiment" command.
func Experiment(a *command.App) *cobra.Command {
	return command.Noun("experiment", "Run A/B tests on the variants of a flag",
		"  hoist experiment get button-colour", []string{"experiments"},
		experimentCreateCommand(a), experimentSetCommand(a), experimentListCommand(a), experimentGetCommand(a), experimentPlanCommand(a),
		experimentActionCommand(a, "start", "Start an experiment: assign users to its variants", "started"),
		experimentActionCommand(a, "pause", "Pause an experiment: serve the control to all users until it is resumed", "paused"),
		experimentActionCommand(a, "resume", "Resume an experiment: users get their earlier variants again", "resumed"),
		experimentActionCommand(a, "ship", "End an experiment and serve one of its variants to all users", "shipped", "promote"),
		experimentActionCommand(a, "keep", "End an experiment and keep serving the control", "ended; the control stays", "rollback"),
		experimentActionCommand(a, "archive", "Archive a completed experiment", "archived"),
		experimentDeleteCommand(a))
}

func experimentCreateCommand(a *command.App) *cobra.Command {
	c := experimentPutCommand(a, &cobra.Command{
		Use:   "create KEY",
		Short: "Create an experiment",
		Long: `Create an experiment, which assigns each user to one of several variants of a flag and compares their metrics. The first variant is the
control, which users get today: for a disabled flag, its off variant. Nothing changes for users until the experiment is started.`,
		Example: `  hoist experiment create button-colour --flag button --split red,blue --metric sales
  hoist experiment create button-colour --flag button --split red=80%,blue=20% --metric sales --guardrail errors --min-duration 7d
  hoist experiment create button-colour --flag button --split red,blue --metric sales --group checkout=30%
  hoist experiment create button-colour --flag button --split red,blue --metric revenue --planned-users 50000 --planned-end --covariate spend30d`,
	})
	return command.Required(command.Required(command.Required(c, "split"), "metric"), "flag")
}

func experimentSetCommand(a *command.App) *cobra.Command {
	return experimentPutCommand(a, &cobra.Command{
		Use:     "set KEY",
		Short:   "Change an experiment that has not started",
		Long:    "Change an experiment that has not started. Options that are not given keep their stored values.",
		Example: "  hoist experiment set button-colour --guardrail errors --min-duration 7d",
	})
}

// experimentPutCommand completes c as a command that writes the draft of an experiment.
func experimentPutCommand(a *command.App, c *cobra.Command) *cobra.Command {
	x := &hoistv1.Experiment{}
	var split, group string
	var pauses bool
	var w *command.Writing
	c.Args = command.Takes("KEY")
	f := c.Flags()
	f.StringVar(&x.Flag, "flag", "", "the flag whose variants are compared")
	f.StringVar(&split, "split", "", "variants and their weights, control first: red=80%,blue=20%, or red,blue for equal weights")
	f.StringVar(&x.Metric, "metric", "", "the primary metric")
	f.StringArrayVar(&x.Guardrails, "guardrail", nil, "a metric that must not get worse; repeat for more")
	f.BoolVar(&pauses, "pause-on-guardrail", true, "pause the experiment when a guardrail is proven worse; with =false, only notify")
	f.StringVar(&x.Hypothesis, "hypothesis", "", "the expected effect and its rationale")
	f.StringVar(&x.Name, "name", "", "display name")
	f.StringVar(&x.Controls, "controls", "", "the part of the flag that is split: default, or rule:ID (default: default)")
	f.StringVar(&x.SplitBy, "split-by", "", "attribute that identifies a user (default: targetingKey)")
	f.StringVar(&group, "group", "", "group of mutually exclusive experiments, and this experiment's percentage of its users: checkout=30%")
	f.Uint32Var(&x.PlannedUsers, "planned-users", 0,
		"expected sample size of all variants together; tunes the test for it (see hoist experiment plan)")
	f.BoolVar(&x.PlannedEnd, "planned-end", false,
		"run one final fixed-horizon test of the primary metric when --planned-users are counted")
	f.StringVar(&x.MinDuration, "min-duration", "",
		"running time that the results must cover before a variant is called better, such as 7d")
	f.StringVar(&x.Covariate, "covariate", "", "numeric context attribute from before the experiment, for variance reduction (CUPED)")
	f.StringSliceVar(&x.Breakdown, "breakdown", nil, "up to three context attributes for an exploratory breakdown: country,platform")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		arms, err := parseArms(cmd, split)
		if err != nil {
			return err
		}
		if group != "" {
			groupWeights, err := input.ParseWeights(group)
			if err != nil || len(groupWeights) != 1 {
				return failure.Usage(cmd, "invalid --group %q: expected one group and its percentage, such as checkout=30%%", group)
			}
			x.Group, x.GroupShare = groupWeights[0].GetVariant(), float64(groupWeights[0].GetWeight())/1000
		}
		x.Key, x.Arms = args[0], arms
		x.PauseOnGuardrail, x.ContinueOnGuardrail = pauses && cmd.Flags().Changed("pause-on-guardrail"), !pauses
		n, err := a.Connect()
		if err != nil {
			return err
		}
		w.ForbidReplacing(cmd)
		if cmd.Name() == "set" {
			stored, err := n.Experiments.Get(cmd.Context(), &hoistv1.GetExperimentRequest{Environment: n.Environment, Key: x.GetKey()})
			if err != nil {
				return err
			}
			keepUnnamedSettings(cmd, x, stored.GetExperiment())
			if w.EditChange == "" {
				w.RequireRevision(stored.GetExperiment().GetRevision())
			}
		}
		if x.GetPlannedEnd() && x.GetPlannedUsers() == 0 {
			return failure.Usage(cmd, "--planned-end needs --planned-users; hoist experiment plan computes the number")
		}
		save := func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ExperimentReceipt, error) {
			return n.Experiments.Put(ctx, &hoistv1.PutExperimentRequest{Environment: n.Environment, Experiment: x, Write: o})
		}
		if err := command.Write(cmd.Context(), a, n, w, "experiment "+x.GetKey()+" saved", save); err != nil {
			return err
		}
		noteStartCommand(cmd.Context(), a, n, x)
		return nil
	}
	c, w = a.Changing(c, fsm.PutExperiment{})
	return c
}

// keepUnnamedSettings gives x the stored value of each field whose option was not given.
func keepUnnamedSettings(cmd *cobra.Command, x, stored *hoistv1.Experiment) {
	from, to := stored.ProtoReflect(), x.ProtoReflect()
	for name, option := range map[string]string{
		"flag": "flag", "arms": "split", "metric": "metric", "guardrails": "guardrail", "continueOnGuardrail": "pause-on-guardrail",
		"hypothesis": "hypothesis", "name": "name", "controls": "controls", "splitBy": "split-by", "group": "group", "groupShare": "group",
		"plannedUsers": "planned-users", "plannedEnd": "planned-end", "minDuration": "min-duration", "covariate": "covariate",
		"breakdown": "breakdown",
	} {
		if field := from.Descriptor().Fields().ByJSONName(name); !cmd.Flags().Changed(option) && from.Has(field) {
			to.Set(field, from.Get(field))
		}
	}
}

// noteStartCommand prints the command that starts a draft. It prints nothing if the draft must be changed first, about which the server has
// warned. The write has succeeded, so a flag that cannot be read counts as enabled.
func noteStartCommand(ctx context.Context, a *command.App, n *remote.Node, x *hoistv1.Experiment) {
	option := ""
	response, err := n.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: n.Environment, Key: x.GetFlag()})
	if flag := response.GetState().GetFlag(); err == nil && !flag.GetEnabled() {
		if flag.GetOff() != x.GetArms()[0].GetVariant() {
			return
		}
		option = " --enable"
	}
	a.Notef("to start it: hoist experiment start %s%s%s", x.GetKey(), option, a.ScopedOptions())
}

// parseArms parses --split. If no weights are given, the variants get equal weights and the control also gets the rounding remainder.
// Weights are computed in thousandths of a percent, the smallest unit.
func parseArms(cmd *cobra.Command, text string) (arms []*hoistv1.ExperimentArm, err error) {
	if !strings.Contains(text, "=") {
		variants := strings.Split(text, ",")
		equalWeight := 100_000 / len(variants)
		for i, variant := range variants {
			arm := &hoistv1.ExperimentArm{Variant: strings.TrimSpace(variant), Weight: float64(equalWeight) / 1000}
			if i == 0 {
				arm.Weight = float64(100_000-equalWeight*(len(variants)-1)) / 1000
			}
			arms = append(arms, arm)
		}
		return arms, nil
	}
	weights, err := input.ParseWeights(text)
	if err != nil {
		return nil, failure.Usage(cmd, "--split: %s", err)
	}
	for _, w := range weights {
		arms = append(arms, &hoistv1.ExperimentArm{Variant: w.GetVariant(), Weight: float64(w.GetWeight()) / 1000})
	}
	return arms, nil
}

// experimentActionCommand returns the command for one state transition. Details that the help omits:
//
// start copies the metric definitions, so later edits of a metric do not affect the experiment.
//
// pause keeps the counts, and users exposed earlier are still counted. Killing the flag also pauses its experiments, and unkill does not
// resume them.
//
// ship writes the variant into the flag's definition, so it appears in exports. keep leaves the definition unchanged. After either, no more
// users are counted, including those whose window is still open.
//
// archive accepts only a completed experiment and does not affect users.
func experimentActionCommand(a *command.App, action, short, pastTense string, aliases ...string) *cobra.Command {
	var w *command.Writing
	var reason string
	var enable bool
	c := &cobra.Command{
		Use:     action + " KEY",
		Aliases: aliases,
		Short:   short,
		Example: "  hoist experiment " + action + " button-colour",
		Args:    command.Takes("KEY"),
	}
	if action == "ship" {
		c.Use, c.Example, c.Args = action+" KEY VARIANT", c.Example+" blue", command.Takes("KEY", "VARIANT")
		command.Confirming(c, "shipping a treatment whose guardrail has failed")
	}
	if action == "start" {
		c.Flags().BoolVar(&enable, "enable", false, "enable a disabled flag in the same write, with its off variant as the default")
		command.Confirming(c, command.EndingStop)
	}
	c.Flags().StringVar(&reason, "reason", "", "reason, recorded with the experiment and in the audit log")
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		request := &hoistv1.MoveExperimentRequest{Environment: n.Environment, Key: args[0], Move: action, Reason: reason, Enable: enable}
		description := "experiment " + args[0] + " " + pastTense
		if len(args) == 2 {
			request.Variant, description = args[1], "experiment "+args[0]+" ended; shipped `"+args[1]+"`"
		}
		response, err := command.Send(ctx, a, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ExperimentReceipt, error) {
			request.Write = o
			return n.Experiments.Move(ctx, request)
		})
		if err != nil {
			return err
		}
		if action == "start" || action == "resume" {
			for _, note := range response.GetExperiment().GetResults().GetNotes() {
				a.Notef("note: %s", note)
			}
		}
		return a.Report(ctx, n, w, response, description)
	})
	c, w = a.Changing(c, fsm.TransitionExperiment{Action: model.ExperimentAction(action)})
	return c
}

func experimentDeleteCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use:     "delete KEY",
		Aliases: []string{"rm"},
		Short:   "Delete an experiment that has not started",
		Example: "  hoist experiment delete button-colour",
		Args:    command.Takes("KEY"),
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		return command.Write(ctx, a, n, w, "experiment "+args[0]+" deleted",
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ExperimentReceipt, error) {
				return n.Experiments.Delete(ctx, &hoistv1.DeleteExperimentRequest{Environment: n.Environment, Key: args[0], Write: o})
			})
	})
	c, w = a.Changing(c, fsm.DeleteExperiment{})
	return c
}

func experimentListCommand(a *command.App) *cobra.Command {
	request := &hoistv1.ListExperimentsRequest{}
	c := &cobra.Command{
		Use: "list [FLAG]", Aliases: []string{"ls"}, Short: "List experiments and their results", Args: command.Between(0, "FLAG"),
		Example: "  hoist experiment list\n  hoist experiment list --state running",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			request.Environment = n.Environment
			if len(args) == 1 {
				request.Flag = args[0]
			}
			response, err := n.Experiments.List(ctx, request)
			if err != nil {
				return err
			}
			v := output.View{Message: response, Header: []string{"KEY", "FLAG", "STATE", "RESULT", "VARIANTS", "BY"}, Wide: 2}
			for _, x := range response.GetExperiments() {
				v.Names = append(v.Names, x.GetKey())
				v.Rows = append(v.Rows, []string{
					x.GetKey(), x.GetFlag(), x.GetState(), x.GetResults().GetWords(), armsText(x),
					output.ActorDescription(x.GetCreatedBy()),
				})
			}
			return a.ShowList(v, "No experiments found in %s.", n.Environment)
		}),
	}
	c.Flags().StringVar(&request.State, "state", "", "only experiments in this state: draft, running, paused, completed or archived")
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

func armsText(x *hoistv1.Experiment) string {
	var arms []string
	for _, arm := range x.GetArms() {
		arms = append(arms, arm.GetVariant()+" "+sentence.PercentCell(arm.GetWeight()))
	}
	return strings.Join(arms, ", ")
}
