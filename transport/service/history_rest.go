package service

import (
	"context"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/rest"
)

// REST routes for past evaluations and reverts. Their responses are those of HistoryService.

func (s historyService) routes() []rest.Route {
	const path = configPath + "/history"
	audit := auth.Right{Verb: fsm.VerbReadAudit}
	return []rest.Route{
		rest.On("POST "+path+"/evaluate", audit, s.postEvaluate),
		rest.On("POST "+path+"/changes", audit, s.postChanges),
		rest.On("GET "+path+"/revert", auth.Right{Verb: fsm.VerbReadConfig}, s.getRevert),
		rest.On("POST "+path+"/revert", auth.Right{Verb: fsm.Revert{}.Verb()}, s.postRevert),
	}
}

// evaluateAtBody selects a past evaluation.
type evaluateAtBody struct {
	At      string         `json:"at"`                // An RFC 3339 time, or a revision.
	Context map[string]any `json:"context,omitempty"` // Evaluation context: targetingKey and any other attributes.
	Key     string         `json:"key,omitempty"`     // Only this flag.
}

// changesBody selects the changes of a context's results.
type changesBody struct {
	Since   string         `json:"since"`             // An RFC 3339 time, or a revision.
	Context map[string]any `json:"context,omitempty"` // Evaluation context: targetingKey and any other attributes.
	Key     string         `json:"key,omitempty"`     // Only this flag.
	Limit   int32          `json:"limit,omitzero"`    // Maximum number of changes per flag: 100 by default, at most 1000.
}

// revertBody selects the definitions to restore.
type revertBody struct {
	At string `json:"at"` // An RFC 3339 time, or a revision.
}

func (s historyService) postEvaluate(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in evaluateAtBody
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	attributes, err := structpb.NewStruct(in.Context)
	if err != nil {
		return nil, rest.Malformed("context", err.Error())
	}
	out, err := s.evaluateAt(ctx, r.Scope, &hoistv1.EvaluateAtRequest{At: in.At, Context: attributes, Key: in.Key})
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{})
}

func (s historyService) postChanges(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in changesBody
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	attributes, err := structpb.NewStruct(in.Context)
	if err != nil {
		return nil, rest.Malformed("context", err.Error())
	}
	out, err := s.changes(ctx, r.Scope, &hoistv1.ResultChangesRequest{Since: in.Since, Context: attributes, Key: in.Key, Limit: in.Limit})
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{})
}

// getRevert returns the diff. Its ETag is the environment's revision, for the If-Match of the revert.
func (s historyService) getRevert(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	out, err := s.diffRevert(ctx, r.Caller.Actor, r.Scope, r.HTTP.URL.Query().Get("at"))
	if err != nil {
		return nil, err
	}
	return replyProto(out, &rest.Reply{Revision: out.GetEnvironmentRevision(), Volatile: true})
}

func (s historyService) postRevert(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	var in revertBody
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	out, err := s.revert(ctx, newRESTRequest(r), r.Scope, in.At)
	if err != nil {
		return nil, err
	}
	if out.GetReceipt().GetChangeId() != "" {
		return receiptOnly(out.GetReceipt()), nil
	}
	return replyProto(out, &rest.Reply{Receipt: out.GetReceipt()})
}
