package flagcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// flagSelection identifies the flags to kill or unkill: one key, several keys, a tag, or all.
type flagSelection struct {
	key  string
	keys []string
	tag  string
	all  bool

	resumesPlans bool // an unkill also resumes the plans that the kills hold
}

// flagKillCommand is the emergency switch. Freezes, protection and concurrent edits never block it.
func flagKillCommand(a *command.App) *cobra.Command {
	var reason string
	var rollouts, update bool
	c := &cobra.Command{
		Use:   "kill KEY...",
		Short: "Kill a flag: immediately serve its off variant to all users",
		Long: `Serve the off variant to all users, regardless of the flag's rules, rollouts and schedules. A rollout on the flag is aborted, and every
plan that would give the feature to more users is held. "hoist flag unkill" serves what was served before the kill. The rollout stays
aborted, and the plans stay held unless the unkill has --resume.

A freeze does not block a kill. Several keys, --tag and --all are killed atomically. On a config, a kill aborts the rollout of its new
value, or holds its schedules and removes their effect if one of them serves the value.

Edits of a killed flag are stored, but do not change what it serves, and neither does a repeated kill. --update makes the kill serve the off
variant of the current definition, and shows both values; preview it with --dry-run.

--all-rollouts takes no KEY and kills no flag. It atomically aborts the rollouts, pauses the experiments and stops the schedules of the
environment. A rollout, experiment or schedule that keeps users off keeps its effect. Change requests that would start a rollout or an
experiment, or that write one of the affected flags, lose their approvals and their scheduling. Other scheduled requests are only listed; to
hold them, run "hoist env freeze".`,
		Example: "  hoist flag kill new-checkout --reason \"payment errors since 14:02\" --wait\n  hoist flag kill --tag checkout\n  hoist flag kill --all-rollouts -e production --reason \"incident 7\"",
	}
	c.Flags().StringVar(&reason, "reason", "", "reason, shown with the flag while it is killed")
	c.Flags().BoolVar(&update, "update", false, "if the flag is already killed, serve the off variant of its current definition")
	c.Flags().BoolVar(&rollouts, "all-rollouts", false,
		"kill no flag, but abort every rollout of the environment and stop every schedule")
	c, w := killSwitchCommand(a, c, fsm.Kill{},
		"killed", func(ctx context.Context, n *remote.Node, s flagSelection, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
			return n.Flags.Kill(ctx, &hoistv1.KillRequest{
				Environment: n.Environment,
				Key:         s.key,
				Keys:        s.keys,
				Tag:         s.tag,
				All:         s.all,
				Reason:      reason,
				Update:      update,
				Write:       o,
			})
		})
	return withAllRollouts(a, c, w, &rollouts, &reason)
}

// flagUnkillCommand exposes users to variants again, so unlike a kill it counts as an edit and requires a change request in a protected
// environment.
func flagUnkillCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "unkill KEY...",
		Short: "End a kill: evaluate the flag's rules again",
		Long: "End the kill of flags, so that their rules are evaluated again. Several keys, --tag and --all are one atomic write, and one change request if approval is required.\n\n" +
			"If several writes have killed the selected flags, the command shows who made each kill, when and why, and asks. A script answers with --yes.\n\n" +
			"With --resume, the same write resumes the plans that no other stop holds. The first overdue step of a flag runs at once, so at a terminal the command first lists the plans with their effect, and asks. Later raises keep their planned distance from it.\n\n" +
			"An unkill needs the operator role. An editor can propose it with --change, and it runs after an operator has approved or applied the request.",
		Example: "  hoist flag unkill new-checkout\n  hoist flag unkill --all --resume -e production --change \"incident 7 is over\"",
	}
	c, w := killSwitchCommand(a, c, fsm.Unkill{},
		"unkilled", func(ctx context.Context, n *remote.Node, s flagSelection, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
			return n.Flags.Unkill(ctx, &hoistv1.UnkillRequest{
				Environment: n.Environment,
				Key:         s.key,
				Keys:        s.keys,
				Tag:         s.tag,
				All:         s.all,
				Resume:      s.resumesPlans,
				Write:       o,
			})
		})
	c.Flags().StringVar(&w.Comment, "reason", "", "same as --comment")
	c.MarkFlagsMutuallyExclusive("reason", "comment")
	return command.Confirming(c, "resuming plans, ending the kills of several writes, or "+command.EndingStop)
}

