package rolloutcmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Guard returns the "hoist guard" command.
func Guard(a *command.App) *cobra.Command {
	c := command.Noun("guard", "List, follow and resolve the guards that revert bad writes",
		"  hoist apply -f flags --guard 15m\n  hoist guard list\n  hoist guard get 42 --wait", []string{"guards"},
		guardListCommand(a), guardGetCommand(a), guardCancelCommand(a), guardMeasureCommand(a), guardAcceptCommand(a))
	c.Long = `A guard measures the global metrics of a plan template after a write, and reverts the write if one fails. Start one with --guard on a write
of flags, configs or segments, on apply, or on a change request or promotion. "hoist env policy --guard" makes it the default.`
	for _, sub := range c.Commands() {
		if sub.Flags().Lookup("env") == nil {
			checkEnvironmentOption(a, sub)
		}
	}
	return c
}

// checkEnvironmentOption adds --env to a command whose argument is a guard. The ID alone finds the guard, so the option only confirms it.
func checkEnvironmentOption(a *command.App, c *cobra.Command) {
	env, run := command.CheckedEnvironment(c, "fail unless the guard is in this environment"), c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *env == "" {
			return run(cmd, args)
		}
		return a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			found, err := n.Guards.Get(ctx, &hoistv1.GetGuardRequest{Id: args[0]})
			if err != nil {
				return err
			}
			if actual := found.GetGuard().GetEnvironment(); actual != *env {
				return failure.Usage(cmd, "guard %s is in %s, not in %s", args[0], actual, *env)
			}
			return run(cmd, args)
		})(cmd, args)
	}
}

func guardListCommand(a *command.App) *cobra.Command {
	r := &hoistv1.ListGuardsRequest{}
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the guards of an environment, newest first",
		Example: "  hoist guard list -e production --status RUNNING", Args: command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			r.Environment = n.Environment
			all, err := n.Guards.List(ctx, r)
			if err != nil {
				return err
			}
			v := output.View{
				Message: all,
				Header:  []string{"ID", "STATUS", "OBJECTS", "BY", "UNTIL", "OUTCOME", "TEMPLATE", "REASON"},
				Wide:    2,
			}
			for _, g := range all.GetGuards() {
				v.Names = append(v.Names, g.GetId())
				v.Rows = append(v.Rows, []string{g.GetId(), g.GetStatus(), guardedObjects(g, 2), output.ActorName(g.GetAuthor()),
					output.Time(cmp.Or(g.GetEndedAt(), g.GetUntil())), listedOutcome(g), g.GetTemplate(), g.GetReason()})
			}
			return a.ShowList(v, "No guards found in %s.", n.Environment)
		}),
	}
	c.Flags().StringVar(&r.Status, "status", "", "only guards with this status or outcome, such as RUNNING, unverified or failing-and-live")
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

// guardedObjects names the first objects of a guard and counts the rest.
func guardedObjects(g *hoistv1.Guard, limit int) string {
	listed := g.GetObjects()[:min(limit, len(g.GetObjects()))]
	if rest := int(g.GetObjectCount()) - len(listed); rest > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(listed, ", "), rest)
	}
	return strings.Join(listed, ", ")
}

func guardGetCommand(a *command.App) *cobra.Command {
	var wait bool
	c := &cobra.Command{
		Use:   "get ID",
		Short: "Show a guard with its measurements, or wait for its result",
		Long: `Show a guard with its measurements. With --wait, the exit code is its result: 0 passed, accepted or not measured, 6 reverted, 5 failed but
not reverted, 10 unverified, cancelled or already failing before the write, and 7 still running after an explicit --timeout.`,
		Example: "  hoist guard get 42\n  hoist guard get 42 --wait --timeout 20m",
		Args:    command.Takes("ID"),
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		if wait {
			g, err := a.AwaitGuard(ctx, n, args[0], 0, a.WaitLimit(c))
			if err != nil {
				return err
			}
			return cmp.Or(showGuard(a, g), a.GuardResult(g))
		}
		response, err := n.Guards.Get(ctx, &hoistv1.GetGuardRequest{Id: args[0]})
		if err != nil {
			return err
		}
		if err := showGuard(a, response.GetGuard()); err != nil {
			return err
		}
		if next := a.GuardNextStep(response.GetGuard()); next != "" && !a.ShowsPages() && a.Output != "json" && a.Output != "yaml" {
			a.Notef(" next: %s", output.Lines(next))
		}
		return nil
	})
	c.Flags().BoolVar(&wait, "wait", false, "wait until the guard ends, and return its result as the exit code")
	return a.Printing(a.Remote(c), "table", "wide", "json", "yaml")
}

