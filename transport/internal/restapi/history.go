package restapi

import (
	"context"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// historyAPI serves past evaluations and reverts, with the responses of HistoryService.
type historyAPI struct{ ops operations.History }

func (a historyAPI) routes() []rest.Route {
	const path = configPath + "/history"
	read := auth.Permission{Verb: fsm.VerbReadConfig}
	return []rest.Route{
		rest.On("POST "+path+"/evaluate", read, a.postEvaluate),
		rest.On("POST "+path+"/changes", read, a.postChanges),
		rest.On("GET "+path+"/revert", read, a.getRevert),
		rest.On("POST "+path+"/revert", auth.Permission{Verb: fsm.Revert{}.Verb()}, a.postRevert),
	}
}

// evaluateAtBody selects a past evaluation.
type evaluateAtBody struct {
	// The point in the environment's history, as an RFC 3339 time or a revision.
	At      string         `json:"at"`
	Context map[string]any `json:"context,omitempty"` // Evaluation context: targetingKey and any other attributes.
	// If set, only the flag with this key is evaluated.
	Key string `json:"key,omitempty"`
}

// changesBody selects the changes of a context's results.
type changesBody struct {
	// The point in the environment's history, as an RFC 3339 time or a revision.
	Since   string         `json:"since"`
	Context map[string]any `json:"context,omitempty"` // Evaluation context: targetingKey and any other attributes.
	// If set, only the flag with this key is evaluated.
	Key   string `json:"key,omitempty"`
	Limit int32  `json:"limit,omitzero"` // Maximum number of changes per flag: 100 by default, at most 1000.
}

// revertBody selects the definitions to restore.
type revertBody struct {
	// The point in the environment's history, as an RFC 3339 time or a revision.
	At string `json:"at"`
}

func (a historyAPI) postEvaluate(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in evaluateAtBody
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	attributes, err := structpb.NewStruct(in.Context)
	if err != nil {
		return nil, rest.Malformed("context", err.Error())
	}
	return replyMessage(a.ops.EvaluateAt(ctx, r.Scope, &hoistv1.EvaluateAtRequest{At: in.At, Context: attributes, Key: in.Key}))
}

func (a historyAPI) postChanges(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in changesBody
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	attributes, err := structpb.NewStruct(in.Context)
	if err != nil {
		return nil, rest.Malformed("context", err.Error())
	}
	return replyMessage(
		a.ops.Changes(ctx, r.Caller, r.Scope,
			&hoistv1.ResultChangesRequest{Since: in.Since, Context: attributes, Key: in.Key, Limit: in.Limit}))
}

// getRevert returns the diff. Its ETag is the environment's revision, for the If-Match of the revert.
func (a historyAPI) getRevert(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	out, err := a.ops.DiffRevert(ctx, r.Caller.Actor, r.Scope, r.HTTP.URL.Query().Get("at"))
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{Revision: out.GetEnvironmentRevision(), Volatile: true})
}

func (a historyAPI) postRevert(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in revertBody
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	out, err := a.ops.Revert(ctx, newRequest(r), r.Scope, in.At)
	if err != nil {
		return nil, err
	}
	if out.GetReceipt().GetChangeId() != "" {
		return receiptOnly(out.GetReceipt()), nil
	}
	return replyProto(out, &rest.Reply{Receipt: out.GetReceipt()})
}
