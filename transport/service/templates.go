package service

import (
	"context"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/planfile"
	"github.com/hoistflags/hoist/internal/manifest"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/wire"
)

// templateService implements hoist.v1.TemplateService.
type templateService struct {
	handler
	ops operations.Templates
}

// Put creates or replaces a template.
func (s templateService) Put(ctx context.Context, r *hoistv1.PutTemplateRequest) (*hoistv1.TemplateReceipt, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	if problems := planfile.CheckSize([]byte(r.GetPlan())); len(problems) > 0 {
		return nil, operations.PrefixProblems("/plan", problems)
	}
	document, err := manifest.Value([]byte(r.GetPlan()))
	if err != nil {
		return nil, operations.FieldProblem("/plan", "decode.yaml", err.Error())
	}
	plan, problems := planfile.DecodePlan(document)
	if len(problems) > 0 {
		return nil, operations.PrefixProblems("/plan", problems)
	}
	return s.ops.Put(ctx, req, req.Caller.Scope(r.GetEnvironment()), &model.PlanTemplate{
		Key:         r.GetKey(),
		Description: r.GetDescription(),
		Default:     r.GetDefault(),
		Plan:        plan,
	})
}

// Delete deletes a template.
func (s templateService) Delete(ctx context.Context, r *hoistv1.DeleteTemplateRequest) (*hoistv1.TemplateReceipt, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.ops.Delete(ctx, req, req.Caller.Scope(r.GetEnvironment()), r.GetKey())
	if err != nil {
		return nil, err
	}
	return &hoistv1.TemplateReceipt{Receipt: receipt}, nil
}

// Get returns one template, or the default template if the request has no key.
func (s templateService) Get(ctx context.Context, r *hoistv1.GetTemplateRequest) (*hoistv1.GetTemplateResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	record, err := operations.FindTemplate(env, r.GetKey())
	if err != nil {
		return nil, err
	}
	m, err := wire.EncodeTemplate(record)
	return &hoistv1.GetTemplateResponse{Template: m, Position: s.position(state)}, err
}

// List returns the templates of an environment, sorted by key.
func (s templateService) List(ctx context.Context, r *hoistv1.ListTemplatesRequest) (*hoistv1.ListTemplatesResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ListTemplatesResponse{Position: s.position(state)}
	for _, t := range env.Templates() {
		record, _ := env.TemplateRecord(t.Key)
		m, err := wire.EncodeTemplate(record)
		if err != nil {
			return nil, err
		}
		out.Templates = append(out.Templates, m)
	}
	return out, nil
}
