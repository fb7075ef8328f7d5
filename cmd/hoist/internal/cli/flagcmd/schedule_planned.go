package flagcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// plannedWrite is a change request, a promotion or a rollout that is going to change flags.
type plannedWrite struct {
	id, action, status string
	flags              []string
	next               *timestamppb.Timestamp // nil if it is not known
	by                 *hoistv1.Actor
}

// addPlannedWrites completes a list of schedules with everything else that is planned for its flags. Scripts pass the IDs of piped rows
// to the commands for schedules, so they get notes instead of rows.
func addPlannedWrites(ctx context.Context, a *command.App, n *remote.Node, filter *hoistv1.ListSchedulesRequest, v *output.View) {
	list, err := listPlannedWrites(ctx, n)
	if err != nil {
		a.Notef("warning: scheduled requests, promotions and rollouts may be missing: %s", failure.From(err).Message)
	}
	slices.SortStableFunc(list, func(a, b plannedWrite) int { return a.next.AsTime().Compare(b.next.AsTime()) })
	for _, w := range list {
		if filter.GetFlag() != "" && !slices.Contains(w.flags, filter.GetFlag()) || !strings.HasPrefix(w.status, filter.GetStatus()) {
			continue
		}
		flags := cmp.Or(filter.GetFlag(), cmp.Or(w.flags...), "-")
		if len(w.flags) > 1 {
			flags += fmt.Sprintf(" and %d more", len(w.flags)-1)
		}
		if output.IsTerminal(a.Stdout) {
			v.Rows = append(v.Rows, []string{w.id, flags, w.action, "-", w.status, output.Time(w.next), "", output.ActorDescription(w.by)})
		} else {
			a.Notef("also planned: %s", strings.Join([]string{w.id, flags, w.action, w.status, output.Time(w.next)}, "  "))
		}
	}
}

// listPlannedWrites returns the requests with a start time, the scheduled promotions and the live rollouts of an environment. With an
// error, it returns those that it could read.
func listPlannedWrites(ctx context.Context, n *remote.Node) (list []plannedWrite, err error) {
	changes, changesErr := n.Changes.List(ctx, &hoistv1.ListChangesRequest{Environment: n.Environment, Open: true})
	for _, c := range changes.GetChanges() {
		if at := cmp.Or(c.GetScheduledAt(), c.GetStartAt()); at != nil && c.GetKind() != string(fsm.ChangePromotion) {
			list = append(list, plannedWrite{c.GetId(), fmt.Sprintf("request %q", c.GetTitle()),
				plannedStatus(c.GetStatus(), len(c.GetBlockers()) > 0, c.GetNotice()), c.GetWrittenFlags(), at, c.GetAuthor()})
		}
	}
	rollouts, rolloutsErr := n.Rollouts.List(ctx, &hoistv1.ListRolloutsRequest{Environment: n.Environment, Live: true})
	for _, r := range rollouts.GetRollouts() {
		w := plannedWrite{r.GetId(), "rollout of " + r.GetCandidate(), "active", []string{r.GetFlag()}, r.GetHoldEnd(), r.GetBy()}
		if r.GetReason() != "" {
			w.status, w.next = "paused", nil
		}
		list = append(list, w)
	}
	request := &hoistv1.ListPromotionsRequest{TargetEnvironment: n.Environment, Status: string(fsm.ChangeScheduled)}
	for {
		page, err := n.Promotes.List(ctx, request)
		for _, p := range page.GetPromotions() {
			list = append(list, plannedWrite{p.GetId(), "promotion from " + p.GetSourceEnvironment(),
				plannedStatus(p.GetStatus(), len(p.GetBlockers()) > 0, p.GetNotice()), p.GetWrittenFlags(), p.GetScheduledAt(),
				p.GetCreatedBy()})
		}
		request.PageToken = page.GetNextPageToken()
		if request.PageToken == "" {
			return list, cmp.Or(changesErr, rolloutsErr, err)
		}
	}
}

// plannedStatus words the status of a request or promotion like that of a schedule.
func plannedStatus(status string, isBlocked bool, notice string) string {
	switch {
	case isBlocked:
		return "blocked"
	case status == string(fsm.ChangeScheduled) && notice != "":
		return "waiting(weakened)"
	case status == string(fsm.ChangeScheduled):
		return "waiting"
	}
	return "not scheduled"
}
