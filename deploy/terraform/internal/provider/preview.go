package provider

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// preview runs a write as a dry run, so that the plan shows its warnings.
//
// A failure is never an error, because other resources of the same plan may remove its cause, and a plan may use a read-only token. Only
// the causes that usually remain are reported. The apply reports all.
func (r *objectResource) preview(ctx context.Context, w *write, diags *diag.Diagnostics) {
	if r.api == nil || !r.reviewable {
		return
	}
	w.dryRun = true
	err := r.execute(ctx, w)
	r.addWarnings(diags, w)
	_, rejected := errors.AsType[*rejection](err)
	switch kind := errorKind(err); {
	case kind == model.KindProtected:
		diags.AddWarning("The change to "+r.label(w.target())+" needs approval", r.approvalText(ctx, w, err))
	case rejected, kind == model.KindFrozen, kind == model.KindConflict && w.planned != nil:
		diags.AddWarning("The change to "+r.label(w.target())+" would be rejected now", errorText(err))
	}
}

// previewReplacement tries to create the new object of a replacement as a dry run, because Terraform deletes the old object first. It
// reports every failure: as an error if the object's own content is the cause, and otherwise as a warning.
//
// Terraform plans the creation in a second call, but discards the warnings of that call.
func (r *objectResource) previewReplacement(ctx context.Context, prior, config document, known bool, diags *diag.Diagnostics) {
	const consequence = "The apply deletes the old object first, unless the resource has create_before_destroy, and that cannot be undone."
	warnUnchecked := func(reason string) {
		diags.AddWarning("The replacement of "+r.label(prior)+" could not be checked", reason+"\n\n"+consequence)
	}
	if !known || r.api == nil {
		warnUnchecked("Some of its attributes are not known until the apply.")
		return
	}
	if config["tenant"] == nil {
		config = config.with("tenant", prior["tenant"])
	}
	w, key := &write{planned: config, dryRun: true}, config.text("key")
	if r.importID(config) == r.importID(prior) { // the old object still has the key
		w.planned = config.with("key", mustEncode(fmt.Sprintf("%.100s-%s", key, rand.Text())))
	}
	err := r.execute(ctx, w)
	if err == nil {
		return
	}
	text := errorText(err)
	for _, p := range client.Info(err).GetProblems() {
		if !strings.Contains(text, p.GetMessage()) {
			text += "\n" + p.GetField() + ": " + p.GetMessage()
		}
	}
	text = strings.ReplaceAll(text, w.planned.text("key"), key)
	switch kind := errorKind(err); {
	case slices.ContainsFunc(client.Info(err).GetProblems(), r.isContentProblem):
		r.failed(diags, err, config)
	case kind == model.KindDenied, kind == model.KindProtected, kind == model.KindFrozen:
		warnUnchecked(text)
	default:
		diags.AddWarning("The replacement of "+r.label(prior)+" would be rejected now",
			text+"\n\nCorrect the resource, unless this plan removes the cause. "+consequence)
	}
}

// isContentProblem reports whether the server's problem with a definition remains whatever else the plan creates. It covers the
// checks that the provider does not run itself.
func (t *objectType) isContentProblem(p *hoistv1.Problem) bool {
	switch t {
	case notificationTargetType:
		return p.GetCode() != "notification.environment"
	case templateType:
		return slices.Contains([]string{
			"plan.argument", "plan.body", "plan.condition", "plan.gate", "plan.path", "plan.pattern", "plan.size",
		}, p.GetCode())
	}
	return p.GetCode() == t.name+".patterns"
}
