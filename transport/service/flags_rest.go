package service

import (
	"context"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/ofrep"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// REST routes that are specific to flags (toggle, kill, evaluate) or to configs (import, export).

// enabledBody reports whether a flag is enabled.
type enabledBody struct {
	Enabled bool `json:"enabled"`
	rest.Place
}

func (c collection) enabled(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	_, record, err := c.record(r.State, r.Scope, r.Key)
	if err != nil {
		return nil, err
	}
	return &rest.Reply{Revision: record.Revision, Value: enabledBody{record.Flag().Enabled, rest.At(r.State)}}, nil
}

// toggleRequest enables or disables a flag.
type toggleRequest struct {
	Enabled *bool `json:"enabled,omitzero"` // Absent: the opposite of the current state.
}

// toggle sets the enabled state from the body, or inverts it. A retry with the same request ID returns the stored result and does not
// toggle again.
func (c collection) toggle(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in toggleRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	return c.write(ctx, r, r.Key, computed(func(state *fsm.State) (fsm.Command, error) {
		_, record, err := c.record(state, r.Scope, r.Key)
		if err != nil {
			return nil, err
		}
		enabled := !record.Flag().Enabled
		if in.Enabled != nil {
			enabled = *in.Enabled
		}
		return fsm.SetEnabled{Scope: r.Scope, Key: r.Key, Enabled: enabled}, nil
	}))
}

// reasonRequest is the body of a kill, and of the writes that call rest.Call.OnlyReason.
type reasonRequest struct {
	Reason string `json:"reason,omitempty"` // Recorded in the audit log.
}

func (c collection) kill(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in reasonRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	return c.write(ctx, r, r.Key, fixed(fsm.Kill{Scope: r.Scope, Key: r.Key, Reason: in.Reason}))
}

func (c collection) unkill(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	if err := r.OnlyReason(); err != nil {
		return nil, err
	}
	return c.write(ctx, r, r.Key, fixed(fsm.Unkill{Scope: r.Scope, Key: r.Key}))
}

// evaluate evaluates a flag like OFREP, but records no metrics or exposures. Like every evaluation, it ignores unknown fields.
func (c collection) evaluate(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	if err := r.Caller.Meter(); err != nil {
		return nil, err
	}
	raw := []byte("{}")
	if len(r.Body) > 0 {
		sent, err := ofrep.ContextMember(r.Body)
		if err != nil {
			return nil, &model.Error{Kind: model.KindMalformed, Op: "read", Target: "body", Detail: "expected a JSON object with unique field names: " + err.Error()}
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
		Place: rest.Place{Epoch: snapshot.Epoch(), Revision: result.Revision}}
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
	rest.Place
}

// export returns all configs of the environment in the format that importConfigs accepts.
func (c collection) export(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	env, err := source.FindEnvironment(r.State, r.Scope)
	if err != nil {
		return nil, err
	}
	out := rest.List[jsontext.Value]{Place: rest.At(r.State)}
	budget := c.newResponseBudget(ctx)
	for _, record := range env.Flags() {
		if kindOf(record.Flag()) == evaluator.KindConfig {
			if err := budget.reserve(sentSize, record.Record); err != nil {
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
	rest.Place
}

// importConfigs writes several configs atomically. Configs that are not in the list are left unchanged.
func (c collection) importConfigs(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in importRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	var content fsm.Content
	for i, item := range in.Items {
		command, _, err := c.decodeDefinition(item, "")
		if err != nil {
			return nil, prefixProblems("/items/"+strconv.Itoa(i), asProblems(err))
		}
		// Always true, because a config is stored as a flag.
		if put, ok := command.(fsm.PutFlag); ok {
			content.Flags = append(content.Flags, put.Flag)
		}
	}
	if problems := findDuplicates("/items", content.Flags, flagKey); len(problems) > 0 {
		return nil, problems
	}
	receipt, err := c.writer.write(ctx, newRESTRequest(r), computed(func(state *fsm.State) (fsm.Command, error) {
		env, err := source.FindEnvironment(state, r.Scope)
		if err != nil {
			return nil, err
		}
		return fsm.Batch{Scope: r.Scope, Since: env.Revision(), Commands: fsm.Diff(r.Scope, env, content, false)}, nil
	}))
	if err != nil || receipt.GetChangeId() != "" {
		return receiptOnly(receipt), err
	}
	return &rest.Reply{Receipt: receipt, Revision: receipt.GetObjectRevision(), Value: importedBody{receipt.GetItems(), receiptPosition(receipt)}}, nil
}
