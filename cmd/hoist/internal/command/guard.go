// This file implements the --guard options of write commands, and waiting for a guard.

package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// guardOptions holds the guard options of a write. The server validates them.
type guardOptions struct {
	duration, template string
}

// addGuardOptions adds --guard and --guard-template if the command sends can be guarded. A kill accepts them without showing them, so that
// a script that adds them to every write can still kill; the server then warns that it ignores them.
func (a *App) addGuardOptions(c *cobra.Command, w *Writing, sends fsm.Command) {
	_, kills := sends.(fsm.Kill)
	if !kills && !fsm.Guardable(sends) {
		return
	}
	f := c.Flags()
	f.StringVar(&w.guard.duration, "guard", "",
		"revert the write if a metric fails within this duration, such as 15m; off overrides the policy's default")
	f.StringVar(&w.guard.template, "guard-template", "",
		"template whose global metrics the guard measures (default: the policy's, or the default template)")
	if kills {
		f.Lookup("guard").Hidden, f.Lookup("guard-template").Hidden = true, true
		return
	}
	f.Lookup("wait").Usage = "wait for the result of the write's guard; without a guard, " + f.Lookup("wait").Usage
	inner := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		w.GuardTimeout = a.WaitLimit(cmd)
		if w.guard.duration == "" && (f.Changed("guard") || f.Changed("guard-template")) {
			return failure.Usage(cmd, "--guard needs a duration, such as 15m, or off")
		}
		return inner(cmd, args)
	}
}

// WaitLimit returns the limit of a wait for a guard: an explicit --timeout, or else 0 for none.
func (a *App) WaitLimit(cmd *cobra.Command) time.Duration {
	if cmd.Flags().Changed("timeout") {
		return a.Timeout
	}
	return 0
}

// ReportGuard announces the guard that a write started, if any. With --wait it returns the guard's result as an error. Report calls it.
func (a *App) ReportGuard(ctx context.Context, n *remote.Node, w *Writing, receipt *hoistv1.Receipt) error {
	id := receipt.GetGuardId()
	if id == "" {
		return a.awaitEarlierGuards(ctx, n, w, receipt)
	}
	if slices.Contains(output.WarningCodes(receipt), phrase.CodeNotMeasured) {
		a.Notef("to measure it when users get it: hoist guard measure %s --wait%s", id, a.Target.Options)
		return nil
	}
	if !w.Wait && !receipt.GetChanged() {
		return nil
	}
	if !w.Wait {
		a.Notef("guard %s reverts this write if a metric fails; to follow it: hoist guard get %[1]s --wait%s", id, a.Target.Options)
		return nil
	}
	g, err := a.AwaitGuard(ctx, n, id, receipt.GetRevision(), w.GuardTimeout)
	if err != nil {
		return err
	}
	return a.GuardResult(g)
}

// awaitEarlierGuards implements --wait for a write that changed nothing. Its result is that of the first earlier guard that does not pass.
func (a *App) awaitEarlierGuards(ctx context.Context, n *remote.Node, w *Writing, receipt *hoistv1.Receipt) error {
	if !w.Wait {
		return nil
	}
	began := time.Now()
	for _, id := range receipt.GetEarlierGuardIds() {
		left := w.GuardTimeout
		if left > 0 {
			left = max(left-time.Since(began), guardPollInterval)
		}
		g, err := a.AwaitGuard(ctx, n, id, receipt.GetRevision(), left)
		if err != nil {
			return err
		}
		if g.GetOutcome() == sentence.OutcomeReverted && g.GetEndRevision() <= receipt.GetRevision() {
			return &failure.Error{
				Code:    failure.ExitPaused,
				Message: fmt.Sprintf("the write that failed guard %s is served again, and is unverified: %s", id, g.GetReason()),
				Try:     failure.Step("hoist guard accept "+id+a.Target.Options, "to keep it"),
			}
		}
		if err := a.GuardResult(g); err != nil {
			return err
		}
	}
	return nil
}

const guardPollInterval = 250 * time.Millisecond

