package rolloutcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// rolloutActionCommand returns the command for one manual transition.
func rolloutActionCommand(a *command.App, action, short, pastTense string) *cobra.Command {
	move := &hoistv1.MoveRolloutRequest{}
	c := &cobra.Command{
		Use:     action + " ID",
		Short:   short,
		Example: "  hoist rollout " + action + ` checkout-42 --reason "requested by support"`,
	}
	c.Flags().StringVar(&move.Reason, "reason", "", "reason, recorded with the rollout and in the audit log")
	return withRolloutAction(a, c, func() string { return action }, move, pastTense)
}

// partialAbort is the action of the API for an abort with a percentage.
const partialAbort = "abort-to"

func rolloutAbortCommand(a *command.App) *cobra.Command {
	move := &hoistv1.MoveRolloutRequest{}
	c := &cobra.Command{
		Use:   "abort ID",
		Short: "Abort a rollout: immediately serve the flag's definition again",
		Long: `End a rollout, and immediately serve the flag's definition again.

--to lowers the rollout, or ends it where it is: the same write stores a split in which that percentage keeps the candidate. A later start
continues with those users. In a protected environment, --to needs --change TITLE, or an operator with --reason.`,
		Example: "  hoist rollout abort checkout-42 --reason \"requested by support\"\n  hoist rollout abort checkout-42 --to 10%",
	}
	c.Flags().StringVar(&move.Reason, "reason", "", "reason, recorded with the rollout and in the audit log")
	to := c.Flags().String("to", "", "the percentage that keeps the candidate; at most the served percentage, and below 100")
	c = withRolloutAction(a, c, func() string {
		if c.Flags().Changed("to") {
			return partialAbort
		}
		return "abort"
	}, move, "aborted")
	abort := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("to") {
			percentage, err := input.ParsePercent(*to)
			if err != nil {
				return failure.Usage(cmd, "invalid --to %q: expected a percentage, such as 10%%", *to)
			}
			move.To = percentage
		} else if slices.ContainsFunc([]string{"change", "edit-change", "start-at"}, cmd.Flags().Changed) {
			return failure.Usage(cmd, "a plain abort is always immediate; only an abort with --to can go into a change request")
		}
		return abort(cmd, args)
	}
	return c
}

func rolloutPromoteCommand(a *command.App) *cobra.Command {
	move := &hoistv1.MoveRolloutRequest{}
	var full bool
	c := &cobra.Command{
		Use:   "promote ID",
		Short: "Advance to the next step; --full completes the rollout immediately",
		Long: `End the current step and advance to the next one. --full skips all remaining steps and serves the candidate to all users; it requires --reason
and is recorded as a manual override.

--wait waits only for the servers to apply the write. To wait for the result of the rollout, run hoist rollout status ID --wait.`,
		Example: "  hoist rollout promote checkout-42\n  hoist rollout promote checkout-42 --full --reason \"verified by hand\"",
	}
	c.Flags().StringVar(&move.Reason, "reason", "", "reason, recorded with the rollout and in the audit log")
	c.Flags().BoolVar(&full, "full", false, "complete the rollout immediately, skipping the remaining steps")
	return withRolloutAction(a, c, func() string {
		if full {
			return "promote-full"
		}
		return "promote"
	}, move, "promoted")
}

