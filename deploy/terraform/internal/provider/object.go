package provider

import (
	"context"
	"maps"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/hoistflags/hoist/fsm/replay/enddate"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// objectType describes one kind of object.
type objectType struct {
	name        string // the resource is hoist_NAME
	description string
	fields      fieldList
	identity    []string // the attributes that form the import ID
	nullIsUnset bool     // an omitted boolean means the server's default, not false
	reviewable  bool     // writes may need a change request, so the plan previews each of them and not only replacements

	// checksPartial is set if an unknown attribute causes problems only at that attribute, so that the others can be validated.
	checksPartial bool

	// canonical returns the definition in d so that equivalent definitions are equal. reference is the canonical definition of the
	// existing object, from which d may inherit values, or nil. Errors are evaluator.Problems.
	canonical func(d, reference document) (document, error)
	// check validates a complete definition without a server. It is optional.
	check func(d document) error
	// checkPlan adds diagnostics about a planned resource, changed or not. prior is nil for a creation, and a is nil while the provider's
	// settings are unknown. known reports whether planned has all configured values. It is optional.
	checkPlan func(a *api, prior, planned document, known bool, diags *diag.Diagnostics)
	// decodeItem returns the flag or segment in d. It is nil for the other types, whose drift an apply overwrites. See merge.go.
	decodeItem func(d document) (enddate.Item, error)
	// read returns the object with the identity in declared, or nil if it does not exist.
	read func(ctx context.Context, a *api, declared document) (*snapshot, error)
	// put creates the object if w.current is nil, and otherwise updates it. It must honor w.dryRun. A type with decodeItem writes
	// w.merge instead of w.planned.
	put    func(ctx context.Context, a *api, w *write) error
	remove func(ctx context.Context, a *api, w *write) error
}

var (
	tenantField = field{
		name:        "tenant",
		traits:      local | inherited | replaces,
		description: "The tenant. Default: that of the provider.",
	}
	environmentField = field{name: "environment", traits: local | required | replaces, description: "The key of the environment."}
	forceField       = field{
		name:        "force_destroy",
		typ:         boolValue,
		traits:      local,
		description: "Allows a deletion that also deletes flags and segments.",
	}
)

// snapshot is an object as read from the server.
type snapshot struct {
	definition document // canonical, and with outputs
	revision   uint64
	memo
	item     enddate.Item // of a flag or segment: the stored definition
	isKilled bool
}

// memo is what a refresh records in Terraform's private state for the plan and the apply that follow.
type memo struct {
	// Unknown is set if the object has a field that this release of the provider would erase.
	Unknown bool `json:"unknown,omitzero"`

	// The other fields concern only flags and segments.

	// AppliedRevision is the revision of the object at the last apply or import. The configuration's author has not seen later writes.
	AppliedRevision uint64 `json:"appliedRevision,omitzero"`
	// Digest identifies the stored definition at the last refresh. It is empty after a write.
	Digest string `json:"digest,omitzero"`
	// Imported is set from an import until the first update. The state then shows the server's object, and not an earlier configuration.
	Imported bool `json:"imported,omitzero"`
	// IsUnread is set from an import until the refresh that fills in the state.
	IsUnread bool `json:"isUnread,omitzero"`
}

// write is one attempt to create, update or delete an object.
type write struct {
	prior, planned document  // nil for a creation and a deletion, respectively
	seen           memo      // of the refresh on which the plan is based
	current        *snapshot // nil for a creation
	dryRun         bool
	changeTitle    string
	merge          *hoistv1.MergeResponse // of a flag or segment: the definition to write

	// Results.
	outputs  document // values that the server chose; if it is set, a creation has taken effect even if the write failed
	warnings []string
	changeID string
	revision uint64 // of the write, or 0 if nothing was written
}

// target returns the document that identifies the object.
func (w *write) target() document {
	if w.planned == nil {
		return w.prior
	}
	return w.planned
}

// options returns the options of a write that requires the object to be as it was read, or to be absent for a creation.
//
// They have no comment on purpose: in a protected environment, a comment turns an admin's write into an emergency change.
func (w *write) options() *hoistv1.WriteOptions {
	o := &hoistv1.WriteOptions{ExpectedRevision: new(uint64), DryRun: w.dryRun, ChangeTitle: w.changeTitle}
	if w.current != nil {
		*o.ExpectedRevision = w.current.revision
	}
	return o
}

// record notes the receipt of a write. It accepts nil.
func (w *write) record(r *hoistv1.Receipt) {
	w.changeID, w.revision = r.GetChangeId(), r.GetRevision()
	for i, warning := range r.GetWarnings() {
		if details := r.GetWarningDetails(); i >= len(details) || !details[i].GetInformational() {
			w.warnings = append(w.warnings, warning)
		}
	}
	if id := r.GetGuardId(); id != "" {
		w.warnings = append(w.warnings, "guard "+id+" reverts this write if a metric fails; the next plan would then warn of that")
	}
}

// normalize returns the canonical definition in d, with inherited values from reference, which may be nil.
func (t *objectType) normalize(d, reference document) (document, error) {
	out, err := t.canonical(d, reference)
	if err != nil {
		return nil, err
	}
	for _, f := range t.fields {
		if !f.is(local) && f.is(inherited|output) && d[f.name] == nil && reference[f.name] != nil {
			out[f.name] = reference[f.name]
		} else if f.is(output) && d[f.name] != nil {
			out[f.name] = d[f.name]
		}
	}
	return t.withBooleans(out), nil
}

// withBooleans returns d with false for absent booleans, so that the state matches both an omitted and an explicit false.
func (t *objectType) withBooleans(d document) document {
	d = maps.Clone(d)
	for _, f := range t.fields {
		if f.typ == boolValue && !f.is(local) && !t.nullIsUnset && d[f.name] == nil {
			d[f.name] = f.zero()
		}
	}
	return d
}

// fetch reads an object, and returns nil if it does not exist.
func (t *objectType) fetch(ctx context.Context, a *api, declared document) (*snapshot, error) {
	s, err := t.read(ctx, a, declared)
	if s != nil {
		s.definition = t.withBooleans(s.definition)
	}
	return s, err
}

// differences returns the fields in which d differs in meaning from a canonical definition. If d is not a valid definition, as in the
// state of an import, they are all fields.
func (t *objectType) differences(d, definition document) (out fieldList) {
	normalized, err := t.normalize(d, definition)
	for _, f := range t.fields {
		if !f.is(local) && (err != nil || !sameValue(normalized[f.name], definition[f.name])) {
			out = append(out, f)
		}
	}
	return out
}

// importID returns the ID with which an object can be imported.
func (t *objectType) importID(d document) string {
	var parts []string
	for _, name := range t.identity {
		parts = append(parts, d.text(name))
	}
	return strings.Join(parts, "/")
}

// label names an object in messages, such as "flag default/dev/checkout".
func (t *objectType) label(d document) string {
	return strings.ReplaceAll(t.name, "_", " ") + " " + strings.TrimSuffix(t.importID(d), "/")
}
