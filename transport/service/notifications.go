package service

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// notificationService implements hoist.v1.NotificationService.
type notificationService struct {
	handler
	ops operations.NotificationTargets
}

// Create creates a target.
func (s notificationService) Create(
	ctx context.Context, r *hoistv1.CreateNotificationTargetRequest,
) (*hoistv1.NotificationTargetReceipt, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	return s.ops.Put(ctx, req, operations.TargetEdit{
		Key:      r.GetKey(),
		Create:   true,
		Settings: decodeNotificationSettings(r.GetSettings()),
		URL:      &r.Url,
		Secret:   &r.Secret,
	})
}

// Update changes a target.
func (s notificationService) Update(
	ctx context.Context, r *hoistv1.UpdateNotificationTargetRequest,
) (*hoistv1.NotificationTargetReceipt, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	edit := operations.TargetEdit{Key: r.GetKey(), URL: r.Url, Secret: r.Secret}
	if r.GetSettings() != nil {
		edit.Settings = decodeNotificationSettings(r.GetSettings())
	}
	return s.ops.Put(ctx, req, edit)
}

// Delete deletes a target.
func (s notificationService) Delete(
	ctx context.Context, r *hoistv1.DeleteNotificationTargetRequest,
) (*hoistv1.NotificationTargetReceipt, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.Delete(ctx, req, r.GetKey())
	if err != nil {
		return nil, err
	}
	return &hoistv1.NotificationTargetReceipt{Receipt: receipt}, nil
}

// Test queues a test notification and waits for its result.
func (s notificationService) Test(
	ctx context.Context, r *hoistv1.TestNotificationTargetRequest,
) (*hoistv1.TestNotificationTargetResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	return s.ops.Test(ctx, req, r.GetKey())
}

// Get returns a target and its last deliveries.
func (s notificationService) Get(
	ctx context.Context, r *hoistv1.GetNotificationTargetRequest,
) (*hoistv1.GetNotificationTargetResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	return s.ops.Get(ctx, s.store.State(), caller.Tenant, r.GetKey())
}

// List returns the targets of the caller's tenant.
func (s notificationService) List(
	ctx context.Context, r *hoistv1.ListNotificationTargetsRequest,
) (*hoistv1.ListNotificationTargetsResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	return s.ops.List(ctx, s.store.State(), caller.Tenant)
}

func decodeNotificationSettings(m *hoistv1.NotificationSettings) *fsm.NotificationSettings {
	return &fsm.NotificationSettings{
		Format:       m.GetFormat(),
		Description:  m.GetDescription(),
		Events:       m.GetEvents(),
		Environments: m.GetEnvironments(),
		Owners:       m.GetOwners(),
		Severity:     m.GetSeverity(),
	}
}

func (s notificationService) Reencrypt(
	ctx context.Context, r *hoistv1.ReencryptNotificationTargetsRequest,
) (*hoistv1.ReencryptNotificationTargetsResponse, error) {
	return callWrite(ctx, s.handler, r, s.ops.Reencrypt)
}

// Health returns what `hoist doctor` needs to check the keys and the targets.
func (s notificationService) Health(
	ctx context.Context, _ *hoistv1.NotificationHealthRequest,
) (*hoistv1.NotificationHealthResponse, error) {
	return s.ops.Health(ctx), nil
}