// withRolloutAction makes c perform a rollout transition. action is a function because it may depend on options, which are parsed only when
// the command runs. options has the fields that they set.
func withRolloutAction(
	a *command.App, c *cobra.Command, action func() string, options *hoistv1.MoveRolloutRequest, pastTense string,
) *cobra.Command {
	var w *command.Writing
	c.Args = command.Takes("ID")
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		var before *hoistv1.Rollout
		if action() == "resume" || action() == "retry" {
			// The rollout only explains the result. If it cannot be read, the write reports why.
			if got, err := n.Rollouts.Get(ctx, &hoistv1.GetRolloutRequest{Environment: n.Environment, Id: args[0]}); err == nil {
				before = got.GetRollout()
			}
		}
		restart := failure.Step(fmt.Sprintf("hoist rollout abort %s -e %s%s", args[0], n.Environment, a.Target.Options),
			"then retry, to start again")
		response, err := command.Send(ctx, a, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.MoveRolloutResponse, error) {
			return n.Rollouts.Move(ctx, &hoistv1.MoveRolloutRequest{
				Environment: n.Environment,
				Id:          args[0],
				Move:        action(),
				Reason:      options.GetReason(),
				To:          options.GetTo(),
				Write:       o,
			})
		})
		if err != nil {
			if f := failure.From(err); action() == "retry" && f.Code == failure.ExitConflict && model.Phase(before.GetPhase()).Live() {
				f.Try = restart
				return f
			}
			if f := failure.From(err); action() == "abort" && f.Code == failure.ExitConflict {
				if r, err := getRollout(ctx, n, args[0]); err == nil && model.Phase(r.GetPhase()) == model.PhaseCompleted {
					f.Message = "rollout " + r.GetId() + " has completed; undo reverts it, unless the flag has been edited since"
					f.Try = fmt.Sprintf("hoist flag undo %s -e %s%s", r.GetFlag(), n.Environment, a.Target.Options)
					if option := command.ChangeOption(ctx, n); option != "" {
						f.Try += option + "\n   or: " + failure.Step(f.Try+" --comment REASON", "to turn a feature off at once")
					}
					return f
				}
			}
			if f := failure.From(err); action() == partialAbort && f.Code == failure.ExitConflict {
				if r, err := getRollout(ctx, n, args[0]); err == nil && !model.Phase(r.GetPhase()).Live() && r.GetSeat() == "default" {
					f.Try = fmt.Sprintf("hoist flag set %s --split %s=%v%%,%s=%v%%%s",
						r.GetFlag(), r.GetCandidate(), options.GetTo(), r.GetStable(), 100-options.GetTo(), a.ScopedOptions())
					return f
				}
			}
			return err
		}
		if noData := string(model.ReasonNoData); before.GetReason() == noData && response.GetRollout().GetReason() == noData {
			return cmp.Or[error](a.Report(ctx, n, w, response, "rollout "+args[0]+" is still paused"), &failure.Error{
				Code:    failure.ExitPaused,
				Message: "resume does not end a wait for data. " + response.GetRollout().GetSummary(),
				Try: restart + "\n   or: " + failure.Step(
					"hoist rollout promote "+args[0]+a.ScopedOptions(),
					"to advance without data",
				),
			})
		}
		receipt := response.GetReceipt()
		isApplied, result := !receipt.GetDryRun() && receipt.GetChangeId() == "", "rollout "+args[0]+" "+pastTense
		if action() == "retry" && w.Wait && !receipt.GetDryRun() && w.EditChange == "" {
			return awaitRetry(ctx, a, n, w, response, args[0], a.WaitLimit(c))
		}
		if err := a.Report(ctx, n, w, response, result); err != nil {
			return err
		}
		if r := response.GetRollout(); w.Wait && isApplied && action() != "pause" && model.Phase(r.GetPhase()).Live() {
			a.Notef("note: the rollout continues and can still fail; --wait has only waited for the servers to apply this write")
			a.Notef("to wait for its result: hoist rollout status %s --wait -e %s%s", r.GetId(), n.Environment, a.Target.Options)
		}
		if r := response.GetRollout(); isApplied && action() == partialAbort && options.GetTo() > 0 {
			a.Notef("note: %v %% keep %q, and no metric watches flag %s any more", options.GetTo(), r.GetCandidate(), r.GetFlag())
			a.Notef("to continue with those users: hoist rollout retry %s%s", r.GetId(), a.ScopedOptions())
		} else if isApplied && command.RemovalCommand(r) != "" {
			a.Notef("note: %s", r.GetOutcome())
			a.Notef("to take it from those users too: %s%s", command.RemovalCommand(r), a.Target.Options)
		}
		for _, x := range response.GetRollout().GetWaits() {
			if m := action(); m == "resume" || m == "approve" { // the rollout is still blocked
				a.Notef("still: %s", waitLine(x))
			}
		}
		return nil
	})
	sends := fsm.TransitionRollout{Action: model.RolloutAction(action())}
	if c.Flags().Lookup("to") != nil { // it can then go into a change request
		sends.To = new(model.Percent)
	}
	c, w = a.Changing(c, sends)
	if action() == "retry" {
		c.Flags().Lookup("wait").Usage = "wait until the rollout ends or needs an operator, and return its result as the exit code"
	}
	return c
}

// awaitRetry reports a retry, and follows the new attempt as "rollout start --wait" does. With -o json or yaml, the only document on
// standard output is the response to the retry. A limit of 0 means none.
func awaitRetry(
	ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, retried *hoistv1.MoveRolloutResponse, id string,
	limit time.Duration,
) (err error) {
	w.Wait, w.PrintsRecord = false, a.Output == "table" // it waits for the rollout, and not for the servers
	wait := &waitOptions{timeout: limit, noRecord: !w.PrintsRecord}
	if retried.GetReceipt().GetChangeId() != "" {
		change, err := awaitApplied(ctx, a, n, retried.GetReceipt(), wait, rolloutSummary{Rollout: id})
		if err != nil {
			return err
		}
		retried.Receipt = receiptOfApplied(retried.GetReceipt(), change)
	}
	receipt, result := retried.GetReceipt(), "rollout "+id+" restarted"
	wait.fromRevision = receipt.GetRevision()
	if w.PrintsRecord {
		a.Notef("%s at revision %d", result, receipt.GetRevision())
		err = a.AwaitClients(ctx, n, w, retried)
	} else {
		err = a.Report(ctx, n, w, retried, result)
	}
	if err != nil {
		return err
	}
	// This read waits for the retry. A server that lags would otherwise report the result of the previous attempt.
	if _, err := n.Rollouts.Get(ctx, &hoistv1.GetRolloutRequest{Environment: n.Environment, Id: id,
		Read: &hoistv1.ReadOptions{Epoch: receipt.GetEpoch(), MinRevision: receipt.GetRevision()}}); err != nil {
		return err
	}
	return awaitRollout(ctx, a, n, id, true, wait)
}
