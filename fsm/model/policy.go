package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// Policy holds the rules for changing an environment. An omitted field has its default, which may depend on the environment's position in
// its tenant's order; State.Governance fills in the defaults. The fields are pointers to distinguish an explicit zero, such as no
// approvals, from an omitted field.
type Policy struct {
	RequiredApprovals *int      `json:"requiredApprovals,omitzero"` // Distinct approvers other than the author. Default: 0 in the first environment, otherwise 1.
	Approvers         *[]string `json:"approvers,omitzero"`         // Approver groups. Default and empty: anyone with the permission.
	AllowFrom         *[]string `json:"allowFrom,omitzero"`         // Environments that may be promoted to this one. Default: the previous one.
	Protected         *bool     `json:"protected,omitzero"`         // Edits need a change request. Default: true for production.
	MaxStep           *int      `json:"maxStep,omitzero"`           // Largest increase of a variant's weight in one step, in thousandths of a percent. Default: 100000.
	TemporaryOwner    *bool     `json:"temporaryOwner,omitzero"`    // Temporary flags need an owner.
	Rollouts          *string   `json:"rollouts,omitzero"`          // What a rollout or experiment needs to start: direct (the default), templates or approval.
	Guard             *Duration `json:"guard,omitzero"`             // Duration of the guard of writes that specify none, such as 15m. Default: 0s, no guard.
	GuardTemplate     *string   `json:"guardTemplate,omitzero"`     // Template of guards that name none. Default and empty: the default template.

	ApproverScopes *map[string]Selector `json:"approverScopes,omitzero"` // The flags and segments that groups of approvers may approve, by group. Default: all.
	TeamApproval   *bool                `json:"teamApproval,omitzero"`   // Editing a segment or prerequisite needs the approval of other teams that use it.
}

// The values of Policy.Rollouts.
const (
	RolloutsDirect    = "direct"    // any editor starts rollouts and experiments
	RolloutsApproval  = "approval"  // they start through a change request only
	RolloutsTemplates = "templates" // like RolloutsApproval, but any editor starts a rollout with the unchanged plan of a template
)

// Governance is the policy in force: a Policy with its defaults.
type Governance struct {
	RequiredApprovals int
	Approvers         []string
	AllowFrom         []string
	Protected         bool
	MaxStep           int
	TemporaryOwner    bool
	Rollouts          string
	Guard             GuardOptions // the default of writes
	ApproverScopes    map[string]Selector
	TeamApproval      bool
}

// protectedByDefault is the key of the environment that is protected unless its policy overrides that.
const protectedByDefault = "production"

// Limits of a policy.
const (
	maxApprovals = 16
	maxApprovers = 100
)

// Protects reports whether edits to the environment with the given key need a change request.
func (p Policy) Protects(key string) bool {
	if p.Protected != nil {
		return *p.Protected
	}
	return key == protectedByDefault
}

// InForce returns the policy with the defaults for the environment with the given key. before is the preceding environment in the tenant's
// order, or "" for the first, which by default needs no approvals.
func (p Policy) InForce(key, before string) Governance {
	g := Governance{Protected: p.Protects(key), MaxStep: int(All), Rollouts: RolloutsDirect}
	if before != "" {
		g.RequiredApprovals, g.AllowFrom = 1, []string{before}
	}
	if p.RequiredApprovals != nil {
		g.RequiredApprovals = *p.RequiredApprovals
	}
	if p.Approvers != nil {
		g.Approvers = *p.Approvers
	}
	if p.AllowFrom != nil {
		g.AllowFrom = *p.AllowFrom
	}
	if p.MaxStep != nil {
		g.MaxStep = *p.MaxStep
	}
	if p.TemporaryOwner != nil {
		g.TemporaryOwner = *p.TemporaryOwner
	}
	if p.Rollouts != nil {
		g.Rollouts = *p.Rollouts
	}
	if p.ApproverScopes != nil {
		g.ApproverScopes = *p.ApproverScopes
	}
	g.TeamApproval = p.TeamApproval != nil && *p.TeamApproval
	g.Guard = p.DefaultGuard()
	return g
}

