package envcmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/rollout"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// envBudgetCommand validates a budget locally before sending it, and prints the current budget except in a dry run. Budgets are replicated,
// so a new leader continues to measure them.
func envBudgetCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var file string
	var remove bool
	c := &cobra.Command{
		Use:         "budget",
		Annotations: command.Subject("ENV", "env"),
		Short:       "Show, set or remove the error budget of an environment",
		Long: `Show an environment's error budget, its burn rate, and all freezes. -f sets the budget and --remove removes it.

The leader measures the budget in Prometheus. While the burn rate is high enough to page, no rollout advances. When the budget is exhausted,
the environment is frozen as with "hoist env freeze" until the budget recovers. The file, in YAML:

  objective: 0.999
  period: 30d           # the default
  interval: 1m
  address: http://prometheus:9090
  bad: sum(rate(http_requests_total{code=~"5.."}[{{window}}]))
  total: sum(rate(http_requests_total[{{window}}]))`,
		Example: "  hoist env budget -e production\n  hoist env budget -e production -f budget.yaml\n  hoist env budget -e production --remove",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if file != "" && remove {
				return failure.Usage(cmd, "-f and --remove are mutually exclusive")
			}
			document := ""
			if file != "" {
				data, err := os.ReadFile(file)
				if err != nil {
					return failure.New("another -f FILE", "cannot read the budget: %v", err)
				}
				budget, err := rollout.ParseBudget(charset.Decode(data))
				if err != nil {
					return &failure.Error{Code: failure.ExitUsage, Message: file + ": " + output.ProblemLines(err),
						Try: "hoist help env budget lists all fields"}
				}
				if document, err = input.CanonicalJSON(budget); err != nil {
					return err
				}
			}
			n, err := a.Connect()
			if err != nil {
				return err
			}
			if file != "" || remove {
				response, err := command.Send(cmd.Context(), a, w,
					func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.SetBudgetResponse, error) {
						return n.Rollouts.SetBudget(ctx, &hoistv1.SetBudgetRequest{Environment: n.Environment, Budget: document, Write: o})
					})
				if err != nil {
					return err
				}
				if w.DryRun {
					return a.Report(cmd.Context(), n, w, response, "error budget of "+n.Environment+" changed")
				}
			}
			return showBudget(cmd.Context(), a, n)
		},
	}
	c.Flags().StringVarP(&file, "file", "f", "", "budget file, YAML or JSON")
	c.Flags().BoolVar(&remove, "remove", false, "remove the budget and its freeze")
	w = command.WriteFlags(c, fsm.PutBudget{})
	return a.Printing(a.Scoped(c), "table", "json", "yaml")
}

func showBudget(ctx context.Context, a *command.App, n *remote.Node) error {
	response, err := n.Rollouts.GetBudget(ctx, &hoistv1.GetBudgetRequest{Environment: n.Environment})
	if err != nil {
		return err
	}
	if a.Output != "table" {
		return a.ShowMessage(response)
	}
	b := response.GetBudget()
	if b == nil {
		a.Print("environment %s has no error budget\n", n.Environment)
	} else {
		a.Print("objective  %g%% over %s, measured every %s at %s\n", b.GetObjective()*100, output.DurationText(b.GetPeriod()),
			output.DurationText(b.GetInterval()), cmp.Or(b.GetAddress(), "source "+b.GetSource()))
		a.Print("burning    %s\n", budgetText(b))
		if b.GetFailing() != "" {
			a.Print("failing    cannot measure the budget: %s\n", b.GetFailing())
		}
	}
	for _, f := range response.GetFreezes() {
		a.Print("frozen     %s\n", freezeText(f))
	}
	return nil
}

func freezeText(f *hoistv1.Freeze) string {
	until := "until it is unfrozen"
	if f.GetKind() == "budget" {
		until = "until the budget recovers"
	} else if f.GetUntil() != nil {
		until = "until " + output.Time(f.GetUntil())
	}
	scope := cmp.Or(strings.TrimSpace(f.GetOf()+" "+f.GetFlag()), "environment")
	return fmt.Sprintf("%s %s %s: %s", scope, output.ByActor(f.GetBy()), until, f.GetReason())
}

// budgetText describes whether the budget burns too fast, with the last measurement if there is one.
func budgetText(b *hoistv1.Budget) string {
	switch {
	case b.GetTier() != "":
		return b.GetTier() + ": " + b.GetNumbers()
	case b.GetAt() != nil:
		return "no: " + b.GetNumbers()
	}
	return "no"
}
