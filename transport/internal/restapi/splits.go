package restapi

import (
	"context"
	"errors"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

const splitPath = "/api/v1/splits"

// splitAPI serves the percentages of a flag's default.
type splitAPI struct{ ops operations.Items }

func (s splitAPI) routes() []rest.Route {
	return []rest.Route{
		rest.On("GET "+splitPath+"/{flag}", auth.Permission{Verb: fsm.VerbReadConfig}, s.get),
		rest.On("PUT "+splitPath+"/{flag}", auth.Permission{Verb: fsm.PutFlag{}.Verb()}, s.put),
	}
}

// splitBody is the default of a flag, as percentages by variant.
type splitBody struct {
	Flag string `json:"flag"`
	// Maps the key of each variant to the percentage of users who get that variant.
	Weights map[string]model.Percent `json:"weights"`
	// The rollout, schedule, experiment or kill that currently overrides the flag's `default`, if there is one.
	ControlledBy string `json:"controlledBy,omitempty"`
	rest.Position
}

func (s splitAPI) get(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	env, record, err := operations.FindSplitFlag(r.State, r.Scope, r.HTTP.PathValue("flag"))
	if err != nil {
		return nil, err
	}
	return &rest.Reply{Value: splitOf(record, env.Overrides(record.Key), rest.At(r.State)), Revision: record.Revision, Volatile: true}, nil
}

// splitOf returns the split in the flag's definition. If ControlledBy is set, users may be served something else.
func splitOf(record *fsm.FlagRecord, overrides []model.Override, at rest.Position) splitBody {
	out := splitBody{Flag: record.Key, Weights: map[string]model.Percent{}, Position: at}
	if serve := record.Flag().Default; serve != nil {
		if serve.Split == nil {
			out.Weights[serve.Variant] = model.All
		} else {
			for _, w := range serve.Split.Weights {
				out.Weights[w.Variant] = model.Percent(w.Weight)
			}
		}
	}
	for _, x := range overrides {
		if x.Owner == model.OwnerKill || x.Effect != nil && x.Controls == model.TargetDefault {
			out.ControlledBy = x.Owner
		}
	}
	return out
}

// splitRequest sets the percentages of a flag's default.
type splitRequest struct {
	// Maps the key of each variant to the percentage of users who get that variant.
	Weights map[string]model.Percent `json:"weights"`
}

// put sets the percentages of the default.
func (s splitAPI) put(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in splitRequest
	if err := rest.DecodeObject(r.Body, &in); err != nil {
		if problems, ok := errors.AsType[evaluator.Problems](err); ok && problems[0].Code == "decode.type" &&
			strings.HasPrefix(problems[0].Field, "/weights/") {
			return nil, operations.FieldProblem(problems[0].Field, "decode.type",
				"invalid percentage: expected a number from 0 to 100 with at most three decimal places")
		}
		return nil, err
	}
	flag := operations.ItemRef{Scope: r.Scope, Object: model.ObjectFlag, Key: r.HTTP.PathValue("flag")}
	receipt, err := s.ops.SetSplit(ctx, newRequest(r), r.Scope, flag.Key, in.Weights)
	if err != nil || receipt.GetChangeId() != "" {
		return replyReceipt(receipt, err)
	}
	out := receiptOnly(receipt)
	if w := s.ops.After(flag, receipt); w.Record != nil {
		out.Value = splitOf(w.Record, w.Overrides, receiptPosition(receipt))
	}
	return out, nil
}
