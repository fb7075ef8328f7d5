package server

import (
	"context"

	"github.com/hoistflags/hoist/cmd/hoist/internal/providers"
	"github.com/hoistflags/hoist/fsm/model"
)

// Probe runs the queries of a dry run through the same clients, address checks and credentials as the controller.
func (p plans) Probe(ctx context.Context, environment string, r *model.Rollout, metrics []*model.Metric) []model.MetricMeasured {
	return providers.Open(p.integrations).Probe(ctx, environment, r, metrics)
}

// CheckSeries looks up the names of a plan's queries through the same clients.
func (p plans) CheckSeries(ctx context.Context, environment string, r *model.Rollout) model.Problems {
	return providers.Open(p.integrations).CheckSeries(ctx, environment, r)
}