// AwaitGuard returns a guard when it has ended, or as it was last seen when the timeout expires. A timeout of 0 means no limit. It
// continues through leader changes and restarts. revision is that of the guarded write, or 0 if it is unknown.
func (a *App) AwaitGuard(ctx context.Context, n *remote.Node, id string, revision uint64, timeout time.Duration) (*hoistv1.Guard, error) {
	limited := ctx
	if timeout > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	defer a.Progress("waiting for guard " + id)()
	var last *hoistv1.Guard
	outage := Outage{App: a, Node: n, Responded: revision > 0}
	for {
		// The call uses ctx, so that its own timeout during an outage is not mistaken for the end of the wait.
		got, err := n.Guards.Get(ctx, &hoistv1.GetGuardRequest{Id: id,
			Read: &hoistv1.ReadOptions{
				Consistency: hoistv1.Consistency_CONSISTENCY_LOCAL,
				MinRevision: cmp.Or(revision, last.GetWriteRevision()),
			}})
		switch g := got.GetGuard(); {
		case err == nil && g.GetStatus() != string(model.GuardRunning):
			if g.GetStatus() == string(model.GuardReverted) {
				a.warnOfEdgesBehind(ctx, n, g.GetEnvironment(), g.GetEndRevision(), "guard "+id, "the reverted write")
			}
			return g, nil
		case err == nil:
			if last == nil || g.GetUntil().AsTime().After(last.GetUntil().AsTime()) {
				a.Notef("guard %s measures template %s until %s …", id, g.GetTemplate(), output.Time(g.GetUntil()))
			}
			if g.GetReason() != "" && g.GetReason() != last.GetReason() {
				a.Notef("guard %s: %s", id, g.GetReason())
			}
			last = g
			outage.Reset()
		case client.Info(err).GetCode() != "BEHIND" && connect.CodeOf(err) != connect.CodeDeadlineExceeded:
			if err := outage.Wait(limited, err); err != nil && limited.Err() == nil {
				return nil, err
			}
		}
		if timing.SleepUntil(limited, time.Now().Add(guardPollInterval)) {
			continue
		}
		if last != nil && errors.Is(limited.Err(), context.DeadlineExceeded) {
			return last, nil
		}
		return nil, cmp.Or(err, limited.Err())
	}
}

// GuardResult maps the status of a guard after a wait to an exit code. A write that users cannot get yet is no failure.
func (a *App) GuardResult(g *hoistv1.Guard) error {
	name, show := "guard "+g.GetId(), "hoist guard get "+g.GetId()+a.Target.Options
	fail := func(code int, format string, args ...any) error {
		return &failure.Error{Code: code, Message: name + fmt.Sprintf(format, args...), Try: cmp.Or(a.GuardNextStep(g), show)}
	}
	switch status := model.GuardStatus(g.GetStatus()); {
	case status == model.GuardPassed:
		a.Notef("%s passed: %s", name, g.GetReason())
		return nil
	case status == model.GuardAccepted:
		a.Notef("%s was %s", name, g.GetReason())
		return nil
	case status == model.GuardNotMeasured:
		a.Notef("%s: not measured: %s\n next: %s", name, g.GetReason(), output.Lines(a.GuardNextStep(g)))
		return nil
	case status == model.GuardRunning:
		show += " --wait"
		return fail(failure.ExitTimeout, " is still running after the timeout")
	case status == model.GuardReverted:
		show = failure.Step(show, "if the write was at fault and came from flag files, also revert its commit")
		return fail(failure.ExitRolledBack, " reverted the write at revision %d: %s", g.GetEndRevision(), g.GetReason())
	case status == model.GuardConflict:
		return fail(failure.ExitConflict, " could not revert the write, which is failing and still live: %s; %s",
			g.GetReason(), g.GetConflict())
	case g.GetOutcome() == sentence.OutcomeFailingAndLive:
		return fail(failure.ExitPaused, " ended, and the write is failing and still live: %s", g.GetReason())
	case g.GetOutcome() == sentence.OutcomeReverted:
		return fail(failure.ExitPaused, " ended, and the write is no longer in effect: %s", g.GetReason())
	case status == model.GuardCancelled:
		return fail(failure.ExitPaused, " was cancelled and reverted nothing: %s", cmp.Or(g.GetReason(), "no reason given"))
	}
	return fail(failure.ExitPaused, " ended as %s; the write is unverified, and was not reverted: %s", g.GetStatus(), g.GetReason())
}

// GuardNextStep returns the command that resolves an ended guard with its purpose, or "" if none is needed.
func (a *App) GuardNextStep(g *hoistv1.Guard) string {
	if g.GetNextCommand() == "" {
		return ""
	}
	return failure.Step(g.GetNextCommand()+a.Target.Options, g.GetNextPurpose())
}

// GuardOutcome returns the outcome of a guard in words, or its status if it has no outcome.
func GuardOutcome(g *hoistv1.Guard) string {
	return cmp.Or(sentence.OutcomeWords(g.GetOutcome()), output.StatusWords(g.GetStatus()))
}

// ListFailingWrites returns the guards of an environment whose writes are failing and still live, and have not been changed since.
func ListFailingWrites(ctx context.Context, n *remote.Node, environment string) ([]*hoistv1.Guard, error) {
	list, err := n.Guards.List(ctx, &hoistv1.ListGuardsRequest{Environment: environment, Status: sentence.OutcomeFailingAndLive})
	return slices.DeleteFunc(list.GetGuards(), func(g *hoistv1.Guard) bool { return g.GetNextCommand() == "" }), err
}
