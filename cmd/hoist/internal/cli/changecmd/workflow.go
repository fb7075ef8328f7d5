package changecmd

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// workflow adapts change requests and promotions to the commands that they share, such as approve, reject and schedule.
type workflow struct {
	noun string // name of the parent command
	// fetch returns the request with its current diff, and the position at which it was read.
	fetch func(ctx context.Context, n *remote.Node, id string) (reviewSubject, *hoistv1.Position, error)
	// execute performs one transition and reports it.
	execute func(ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, m transitionRequest) error
}

// transitionRequest holds the arguments of one state transition. The API calls it a "move".
type transitionRequest struct {
	id, action string
	pastTense  string                 // past participle for the report
	hash       string                 // hash of the diff that is approved
	at         *timestamppb.Timestamp // time of a scheduled transition, with the zone that it was given in
	zone       string
}

// transitionCommand returns the command for one transition.
func transitionCommand(a *command.App, kind workflow, action, short, pastTense string) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{Use: action + " ID", Short: short, Args: command.Takes("ID"),
		Example: "  hoist " + kind.noun + " " + action + ` 0192f000-0000-7000-8000-000000000001 --comment "checked in staging"`}
	var approval approvalOptions
	if action == "approve" {
		approval.addFlags(c)
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		m := transitionRequest{id: args[0], action: action, pastTense: pastTense}
		if action == "approve" {
			return approval.approve(ctx, c, a, n, w, kind, m)
		}
		err := kind.execute(ctx, a, n, w, m)
		if (action == "apply" || action == "execute") && client.Info(err).GetCode() == string(model.KindState) {
			return reportEarlierApply(ctx, a, n, w, kind, m.id, err)
		}
		return err
	})
	stateCommand := fsm.TransitionChange{Action: fsm.ChangeAction(action)}
	if action == "execute" {
		stateCommand.Action = fsm.ChangeActionApply
	}
	c, w = a.ChangingAnywhere(c, stateCommand)
	if wait := c.Flags().Lookup("wait"); action == "apply" {
		wait.Usage += "; if the request starts a rollout, wait for its result instead of the servers"
	}
	return c
}

// reportEarlierApply returns the result of the first apply of a request, so that a job can be repeated. It returns rejection if the request
// was not applied, or if an operator has rolled it back.
func reportEarlierApply(
	ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, kind workflow, id string, rejection error,
) error {
	subject, position, err := kind.fetch(ctx, n, id)
	if err != nil {
		return rejection
	}
	request := subject.message
	status := fsm.ChangeStatus(request.GetStatus())
	reverted := request.GetGuard().GetStatus() == string(model.GuardReverted)
	if status != fsm.ChangeApplied && status != fsm.ChangeCompleted && !reverted {
		return rejection
	}
	receipt := &hoistv1.Receipt{Epoch: position.GetEpoch(), Revision: request.GetExecutedRevision(), GuardId: request.GetGuard().GetId()}
	response := kind.response(request, receipt)
	if a.Output == "table" {
		a.Print("%s %s was already applied at revision %d: %s\n", kind.noun, id, receipt.GetRevision(), status)
	} else if err := a.ShowMessage(response); err != nil {
		return err
	}
	w.Wait = w.Wait || reverted // a write that is no longer in effect is never a success
	promotion, _ := request.(*hoistv1.Promotion)
	return cmp.Or(a.AwaitResults(ctx, n, w, response), leftOutError(promotion))
}

// response returns the response that the API gives to a transition.
func (workflow) response(request reviewMessage, receipt *hoistv1.Receipt) interface {
	proto.Message
	GetReceipt() *hoistv1.Receipt
} {
	if p, ok := request.(*hoistv1.Promotion); ok {
		return &hoistv1.MovePromotionResponse{Promotion: p, Receipt: receipt}
	}
	c, _ := request.(*hoistv1.Change)
	return &hoistv1.MoveChangeResponse{Change: c, Receipt: receipt}
}

