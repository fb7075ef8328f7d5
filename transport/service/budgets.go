package service

import (
	"context"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// SetBudget sets the error budget of an environment, or removes it if the document is empty. An exhausted budget freezes the environment.
func (s rolloutService) SetBudget(ctx context.Context, r *hoistv1.SetBudgetRequest) (*hoistv1.SetBudgetResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	c := fsm.PutBudget{Scope: req.who.Scope(r.GetEnvironment())}
	if strings.TrimSpace(r.GetBudget()) != "" {
		if s.plans == nil {
			return nil, &model.Error{Kind: apierror.KindUnimplemented, Op: "environment.budget", Detail: "this server does not support error budgets"}
		}
		if c.Budget, err = s.plans.ParseBudget([]byte(r.GetBudget())); err != nil {
			return nil, err
		}
	}
	receipt, err := s.write(ctx, req, ifBudget(c, r.GetExpected()))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.SetBudgetResponse{Receipt: receipt}
	if _, env := s.environmentAfter(c.Scope, receipt); env != nil {
		out.Budget = wire.EncodeBudget(env)
	}
	return out, nil
}

// GetBudget returns the error budget and the active freezes, which include any that the budget caused.
func (s rolloutService) GetBudget(ctx context.Context, r *hoistv1.GetBudgetRequest) (*hoistv1.GetBudgetResponse, error) {
	who, err := s.callerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.await(ctx, r.GetRead()); err != nil {
		return nil, err
	}
	state := s.store.State()
	env, err := source.FindEnvironment(state, who.Scope(r.GetEnvironment()))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.GetBudgetResponse{Budget: wire.EncodeBudget(env), Position: s.position(state)}
	for _, f := range env.Freezes() {
		out.Freezes = append(out.Freezes, wire.EncodeFreeze(f))
	}
	return out, nil
}
