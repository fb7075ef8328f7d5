package operations

import (
	"context"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/wire"
)

// Freeze prevents rollouts from starting, advancing or completing within a scope: a flag, an environment, a tenant or the cluster.
// Rollbacks and aborts remain possible.
func (rollouts Rollouts) Freeze(ctx context.Context, req Request, r *hoistv1.FreezeRequest) (*hoistv1.FreezeResponse, error) {
	c := fsm.Freeze{
		Scope:  req.Caller.Scope(r.GetEnvironment()),
		Reason: r.GetReason(),
		Of:     model.FreezeOf(r.GetOf()),
		Flag:   r.GetFlag(),
		Kind:   model.FreezeKind(r.GetKind()),
	}
	if text := strings.TrimSpace(r.GetFor()); text != "" {
		if err := c.For.UnmarshalText([]byte(text)); err != nil {
			return nil, model.Problems{{Field: "/for", Code: "decode.duration", Message: err.Error()}}
		}
	}
	return rollouts.writeFreeze(ctx, req, c.Scope, c)
}

// Unfreeze removes the freeze of one scope. A freeze of a wider scope still applies and is returned in the response.
func (rollouts Rollouts) Unfreeze(ctx context.Context, req Request, r *hoistv1.UnfreezeRequest) (*hoistv1.FreezeResponse, error) {
	c := fsm.Unfreeze{Scope: req.Caller.Scope(r.GetEnvironment()), Of: model.FreezeOf(r.GetOf()), Flag: r.GetFlag()}
	return rollouts.writeFreeze(ctx, req, c.Scope, c)
}

func (rollouts Rollouts) writeFreeze(ctx context.Context, req Request, scope model.Scope, c fsm.Command) (*hoistv1.FreezeResponse, error) {
	receipt, err := rollouts.write(ctx, req, fixedCommand(c))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.FreezeResponse{Receipt: receipt}
	if _, env := rollouts.EnvironmentAfter(scope, receipt); env != nil {
		out.Freeze = wire.EncodeFreeze(effectiveFreeze(env, c))
	}
	return out, nil
}

// effectiveFreeze returns the freeze that a Freeze created, or the one that still covers the target of an Unfreeze. It returns nil if there
// is none.
func effectiveFreeze(env *fsm.Environment, c fsm.Command) *model.Frozen {
	switch c := c.(type) {
	case fsm.Freeze:
		for _, f := range env.Freezes() {
			if f.Of == c.Of && f.Flag == c.Flag && f.Kind != model.FreezeBudget {
				return f
			}
		}
	case fsm.Unfreeze:
		return env.FrozenFor(c.Flag)
	}
	return nil
}

// SetBudget sets the error budget of an environment, or removes it if the document is empty. An exhausted budget freezes the environment.
func (rollouts Rollouts) SetBudget(ctx context.Context, req Request, r *hoistv1.SetBudgetRequest) (*hoistv1.SetBudgetResponse, error) {
	c := fsm.PutBudget{Scope: req.Caller.Scope(r.GetEnvironment())}
	if strings.TrimSpace(r.GetBudget()) != "" {
		if rollouts.plans == nil {
			return nil, &model.Error{
				Kind:   apierror.KindUnimplemented,
				Op:     "environment.budget",
				Detail: "this server does not support error budgets",
			}
		}
		var err error
		c.Budget, err = rollouts.plans.ParseBudget([]byte(r.GetBudget()))
		if p, ok := rollouts.plans.(tenantPlans); ok && err == nil {
			err = p.AllowsBudget(req.Caller.Tenant, c.Budget)
		}
		if err != nil {
			return nil, err
		}
	}
	receipt, err := rollouts.write(ctx, req, ifBudget(c, r.GetExpected()))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.SetBudgetResponse{Receipt: receipt}
	if _, env := rollouts.EnvironmentAfter(c.Scope, receipt); env != nil {
		out.Budget = wire.EncodeBudget(env)
	}
	return out, nil
}
