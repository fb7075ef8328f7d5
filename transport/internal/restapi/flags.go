package restapi

import (
	"context"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/ofrep"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// REST routes that are specific to flags (toggle, kill, evaluate) or to configs (import, export).

// enabledBody reports whether a flag is enabled.
type enabledBody struct {
	Enabled bool `json:"enabled"`
	rest.Position
}

func (c collection) enabled(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	_, record, err := operations.FindItem(r.State, c.ref(r))
	if err != nil {
		return nil, err
	}
	return &rest.Reply{Revision: record.Revision, Value: enabledBody{record.Flag().Enabled, rest.At(r.State)}}, nil
}

// toggleRequest enables or disables a flag.
type toggleRequest struct {
	// True enables the flag, and false disables it. If the field is absent, the flag's current state is inverted.
	Enabled *bool `json:"enabled,omitzero"`
}

// toggle sets the enabled state from the body, or inverts it.
func (c collection) toggle(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in toggleRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	receipt, err := c.ops.SetEnabled(ctx, newRequest(r), c.ref(r), in.Enabled)
	return c.replyItem(r, receipt, err)
}

func (c collection) kill(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in reasonRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	out, err := c.ops.Kill(ctx, newRequest(r), r.Scope, operations.Selection{Key: r.Key}, in.Reason)
	return c.replyItem(r, out.GetReceipt(), err)
}

func (c collection) unkill(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	if err := r.OnlyReason(); err != nil {
		return nil, err
	}
	out, err := c.ops.Unkill(ctx, newRequest(r), r.Scope, operations.Selection{Key: r.Key})
	return c.replyItem(r, out.GetReceipt(), err)
}

// evaluate evaluates a flag like OFREP, but records no metrics or exposures. Like every evaluation, it ignores unknown fields.
func (c collection) evaluate(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	if err := r.Caller.Meter(); err != nil {
		return nil, err
	}
	raw := []byte("{}")
	if len(r.Body) > 0 {
		sent, err := ofrep.ContextField(r.Body)
		if err != nil {
			return nil, &model.Error{
				Kind:   model.KindMalformed,
				Op:     "read",
				Target: "body",
				Detail: "expected a JSON object with unique field names: " + err.Error(),
			}
		}
		if sent != nil {
			raw = sent
		}
	}
	var subject evaluator.Context
	if err := evaluator.ParseContext(raw, &subject); err != nil {
		return nil, err
	}
	p, err := c.places.For(r.Scope, r.Caller.View().Filter)
	if err != nil {
		return nil, err
	}
	snapshot := p.Live.Snapshot()
	result := snapshot.Evaluate(r.Key, &subject)
	if err := source.EvaluationError(r.Key, result); err != nil {
		return nil, err
	}
	out := evaluationBody{Key: r.Key, Reason: result.Reason, Variant: result.Variant, Rule: result.RuleID,
		Position: rest.Position{Epoch: snapshot.Epoch(), Revision: result.Revision}}
	if result.HasValue {
		out.Value = &result.Value
	}
	return &rest.Reply{Value: out}, nil
}

// evaluationBody is an evaluation result.
type evaluationBody struct {
	Key     string           `json:"key"`
	Reason  evaluator.Reason `json:"reason"`
	Value   *evaluator.Value `json:"value,omitzero"` // Absent: the caller's default.
	Variant string           `json:"variant,omitempty"`
	Rule    string           `json:"rule,omitempty"` // Id of the rule that matched.
	rest.Position
}

// export returns all configs of the environment in the format that importConfigs accepts.
func (c collection) export(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	env, err := source.FindEnvironment(r.State, r.Scope)
	if err != nil {
		return nil, err
	}
	out := rest.List[jsontext.Value]{Position: rest.At(r.State)}
	budget := c.ops.NewResponseBudget(ctx)
	records := env.Flags()
	if err := budget.AwaitPage(operations.ShownSize, records, len(records)); err != nil {
		return nil, err
	}
	for _, record := range records {
		if operations.KindOf(record.Flag()) == evaluator.KindConfig {
			if err := budget.Reserve(operations.SentSize, record.Record); err != nil {
				return nil, err
			}
			out.Items = append(out.Items, record.Record)
		}
	}
	return &rest.Reply{Value: out, Revision: env.Revision()}, nil
}

// importRequest lists the configs to write.
type importRequest struct {
	Items []jsontext.Value `json:"items"`
}

// importedBody is the result of an import.
type importedBody struct {
	Changed uint32 `json:"changed"` // Number of configs that changed.
	rest.Position
}

// importConfigs writes several configs atomically. Configs that are not in the list are left unchanged.
func (c collection) importConfigs(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in importRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	var configs []*evaluator.Flag
	for i, body := range in.Items {
		item, err := c.decodeDefinition(body, "")
		if err != nil {
			return nil, operations.PrefixProblems("/items/"+strconv.Itoa(i), operations.AsProblems(err))
		}
		configs = append(configs, item.flag)
	}
	receipt, err := c.ops.ImportConfigs(ctx, newRequest(r), r.Scope, configs)
	if err != nil || receipt.GetChangeId() != "" {
		return replyReceipt(receipt, err)
	}
	return &rest.Reply{
		Receipt:  receipt,
		Revision: receipt.GetObjectRevision(),
		Value:    importedBody{receipt.GetItems(), receiptPosition(receipt)},
	}, nil
}
