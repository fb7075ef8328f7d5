package restapi

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// tenantAPI serves tenants.
type tenantAPI struct{ ops operations.Tenants }

func (a tenantAPI) routes() []rest.Route {
	const path = configPath + "/tenants"
	return []rest.Route{
		rest.On("GET "+path, auth.Permission{Verb: fsm.VerbReadTenant}, a.tenants),
		rest.On("POST "+path, auth.Permission{Verb: fsm.CreateTenant{}.Verb()}, a.createTenant),
		rest.On("DELETE "+path+"/{key}", auth.Permission{Verb: fsm.DeleteTenant{}.Verb()}, a.deleteTenant),
	}
}

// tenantBody is a tenant.
type tenantBody struct {
	Key  string `json:"key"`
	Name string `json:"name"`
}

func (a tenantAPI) tenants(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	out, err := listPage(r, operations.VisibleTenants(r.State, r.Caller), byID(func(key string) string { return key }),
		func(key string) (tenantBody, error) {
			name, _ := r.State.TenantName(key)
			return tenantBody{key, name}, nil
		})
	if err != nil {
		return nil, err
	}
	return &rest.Reply{Value: out}, nil
}

func (a tenantAPI) createTenant(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in tenantBody
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	receipt, err := a.ops.Create(ctx, newRequest(r), in.Key, in.Name)
	if err != nil {
		return nil, err
	}
	return markCreated(receiptOnly(receipt), ""), nil // a tenant has no URL that can be read
}

func (a tenantAPI) deleteTenant(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	return replyReceipt(a.ops.Delete(ctx, newDeleteRequest(r), r.Key))
}
