package restapi

import (
	"context"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/planfile"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// templateBody is a stored plan template.
type templateBody struct {
	// The template, in the format that PUT /api/v1/templates/{key} accepts.
	Template       *model.PlanTemplate `json:"template,omitzero"`
	UpdatedBy      actorBody           `json:"updatedBy"`
	UpdatedAt      string              `json:"updatedAt"`
	ObjectRevision uint64              `json:"objectRevision"` // Revision of the last edit.
	*rest.Position                     // nil in a list
}

func templateBodyOf(r *fsm.TemplateRecord, at *rest.Position) templateBody {
	return templateBody{
		Template:       r.Template,
		UpdatedBy:      actorBodyOf(r.UpdatedBy),
		UpdatedAt:      operations.TimeText(r.UpdatedAt),
		ObjectRevision: r.Revision,
		Position:       at,
	}
}

func templateRoutes(ops operations.Templates) []rest.Route {
	return resource[model.PlanTemplate, templateBody]{
		path: "/api/v1/templates", putVerb: fsm.PutTemplate{}.Verb(), deleteVerb: fsm.DeleteTemplate{}.Verb(),
		decode: planfile.DecodeTemplate,
		key:    func(t *model.PlanTemplate) *string { return &t.Key },
		list: func(r *rest.Call, env *fsm.Environment) (rest.List[templateBody], error) {
			return listPage(r, env.Templates(), func(t *model.PlanTemplate) operations.ListKey { return operations.ListKey{ID: t.Key} },
				func(t *model.PlanTemplate) (templateBody, error) {
					record, _ := env.TemplateRecord(t.Key)
					return templateBodyOf(record, nil), nil
				})
		},
		get: func(r *rest.Call, env *fsm.Environment, at *rest.Position) (*rest.Reply, error) {
			record, err := operations.FindTemplate(env, r.Key)
			if err != nil {
				return nil, err
			}
			return &rest.Reply{Value: templateBodyOf(record, at), Revision: record.Revision}, nil
		},
		put: func(ctx context.Context, req operations.Request, scope model.Scope, t *model.PlanTemplate) (*rest.Reply, error) {
			out, err := ops.Put(ctx, req, scope, t)
			if err != nil {
				return nil, operations.AsInvalid(err)
			}
			return receiptWithWarnings(out.GetReceipt(), out.GetWarnings()), nil
		},
		remove: func(ctx context.Context, req operations.Request, r *rest.Call) (*hoistv1.Receipt, error) {
			return ops.Delete(ctx, req, r.Scope, r.Key)
		},
	}.routes()
}
