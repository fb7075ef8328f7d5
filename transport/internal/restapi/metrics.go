package restapi

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// metricBody is an experiment metric.
type metricBody struct {
	model.OutcomeMetric
	*rest.Position // nil in a list
}

func metricRoutes(ops operations.Experiments) []rest.Route {
	return resource[model.OutcomeMetric, metricBody]{
		path: "/api/v1/metrics", putVerb: fsm.PutMetric{}.Verb(), deleteVerb: fsm.DeleteMetric{}.Verb(),
		key: func(m *model.OutcomeMetric) *string { return &m.Key },
		list: func(r *rest.Call, env *fsm.Environment) (rest.List[metricBody], error) {
			return listPage(r, env.Metrics(), func(m *model.OutcomeMetric) operations.ListKey { return operations.ListKey{ID: m.Key} },
				func(m *model.OutcomeMetric) (metricBody, error) { return metricBody{OutcomeMetric: *m}, nil })
		},
		get: func(r *rest.Call, env *fsm.Environment, at *rest.Position) (*rest.Reply, error) {
			m, ok := env.Metric(r.Key)
			if !ok {
				return nil, operations.KeyNotFound("find metric", model.ObjectMetric, r.Key, env)
			}
			return &rest.Reply{Value: metricBody{*m, at}}, nil
		},
		put: func(ctx context.Context, req operations.Request, scope model.Scope, m *model.OutcomeMetric) (*rest.Reply, error) {
			receipt, err := ops.PutMetric(ctx, req, scope, m)
			if err != nil || receipt.GetChangeId() != "" {
				return replyReceipt(receipt, err)
			}
			return &rest.Reply{Value: metricBody{*m, new(receiptPosition(receipt))}, Receipt: receipt}, nil
		},
		remove: func(ctx context.Context, req operations.Request, r *rest.Call) (*hoistv1.Receipt, error) {
			return ops.DeleteMetric(ctx, req, r.Scope, r.Key)
		},
	}.routes()
}
