package rolloutcmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/rollout"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// readPlan reads and validates a plan locally, so that errors are reported without a server. It returns the document for the API, and the
// plan's environment, if any.
func readPlan(cmd *cobra.Command, path string) (string, string, error) {
	data, err := input.ReadFile(cmd, path)
	if err != nil {
		return "", "", err
	}
	plan, err := rollout.ParsePlan(charset.Decode(data))
	if err != nil {
		return "", "", &failure.Error{Code: failure.ExitUsage, Message: path + ": " + output.ProblemLines(err),
			Try: "docs/reference/rollout-plans.md begins with a complete plan"}
	}
	document, err := input.CanonicalJSON(plan)
	return document, plan.Environment, err
}

// rolloutStartCommand validates the plan twice: locally, and on the server, which also knows the flag, the webhooks and the metric sources.
//
// --wait only watches. Interrupting the command or reaching --timeout never stops the rollout.
func rolloutStartCommand(a *command.App) *cobra.Command {
	var w waitOptions
	var write *command.Writing
	var file string
	var supersede, enable bool
	var from templateOptions
	c := &cobra.Command{
		Use:   "start [FLAG|PLAN]",
		Short: "Roll out a flag in steps, and roll it back if it is unhealthy",
		Long: `Serve a flag's new variant to 10, 25, 50 and 100 % of users, for five minutes each, and roll back if more of its requests
fail, are slow, get a 4xx status or a redirect, or are abandoned. --allow lists the differences that the release intends. The application
must count its requests with the SDK (see docs/guides/rollouts.md).

If pages with the browser SDK's option reportErrors read the flag, the rollout also rolls back if more of their users have an uncaught
error. That check can take hours; --allow page-errors omits it.

The environment's default template, or --template, replaces that built-in plan. So does a plan file in YAML or JSON (see
docs/reference/rollout-plans.md). --dry-run runs each query of the plan on the server, for the new and the stable variant.

With --wait the command returns when the rollout ends, when it needs an operator, or when --timeout expires, and prints one JSON record of the
outcome. Exit codes: 0 completed, 6 aborted or rolled back, 7 timed out while the rollout continues, 10 paused and waiting for an operator,
5 another rollout controls the same rule or default, the environment is frozen, or the candidate's last rollout was aborted, which
"hoist rollout retry" runs again. If the same plan is already running, the
command follows that rollout. With --change, it first waits for the approvals and applies the request; it exits with 5 if the request
is rejected, cancelled or conflicts.

If the flag already serves a percentage, the rollout continues from it and keeps its users. For a disabled flag, add --enable. A small plan:

  kind: RolloutPlan
  name: checkout
  flag: new-checkout
  target: {variant: "on"}
  steps: [{setWeight: 10}, {hold: 10m}, {setWeight: 50}, {hold: 30m}, {setWeight: 100}, {hold: 10m}]
  analysis:                         # or, to advance by time alone: analysis: none
    background:
      metrics:
        - name: error-rate
          interval: 30s
          failureCondition: result[0] > 0.05
          prometheus:
            address: http://prometheus:9090
            query: |                # has no data until the window has 100 requests
              (sum(increase(flag_request_seconds_count{flag="{{args.flag}}", variant="{{args.cohort}}", code=~"5.."}[5m])) or vector(0))
              / (sum(increase(flag_request_seconds_count{flag="{{args.flag}}", variant="{{args.cohort}}"}[5m])) >= 100)`,
		Example: "  hoist rollout start checkout --wait\n  hoist rollout start checkout --steps 5,50,100 --hold 10m\n" +
			"  hoist rollout start checkout --allow 4xx,slow\n  hoist rollout start checkout --enable --no-analysis\n" +
			"  hoist rollout start query.timeout --value 60s --template careful --dry-run\n" +
			"  hoist rollout start checkout -e production --change \"Release checkout\" --wait\n" +
			"  hoist rollout start -f plan.yaml --wait --timeout 2h",
		Args: command.Between(0, "FLAG|PLAN"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				if err := applyStartArgument(cmd, args[0]); err != nil {
					return err
				}
			}
			w.applyTimeout(cmd, a)
			a.PrepareConfirmation(cmd, write)
			if err := from.check(cmd, file); err != nil {
				return err
			}
			if w.wait && write.EditChange != "" {
				return failure.Usage(cmd,
					"--wait cannot be combined with --edit-change; once the request is approved, run hoist change apply ID --wait")
			}
			request := &hoistv1.StartRolloutRequest{Supersede: supersede, Enable: enable}
			if file != "" {
				plan, environment, err := readPlan(cmd, file)
				if err != nil {
					return err
				}
				request.Plan = plan
				if environment != "" && !cmd.Flags().Changed("env") {
					a.Target.Environment = environment
				}
			}
			n, err := a.Connect()
			if err != nil {
				return err
			}
			request.Environment = n.Environment
			if file == "" {
				request.FromTemplate, err = from.message(cmd, n)
				if err != nil {
					return err
				}
			}
			start := func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.StartRolloutResponse, error) {
				request.Write = o
				return n.Rollouts.Start(ctx, request)
			}
			started, err := command.Send(cmd.Context(), a, write, start)
			if err != nil {
				return err
			}
			return reportStart(cmd.Context(), a, n, &w, write, request, started)
		},
	}
	f := c.Flags()
	f.StringVarP(&file, "file", "f", "", "plan file in YAML or JSON, or - for standard input")
	f.BoolVar(&supersede, "supersede", false, "replace the running rollout; with the same candidate, change only what the options name")
	f.BoolVar(&enable, "enable", false, "enable a disabled flag in the same write, with its off variant as the default")
	from.addFlags(c)
	write = command.WriteFlags(c, fsm.StartRollout{})
	command.Confirming(c, "starting a candidate whose last rollout was aborted, or "+command.EndingStop)
	command.AddWaitFor(c, write)
	w.addFlags(c)
	return a.Printing(a.Scoped(c), "table", "json", "yaml")
}