// DefaultGuard returns the guard of writes that specify none. Its duration is 0 if they are not guarded.
func (p Policy) DefaultGuard() (o GuardOptions) {
	if p.Guard != nil {
		o.For = *p.Guard
	}
	if p.GuardTemplate != nil {
		o.Template = *p.GuardTemplate
	}
	return o
}

// Check validates the policy in isolation. Field paths are relative to the command and start with /policy.
func (p Policy) Check() evaluator.Problems {
	problems := p.DefaultGuard().Check("/policy/guard")
	if n := p.RequiredApprovals; n != nil && (*n < 0 || *n > maxApprovals) {
		problems = append(problems, problem("/policy/requiredApprovals", "policy.approvals", textf("expected 0 to %d approvals", maxApprovals))...)
	}
	if n := p.MaxStep; n != nil && (*n < 1 || *n > int(All)) {
		problems = append(problems, ProblemAt("/policy/maxStep", "policy.max-step", "1 to 100000 (thousandths of a percent)")...)
	}
	if v := p.Rollouts; v != nil && *v != RolloutsDirect && *v != RolloutsTemplates && *v != RolloutsApproval {
		problems = append(problems, problem("/policy/rollouts", "policy.rollouts",
			textf("invalid value %.64q: expected %s, %s or %s", *v, RolloutsDirect, RolloutsTemplates, RolloutsApproval))...)
	}
	if p.Approvers != nil {
		if len(*p.Approvers) > maxApprovers {
			problems = append(problems, problem("/policy/approvers", "policy.approvers", textf("at most %d", maxApprovers))...)
		}
		for i, who := range *p.Approvers {
			problems = append(problems, CheckText(fmt.Sprintf("/policy/approvers/%d", i), who, MaxActor)...)
		}
	}
	if p.AllowFrom != nil {
		for i, key := range *p.AllowFrom {
			problems = append(problems, CheckKey(fmt.Sprintf("/policy/allowFrom/%d", i), key)...)
		}
	}
	return append(problems, p.checkApproverScopes()...)
}

func (p Policy) checkApproverScopes() (problems evaluator.Problems) {
	if p.ApproverScopes == nil {
		return nil
	}
	if len(*p.ApproverScopes) > maxApprovers {
		return problem("/policy/approverScopes", "policy.approvers", textf("at most %d", maxApprovers))
	}
	escape := strings.NewReplacer("~", "~0", "/", "~1")
	for _, group := range slices.Sorted(maps.Keys(*p.ApproverScopes)) {
		if invalid := CheckText("/policy/approverScopes", group, MaxActor); invalid != nil {
			return invalid
		}
		problems = append(problems, (*p.ApproverScopes)[group].checkRequired("/policy/approverScopes/"+escape.Replace(group))...)
	}
	return problems
}

// With returns the policy with the non-nil fields of change applied.
func (p Policy) With(change Policy) Policy {
	return Policy{
		RequiredApprovals: cmp.Or(change.RequiredApprovals, p.RequiredApprovals),
		Approvers:         cmp.Or(change.Approvers, p.Approvers),
		AllowFrom:         cmp.Or(change.AllowFrom, p.AllowFrom),
		Protected:         cmp.Or(change.Protected, p.Protected),
		MaxStep:           cmp.Or(change.MaxStep, p.MaxStep),
		TemporaryOwner:    cmp.Or(change.TemporaryOwner, p.TemporaryOwner),
		Guard:             cmp.Or(change.Guard, p.Guard),
		GuardTemplate:     cmp.Or(change.GuardTemplate, p.GuardTemplate),
		Rollouts:          cmp.Or(change.Rollouts, p.Rollouts),
		ApproverScopes:    cmp.Or(change.ApproverScopes, p.ApproverScopes),
		TeamApproval:      cmp.Or(change.TeamApproval, p.TeamApproval),
	}
}
