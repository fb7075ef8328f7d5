package rolloutcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Rollout returns the "hoist rollout" command.
func Rollout(a *command.App) *cobra.Command {
	return command.Noun("rollout", "Gradually release a variant or a config value, with automatic rollback based on metrics",
		"  hoist rollout start checkout\n  hoist rollout status checkout\n  hoist rollout abort checkout",
		[]string{"rollouts"},
		rolloutStartCommand(a), rolloutStatusCommand(a), rolloutListCommand(a), rolloutGetCommand(a), rolloutWatchCommand(a),
		rolloutHistoryCommand(a), rolloutExplainCommand(a), rolloutReplayCommand(a), rolloutConvertCommand(a),
		rolloutActionCommand(a, "pause", "Pause a rollout at its current step", "paused"),
		rolloutActionCommand(a, "resume", "Resume a paused rollout; an analysis that paused it starts again", "resumed"),
		rolloutPromoteCommand(a),
		rolloutActionCommand(a, "skip", "Skip the next step; requires --reason and is recorded as a manual override", "advanced"),
		rolloutActionCommand(a, "approve", "Approve the step that awaits approval; the user who started the rollout cannot", "approved"),
		rolloutAbortCommand(a),
		rolloutActionCommand(a, "retry", "Restart an aborted or rolled back rollout at its first step", "restarted"),
		rolloutActionCommand(a, "dismiss", "End the preview that an aborted blue-green rollout kept", "dismissed"))
}

// rolloutStatusCommand with --wait behaves like "rollout start --wait" after the start, with the same exit codes, so that an interrupted
// pipeline can resume waiting.
func rolloutStatusCommand(a *command.App) *cobra.Command {
	var w waitOptions
	c := &cobra.Command{
		Use: "status ID", Short: "Show the status of a rollout; with --wait, wait until it ends",
		Long:    "Show the steps of a rollout and the metrics of its current attempt. -o wide adds the metrics of earlier attempts.",
		Example: "  hoist rollout status checkout-42\n  hoist rollout status checkout-42 --wait --timeout 1h",
		Args:    command.Takes("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := a.Connect()
			if err != nil {
				return err
			}
			w.applyTimeout(cmd, a)
			if w.wait {
				return awaitRollout(cmd.Context(), a, n, args[0], false, &w)
			}
			r, err := getRollout(cmd.Context(), n, args[0])
			if err != nil {
				return err
			}
			if a.Output != "table" && a.Output != "wide" {
				return a.ShowMessage(r)
			}
			if a.ShowsPages() {
				a.ShowPage(func(p *output.Page) { addRollout(p, r, a.Target.Options, time.Now()) })
				return nil
			}
			for _, line := range rolloutStatusLines(r, time.Now(), a.Output == "wide") {
				a.Print("%s\n", line)
			}
			return nil
		},
	}
	w.addFlags(c)
	return a.Printing(a.Scoped(c), "table", "wide", "json", "yaml")
}

func getRollout(ctx context.Context, n *remote.Node, id string) (*hoistv1.Rollout, error) {
	response, err := n.Rollouts.Get(ctx, &hoistv1.GetRolloutRequest{Environment: n.Environment, Id: id})
	return response.GetRollout(), err
}

func rolloutListCommand(a *command.App) *cobra.Command {
	var flag string
	var live bool
	c := &cobra.Command{
		Use: "list", Annotations: command.Subject("FLAG", "flag"), Aliases: []string{"ls"},
		Short:   "List the rollouts of an environment, newest first",
		Example: "  hoist rollout list\n  hoist rollout list --live -e production",
		Args:    command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			all, err := n.Rollouts.List(ctx, &hoistv1.ListRolloutsRequest{Environment: n.Environment, Flag: flag, Live: live})
			if err != nil {
				return err
			}
			v := output.View{Message: all, Header: []string{"ID", "FLAG", "PHASE", "STEP", "WEIGHT", "TO", "CAUSE"}, Wide: 1}
			for _, r := range all.GetRollouts() {
				v.Names = append(v.Names, r.GetId())
				v.Rows = append(v.Rows, []string{r.GetId(), r.GetFlag(), phaseText(r), fmt.Sprintf("%d/%d", r.GetStep(), len(r.GetSteps())),
					sentence.PercentCell(servedWeight(r)), candidateText(r), r.GetCause()})
			}
			if err := a.ShowList(v, "No rollouts found in %s.", n.Environment); err != nil || !a.ShowsPages() {
				return err
			}
			showWaits(a, all.GetRollouts())
			return nil
		}),
	}
	c.Flags().StringVar(&flag, "flag", "", "only rollouts of this flag")
	c.Flags().BoolVar(&live, "live", false, "only rollouts that have not ended")
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

// showWaits prints why each rollout that is paused or lacks a verdict waits.
func showWaits(a *command.App, rollouts []*hoistv1.Rollout) {
	isUndecided := func(m *hoistv1.RolloutMetric) bool { // a list has only the newest measurement
		return !m.GetDryRun() && len(m.GetMeasurements()) > 0 && m.GetMeasurements()[0].GetVerdict() != string(model.VerdictSuccessful)
	}
	for _, r := range rollouts {
		isHeld := r.GetReason() != "" || r.GetFreeze() != nil || r.GetProxies() != "" || slices.ContainsFunc(r.GetMetrics(), isUndecided)
		if r.GetEndedAt() == nil && isHeld && r.GetSummary() != "" {
			fmt.Fprintln(a.Stdout)
			a.ShowPage(func(p *output.Page) { p.Item(output.Bold.Of(r.GetId()+"  "), output.Plain.Of(r.GetSummary())) })
		} else if r.GetRemainingWeight() > 0 {
			fmt.Fprintln(a.Stdout)
			a.ShowPage(func(p *output.Page) { p.Item(output.Bold.Of(r.GetId()+"  "), output.Plain.Of(remainingText(r))) })
		}
	}
}

func rolloutGetCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "get ID", Short: "Print a rollout in full: plan, metrics, measurements and events",
		Example: "  hoist rollout get checkout-42 -o yaml", Args: command.Takes("ID"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			r, err := getRollout(ctx, n, args[0])
			if err != nil {
				return err
			}
			return a.ShowMessage(r)
		}),
	}
	return a.Printing(a.Scoped(c), "json", "yaml")
}

// phaseText returns the phase, with the reason for waiting if there is one.
func phaseText(r *hoistv1.Rollout) string {
	if r.GetHold() != nil {
		return r.GetPhase() + "(held)"
	}
	if r.GetReason() != "" {
		return r.GetPhase() + "(" + r.GetReason() + ")"
	}
	return r.GetPhase()
}

// candidateText returns the variant that a rollout releases, with its value for a config.
func candidateText(r *hoistv1.Rollout) string {
	if r.GetValue() != nil {
		return r.GetCandidate() + " (" + output.Value(r.GetValue()) + ")"
	}
	return r.GetCandidate()
}

// servedWeight returns the percentage of users who get the candidate, from the rollout or from the split to which it has returned.
func servedWeight(r *hoistv1.Rollout) float64 { return max(r.GetWeight(), r.GetRemainingWeight()) }

// remainingText returns the status of a rollout that has returned to a split.
func remainingText(r *hoistv1.Rollout) string {
	return fmt.Sprintf("stopped: %s still get %s", sentence.Percent(r.GetRemainingWeight()), r.GetCandidate())
}
