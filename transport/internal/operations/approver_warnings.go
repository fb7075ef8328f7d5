package operations

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/message"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// approverWarnings returns a warning if a write saved a policy, or opened or edited a change request or promotion, whose approvals the
// known users cannot give. Without authentication any caller can approve, so there is none.
func (wr *writer) approverWarnings(req Request, receipt *hoistv1.Receipt) []string {
	if wr.auth.NoAuth || receipt.GetReplayed() {
		return nil
	}
	w := req.checked
	state := cmp.Or(w.simulated, wr.store.State())
	env, ok := state.Environment(w.target.Tenant, w.target.Environment)
	if !ok {
		return nil
	}
	var c *fsm.Change
	if !w.setsPolicy {
		if c, ok = env.Change(req.Options.GetChangeId()); !ok {
			c, ok = env.Opened(receipt.GetRevision())
		}
		if !ok || !receipt.GetChanged() || !isPending(c) {
			return nil
		}
	}
	required, missing, item := state.ApproverShortage(env, c, time.Now().UnixMilli())
	if missing == 0 {
		return nil
	}
	users := message.Counted(required-missing, "known user")
	if c != nil {
		users += " other than the author"
	}
	if item != "" {
		item = " for " + item
	}
	return []string{fmt.Sprintf("too few approvers: %s requires %s%s, and %s may approve; add approvers or change the policy "+
		"(SSO users are known only after their first sign-in)", env.Key(), message.Counted(required, "approval"), item, users)}
}