// killSwitchCommand makes c act on one flag or on several. A write to one flag is reported like any other, with hints. For several flags,
// only their number and keys are printed.
func killSwitchCommand(a *command.App, c *cobra.Command, stateCommand fsm.Command, pastTense string,
	call func(
		context.Context, *remote.Node, flagSelection, *hoistv1.WriteOptions,
	) (*hoistv1.FlagReceipt, error)) (*cobra.Command, *command.Writing) {
	var w *command.Writing
	var selection flagSelection
	c.Flags().StringVar(&selection.tag, "tag", "", "every flag with this tag")
	c.Flags().BoolVar(&selection.all, "all", false, "every flag of the environment")
	if _, isUnkill := stateCommand.(fsm.Unkill); isUnkill {
		c.Flags().
			BoolVar(&selection.resumesPlans, "resume", false, "also resume the plans that the kill holds, unless another stop holds them")
	}
	c.Args = func(cmd *cobra.Command, args []string) error {
		selectorCount := 0
		for _, is := range []bool{len(args) > 0, selection.tag != "", selection.all} {
			if is {
				selectorCount++
			}
		}
		switch selectorCount {
		case 0:
			return failure.Usage(cmd, "KEY is missing")
		case 1:
			return nil
		}
		return failure.Usage(cmd, "specify only one of KEY, --tag and --all")
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		if len(args) == 1 {
			return writeFlag(ctx, a, n, w, args[0], flagWrite{
				pastTense:     pastTense,
				hidesFlag:     pastTense == "killed",
				singleVariant: true,
				resumesPlans:  selection.resumesPlans,
				call: func(ctx context.Context, n *remote.Node, key string, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
					return call(ctx, n, flagSelection{key: key, resumesPlans: selection.resumesPlans}, o)
				},
			})
		}
		selection.keys = args
		response, err := sendFlagWrite(ctx, a, w, selection.resumesPlans,
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
				return call(ctx, n, selection, o)
			})
		if err != nil {
			return err
		}
		description := fmt.Sprintf("%s in %s %s", english.Plural(len(response.GetKeys()), "flag", ""), n.Environment, pastTense)
		if keys := response.GetKeys(); len(keys) > 0 && len(keys) <= output.MaxItems {
			description += ": " + strings.Join(keys, ", ")
		} else if len(keys) == 0 {
			description = fmt.Sprintf("no selected flag in %s needs to be %s", n.Environment, pastTense)
		}
		return a.Report(ctx, n, w, response, description)
	})
	c, w = a.Changing(c, stateCommand)
	return c, w
}

// killOf returns the kill among a flag's overrides, or nil.
func killOf(s *hoistv1.FlagState) *hoistv1.Exposure {
	for _, x := range s.GetExposures() {
		if x.GetOwner() == model.OwnerKill {
			return x
		}
	}
	return nil
}

// defersEdit reports whether a flag's kill serves another result than its definition specifies.
func defersEdit(s *hoistv1.FlagState) bool {
	kill := killOf(s)
	return kill != nil && kill.ServedVariant != nil
}

// withAllRollouts implements --all-rollouts for "hoist flag kill". With that option the command takes no flag and calls a different API
// method, so both Args and RunE are wrapped.
func withAllRollouts(a *command.App, c *cobra.Command, w *command.Writing, all *bool, reason *string) *cobra.Command {
	killFlag, checkArgs := c.RunE, c.Args
	c.Args = func(cmd *cobra.Command, args []string) error {
		if !*all {
			return checkArgs(cmd, args)
		}
		for _, option := range []string{"all", "tag", "update"} {
			if cmd.Flags().Changed(option) {
				return failure.Usage(cmd, "--all-rollouts kills no flag; omit --%s, or run two commands", option)
			}
		}
		for _, option := range []string{"change", "edit-change", "if-revision"} {
			if cmd.Flags().Changed(option) {
				return failure.Usage(cmd, "--all-rollouts takes effect immediately and unconditionally; omit --%s", option)
			}
		}
		return command.Takes()(cmd, args)
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !*all {
			return killFlag(cmd, args)
		}
		// This path bypasses Printing, which sets and checks the format for the wrapped RunE.
		switch {
		case !cmd.Flags().Changed("output"):
			a.Output = "table"
		case !slices.Contains([]string{"table", "wide", "json", "yaml"}, a.Output):
			return failure.Usage(cmd, "invalid -o %q: expected one of table, wide, json, yaml", a.Output)
		}
		a.WidenEffect()
		n, err := a.Connect()
		if err != nil {
			return err
		}
		response, err := command.Send(cmd.Context(), a, w,
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.KillRolloutsResponse, error) {
				return n.Rollouts.KillAll(ctx, &hoistv1.KillRolloutsRequest{Environment: n.Environment, Reason: *reason, Write: o})
			})
		if err != nil {
			return err
		}
		return a.Report(cmd.Context(), n, w, response, describeKillAll(response, n.Environment))
	}
	return c
}

// describeKillAll returns the result of --all-rollouts, such as "1 rollout of dev ended, 2 schedules held".
func describeKillAll(response *hoistv1.KillRolloutsResponse, environment string) string {
	text := fmt.Sprintf("%s of %s ended", english.Plural(len(response.GetEnded()), "rollout", ""), environment)
	if count := len(response.GetSuspendedSchedules()); count > 0 {
		text += ", " + english.Plural(count, "schedule", "") + " held"
	}
	if count := len(response.GetPausedSchedules()); count > 0 {
		text += ", " + english.Plural(count, "schedule", "") + " held while keeping users off"
	}
	return text
}