// scheduleTransitionCommand returns the "schedule" subcommand of a workflow.
func scheduleTransitionCommand(a *command.App, kind workflow, short string) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{Use: "schedule ID --at TIME", Short: short, Args: command.Takes("ID"),
		Example: "  hoist " + kind.noun +
			" schedule 0192f000-0000-7000-8000-000000000001 --at 2030-12-01T06:00:00 --timezone Europe/Berlin"}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		when, err := a.ReadTimestamp(cmd, "at", input.StartTime)
		if err != nil {
			return err
		}
		n, err := a.Connect()
		if err != nil {
			return err
		}
		return kind.execute(cmd.Context(), a, n, w, transitionRequest{
			id:        args[0],
			action:    "schedule",
			pastTense: "scheduled",
			at:        when,
			zone:      cmd.Flag("timezone").Value.String(),
		})
	}
	c.Flags().String("at", "", "`time` such as 2030-12-01T06:00Z or +2h, or a local time with --timezone")
	command.AddTimezoneOption(c)
	c, w = a.ChangingAnywhere(c, fsm.TransitionChange{Action: fsm.ChangeActionSchedule})
	return command.Required(c, "at")
}

// timedRequest is a change request or a promotion.
type timedRequest interface {
	GetStatus() string
	GetStartAt() *timestamppb.Timestamp
	GetScheduledAt() *timestamppb.Timestamp
	GetTimezone() string
	GetRequiredApprovals() int32
	GetHold() *hoistv1.Hold
}

func showStartTime(a *command.App, r timedRequest) {
	if text := startTimeText(r); text != "" {
		a.Print("%s\n", text)
	}
}

// startTimeText words the scheduled time of a request, or else its proposed start time, if it can still be applied.
func startTimeText(r timedRequest) string {
	change, _ := r.(*hoistv1.Change)
	isAutomatic := change.GetAutoApply() && fsm.ChangeStatus(r.GetStatus()).Open()
	switch start := r.GetStartAt(); {
	case r.GetHold() != nil && start != nil:
		return "it was planned for " + output.TimeIn(start, r.GetTimezone()) + ", and does not start until it is resumed"
	case r.GetHold() != nil:
	case isAutomatic && r.GetScheduledAt() != nil:
		return "it is applied now, or after a freeze that holds it"
	case isAutomatic && r.GetStatus() == string(fsm.ChangeApproved):
		return "it is approved, but not in effect; to apply it: hoist change apply " + change.GetId()
	case isAutomatic:
		return "its last approval applies it"
	case r.GetScheduledAt() != nil:
		return "scheduled for " + output.TimeIn(r.GetScheduledAt(), r.GetTimezone())
	case start == nil || !fsm.ChangeStatus(r.GetStatus()).Open():
	case start.AsTime().Before(time.Now()):
		return "its start time " + output.TimeIn(start, r.GetTimezone()) + " has passed, so it does not start by itself"
	case r.GetStatus() == string(fsm.ChangeApproved):
		return "not scheduled, so it does not start by itself at " + output.TimeIn(start, r.GetTimezone())
	case r.GetRequiredApprovals() == 0:
		return "starts at " + output.TimeIn(start, r.GetTimezone()) + ", once it is scheduled"
	default:
		return "starts at " + output.TimeIn(start, r.GetTimezone()) + ", once it has its approvals"
	}
	return ""
}

// showNotes prints the reason that the authors of a change request or promotion gave, if any.
func showNotes(a *command.App, notes string) {
	if notes != "" {
		fmt.Fprintln(a.Stdout, output.Paragraph(notes))
	}
}

// showChangeGuard prints the guard of a change request or promotion, if it has one.
func showChangeGuard(a *command.App, g *hoistv1.ChangeGuard) {
	switch {
	case g == nil:
	case g.GetId() != "":
		a.Print("guard %s: %s\n", g.GetId(), g.GetStatus())
	case g.GetDuration() == model.GuardOff:
		a.Print("guard: off, regardless of the policy\n")
	case g.GetTemplate() != "":
		a.Print("guard: %s with template %s\n", output.DurationText(g.GetDuration()), g.GetTemplate())
	default:
		a.Print("guard: %s\n", output.DurationText(g.GetDuration()))
	}
}
