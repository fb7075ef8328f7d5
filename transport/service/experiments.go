package service

import (
	"context"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// experimentService implements hoist.v1.ExperimentService.
type experimentService struct {
	handler
	ops     operations.Experiments
	streams *limit.Streams
}

// message encodes an experiment with its results.
func (s experimentService) message(state *fsm.State, env *fsm.Environment, x *model.Experiment, history bool) *hoistv1.Experiment {
	m := wire.EncodeExperiment(env, x)
	m.Results = s.ops.Results(state, env, x, history)
	return m
}

// Put creates an experiment or updates a draft.
func (s experimentService) Put(ctx context.Context, r *hoistv1.PutExperimentRequest) (*hoistv1.ExperimentReceipt, error) {
	req, scope, err := s.scopedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	plan, err := wire.DecodeExperiment(r.GetExperiment())
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.Put(ctx, req, scope, plan)
	return s.response(scope, plan.Key, receipt, err)
}

// Move performs an action: start, pause, resume, ship, keep or archive. fsm checks that the current state permits it.
func (s experimentService) Move(ctx context.Context, r *hoistv1.MoveExperimentRequest) (*hoistv1.ExperimentReceipt, error) {
	req, scope, err := s.scopedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.Transition(ctx, req, fsm.TransitionExperiment{
		Scope: scope, Key: r.GetKey(), Action: model.ExperimentAction(r.GetMove()), Variant: r.GetVariant(), Reason: r.GetReason(),
	}, r.GetEnable())
	return s.response(scope, r.GetKey(), receipt, err)
}

// Delete deletes a draft.
func (s experimentService) Delete(ctx context.Context, r *hoistv1.DeleteExperimentRequest) (*hoistv1.ExperimentReceipt, error) {
	req, scope, err := s.scopedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.Delete(ctx, req, scope, r.GetKey())
	return s.response(scope, r.GetKey(), receipt, err)
}

// Get returns one experiment with its results.
func (s experimentService) Get(ctx context.Context, r *hoistv1.GetExperimentRequest) (*hoistv1.GetExperimentResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	x, err := operations.FindExperiment(env, r.GetKey())
	if err != nil {
		return nil, err
	}
	return &hoistv1.GetExperimentResponse{Experiment: s.message(state, env, x, true), Position: s.position(state)}, nil
}

// List returns the experiments of an environment.
func (s experimentService) List(ctx context.Context, r *hoistv1.ListExperimentsRequest) (*hoistv1.ListExperimentsResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	found, err := operations.ListExperiments(env, r.GetFlag(), r.GetState())
	out := &hoistv1.ListExperimentsResponse{Position: s.position(state)}
	for _, x := range found {
		out.Experiments = append(out.Experiments, s.message(state, env, x, false))
	}
	return out, err
}

// Watch sends the experiment after every edit, action or update of its counts. It ends when the experiment is completed or archived.
func (s experimentService) Watch(
	ctx context.Context, r *hoistv1.WatchExperimentRequest, out *connect.ServerStream[hoistv1.GetExperimentResponse],
) error {
	var sent *model.Experiment
	return s.watchState(ctx, s.streams, "experiment", func(ctx context.Context, caller auth.Caller, heartbeat bool) (bool, error) {
		state := s.store.State()
		env, err := source.FindEnvironment(state, caller.Scope(r.GetEnvironment()))
		if err != nil {
			return false, err
		}
		x, err := operations.FindExperiment(env, r.GetKey())
		if err != nil {
			return false, err
		}
		// Stored experiments are immutable, so a different pointer means a change.
		if x != sent || heartbeat {
			response := &hoistv1.GetExperimentResponse{Experiment: s.message(state, env, x, true), Position: s.position(state)}
			if err := out.Send(response); err != nil {
				return false, apierror.SlowConsumer(ctx, err)
			}
			sent = x
		}
		return x.State == model.ExperimentCompleted || x.State == model.ExperimentArchived, nil
	})
}

// PutMetric creates or replaces a metric.
func (s experimentService) PutMetric(ctx context.Context, r *hoistv1.PutMetricRequest) (*hoistv1.MetricReceipt, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	m, err := wire.DecodeMetric(r.GetMetric())
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.PutMetric(ctx, req, req.Caller.Scope(r.GetEnvironment()), m)
	if err != nil {
		return nil, err
	}
	return &hoistv1.MetricReceipt{Metric: wire.EncodeMetric(*m), Receipt: receipt}, nil
}

// DeleteMetric deletes a metric.
func (s experimentService) DeleteMetric(ctx context.Context, r *hoistv1.DeleteMetricRequest) (*hoistv1.MetricReceipt, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.DeleteMetric(ctx, req, req.Caller.Scope(r.GetEnvironment()), r.GetKey())
	return &hoistv1.MetricReceipt{Receipt: receipt}, err
}

// ListMetrics returns the metrics of an environment, sorted by key.
func (s experimentService) ListMetrics(ctx context.Context, r *hoistv1.ListMetricsRequest) (*hoistv1.ListMetricsResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ListMetricsResponse{Position: s.position(state)}
	for _, m := range env.Metrics() {
		out.Metrics = append(out.Metrics, wire.EncodeMetric(*m))
	}
	return out, nil
}

// Plan computes the sample size of an experiment.
func (s experimentService) Plan(ctx context.Context, r *hoistv1.PlanExperimentRequest) (*hoistv1.PlanExperimentResponse, error) {
	return s.ops.Plan(ctx, r)
}

// response returns the receipt with the experiment as of that write.
func (s experimentService) response(
	scope model.Scope, key string, receipt *hoistv1.Receipt, err error,
) (*hoistv1.ExperimentReceipt, error) {
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ExperimentReceipt{Receipt: receipt}
	if state, env, x := s.ops.After(scope, key, receipt); x != nil {
		out.Experiment = s.message(state, env, x, true)
	}
	return out, nil
}
