package provider

import (
	"context"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/planfile"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

var templateFields = append(fieldsOf[model.PlanTemplate](map[string]trait{"key": required | replaces, "plan": required}),
	tenantField, environmentField)

var templateType = &objectType{
	name:        "template",
	description: "A rollout plan that any flag of an environment can use.",
	fields:      templateFields,
	identity:    []string{"tenant", "environment", "key"},
	reviewable:  true,
	canonical:   canonicalTemplate,
	check:       checkTemplate,
	read:        readTemplate,
	put:         putTemplate,
	remove:      removeTemplate,
}

func canonicalTemplate(d, _ document) (document, error) {
	template, err := planfile.DecodeTemplate(templateFields.encode(d))
	if err != nil {
		return nil, err
	}
	return templateFields.decode(template.Record()), nil
}

func checkTemplate(d document) error {
	template, err := planfile.DecodeTemplate(templateFields.encode(d))
	if err != nil {
		return err
	}
	return problemsError(template.Check())
}

func readTemplate(ctx context.Context, a *api, declared document) (*snapshot, error) {
	got, err := a.templates.Get(ctx, &hoistv1.GetTemplateRequest{
		Environment: declared.text("environment"),
		Key:         declared.text("key"),
		Read:        linearizable(),
	})
	if err != nil {
		return nil, ignoreNotFound(err)
	}
	t := got.GetTemplate()
	stored := templateFields.decode(mustEncode(map[string]any{
		"key":         t.GetKey(),
		"description": t.GetDescription(),
		"default":     t.GetDefault(),
		"plan":        t.GetPlan().AsMap(),
	}))
	s := &snapshot{revision: t.GetRevision(), memo: memo{Unknown: hasUnknownFields(t)}}
	s.definition, err = canonicalTemplate(stored, nil)
	if err != nil { // the server accepted the plan, so it has newer fields
		s.definition, s.Unknown = stored, true
	}
	return s, nil
}

func putTemplate(ctx context.Context, a *api, w *write) error {
	d := w.planned
	done, err := a.templates.Put(ctx, &hoistv1.PutTemplateRequest{Environment: d.text("environment"), Key: d.text("key"),
		Description: d.text("description"), Default: d.isTrue("default"), Plan: string(d["plan"]), Write: w.options()})
	w.record(done.GetReceipt())
	w.warnings = append(w.warnings, done.GetWarnings()...)
	return err
}

func removeTemplate(ctx context.Context, a *api, w *write) error {
	done, err := a.templates.Delete(ctx, &hoistv1.DeleteTemplateRequest{
		Environment: w.prior.text("environment"),
		Key:         w.prior.text("key"),
		Write:       w.options(),
	})
	w.record(done.GetReceipt())
	return err
}
