package provider

import (
	"context"
	"fmt"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

var tenantFields = append(
	fieldsOf[hoistv1.CreateTenantRequest](map[string]trait{"key": required | replaces, "name": fixed | inherited}, "write"), forceField)

var tenantType = &objectType{
	name:        "tenant",
	description: "A tenant, which starts with the default environments. The key of a deleted tenant cannot be used again.",
	fields:      tenantFields,
	identity:    []string{"key"},
	canonical:   canonicalTenant,
	check:       checkTenant,
	read:        readTenant,
	put:         createTenant,
	remove:      removeTenant,
}

func canonicalTenant(d, _ document) (document, error) {
	return tenantFields.decode(mustEncode(&hoistv1.Tenant{Key: d.text("key"), Name: d.text("name")})), nil
}

func checkTenant(d document) error {
	return problemsError(model.CheckText("/name", d.text("name"), model.MaxName))
}

func readTenant(ctx context.Context, a *api, declared document) (*snapshot, error) {
	key := declared.text("key")
	if a.caller != nil && !a.caller.GetEverywhere() && a.caller.GetTenant() != key { // the list would omit it, as if it was deleted
		return nil, &rejection{"The token cannot see tenant " + key, "Use a token for all tenants."}
	}
	list, err := a.tenants.List(ctx, &hoistv1.ListTenantsRequest{Read: linearizable()})
	for _, tenant := range list.GetTenants() {
		if tenant.GetKey() == key {
			return &snapshot{definition: tenantFields.decode(mustEncode(tenant))}, nil
		}
	}
	return nil, err
}

func createTenant(ctx context.Context, a *api, w *write) error {
	done, err := a.tenants.Create(ctx, &hoistv1.CreateTenantRequest{
		Key:   w.planned.text("key"),
		Name:  w.planned.text("name"),
		Write: w.options(),
	})
	w.record(done.GetReceipt())
	return err
}

func removeTenant(ctx context.Context, a *api, w *write) error {
	key := w.prior.text("key")
	list, err := a.environments.List(inTenant(ctx, key), &hoistv1.ListEnvironmentsRequest{Read: linearizable()})
	if err != nil {
		return err
	}
	options, err := deletionOptions(w, "Tenant "+key, list.GetEnvironments()...)
	if err != nil {
		return err
	}
	done, err := a.tenants.Delete(ctx, &hoistv1.DeleteTenantRequest{Key: key, Write: options})
	w.record(done.GetReceipt())
	return err
}

// deletionOptions returns the options for deleting environments, which must be empty and stay so unless force_destroy is set. Terraform
// has already deleted its own flags and segments, so the remaining ones are not in the plan.
func deletionOptions(w *write, label string, environments ...*hoistv1.Environment) (*hoistv1.WriteOptions, error) {
	if w.prior.isTrue(forceField.name) {
		return &hoistv1.WriteOptions{}, nil
	}
	items, revision := int32(0), uint64(1)
	for _, e := range environments {
		items, revision = items+e.GetFlags()+e.GetSegments(), max(revision, e.GetRevision())
	}
	if items > 0 {
		return nil, &rejection{label + " is not empty",
			fmt.Sprintf("It holds %d flags or segments. Delete them, or apply force_destroy = true before you destroy it.", items)}
	}
	return &hoistv1.WriteOptions{ExpectedRevision: &revision}, nil
}
