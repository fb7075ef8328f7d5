package envcmd

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// envFreezeCommand replaces only an earlier freeze by the same caller, so a short freeze cannot end another operator's indefinite one.
func envFreezeCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var reason, kind string
	var window bool
	var span time.Duration
	var scope freezeScope
	c := &cobra.Command{
		Use:         "freeze",
		Annotations: command.Subject("ENV", "env"),
		Short:       "Freeze an environment: no rollout starts, advances or completes",
		Long: `While an environment is frozen, its rollouts do not start, advance or complete, and planned changes wait. Planned ends and steps that only take a
feature away still run, and the command lists them. Aborts, rollbacks and kills still work, and metrics are still measured. The freeze ends after --for or with "hoist env unfreeze". Every hold is then extended by the time that it was frozen.`,
		Example: `  hoist env freeze -e production --reason "incident 7" --for 2h
  hoist env freeze -e production --flag new-checkout --reason "legal review"
  hoist env freeze --whole tenant --reason "release day" --window --for 24h`,
		Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			reason = cmp.Or(reason, w.Comment)
			if reason == "" {
				return failure.Usage(cmd, "--reason is missing: it is shown to operators whom the freeze blocks")
			}
			if err := scope.check(cmd); err != nil {
				return err
			}
			if window {
				kind = string(model.FreezeWindow)
			}
			n, err := a.Connect()
			if err != nil {
				return err
			}
			text := ""
			if span > 0 {
				text = span.String()
			}
			response, err := command.Send(cmd.Context(), a, w,
				func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.FreezeResponse, error) {
					return n.Rollouts.Freeze(ctx, &hoistv1.FreezeRequest{
						Environment: n.Environment,
						Reason:      reason,
						For:         text,
						Of:          scope.level(),
						Flag:        scope.flag,
						Kind:        kind,
						Write:       o,
					})
				})
			if err != nil {
				return err
			}
			description := scope.describe(n) + " frozen"
			if until := response.GetFreeze().GetUntil(); until != nil {
				description += " until " + output.Time(until)
			}
			if a.ShowsTable() {
				defer a.Notef(
					"rollouts and planned releases wait; planned ends, edits, hoist change apply, aborts and kills still take effect",
				)
			}
			return a.Report(cmd.Context(), n, w, response, description)
		},
	}
	c.Flags().StringVar(&reason, "reason", "", "reason, shown to operators whom the freeze blocks")
	input.DurationFlag(c.Flags(), &span, "for", 0, 0, "end the freeze after this duration, or at this time (0: until hoist env unfreeze)")
	command.AcceptTime(c, "for", input.EndTime)
	c.Flags().BoolVar(&window, "window", false, "mark the freeze as a planned window instead of an incident")
	scope.addFlags(c)
	c, w = a.Changing(c, fsm.Freeze{})
	return c
}

// freezeScope is what a freeze covers: one flag, the whole "tenant" or "cluster", or, if both fields are empty, the environment.
type freezeScope struct{ flag, whole string }

func (s *freezeScope) addFlags(c *cobra.Command) {
	c.Flags().StringVar(&s.flag, "flag", "", "only this flag")
	c.Flags().StringVar(&s.whole, "whole", "", "cover all environments of the tenant or of the cluster: tenant or cluster")
}

func (s *freezeScope) check(cmd *cobra.Command) error {
	switch {
	case s.flag != "" && s.whole != "":
		return failure.Usage(cmd, "--flag and --whole are mutually exclusive")
	case s.whole != "" && s.whole != string(model.OfTenant) && s.whole != string(model.OfCluster):
		return failure.Usage(cmd, "invalid --whole: expected tenant or cluster")
	}
	return nil
}

func (s *freezeScope) level() string {
	if s.flag != "" {
		return string(model.OfFlag)
	}
	return s.whole
}

func (s *freezeScope) describe(n *remote.Node) string {
	switch {
	case s.flag != "":
		return "flag " + s.flag + " in " + n.Environment
	case s.whole != "":
		return "the whole " + s.whole
	}
	return "environment " + n.Environment
}

// envUnfreezeCommand ends only the freeze with exactly the given scope. If a wider freeze still applies, it prints the command that ends
// that freeze.
func envUnfreezeCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var scope freezeScope
	c := &cobra.Command{
		Use: "unfreeze", Annotations: command.Subject("ENV", "env"), Short: "End the freeze of an environment",
		Example: "  hoist env unfreeze -e production",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := scope.check(cmd); err != nil {
				return err
			}
			n, err := a.Connect()
			if err != nil {
				return err
			}
			response, err := command.Send(cmd.Context(), a, w,
				func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.FreezeResponse, error) {
					return n.Rollouts.Unfreeze(ctx, &hoistv1.UnfreezeRequest{
						Environment: n.Environment,
						Of:          scope.level(),
						Flag:        scope.flag,
						Write:       o,
					})
				})
			if err != nil {
				return err
			}
			remaining := response.GetFreeze()
			if remaining == nil || w.DryRun {
				return a.Report(cmd.Context(), n, w, response, scope.describe(n)+" unfrozen")
			}
			if err := a.Report(cmd.Context(), n, w, response, scope.describe(n)+" has no freeze of its own"); err != nil {
				return err
			}
			freeze := model.Frozen{Of: model.FreezeOf(remaining.GetOf()), Flag: remaining.GetFlag(),
				Kind: model.FreezeKind(remaining.GetKind())}
			a.Notef("it is still frozen %s: %s; to end that freeze: %s", output.ByActor(remaining.GetBy()), remaining.GetReason(),
				freeze.UnfreezeCommand())
			return nil
		},
	}
	scope.addFlags(c)
	c, w = a.Changing(c, fsm.Unfreeze{})
	return c
}
