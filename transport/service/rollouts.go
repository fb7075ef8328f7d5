package service

import (
	"context"
	"slices"
	"strconv"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/measurement"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/wire"
)

// rolloutService implements hoist.v1.RolloutService.
type rolloutService struct {
	handler
	ops     operations.Rollouts
	streams *limit.Streams
}

// Get returns a rollout with its plan, what it is waiting for, and its recent events. With records it also returns the inputs of the hash
// chain, so that the caller can verify it.
func (s rolloutService) Get(ctx context.Context, r *hoistv1.GetRolloutRequest) (*hoistv1.GetRolloutResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	scope := caller.Scope(r.GetEnvironment())
	m, err := s.ops.Get(scope, r.GetId())
	out := &hoistv1.GetRolloutResponse{Rollout: m, Position: s.position(s.store.State())}
	if env, ok := s.store.State().Environment(scope.Tenant, scope.Environment); ok && err == nil {
		one, exists := env.Rollout(r.GetId())
		if exists && r.GetRecords() {
			m.Records, m.RecordHead = wire.EncodeRecords(one)
		}
		if exists && r.GetSeries() {
			out.Series = measurement.EncodeSeries(one)
		}
	}
	return out, err
}

// List returns the rollouts of an environment, without their plans and events.
func (s rolloutService) List(ctx context.Context, r *hoistv1.ListRolloutsRequest) (*hoistv1.ListRolloutsResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	return s.ops.List(caller, r)
}

// Move performs an operator action such as pause, promote or abort. fsm checks that the current phase permits it.
func (s rolloutService) Move(ctx context.Context, r *hoistv1.MoveRolloutRequest) (*hoistv1.MoveRolloutResponse, error) {
	return callWrite(ctx, s.handler, r, s.ops.Transition)
}

// Watch sends the rollout whenever its revision or the environment's freezes change. Transitions in quick succession can be coalesced. The
// stream ends when the rollout does.
func (s rolloutService) Watch(
	ctx context.Context, r *hoistv1.WatchRolloutRequest, out *connect.ServerStream[hoistv1.WatchRolloutResponse],
) error {
	var sent uint64
	var frozen []*model.Frozen
	return s.watchState(ctx, s.streams, "rollout", func(ctx context.Context, caller auth.Caller, heartbeat bool) (bool, error) {
		state, scope := s.store.State(), caller.Scope(r.GetEnvironment())
		m, err := s.ops.Get(scope, r.GetId())
		if err != nil {
			return false, err
		}
		env, _ := state.Environment(scope.Tenant, scope.Environment)
		if m.GetRevision() != sent || !slices.Equal(env.Freezes(), frozen) || heartbeat {
			if err := out.Send(&hoistv1.WatchRolloutResponse{Rollout: m, Position: s.position(state)}); err != nil {
				return false, apierror.SlowConsumer(ctx, err)
			}
			sent, frozen = m.GetRevision(), env.Freezes()
		}
		return m.GetEndedAt() != nil, nil
	})
}

func (s rolloutService) KillAll(ctx context.Context, r *hoistv1.KillRolloutsRequest) (*hoistv1.KillRolloutsResponse, error) {
	return callWrite(ctx, s.handler, r, s.ops.KillAll)
}

func (s rolloutService) Freeze(ctx context.Context, r *hoistv1.FreezeRequest) (*hoistv1.FreezeResponse, error) {
	return callWrite(ctx, s.handler, r, s.ops.Freeze)
}

func (s rolloutService) Unfreeze(ctx context.Context, r *hoistv1.UnfreezeRequest) (*hoistv1.FreezeResponse, error) {
	return callWrite(ctx, s.handler, r, s.ops.Unfreeze)
}

func (s rolloutService) History(ctx context.Context, r *hoistv1.RolloutHistoryRequest) (*hoistv1.RolloutHistoryResponse, error) {
	caller, err := s.beginRead(ctx, r.GetRead())
	if err != nil {
		return nil, err
	}
	return s.ops.History(ctx, caller, r)
}

// ListMetricSources returns only names. URLs and credentials stay in the server's file.
func (s rolloutService) ListMetricSources(context.Context, *hoistv1.ListMetricSourcesRequest) (*hoistv1.ListMetricSourcesResponse, error) {
	return s.ops.MetricSources(), nil
}

func (s rolloutService) SetBudget(ctx context.Context, r *hoistv1.SetBudgetRequest) (*hoistv1.SetBudgetResponse, error) {
	return callWrite(ctx, s.handler, r, s.ops.SetBudget)
}

// GetBudget returns the error budget and the active freezes, which include any that the budget caused.
func (s rolloutService) GetBudget(ctx context.Context, r *hoistv1.GetBudgetRequest) (*hoistv1.GetBudgetResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	out := &hoistv1.GetBudgetResponse{Budget: wire.EncodeBudget(env), Position: s.position(state)}
	for _, f := range env.Freezes() {
		out.Freezes = append(out.Freezes, wire.EncodeFreeze(f))
	}
	return out, nil
}

// Start starts a rollout from a plan or a template. If the flag already serves the candidate, nothing starts and the receipt reports no
// change.
func (s rolloutService) Start(ctx context.Context, r *hoistv1.StartRolloutRequest) (*hoistv1.StartRolloutResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	m := r.GetFromTemplate()
	if m == nil {
		return s.ops.Start(ctx, req, r)
	}
	if r.GetPlan() != "" {
		return nil, operations.FieldProblem("/plan", "rollout.both", "give a plan or fromTemplate, not both")
	}
	in := operations.TemplateStart{
		Template: m.GetTemplate(),
		Flag:     m.GetFlag(),
		Variant:  m.GetVariant(),
		Controls: m.GetControls(),
		By:       m.GetBy(),
		Args:     m.GetArgs(),

		Steps:      make([]model.Percent, len(m.GetSteps())),
		NoAnalysis: m.GetNoAnalysis(),
		Allow:      m.GetAllow(),
		Analysis:   m.GetAnalysis(),
	}
	for i, step := range m.GetSteps() {
		if err := in.Steps[i].UnmarshalJSON(strconv.AppendFloat(nil, step, 'f', -1, 64)); err != nil {
			return nil, operations.FieldProblem("/steps", "plan.steps", err.Error())
		}
	}
	if m.GetHold() != "" {
		in.Hold = new(model.Duration)
		if err := in.Hold.UnmarshalText([]byte(m.GetHold())); err != nil {
			return nil, operations.FieldProblem("/hold", "plan.hold", err.Error())
		}
	}
	if m.GetValue() != nil {
		value, err := wire.DecodeValue(m.GetValue(), "/fromTemplate/value")
		if err != nil {
			return nil, err
		}
		in.Value = &value
	}
	return s.ops.StartFromTemplate(ctx, req, req.Caller.Scope(r.GetEnvironment()), in,
		operations.StartOptions{Supersede: r.GetSupersede(), Enable: r.GetEnable()})
}
