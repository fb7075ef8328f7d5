package operations

import (
	"context"
	"errors"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/builtinplan"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Templates holds the operations on plan templates.
type Templates struct{ *writer }

// Put creates or replaces a template.
func (templates Templates) Put(
	ctx context.Context, req Request, scope model.Scope, t *model.PlanTemplate,
) (*hoistv1.TemplateReceipt, error) {
	warnings, err := templates.checkTemplate(scope.Tenant, t)
	if err != nil {
		return nil, err
	}
	receipt, err := templates.write(ctx, req, fixedCommand(fsm.PutTemplate{Scope: scope, Template: t}))
	if err != nil {
		return nil, err
	}
	if warning := builtinplan.DescribeLostCheck(t); warning != "" {
		warnings = append(warnings, warning)
	}
	return &hoistv1.TemplateReceipt{Warnings: warnings, Receipt: receipt}, nil
}

// Delete deletes a template.
func (templates Templates) Delete(ctx context.Context, req Request, scope model.Scope, key string) (*hoistv1.Receipt, error) {
	return templates.write(ctx, req, fixedCommand(fsm.DeleteTemplate{Scope: scope, Key: key}))
}

// FindTemplate returns a template, or the default template for an empty key.
func FindTemplate(env *fsm.Environment, key string) (*fsm.TemplateRecord, error) {
	t, err := env.ResolveTemplate(key)
	if err != nil {
		return nil, err
	}
	record, _ := env.TemplateRecord(t.Key)
	return record, nil
}

// checkTemplate validates a template like a plan that is started now: its conditions, metric addresses and webhooks. A template that
// cannot start is then rejected when it is written, and not when a release needs it.
func (wr *writer) checkTemplate(tenant string, t *model.PlanTemplate) (warnings []string, err error) {
	if t.Plan == nil {
		return nil, t.Check()
	}
	warnings, err = wr.checkPlan(tenant, t.Example())
	if problems, ok := errors.AsType[evaluator.Problems](err); ok {
		return nil, PrefixProblems("/plan", problems)
	}
	return warnings, err
}
