package provider

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

var environmentType = &objectType{
	name:        "environment",
	description: "An environment. With any policy attribute it also manages the whole policy, and an omitted policy field has its default.",
	fields: slices.Concat(policyFields,
		fieldsOf[hoistv1.CreateEnvironmentRequest](map[string]trait{"key": required | replaces, "name": fixed | inherited}, "write"),
		fieldList{tenantField, forceField,
			{
				name:        "existing",
				typ:         boolValue,
				traits:      local,
				description: "Manages only the policy of an environment that exists. It is never created or deleted.",
			}}),
	identity:    []string{"tenant", "key"},
	nullIsUnset: true,
	canonical:   canonicalEnvironment,
	check:       checkPolicy,
	checkPlan:   checkEnvironmentPlan,
	read:        readEnvironment,
	put:         putEnvironment,
	remove:      removeEnvironment,
}

// managesPolicy reports whether a hoist_environment manages the policy. If not, its state has no policy attributes.
func managesPolicy(d document) bool {
	return d.isTrue("existing") || slices.ContainsFunc(policyFields, func(f field) bool { return d[f.name] != nil })
}

func canonicalEnvironment(d, _ document) (document, error) {
	out, err := canonicalPolicy(d, nil)
	if err != nil {
		return nil, err
	}
	if d["name"] != nil {
		out["name"] = mustEncode(cmp.Or(d.text("name"), d.text("key")))
	}
	return out.with("key", d["key"]), nil
}

// findEnvironment returns an environment, or nil, and the key of the one before it in the promotion order.
func findEnvironment(ctx context.Context, a *api, key string) (found *hoistv1.Environment, before string, err error) {
	if len(a.caller.GetEnvironments()) > 0 { // the list would be incomplete, and the defaults of a policy depend on the order
		return nil, "", &rejection{
			"The token is limited to some environments", "Environments and policies need a token for all environments of the tenant.",
		}
	}
	list, err := a.environments.List(ctx, &hoistv1.ListEnvironmentsRequest{Read: linearizable()})
	for _, e := range list.GetEnvironments() {
		if e.GetKey() == key {
			return e, before, nil
		}
		before = e.GetKey()
	}
	return nil, "", ignoreNotFound(err)
}

func readEnvironment(ctx context.Context, a *api, declared document) (*snapshot, error) {
	e, before, err := findEnvironment(ctx, a, declared.text("key"))
	if e == nil {
		return nil, err
	}
	s := &snapshot{definition: document{}, revision: e.GetRevision()}
	if imported := declared["name"] == nil; imported || managesPolicy(declared) {
		s = policySnapshot(e, before, declared)
	}
	s.definition["key"], s.definition["name"] = mustEncode(e.GetKey()), mustEncode(e.GetName())
	return s, nil
}

func putEnvironment(ctx context.Context, a *api, w *write) error {
	key, name := w.planned.text("key"), w.planned.text("name")
	if w.current != nil && !managesPolicy(w.planned) {
		return nil
	}
	if w.current == nil && !w.planned.isTrue("existing") {
		done, err := a.environments.Create(ctx, &hoistv1.CreateEnvironmentRequest{Key: key, Name: name, Write: w.options()})
		if err != nil {
			return err
		}
		w.record(done.GetReceipt())
		if w.dryRun { // there is no environment whose policy could be tried
			return nil
		}
		w.outputs = document{"name": mustEncode(cmp.Or(name, key))}
		if !managesPolicy(w.planned) {
			return nil
		}
		return setPolicy(ctx, a, w, key, w.planned)
	}
	e, _, err := findEnvironment(ctx, a, key)
	switch {
	case err != nil:
		return err
	case e == nil:
		return evaluator.Problems{
			{Field: "/existing", Message: fmt.Sprintf("environment %q not found: correct the key, or remove existing to create it", key)},
		}
	case w.current == nil && name != "" && name != e.GetName():
		return evaluator.Problems{{Field: "/name", Message: fmt.Sprintf("the name is %q and cannot change: omit it", e.GetName())}}
	case hasUnknownFields(e.GetPolicy()):
		return unknownFieldsError("environment " + key)
	}
	if err := setPolicy(ctx, a, w, key, w.planned); err != nil {
		return err
	}
	w.outputs = document{"name": mustEncode(e.GetName())}
	return nil
}

func removeEnvironment(ctx context.Context, a *api, w *write) error {
	if w.prior.isTrue("existing") { // its policy remains too: a reset could remove a protection
		return nil
	}
	e, _, err := findEnvironment(ctx, a, w.prior.text("key"))
	if e == nil {
		return err
	}
	options, err := deletionOptions(w, "Environment "+e.GetKey(), e)
	if err != nil {
		return err
	}
	done, err := a.environments.Delete(ctx, &hoistv1.DeleteEnvironmentRequest{Key: e.GetKey(), Write: options})
	w.record(done.GetReceipt())
	return err
}
