package provider

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file keeps hoist_environment from overwriting the policy of a hoist_environment_policy. One provider process plans all resources of
// a configuration, so the second of the two resources to be planned detects the conflict.

// policyWriters records the resources of a plan that write policies. It is safe for concurrent use.
type policyWriters struct {
	mu      sync.Mutex
	creates map[policyWriter]bool // whether the plan creates the resource
}

type policyWriter struct {
	tenant, environment string
	inline              bool // a hoist_environment
}

// add records a writer, and reports a conflict with the other kind of resource. Two creations do not conflict, because the policy
// resource is applied last.
func (p *policyWriters) add(w policyWriter, creates bool, diags *diag.Diagnostics) {
	if w.tenant == "" || w.environment == "" { // not known until the apply, which plans again
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.creates == nil {
		p.creates = map[policyWriter]bool{}
	}
	p.creates[w] = creates
	w.inline = !w.inline
	otherCreates, found := p.creates[w]
	summary := "Two resources manage the policy of " + w.environment
	switch {
	case found && creates && otherCreates:
		diags.AddWarning(summary,
			"The hoist_environment sets only the initial policy. Later plans fail unless it has lifecycle { ignore_changes = all }.")
	case found:
		diags.AddError(summary, "The hoist_environment would overwrite the hoist_environment_policy. Move its policy attributes to the "+
			"hoist_environment_policy, or remove the hoist_environment if it has existing = true.")
	}
}

func checkPolicyPlan(a *api, prior, planned document, _ bool, diags *diag.Diagnostics) {
	if a != nil {
		a.policyWriters.add(policyWriter{tenant: planned.text("tenant"), environment: planned.text("environment")}, prior == nil, diags)
	}
}

func checkEnvironmentPlan(a *api, prior, planned document, known bool, diags *diag.Diagnostics) {
	if prior == nil && !planned.isTrue("existing") && cmp.Or(planned.text("guard"), model.GuardOff) != model.GuardOff {
		diags.AddAttributeError(path.Root("guard"), "Invalid guard",
			"A guard needs a template, and a new environment has none. Move the policy "+
				"attributes to a hoist_environment_policy that has the hoist_template in depends_on.")
	}
	if known && managesPolicy(prior) && !managesPolicy(planned) {
		diags.AddWarning("The policy of "+prior.text("key")+" stays as it is",
			fmt.Sprintf("A hoist_environment without policy attributes does not "+
				"manage the policy. To reset it, use a hoist_environment_policy, or run `hoist env policy %s --tenant %s --defaults`.",
				prior.text("key"), prior.text("tenant")))
	}
	changes := prior == nil || slices.ContainsFunc(policyFields, func(f field) bool { return !sameValue(prior[f.name], planned[f.name]) })
	if a != nil && changes && managesPolicy(planned) {
		a.policyWriters.add(policyWriter{tenant: planned.text("tenant"), environment: planned.text("key"), inline: true},
			prior == nil, diags)
	}
}
