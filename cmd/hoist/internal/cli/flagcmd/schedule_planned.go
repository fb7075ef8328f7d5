package flagcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// This file has what concerns every kind of plan: schedules, change requests, promotions and rollouts.

// plannedWriteRow returns the row of a request, a promotion or a rollout in a list of schedules. flag is the list's filter.
func plannedWriteRow(w *hoistv1.PlannedWrite, flag string) []string {
	flags := cmp.Or(flag, cmp.Or(w.GetFlags()...), "-")
	if len(w.GetFlags()) > 1 {
		flags += fmt.Sprintf(" and %d more", len(w.GetFlags())-1)
	}
	action := map[string]string{"request": "request %q", "promotion": "promotion from %s", "rollout": "rollout of %s"}[w.GetKind()]
	next := w.GetNext()
	if w.GetHold() != nil {
		next = nil
	}
	return []string{w.GetId(), flags, fmt.Sprintf(action, w.GetSubject()), output.Time(w.GetNext()), w.GetStatus(), output.Time(next), "",
		output.ActorDescription(w.GetCreatedBy())}
}

// heldPlan is a held plan of any kind.
type heldPlan struct {
	id   string
	hold *hoistv1.Hold
}

func heldPlansOf(list *hoistv1.ListSchedulesResponse) (plans []heldPlan) {
	for _, s := range list.GetSchedules() {
		plans = append(plans, heldPlan{s.GetId(), s.GetHold()})
	}
	for _, w := range list.GetPlannedWrites() {
		plans = append(plans, heldPlan{w.GetId(), w.GetHold()})
	}
	return slices.DeleteFunc(plans, func(p heldPlan) bool { return p.hold == nil })
}

// fetchHeldPlans returns the held plans of a flag, or nil if they cannot be read, because a hint is optional.
func fetchHeldPlans(ctx context.Context, n *remote.Node, flag string) []heldPlan {
	request := &hoistv1.ListSchedulesRequest{Environment: n.Environment, Flag: flag, Status: string(model.ScheduleHeld)}
	list, _ := n.Schedules.List(ctx, request)
	return heldPlansOf(list)
}

// listPlansWith returns a list that has the plans with the IDs, if they exist. It tries the held plans first, because a complete list costs
// the server a forecast of every schedule.
func listPlansWith(ctx context.Context, n *remote.Node, ids []string) (*hoistv1.ListSchedulesResponse, error) {
	list, err := n.Schedules.List(ctx, &hoistv1.ListSchedulesRequest{Environment: n.Environment, Status: string(model.ScheduleHeld)})
	held := heldPlansOf(list)
	isMissing := func(id string) bool { return !slices.ContainsFunc(held, func(p heldPlan) bool { return p.id == id }) }
	if err == nil && !slices.ContainsFunc(ids, isMissing) {
		return list, nil
	}
	return n.Schedules.List(ctx, &hoistv1.ListSchedulesRequest{Environment: n.Environment})
}

// noteHeldPlans names each stop of a list with the command that resumes its plans.
func noteHeldPlans(ctx context.Context, a *command.App, n *remote.Node, list *hoistv1.ListSchedulesResponse) {
	var reasons []string
	ids := map[string][]string{}
	for _, p := range heldPlansOf(list) {
		reason := p.hold.GetReason()
		if ids[reason] = append(ids[reason], p.id); len(ids[reason]) == 1 {
			reasons = append(reasons, reason)
		}
	}
	for _, reason := range reasons[:min(len(reasons), output.MaxItems)] {
		options := a.ScopedOptions() + command.ChangeOption(ctx, n)
		a.Notef("held, because %s; to resume: hoist flag schedule resume %s%s", reason, strings.Join(ids[reason], " "), options)
	}
}

func scheduleResumeCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use:   "resume ID...",
		Short: "Resume a held or paused schedule, change request, promotion or rollout",
		Long: `Resume plans that a stop has held, or that were paused. A step whose time has passed can run at once, so at a terminal the command first
shows the effect and asks.

In a protected environment, the resume of a schedule, a request or a promotion needs --change. A request keeps its own approvals, unless
its effect has grown or its values conflict with a later write. In that case its values win, and it needs approval again.`,
		Example: "  hoist flag schedule resume s42\n  hoist flag schedule resume new-checkout:default -e production --change \"the incident is over\"",
		Args: func(cmd *cobra.Command, args []string) error {
			return command.Takes("ID")(cmd, args[:min(1, len(args))])
		},
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		if len(args) > 1 && w.GoesIntoRequest() { // one request needs one approval
			return resumePlans(ctx, a, n, w, "plans", args...)
		}
		list, err := listPlansWith(ctx, n, args)
		if err != nil {
			return err
		}
		var schedules []string // they are resumed in one write; a request is applied at once if it is overdue
		for _, id := range args {
			at := slices.IndexFunc(list.GetPlannedWrites(), func(p *hoistv1.PlannedWrite) bool { return p.GetId() == id })
			if at < 0 {
				schedules = append(schedules, id)
			} else if err := resumePlans(ctx, a, n, w, list.GetPlannedWrites()[at].GetKind(), id); err != nil {
				return err
			}
		}
		if len(schedules) == 0 {
			return nil
		}
		return resumePlans(ctx, a, n, w, "schedule", schedules...)
	})
	c, w = a.Changing(command.Confirming(c, "resuming"), fsm.SwitchSchedule{})
	return c
}

// resumePlans resumes plans in one write. kind names them in the result.
func resumePlans(ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, kind string, ids ...string) error {
	resume := func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ScheduleReceipt, error) {
		return n.Schedules.Resume(ctx, &hoistv1.ScheduleRequest{Environment: n.Environment, Ids: ids, Write: o})
	}
	if err := command.ConfirmEffect(ctx, a, w, resume); err != nil {
		return err
	}
	response, err := command.Send(ctx, a, w, resume)
	if err != nil {
		return err
	}
	return a.Report(ctx, n, w, response, kind+" "+strings.Join(ids, ", ")+" resumed")
}
