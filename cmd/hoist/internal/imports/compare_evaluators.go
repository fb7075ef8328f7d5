package imports

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/wire"
)

// evalResult is the result of one side. A null value means the default in the caller's code.
type evalResult struct {
	Value   evaluator.Value `json:"value"`
	Variant string          `json:"variant,omitempty"`
	Reason  string          `json:"reason,omitempty"`
	Rule    string          `json:"rule,omitempty"`
}

// side evaluates one flag, or all flags if key is empty.
type side func(ctx context.Context, evalContext *evaluator.Context, key string) (map[string]evalResult, error)

// localSide evaluates a translated import locally, without a server.
func localSide(result *importer.Result) (side, error) {
	snapshot, err := importer.Snapshot(result.Content)
	return func(_ context.Context, evalContext *evaluator.Context, key string) (map[string]evalResult, error) {
		results := map[string]evalResult{}
		for _, f := range snapshot.Flags() {
			if key == "" || key == f.Key() {
				r := snapshot.EvaluateCompiled(f, evalContext)
				results[f.Key()] = evalResult{r.Value, r.Variant, cmp.Or(string(r.ErrorCode), string(r.Reason)), r.RuleID}
			}
		}
		return results, nil
	}, err
}

// serverSide evaluates on the server, so the results include kills, rollouts and edits.
func (j *job) serverSide() (side, error) {
	j.Target.Linearizable = false // no write follows, and the server may be an edge
	n, err := j.Connect()
	return func(ctx context.Context, evalContext *evaluator.Context, key string) (map[string]evalResult, error) {
		list, err := evaluate(ctx, n, evalContext, key)
		if err != nil {
			return nil, err
		}
		results := map[string]evalResult{}
		for _, e := range list {
			a := evalResult{Variant: e.GetVariant(), Reason: cmp.Or(e.GetErrorCode(), e.GetReason()), Rule: e.GetRuleId()}
			if e.GetValue() != nil {
				a.Value, err = wire.DecodeValue(e.GetValue(), "/value")
				if err != nil {
					return nil, err
				}
			}
			results[e.GetKey()] = a
		}
		return results, nil
	}, err
}

func evaluate(ctx context.Context, n *remote.Node, evalContext *evaluator.Context, key string) ([]*hoistv1.Evaluation, error) {
	message := new(structpb.Struct)
	if err := message.UnmarshalJSON(evalContext.AppendCanonical(nil)); err != nil {
		return nil, err
	}
	if key != "" {
		// Evaluate could count as an exposure, and so store the user in a running experiment.
		one, err := n.Eval.Explain(ctx, &hoistv1.ExplainRequest{Environment: n.Environment, Key: key, Context: message})
		// These codes may refer to the flag or to the whole request. Evaluating all flags distinguishes the cases.
		if code := connect.CodeOf(err); code != connect.CodeNotFound && code != connect.CodeInvalidArgument {
			return []*hoistv1.Evaluation{one.GetEvaluation()}, err
		}
	}
	all, err := n.Eval.EvaluateAll(ctx, &hoistv1.EvaluateAllRequest{Environment: n.Environment, Context: message})
	return all.GetEvaluations(), err
}

// evaluateOFREP is the side of an old system that supports OFREP.
func (j *job) evaluateOFREP(ctx context.Context, evalContext *evaluator.Context, key string) (map[string]evalResult, error) {
	old, err := j.call(ctx, http.MethodPost, strings.TrimSuffix(j.ofrep, "/")+"/ofrep/v1/evaluate/flags",
		fmt.Appendf(nil, `{"context":%s}`, evalContext.AppendCanonical(nil)))
	if err != nil {
		return nil, err
	}
	var bulk struct {
		Flags []struct {
			Key, Variant string
			Value        evaluator.Value
		}
	}
	if importer.Decode(old.body, &bulk) != nil || bulk.Flags == nil {
		return nil, failure.New("the address without /ofrep/v1", "%s did not return an OFREP response", displayName(j.ofrep))
	}
	results := map[string]evalResult{}
	for _, f := range bulk.Flags {
		if ours := j.system.FlagKey(f.Key); key == "" || key == ours {
			results[ours] = evalResult{Value: f.Value, Variant: f.Variant}
		}
	}
	return results, nil
}
