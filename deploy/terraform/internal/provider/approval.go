package provider

import (
	"context"
	"crypto/sha256"
	"fmt"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// protectedText returns the ways to make a write that needs approval.
func (r *objectResource) protectedText(w *write) string {
	environment := w.target().text("environment")
	if r.api.changeTitle != "" {
		return fmt.Sprintf("The policy of %s requires a change request. The apply opens it, and fails until it is applied.", environment)
	}
	return fmt.Sprintf("The policy of %s requires a change request. Either set change_title in the provider block (or HOIST_CHANGE_TITLE), "+
		"so that the apply opens one. Or, if the review of this configuration is sufficient approval, set protected = false in its "+
		"hoist_environment, or run `hoist env policy %s --tenant %s --protected=false`. Templates also need rollouts other than \"templates\".",
		environment, environment, w.target().text("tenant"))
}

// requestApproval opens a change request for a write that the environment's policy rejected, if the provider has a title for it. It always
// returns an error, because the object has not changed.
func (r *objectResource) requestApproval(ctx context.Context, w *write) error {
	summary := "The change to " + r.label(w.target()) + " needs approval"
	if r.api.changeTitle == "" {
		return &rejection{summary, r.protectedText(w)}
	}
	// The title identifies the write, so that repeating the apply neither opens a second request nor discards approvals.
	digest := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", r.label(w.target()), w.options().GetExpectedRevision(), mustEncode(w.planned)))
	w.changeTitle = fmt.Sprintf("%s: %s %.40s (%x)", r.api.changeTitle, r.name, w.target().text("key"), digest[:6])
	tenant := w.target().text("tenant")
	open, err := r.api.changes.List(inTenant(ctx, tenant), &hoistv1.ListChangesRequest{Environment: w.target().text("environment"), Open: true, Read: linearizable()})
	if err != nil {
		return err
	}
	for _, change := range open.GetChanges() {
		if change.GetTitle() == w.changeTitle {
			w.changeID = change.GetId()
		}
	}
	if w.changeID == "" {
		if err := r.execute(ctx, w); err != nil || w.changeID == "" { // without an ID, another writer has just made the same change
			return err
		}
	}
	next := "Then run Terraform again."
	if w.prior == nil {
		next = fmt.Sprintf("Then import the %s with the ID %q.", r.name, r.importID(w.planned))
	}
	return &rejection{summary, fmt.Sprintf("Change request %s is open. An approver runs `hoist change approve %[1]s --tenant %s` and "+
		"`hoist change apply %[1]s --tenant %[2]s`. %s", w.changeID, tenant, next)}
}
