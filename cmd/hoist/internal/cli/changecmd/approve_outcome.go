package changecmd

import (
	"context"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/fsm"
)

// This file ends an approval with one sentence that states whether the request is in effect.

// concludeApproval prints that sentence, or calls apply if the approver asks for it. The result line has already reported a request that
// the approval has applied. noun is the command's group.
func concludeApproval(ctx context.Context, a *command.App, w *command.Writing, noun string, r reviewSubject, apply func() error) error {
	if a.Output != "table" || w.DryRun || !r.pending {
		return nil
	}
	if text := r.describeWait(); text != "" {
		a.Print("%s\n", text)
		return nil
	}
	if r.message.GetStartAt() == nil && a.Offer(ctx, w, "Apply it now?") {
		return apply()
	}
	action, reason := "apply", ""
	if noun == "promotion" {
		action = "execute"
	}
	if r.message.GetStartAt() != nil {
		reason = ", because its start time has passed"
	}
	a.Print("it is not in effect%s; to apply it: %s%s\n", reason, r.actionCommand(noun, action), a.Target.Options)
	return nil
}

// describeWait returns what an open request waits for, or "" if it can be applied now.
func (r reviewSubject) describeWait() string {
	m := r.message
	missing := int(m.GetRequiredApprovals()) - countApprovals(m.GetApprovals())
	switch {
	case m.GetHold() != nil:
		return "it is not in effect: it is " + holdText(m)
	case r.status == string(fsm.ChangeScheduled):
		text := "it is scheduled for " + output.TimeIn(m.GetScheduledAt(), m.GetTimezone())
		if len(r.blockers) > 0 { // a freeze, for example, may end before that time
			text += ", but does not run while it is blocked: " + r.describeBlockers()
		}
		return text
	case len(r.blockers) > 0:
		return "it is not in effect, and cannot be applied: " + r.describeBlockers()
	case missing > 0:
		return "it is not in effect: it waits for " + output.Count(missing, "more approval")
	case len(m.GetMissingTeams()) > 0:
		return "it is not in effect: these teams must still approve: " + strings.Join(m.GetMissingTeams(), ", ")
	case needsOperator(m):
		return "it is not in effect: an operator must approve or apply the unkill"
	case r.status != string(fsm.ChangeApproved):
		return "it is not in effect: it waits for the approval of another approver group"
	case startsLater(m):
		return "it is " + startTimeText(m)
	}
	return ""
}

func (r reviewSubject) describeBlockers() string {
	texts := make([]string, len(r.blockers))
	for i, b := range r.blockers {
		texts[i] = blockerText(b)
	}
	return strings.Join(texts, "; ")
}

func startsLater(r timedRequest) bool {
	return r.GetStartAt() != nil && r.GetStartAt().AsTime().After(time.Now())
}
