package provider

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// approvalText returns why the server requires approval for a write, and the ways to make the write.
func (r *objectResource) approvalText(ctx context.Context, w *write, cause error) string {
	text := cmp.Or(client.Info(cause).GetSummary(), errorText(cause)) + ".\n\n"
	if r.api.changeTitle != "" {
		return text + "The apply opens a change request, and fails until it is applied."
	}
	text += "Set change_title in the provider block (or HOIST_CHANGE_TITLE), so that the apply opens a change request."
	tenant, environment := w.target().text("tenant"), w.target().text("environment")
	list, err := r.api.environments.List(inTenant(ctx, tenant), &hoistv1.ListEnvironmentsRequest{Read: linearizable()})
	if err != nil {
		return text + " The policy cannot be read: " + errorText(err)
	}
	var attributes, options []string
	for _, e := range list.GetEnvironments() {
		if e.GetKey() != environment {
			continue
		}
		if e.GetPolicy().GetProtected() {
			attributes, options = append(attributes, "protected = false"), append(options, "--protected=false")
		}
		if r.objectType == templateType && e.GetPolicy().GetRollouts() == model.RolloutsTemplates {
			attributes, options = append(attributes, `rollouts = "direct"`), append(options, "--rollouts direct")
		}
		if r.objectType != templateType && e.GetPolicy().GetTeamApproval() && len(options) == 0 {
			attributes, options = append(attributes, "team_approval = false"), append(options, "--team-approval=false")
		}
	}
	if len(options) == 0 { // the policy has changed since the write
		return text
	}
	return text + fmt.Sprintf(" Or, if the review of this configuration is sufficient approval, first apply %s to the policy, or run "+
		"`hoist env policy %s --tenant %s %s`.", strings.Join(attributes, " and "), environment, tenant, strings.Join(options, " "))
}

// requestApproval opens a change request for a write that the environment's policy rejected, if the provider has a title for it. It always
// returns an error, because the object has not changed.
func (r *objectResource) requestApproval(ctx context.Context, w *write, cause error) error {
	summary := "The change to " + r.label(w.target()) + " needs approval"
	if r.api.changeTitle == "" {
		return &rejection{summary, r.approvalText(ctx, w, cause)}
	}
	// The title identifies the write, so that repeating the apply neither opens a second request nor discards approvals.
	digest := sha256.Sum256(fmt.Appendf(nil, "%s %d %s", r.label(w.target()), w.options().GetExpectedRevision(), mustEncode(w.planned)))
	w.changeTitle = fmt.Sprintf("%s: %s %.40s (%x)", r.api.changeTitle, r.name, w.target().text("key"), digest[:6])
	tenant := w.target().text("tenant")
	open, err := r.api.changes.List(inTenant(ctx, tenant), &hoistv1.ListChangesRequest{
		Environment: w.target().text("environment"),
		Open:        true,
		Read:        linearizable(),
	})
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