// reportStart reports a new rollout, or why none was started, and with --wait follows it.
func reportStart(
	ctx context.Context, a *command.App, n *remote.Node, w *waitOptions, write *command.Writing,
	request *hoistv1.StartRolloutRequest, started *hoistv1.StartRolloutResponse,
) error {
	if o := started.GetOverview(); o != nil && a.Output == "table" {
		a.Notef("steps:        %s", o.GetSteps())
		a.Notef("metrics:      %s", o.GetMetrics())
		a.Notef("applications: %s", o.GetApplications())
	}
	isDryRun := started.GetReceipt().GetDryRun()
	if isDryRun {
		showProbes(a, started.GetProbes())
	}
	for _, warning := range started.GetWarnings() {
		a.Notef("warning: %s", warning)
	}
	if isDryRun {
		return reportDryRun(a, started)
	}
	if w.wait && started.GetReceipt().GetChangeId() != "" {
		if err := awaitStart(ctx, a, n, w, request, started); err != nil {
			return err
		}
	}
	r := started.GetRollout()
	write.PrintsRecord = w.wait
	result := fmt.Sprintf("started at revision %d", started.GetReceipt().GetRevision())
	if !started.GetReceipt().GetChanged() {
		result = "is already running with this plan"
	}
	switch {
	case started.GetReceipt().GetChangeId() != "":
		return a.Report(ctx, n, write, started, "")
	case r == nil && w.wait:
		a.Notef(alreadyServed)
		return cmp.Or(printServedSummary(a, request), a.AwaitClients(ctx, n, write, started))
	case r == nil:
		fmt.Fprintln(a.Stdout, alreadyServed)
		return a.AwaitClients(ctx, n, write, started)
	case w.wait:
		a.Notef("rollout %s %s", r.GetId(), result)
		if err := a.AwaitClients(ctx, n, write, started); err != nil {
			return err
		}
		return awaitRollout(ctx, a, n, r.GetId(), true, w)
	case a.Output != "table":
		return cmp.Or(a.ShowMessage(started), a.AwaitClients(ctx, n, write, started))
	}
	a.Print("rollout %s %s\n", r.GetId(), result)
	if steps := request.GetFromTemplate().GetSteps(); request.GetSupersede() && len(steps) > 0 && steps[0] < r.GetWeight() {
		a.Notef("note: the steps below %v %% are omitted; to lower it: hoist rollout abort %s --to PERCENT%s",
			r.GetWeight(), r.GetId(), a.ScopedOptions())
	}
	if r.GetReason() == string(model.ReasonManual) {
		a.Notef("it is still paused; to continue: hoist rollout resume %s%s", r.GetId(), a.ScopedOptions())
	}
	a.Notef("to watch it: hoist rollout watch %s -e %s%s", r.GetId(), n.Environment, a.Target.Options)
	return a.AwaitClients(ctx, n, write, started)
}