func showGuard(a *command.App, g *hoistv1.Guard) error {
	if a.Output != "table" && a.Output != "wide" {
		return a.ShowMessage(g)
	}
	if a.ShowsPages() {
		a.ShowPage(func(p *output.Page) { addGuard(p, g, a.GuardNextStep(g), time.Now()) })
		return nil
	}
	a.Print("%s  %s  %s\n", g.GetStatus(), g.GetEnvironment(), guardedObjects(g, len(g.GetObjects())))
	a.Print("written %s at revision %d\n", output.ByActor(g.GetAuthor()), g.GetWriteRevision())
	a.Print("guarded from %s until %s with template %s\n", output.Time(g.GetStartedAt()), output.Time(g.GetUntil()), guardTemplateText(g))
	if g.GetEndedAt() != nil {
		a.Print("ended at %s, revision %d\n", output.Time(g.GetEndedAt()), g.GetEndRevision())
	}
	details := [][2]string{
		{"summary", g.GetSummary()},
		{"change", g.GetChangeId()},
		{"comment", g.GetComment()},
		{"reason", reasonBeyondSummary(g)},
		{"not reverted", g.GetConflict()},
	}
	for _, row := range details {
		if row[1] != "" {
			a.Print("%s: %s\n", row[0], row[1])
		}
	}
	for _, m := range g.GetMetrics() {
		printMetric(a, "  ", m)
	}
	return nil
}

func guardCancelCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{Use: "cancel ID", Short: "End a running guard and keep its write", Args: command.Takes("ID"),
		Example: "  hoist guard cancel 42 --comment \"the errors come from the database migration\""}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		return command.Write(ctx, a, n, w, "guard "+args[0]+" cancelled",
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.CancelGuardResponse, error) {
				return n.Guards.Cancel(ctx, &hoistv1.CancelGuardRequest{Id: args[0], Write: o})
			})
	})
	c, w = a.ChangingAnywhere(c, fsm.EndGuard{Cancel: true})
	return c
}

func guardMeasureCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use:   "measure ID",
		Short: "Measure an unverified write again",
		Args:  command.Takes("ID"),
		Long: `Run the guard of an unverified write again, for the same duration and with the current metrics of its template. If a metric fails, the
result follows from the baseline of the first run. With --wait, the exit code is the result, as for
"hoist guard get".`,
		Example: "  hoist guard measure 42 --wait",
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		w.GuardTimeout = a.WaitLimit(c)
		done, err := command.Send(ctx, a, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.MeasureGuardResponse, error) {
			return n.Guards.Measure(ctx, &hoistv1.MeasureGuardRequest{Id: args[0], Write: o})
		})
		if err != nil {
			return err
		}
		if model.GuardStatus(done.GetGuard().GetStatus()) == model.GuardPassed {
			a.Notef("note: guard %s has already passed, so nothing is measured again", args[0])
		}
		return a.Report(ctx, n, w, done, "guard "+args[0]+" restarted")
	})
	c, w = a.ChangingAnywhere(c, fsm.ResolveGuard{})
	c.Flags().Lookup("wait").Usage = "wait until the guard ends, and return its result as the exit code"
	return c
}

func guardAcceptCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use:   "accept ID",
		Short: "Keep a write that has not passed its guard",
		Args:  command.Takes("ID"),
		Long: `Keep a write that has not passed its guard, so that repeating the write succeeds. This also ends the marks of its definitions. For a
reverted write it only ends the marks, and does not restore the write.

Where writes need approval, only an approver other than the author of the write may accept it.`,
		Example: "  hoist guard accept 42 --comment \"the dashboards are healthy\"",
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		done, err := command.Send(ctx, a, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.AcceptGuardResponse, error) {
			return n.Guards.Accept(ctx, &hoistv1.AcceptGuardRequest{Id: args[0], Write: o})
		})
		if err != nil {
			return err
		}
		if status := model.GuardStatus(done.GetGuard().GetStatus()); !w.DryRun &&
			(status == model.GuardCancelled || status == model.GuardReverted) {
			a.Notef("note: guard %s stays %s, and accepting restores nothing; repeat the write unless you have done so", args[0], status)
		}
		return a.Report(ctx, n, w, done, "guard "+args[0]+" accepted")
	})
	c, w = a.ChangingAnywhere(c, fsm.ResolveGuard{Accept: true})
	return c
}

// listedOutcome returns the outcome of a guard for a list, which lacks the summary. A failing write needs no command once it has changed.
func listedOutcome(g *hoistv1.Guard) string {
	if g.GetOutcome() == sentence.OutcomeFailingAndLive && g.GetNextCommand() == "" {
		return command.GuardOutcome(g) + " (changed since)"
	}
	return command.GuardOutcome(g)
}
