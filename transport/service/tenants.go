package service

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// tenantService implements hoist.v1.TenantService.
type tenantService struct {
	handler
	ops operations.Tenants
}

// List returns all tenants for a cluster-wide token, and otherwise the token's own tenant.
func (s tenantService) List(ctx context.Context, r *hoistv1.ListTenantsRequest) (*hoistv1.ListTenantsResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	state := s.store.State()
	out := &hoistv1.ListTenantsResponse{Position: s.position(state)}
	for _, key := range operations.VisibleTenants(state, caller) {
		out.Tenants = append(out.Tenants, tenantMessage(state, key))
	}
	return out, nil
}

// Create creates a tenant with the default environments.
func (s tenantService) Create(ctx context.Context, r *hoistv1.CreateTenantRequest) (*hoistv1.CreateTenantResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.Create(ctx, req, r.GetKey(), r.GetName())
	if err != nil {
		return nil, err
	}
	out := &hoistv1.CreateTenantResponse{Receipt: receipt}
	state := s.store.State()
	if _, ok := state.TenantName(r.GetKey()); ok &&
		(!receipt.GetReplayed() || state.UnchangedSince(r.GetKey(), "", receipt.GetRevision())) {
		out.Tenant = tenantMessage(state, r.GetKey())
	}
	return out, nil
}

// Delete removes a tenant with its environments and tokens.
func (s tenantService) Delete(ctx context.Context, r *hoistv1.DeleteTenantRequest) (*hoistv1.DeleteTenantResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.Delete(ctx, req, r.GetKey())
	if err != nil {
		return nil, err
	}
	return &hoistv1.DeleteTenantResponse{Receipt: receipt}, nil
}

func tenantMessage(state *fsm.State, key string) *hoistv1.Tenant {
	name, _ := state.TenantName(key)
	return &hoistv1.Tenant{Key: key, Name: name, Environments: int32(len(state.Environments(key)))}
}
