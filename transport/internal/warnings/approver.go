package warnings

import (
	"context"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// approverWarnings returns a warning if a write saved a policy, or opened or edited a change request or promotion, whose approvals the
// known users cannot give. Without authentication any caller can approve, so there is none.
func (checker *Checker) approverWarnings(_ context.Context, w *Write) problem.List {
	env, ok := w.environmentIn(w.After)
	if checker.Auth.NoAuth || !ok {
		return nil
	}
	var c *fsm.Change
	if !w.setsPolicy {
		if c, ok = env.Change(w.Options.GetChangeId()); !ok {
			c, ok = env.Opened(w.Receipt.GetRevision())
		}
		if !ok || !w.Receipt.GetChanged() || !changereview.IsPending(c) || c.Status == fsm.ChangeScheduled {
			return nil
		}
	}
	required, missing, item := w.After.ApproverShortage(env, c, time.Now().UnixMilli())
	if missing == 0 {
		return nil
	}
	users := english.Plural(required-missing, "known user", "")
	if c != nil {
		users += " other than the author"
	}
	if item != "" {
		item = " for " + item
	}
	warning := problem.New(problem.TooFewApprovers, "%s requires %s%s, and %s may approve",
		env.Key(), english.Plural(required, "approval", ""), item, users)
	return problem.List{warning.About(model.ObjectEnvironment, env.Key()).
		WithRemedy("add approvers or change the policy (SSO users are known only after their first sign-in)")}
}
