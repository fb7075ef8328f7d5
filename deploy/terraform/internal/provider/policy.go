package provider

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/wire"
)

var policyFields = fieldsOf[hoistv1.EnvironmentPolicy](map[string]trait{"approvers": restricts})

var policyType = &objectType{
	name: "environment_policy",
	description: "The policy of an environment. An omitted field has its default. List the environment's templates, segments and flags in " +
		"depends_on, so that the policy is set after they are created and reset before they are deleted.",
	fields: slices.Concat(policyFields, fieldList{tenantField, environmentField,
		{
			name:        forceField.name,
			typ:         boolValue,
			traits:      local,
			description: "Leaves the environment unprotected after a destroy, even if it is protected by default.",
		}}),
	identity:    []string{"tenant", "environment"},
	nullIsUnset: true,
	canonical:   canonicalPolicy,
	check:       checkPolicy,
	checkPlan:   checkPolicyPlan,
	read:        readPolicy,
	put:         putPolicy,
	remove:      resetPolicy,
}

func canonicalPolicy(d, _ document) (document, error) {
	policy, err := decodeAs[hoistv1.EnvironmentPolicy](policyFields, d)
	if err != nil {
		return nil, err
	}
	policy.MaxStep = math.Round(policy.GetMaxStep()*1000) / 1000
	if guard := cmp.Or(policy.GetGuard(), model.GuardOff); guard != model.GuardOff {
		length, err := duration.Parse(guard)
		if err != nil {
			return nil, evaluator.Problems{
				{Field: "/guard", Message: fmt.Sprintf("invalid guard %q: expected a duration such as 15m, or off", guard)},
			}
		}
		policy.Guard = model.GuardOptions{For: model.Duration(length.Milliseconds())}.DurationText()
	}
	out := policyDocument(policy)
	for _, f := range policyFields {
		if d[f.name] == nil {
			delete(out, f.name)
		}
	}
	return out, nil
}

// checkPolicy applies the server's checks of a policy that do not depend on other objects.
func checkPolicy(d document) error {
	m, err := decodeAs[hoistv1.EnvironmentPolicy](policyFields, d)
	if err != nil {
		return err
	}
	scopes := map[string]model.Selector{}
	for group, scope := range m.GetApproverScopes() {
		scopes[group] = scope.GetTerms()
	}
	policy := model.Policy{RequiredApprovals: new(int(m.GetRequiredApprovals())), Approvers: new(m.GetApprovers()), ApproverScopes: &scopes,
		AllowFrom: new(m.GetAllowFrom()), Rollouts: new(cmp.Or(m.GetRollouts(), model.RolloutsDirect))}
	if d["max_step"] != nil {
		policy.MaxStep = new(int(math.Round(m.GetMaxStep() * 1000)))
	}
	problems := policy.Check()
	for _, group := range slices.Sorted(maps.Keys(scopes)) {
		if !slices.Contains(m.GetApprovers(), group) {
			problems = append(problems, evaluator.Problem{Field: "/policy/approverScopes",
				Message: fmt.Sprintf("group %q has a scope but is not an approver group; add it to approvers, or remove its scope", group)})
		}
	}
	return problemsError(append(problems, model.CheckText("/name", d.text("name"), model.MaxName)...))
}

// policyDocument returns all fields of a policy, including those with zero values.
func policyDocument(policy *hoistv1.EnvironmentPolicy) document {
	d := policyFields.decode(mustEncode(policy))
	d["guard"] = mustEncode(cmp.Or(policy.GetGuard(), model.GuardOff))
	d["rollouts"] = mustEncode(cmp.Or(policy.GetRollouts(), model.RolloutsDirect))
	for _, f := range policyFields {
		if d[f.name] == nil {
			d[f.name] = f.zero()
		}
	}
	return d
}

func readPolicy(ctx context.Context, a *api, declared document) (*snapshot, error) {
	e, before, err := findEnvironment(ctx, a, declared.text("environment"))
	if e == nil {
		return nil, err
	}
	return policySnapshot(e, before, declared), nil
}

// policySnapshot omits the fields that have their default and are not declared. The server reports only the policy in force.
func policySnapshot(e *hoistv1.Environment, before string, declared document) *snapshot {
	d := policyDocument(e.GetPolicy())
	// Some defaults follow from the protection, whose own default follows from the key.
	defaults := model.Policy{Protected: new(e.GetPolicy().GetProtected())}.InForce(e.GetKey(), before)
	defaults.Protected = model.Policy{}.Protects(e.GetKey())
	for name, value := range policyDocument(wire.EncodeGovernance(defaults)) {
		if declared[name] == nil && sameValue(d[name], value) {
			delete(d, name)
		}
	}
	return &snapshot{definition: d, revision: e.GetRevision(), memo: memo{Unknown: hasUnknownFields(e.GetPolicy())}}
}

func putPolicy(ctx context.Context, a *api, w *write) error {
	key := w.planned.text("environment")
	if w.current == nil { // every environment has a policy, which the creation replaces
		e, _, err := findEnvironment(ctx, a, key)
		switch {
		case err != nil:
			return err
		case e == nil:
			return evaluator.Problems{
				{Field: "/environment", Message: fmt.Sprintf("environment %q not found: refer to the key of its hoist_environment", key)},
			}
		case hasUnknownFields(e.GetPolicy()):
			return unknownFieldsError("policy of " + key)
		}
	}
	return setPolicy(ctx, a, w, key, w.planned)
}

func resetPolicy(ctx context.Context, a *api, w *write) error {
	remaining := document{}
	if w.prior.isTrue(forceField.name) {
		remaining["protected"] = mustEncode(false)
	}
	return setPolicy(ctx, a, w, w.prior.text("environment"), remaining)
}

// setPolicy replaces the whole policy with that in d. It expects no revision: a policy has none, and that of the environment changes with
// every flag.
func setPolicy(ctx context.Context, a *api, w *write, environment string, d document) error {
	policy, err := decodeAs[hoistv1.EnvironmentPolicy](policyFields, d)
	if err != nil {
		return err
	}
	request := &hoistv1.SetPolicyRequest{
		Environment: environment,
		Policy:      policy,
		Defaults:    true,
		Write:       &hoistv1.WriteOptions{DryRun: w.dryRun},
	}
	for _, f := range policyFields {
		if d[f.name] != nil {
			request.Fields = append(request.Fields,
				policy.ProtoReflect().Descriptor().Fields().ByName(protoreflect.Name(f.jsonName)).JSONName())
		}
	}
	done, err := a.environments.SetPolicy(ctx, request)
	w.record(done.GetReceipt())
	return err
}
