package provider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-go/tftypes"
)

// ModifyPlan plans every attribute. It keeps the prior value where the configuration differs only in notation, so that an import or
// another spelling of the same JSON causes no change.
func (r *objectResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	diags := &resp.Diagnostics
	seen := readMemo(ctx, req.Private, diags)
	state, prior, err := r.fields.parse(req.State.Raw)
	if r.failed(diags, err, nil) {
		return
	}
	if req.Plan.Raw.IsNull() {
		r.preview(ctx, &write{prior: prior, seen: seen}, diags)
		return
	}
	plan, config, err := r.fields.parse(req.Config.Raw)
	if r.failed(diags, err, nil) {
		return
	}
	// A replacement would let a wrong token or HOIST_TENANT delete everything.
	if tenant := prior.text("tenant"); tenant != "" && plan["tenant"].IsNull() && r.api != nil && tenant != r.api.tenant {
		diags.AddError("The provider's tenant has changed",
			fmt.Sprintf("The %s is not in the provider's tenant %s. Correct the provider's tenant or token, "+
				"or set tenant in the resource.", r.label(prior), r.api.tenant))
		return
	}
	p := planner{objectResource: r, state: state, prior: prior}
	if prior != nil {
		p.reference, _ = r.normalize(prior, nil) // nil if a newer server wrote the state; every attribute then changes
	}
	if req.Config.Raw.IsFullyKnown() {
		p.wanted, err = r.normalize(config, p.reference)
		if r.failed(diags, err, config) {
			return
		}
	}
	var unchangeable []string
	for _, f := range r.fields {
		var changed bool
		plan[f.name], changed = p.planField(f, plan[f.name], config)
		if changed && f.is(replaces) {
			resp.RequiresReplace.Append(path.Root(f.name))
		} else if changed && f.is(fixed) && plan[f.name].IsKnown() {
			unchangeable = append(unchangeable, f.name)
		}
	}
	if len(resp.RequiresReplace) == 0 {
		for _, name := range unchangeable {
			diags.AddAttributeError(path.Root(name), "Cannot change "+name, fmt.Sprintf(
				"The %s of %s is set at its creation, and a replacement would delete its contents. Set it to %s or omit it.",
				name, r.label(prior), state[name]))
		}
	}
	resp.Plan.Raw = tftypes.NewValue(req.Plan.Raw.Type(), plan)
	if r.checkPlan != nil && len(resp.RequiresReplace) == 0 { // Terraform plans the creation of a replacement in a second call
		if _, planned, err := r.fields.parse(resp.Plan.Raw); !r.failed(diags, err, config) {
			r.checkPlan(r.api, prior, planned, req.Config.Raw.IsFullyKnown(), diags)
		}
	}
	if diags.HasError() || resp.Plan.Raw.Equal(req.State.Raw) {
		return
	}
	for _, f := range r.fields {
		if f.is(volatile) {
			plan[f.name] = f.unknown()
		}
	}
	resp.Plan.Raw = tftypes.NewValue(req.Plan.Raw.Type(), plan)
	_, planned, err := r.fields.parse(resp.Plan.Raw)
	switch {
	case r.failed(diags, err, config):
	case seen.Unknown: // also in the second plan of a replacement, which has the private state but no prior state
		r.failed(diags, unknownFieldsError(r.label(planned)), planned)
	case len(resp.RequiresReplace) > 0:
		r.preview(ctx, &write{prior: prior, seen: seen}, diags)
		r.previewReplacement(ctx, prior, config, req.Config.Raw.IsFullyKnown(), diags)
	case resp.Plan.Raw.IsFullyKnown():
		r.preview(ctx, &write{prior: prior, planned: planned, seen: seen}, diags)
	}
}

// planner plans the attributes of one resource.
type planner struct {
	*objectResource
	state     attributes // nil for a creation
	prior     document
	reference document // prior, normalized
	wanted    document // the normalized configuration; nil if a part of it is unknown
}

// planField returns the planned value of an attribute, and whether its meaning changes in an existing object.
//
// Terraform plans again during the apply, when all values are known, and rejects a different result. A known result therefore never
// depends on whether other attributes are known.
func (p *planner) planField(f field, configured tftypes.Value, config document) (planned tftypes.Value, changed bool) {
	exists, before := p.state != nil, p.state[f.name]
	switch {
	case !configured.IsFullyKnown():
		return configured, exists
	case f.name == "tenant" && configured.IsNull() && !exists && p.api != nil:
		return tftypes.NewValue(tftypes.String, p.api.tenant), false
	case f.is(inherited|output) && configured.IsNull():
		if exists {
			return before, false
		}
		return f.unknown(), false
	case f.is(local):
		return configured, exists && !configured.Equal(before)
	case !configured.IsNull():
		changed = exists && !p.isUnchanged(f, config)
		if exists && !changed && !before.IsNull() {
			return before, false
		}
		return configured, changed
	case exists && f.is(replaces) && p.isUnchanged(f, config):
		return before, false
	case p.wanted == nil:
		return f.unknown(), exists
	case p.reference != nil && sameValue(p.wanted[f.name], p.reference[f.name]):
		return before, false
	}
	return f.fromJSON(p.wanted[f.name]), exists
}

// isUnchanged reports whether the configured value of one field has the same meaning as its prior value.
func (p *planner) isUnchanged(f field, config document) bool {
	if sameValue(config[f.name], p.prior[f.name]) {
		return true
	}
	changed, err := p.normalize(p.prior.with(f.name, config[f.name]), p.reference)
	return err == nil && p.reference != nil && sameValue(changed[f.name], p.reference[f.name])
}