const alreadyServed = "the flag already serves the target: nothing to roll out"

// awaitStart waits until the change request of a start is applied, and then makes started the response of a direct start.
func awaitStart(
	ctx context.Context, a *command.App, n *remote.Node, w *waitOptions,
	request *hoistv1.StartRolloutRequest, started *hoistv1.StartRolloutResponse,
) error {
	summary, err := summarizeRequest(request)
	if err != nil {
		return err
	}
	change, err := awaitApplied(ctx, a, n, started.GetReceipt(), w, summary)
	if err != nil {
		return err
	}
	rollouts, err := command.RolloutsOfChange(ctx, n, change, started.GetReceipt().GetEpoch())
	started.Rollout, started.Receipt = cmp.Or(rollouts...), receiptOfApplied(started.GetReceipt(), change)
	return err
}

// summarizeRequest returns the part of the record of --wait that is known without a rollout.
func summarizeRequest(request *hoistv1.StartRolloutRequest) (rolloutSummary, error) {
	if request.GetPlan() == "" {
		return rolloutSummary{Flag: request.GetFromTemplate().GetFlag(), Candidate: request.GetFromTemplate().GetVariant()}, nil
	}
	plan, err := rollout.ParsePlan([]byte(request.GetPlan()))
	if err != nil {
		return rolloutSummary{}, err
	}
	return rolloutSummary{Flag: plan.Flag, Candidate: plan.Target.Variant}, nil
}

// printServedSummary prints the record of --wait for a start that needed no rollout, such as that of a repeated pipeline.
func printServedSummary(a *command.App, request *hoistv1.StartRolloutRequest) error {
	summary, err := summarizeRequest(request)
	if err != nil {
		return err
	}
	summary.Verdict, summary.Weight, summary.Cause = "completed", 100, alreadyServed
	return printSummary(a, summary)
}

// showProbes shows the result of each query.
func showProbes(a *command.App, probes []*hoistv1.RolloutProbe) {
	if a.Output == "table" && len(probes) > 0 {
		var rows [][]string
		for _, p := range probes {
			if p.GetValue() == "" || p.GetVerdict() == string(model.VerdictNoData) {
				p.Value, p.Result = "-", nil
			}
			rows = append(rows, []string{p.GetName(), p.GetVerdict(), resultsText(p), strings.Join(strings.Fields(p.GetQuery()), " ")})
		}
		output.Table(a.Stdout, []string{"NAME", "VERDICT", "VALUE", "QUERY"}, rows)
	}
}

// reportDryRun reports that a plan is valid. It fails if a query cannot be run. A query that does not pass is only a warning, because a
// candidate without users has no data yet.
func reportDryRun(a *command.App, started *hoistv1.StartRolloutResponse) error {
	var unmeasured error
	for _, p := range started.GetProbes() {
		if p.GetVerdict() == string(model.VerdictError) {
			unmeasured = failure.New("correct its address or its query", "%s cannot be measured (dry run, nothing started)", p.GetName())
		}
	}
	if a.Output != "table" {
		return cmp.Or(a.ShowMessage(started), unmeasured)
	}
	if unmeasured != nil {
		return unmeasured
	}
	if r := started.GetRollout(); r != nil {
		a.Notef("note: rollout %s is already running with this plan, so no rollout would start and no query was run", r.GetId())
	} else if !started.GetReceipt().GetChanged() {
		a.Notef("note: the flag already serves the target, so no rollout would start and no query was run")
	}
	fmt.Fprintln(a.Stdout, "the plan is valid for the flag (dry run, nothing started)")
	return nil
}
