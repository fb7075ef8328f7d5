package operations

import (
	"context"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
)

// Tenants holds the operations on tenants.
type Tenants struct{ *writer }

// Create creates a tenant with the default environments.
func (t Tenants) Create(ctx context.Context, req Request, key, name string) (*hoistv1.Receipt, error) {
	return t.write(ctx, req, fixedCommand(fsm.CreateTenant{Tenant: key, Name: name}))
}

// Delete removes a tenant with its environments and tokens.
func (t Tenants) Delete(ctx context.Context, req Request, key string) (*hoistv1.Receipt, error) {
	return t.write(ctx, req, fixedCommand(fsm.DeleteTenant{Tenant: key}))
}

// VisibleTenants returns all tenants for a cluster-wide token, and otherwise the token's own tenant.
func VisibleTenants(state *fsm.State, caller auth.Caller) []string {
	return slices.DeleteFunc(state.Tenants(), func(key string) bool {
		return caller.Token != nil && !caller.Token.Record.Everywhere && caller.Token.Record.Tenant != key
	})
}
