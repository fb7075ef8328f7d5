package provider

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/hoistflags/hoist/fsm/model"
)

func (r *objectResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	state, planned, err := r.fields.parse(req.Plan.Raw)
	if r.failed(&resp.Diagnostics, err, nil) {
		return
	}
	w := &write{planned: planned}
	if !r.apply(ctx, w, &resp.Diagnostics) && w.outputs == nil { // an object that was created in part is stored as tainted
		return
	}
	resp.State.Raw = tftypes.NewValue(req.Plan.Raw.Type(), r.withOutputs(state, w))
	resp.Diagnostics.Append(resp.Private.SetKey(ctx, memoKey, mustEncode(w.memoAfter()))...)
}

// memoAfter returns the memo after a successful creation or update.
func (w *write) memoAfter() memo {
	if w.current == nil {
		return memo{AppliedRevision: w.revision}
	}
	return memo{Unknown: w.current.Unknown, AppliedRevision: max(w.revision, w.current.revision)}
}

// withOutputs fills in the planned values that are unknown until the write.
func (r *objectResource) withOutputs(plan attributes, w *write) attributes {
	outputs := w.outputs
	if outputs == nil && w.current != nil {
		outputs = w.current.definition
	}
	for _, f := range r.fields {
		if !plan[f.name].IsKnown() {
			plan[f.name] = f.fromJSON(outputs[f.name])
		}
	}
	return plan
}

func (r *objectResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	_, prior, err := r.fields.parse(req.State.Raw)
	if r.failed(&resp.Diagnostics, err, nil) {
		return
	}
	state, planned, err := r.fields.parse(req.Plan.Raw) // not the configuration, which lacks the effect of ignore_changes
	if r.failed(&resp.Diagnostics, err, nil) {
		return
	}
	w := &write{prior: prior, planned: planned, seen: readMemo(ctx, req.Private, &resp.Diagnostics)}
	if r.apply(ctx, w, &resp.Diagnostics) {
		resp.State.Raw = tftypes.NewValue(req.Plan.Raw.Type(), r.withOutputs(state, w))
		resp.Diagnostics.Append(resp.Private.SetKey(ctx, memoKey, mustEncode(w.memoAfter()))...)
	}
}

func (r *objectResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	_, prior, err := r.fields.parse(req.State.Raw)
	if !r.failed(&resp.Diagnostics, err, nil) {
		r.apply(ctx, &write{prior: prior, seen: readMemo(ctx, req.Private, &resp.Diagnostics)}, &resp.Diagnostics)
	}
}

// apply executes a write, adds its diagnostics, and reports whether it succeeded.
func (r *objectResource) apply(ctx context.Context, w *write, diags *diag.Diagnostics) bool {
	if diags.HasError() || !r.configured(diags) {
		return false
	}
	err := r.execute(ctx, w)
	switch kind := errorKind(err); {
	case kind == model.KindProtected:
		err = r.requestApproval(ctx, w, err)
	case kind == model.KindExists && w.prior == nil:
		err = r.existsError(ctx, w, err)
	}
	r.addWarnings(diags, w)
	return !r.failed(diags, err, w.target())
}

// maxWriteAttempts limits how often an object is read again because it changed between the read and the write.
const maxWriteAttempts = 3

// execute sends a write. An existing object is read first, and compared or merged with the state on which the plan is based. The write
// then requires the revision that was read. Using the content instead of the plan's revision lets a rollout complete in between.
func (r *objectResource) execute(ctx context.Context, w *write) error {
	ctx = inTenant(ctx, w.target().text("tenant"))
	if w.prior == nil && r.isMerged() {
		return r.putMerged(ctx, w)
	}
	if w.prior == nil {
		return r.put(ctx, r.api, w)
	}
	var conflict error
	for range maxWriteAttempts {
		current, err := r.fetch(ctx, r.api, w.prior)
		switch {
		case err != nil:
			return err
		case current == nil && w.planned == nil:
			return nil
		case current == nil && r.isMerged():
			return &rejection{r.label(w.prior) + " was deleted outside Terraform", deletedRemedy}
		case current == nil:
			return stalePlanError(r.label(w.prior) + " was deleted")
		case conflict != nil && current.revision == w.current.revision: // it has another cause, such as a rollout
			return conflict
		}
		w.current, w.warnings = current, nil
		if conflict = r.modify(ctx, w); errorKind(conflict) != model.KindConflict {
			break
		}
	}
	return conflict
}

// modify updates or deletes the object in w.current, unless that would overwrite an edit that the plan did not show.
func (r *objectResource) modify(ctx context.Context, w *write) error {
	if r.isMerged() {
		return r.modifyMerged(ctx, w)
	}
	pending := r.fields
	if w.planned != nil {
		pending = r.differences(w.planned, w.current.definition)
	} else if r.objectType == environmentType {
		// the same run may have reset its policy, and the server never deletes a protected environment
		pending = nil
	}
	var edited []string
	for _, f := range r.differences(w.prior, w.current.definition) {
		if slices.Contains(pending, f) {
			edited = append(edited, f.name)
		}
	}
	switch {
	case len(edited) > 0:
		return stalePlanError(fmt.Sprintf("%s of %s changed", strings.Join(edited, ", "), r.label(w.prior)))
	case w.planned == nil:
		return r.remove(ctx, r.api, w)
	case len(pending) == 0:
		return nil
	case w.current.Unknown:
		return unknownFieldsError(r.label(w.prior))
	}
	return r.put(ctx, r.api, w)
}

// existsError explains how to import an object that a creation found. It returns cause if there is no such object, as for the key of a
// deleted tenant.
func (r *objectResource) existsError(ctx context.Context, w *write, cause error) error {
	if found, err := r.fetch(inTenant(ctx, w.planned.text("tenant")), r.api, w.planned); err != nil || found == nil {
		return cause
	}
	remedy := fmt.Sprintf("Terraform does not take over an existing object. Import it with the ID %q, or choose another key.",
		r.importID(w.planned))
	if r.objectType == environmentType {
		remedy += " To manage only its policy, use a hoist_environment_policy."
	}
	return &rejection{r.label(w.planned) + " already exists", remedy}
}
