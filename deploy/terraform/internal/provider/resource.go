package provider

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// objectResource implements a resource for an objectType.
//
// The state keeps the configuration's notation of every value that is equivalent to the server's. Other values are the server's, except in
// flags and segments; see merge.go.
type objectResource struct {
	*objectType
	api *api // nil while the provider's settings are unknown
}

var (
	_ resource.ResourceWithConfigure      = (*objectResource)(nil)
	_ resource.ResourceWithValidateConfig = (*objectResource)(nil)
	_ resource.ResourceWithModifyPlan     = (*objectResource)(nil)
	_ resource.ResourceWithImportState    = (*objectResource)(nil)
)

func (r *objectResource) Metadata(_ context.Context, req resource.MetadataRequest, resp *resource.MetadataResponse) {
	resp.TypeName = req.ProviderTypeName + "_" + r.name
}

func (r *objectResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{Description: r.description, Attributes: map[string]schema.Attribute{}}
	for _, f := range r.fields {
		resp.Schema.Attributes[f.name] = f.attribute()
	}
}

func (r *objectResource) Configure(_ context.Context, req resource.ConfigureRequest, _ *resource.ConfigureResponse) {
	r.api, _ = req.ProviderData.(*api)
}

// configured reports whether the server can be called, and adds an error if not.
func (r *objectResource) configured(diags *diag.Diagnostics) bool {
	if r.api == nil {
		diags.AddError("The provider's settings are not known yet",
			"Apply the resources that the provider block refers to first, with -target.")
	}
	return r.api != nil
}

func (r *objectResource) ValidateConfig(_ context.Context, req resource.ValidateConfigRequest, resp *resource.ValidateConfigResponse) {
	values, config, err := r.fields.parse(req.Config.Raw)
	if r.failed(&resp.Diagnostics, err, nil) {
		return
	}
	for _, name := range r.identity {
		// The server would replace an empty tenant or environment with its default.
		if config[name] != nil && config.text(name) == "" {
			resp.Diagnostics.AddAttributeError(path.Root(name), "Invalid "+name, "It must not be empty.")
		} else if config[name] != nil {
			r.failed(&resp.Diagnostics, problemsError(model.CheckKey("/"+name, config.text(name))), config)
		}
	}
	for _, f := range r.fields {
		if f.is(restricts) && sameValue(config[f.name], f.zero()) {
			resp.Diagnostics.AddAttributeError(path.Root(f.name), "Invalid "+f.name,
				"The list is empty, which would remove the restriction. Add an element, or omit "+f.name+" to allow all.")
		}
	}
	if resp.Diagnostics.HasError() || values == nil || !r.checksPartial && !r.definitionKnown(values) {
		return
	}
	if _, err = r.normalize(config, nil); err == nil && r.check != nil {
		err = r.check(config)
	}
	if problems, ok := errors.AsType[evaluator.Problems](err); ok && r.checksPartial {
		err = problemsError(slices.DeleteFunc(problems, func(p evaluator.Problem) bool {
			name, ok := r.attributeAt(p.Field)
			return ok && !values[name].IsFullyKnown()
		}))
	}
	r.failed(&resp.Diagnostics, err, config)
}

// definitionKnown reports whether all attributes are known, except those that only locate the object. The tenant and the environment often
// refer to other resources, whose attributes are unknown during validation.
func (r *objectResource) definitionKnown(values attributes) bool {
	for _, f := range r.fields {
		if locates := f.is(local) && slices.Contains(r.identity, f.name); !locates && !values[f.name].IsFullyKnown() {
			return false
		}
	}
	return values != nil
}

func (r *objectResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	state, prior, err := r.fields.parse(req.State.Raw)
	if r.failed(&resp.Diagnostics, err, nil) || !r.configured(&resp.Diagnostics) {
		return
	}
	ctx, diags := inTenant(ctx, prior.text("tenant")), &resp.Diagnostics
	current, err := r.fetch(ctx, r.api, prior)
	if r.failed(diags, err, prior) {
		return
	}
	seen := readMemo(ctx, req.Private, diags)
	keepsState, isManaged := r.isMerged() && !seen.IsUnread, current != nil
	if keepsState {
		isManaged = r.warnOfDrift(ctx, prior, current, seen, diags)
	}
	if !isManaged {
		resp.State.RemoveResource(ctx)
	}
	if current == nil {
		return
	}
	if !keepsState {
		r.copyDefinition(state, prior, current.definition)
		resp.State.Raw = tftypes.NewValue(req.State.Raw.Type(), state)
	}
	seen.Unknown, seen.IsUnread = current.Unknown, false
	if r.isMerged() {
		seen.Digest = current.digest()
		if seen.AppliedRevision == 0 { // after an import, and in a state from before the provider recorded it
			seen.AppliedRevision = current.revision
		}
	}
	diags.Append(resp.Private.SetKey(ctx, memoKey, mustEncode(seen))...)
	if current.Unknown {
		diags.AddWarning("The server is newer than the provider", unknownFieldsText(r.label(prior)))
	}
}

// copyDefinition sets the attributes of a state that are absent, or that differ in meaning from the server's definition.
func (r *objectResource) copyDefinition(state attributes, prior, definition document) {
	for _, f := range r.fields {
		if !f.is(local) && prior[f.name] == nil {
			state[f.name] = f.fromJSON(definition[f.name])
		}
	}
	for _, f := range r.differences(prior, definition) {
		state[f.name] = f.fromJSON(definition[f.name])
	}
}

const memoKey = "memo"

// privateState is the framework's private state, whose type is not exported.
type privateState interface {
	GetKey(ctx context.Context, key string) ([]byte, diag.Diagnostics)
}

func readMemo(ctx context.Context, private privateState, diags *diag.Diagnostics) (m memo) {
	data, found := private.GetKey(ctx, memoKey)
	if diags.Append(found...); len(data) == 0 {
		return m
	}
	if err := json.Unmarshal(data, &m); err != nil {
		diags.AddError("Invalid private state", err.Error()+": run a refresh to replace it")
	}
	return m
}

// ImportState sets the attributes that identify the object. The refresh that follows reads the others.
func (r *objectResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	if !r.configured(&resp.Diagnostics) {
		return
	}
	parts, format := strings.Split(req.ID, "/"), strings.ToUpper(strings.Join(r.identity, "/"))
	if r.identity[0] == "tenant" {
		format = strings.Replace(format, "TENANT/", "[TENANT/]", 1)
		if len(parts) == len(r.identity)-1 {
			parts = slices.Insert(parts, 0, r.api.tenant)
		}
	}
	if len(parts) != len(r.identity) || slices.Contains(parts, "") {
		resp.Diagnostics.AddError("Invalid import ID", "Expected "+format+".") // without the ID, which may be a token's secret by mistake
		return
	}
	for i, name := range r.identity {
		resp.Diagnostics.Append(resp.State.SetAttribute(ctx, path.Root(name), parts[i])...)
	}
	resp.Diagnostics.Append(resp.Private.SetKey(ctx, memoKey, mustEncode(memo{Imported: true, IsUnread: true}))...)
}
