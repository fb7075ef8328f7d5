package service

import (
	"context"
	"slices"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// manifestService implements hoist.v1.ManifestService.
type manifestService struct {
	handler
	ops operations.Manifests
}

// Apply reconciles an environment with a manifest.
func (s manifestService) Apply(ctx context.Context, r *hoistv1.ApplyRequest) (*hoistv1.ApplyResponse, error) {
	restoreExtractedFlags(ctx, r.GetManifest())
	return callWrite(ctx, s.handler, r, s.ops.Apply)
}

// Export returns an environment's flag and segment definitions, schedules and templates as a manifest. It does not include kills.
func (s manifestService) Export(ctx context.Context, r *hoistv1.ExportRequest) (*hoistv1.ExportResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	m := &hoistv1.Manifest{}
	for _, record := range env.Flags() {
		m.Flags = append(m.Flags, record.Record)
	}
	for _, record := range env.Segments() {
		m.Segments = append(m.Segments, record.Record)
	}
	if err := s.ops.NewResponseBudget(ctx).Reserve(operations.SentSize, slices.Concat(m.GetFlags(), m.GetSegments())...); err != nil {
		return nil, err
	}
	m.StatesSchedules = true
	for _, schedule := range env.Schedules() {
		m.Schedules = append(m.Schedules, schedule.Record())
	}
	for _, t := range env.Templates() {
		m.Templates, m.StatesTemplates = append(m.Templates, t.Record()), true
	}
	caller, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	return &hoistv1.ExportResponse{
		Manifest:            m,
		EnvironmentRevision: env.Revision(),
		Position:            s.position(state),
		OutsideScope:        operations.ItemsOutsideScope(state, env, caller.Actor),
		Mark: &hoistv1.ExportMark{
			Epoch:       state.Epoch(),
			Tenant:      env.Tenant(),
			Environment: env.Key(),
			Revision:    env.Revision(),
		},
	}, nil
}

// Diff returns the changes that Apply would make now.
func (s manifestService) Diff(ctx context.Context, r *hoistv1.DiffRequest) (*hoistv1.DiffResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	restoreExtractedFlags(ctx, r.GetManifest())
	return s.ops.Diff(ctx, s.store.State(), caller, r)
}

// Merge combines an edit of one flag or segment with the stored definition.
func (s manifestService) Merge(ctx context.Context, r *hoistv1.MergeRequest) (*hoistv1.MergeResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	return s.ops.Merge(ctx, s.store.State(), caller, r)
}
