package service

import (
	"context"
	"net/http"
	"slices"
	"strconv"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/alerts"
	"github.com/hoistflags/hoist/transport/rest"
)

// The values of FireTriggerResponse.Result.
const (
	triggerFired     = "fired"
	triggerDuplicate = "duplicate"
	triggerResolved  = "resolved"
)

// triggerRoute returns the URL of all triggers. The token selects the trigger.
func (s tokenService) triggerRoute() rest.Route {
	return rest.On("POST "+rest.TriggerPath, auth.Right{Verb: fsm.FireTrigger{}.Verb()}, func(ctx context.Context, c *rest.Call) (*rest.Reply, error) {
		out, err := s.fire(ctx, newRESTRequest(c), c.HTTP.Header, c.Body)
		if err != nil {
			return nil, err
		}
		return replyProto(out, &rest.Reply{Receipt: out.GetReceipt()})
	})
}

// Fire implements hoistv1connect.TokenServiceHandler.
func (s tokenService) Fire(ctx context.Context, r *hoistv1.FireTriggerRequest) (*hoistv1.FireTriggerResponse, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	call, _ := connect.CallInfoForHandlerContext(ctx) // present, since request succeeded
	return s.fire(ctx, req, call.RequestHeader(), []byte(r.GetPayload()))
}

// fire implements Fire for Connect and REST. Like a kill, it does not wait for this server to catch up.
func (s tokenService) fire(ctx context.Context, req request, h http.Header, payload []byte) (*hoistv1.FireTriggerResponse, error) {
	token, err := s.triggerToken(h)
	if err != nil {
		return nil, err
	}
	if o := req.opts; o != nil && !proto.Equal(o, &hoistv1.WriteOptions{RequestId: o.GetRequestId(), Comment: o.GetComment(), DryRun: o.GetDryRun()}) {
		return nil, rest.Malformed("write options", "a trigger acts immediately and unconditionally; send only a request ID, a comment or the dry-run option")
	}
	req.who.Actor = token.Actor("", "")
	scope := model.Scope{Tenant: token.Tenant, Environment: token.Environments[0]}
	out := &hoistv1.FireTriggerResponse{Result: triggerResolved, Action: string(token.Action), Flags: token.Flags}
	firing := alerts.Firing(payload)
	if len(firing) == 0 {
		return out, nil
	}
	// A stale history lacks alerts but has no wrong ones, so a repeated notification needs no log entry. fsm.Apply decides all other cases.
	out.Result = triggerDuplicate
	if !slices.ContainsFunc(firing, func(a model.Alert) bool { return !token.Received.Contains(a.AlertID) }) {
		return out, nil
	}
	if out.Receipt, err = s.write(ctx, req, fixed(fsm.FireTrigger{Scope: scope, Alerts: firing})); err != nil {
		return nil, err
	}
	if out.Receipt.GetChanged() || slices.ContainsFunc(firing, func(a model.Alert) bool { return a.Fingerprint == "" }) {
		out.Result = triggerFired
	}
	if env, ok := s.store.State().Environment(scope.Tenant, scope.Environment); ok {
		for _, key := range env.UnusableFlags(&token.Grant) {
			cause := " no longer exists"
			if f, exists := env.Flag(key); exists && !token.Scope.Matches(key, f.Flag().Owner) {
				cause = " has left the trigger's scope"
			}
			out.Receipt.Warnings = append(out.Receipt.Warnings, "flag "+strconv.Quote(key)+cause+" and was skipped; create another trigger")
		}
	}
	return out, nil
}

// triggerToken returns the current record of the request's trigger token. The token is needed even if authentication is disabled, because
// it defines the action.
func (s tokenService) triggerToken(h http.Header) (*fsm.Token, error) {
	caller, err := s.auth.Authenticate(h)
	if err != nil {
		return nil, err
	}
	// The authenticator's copy of the record is not refreshed when alerts are added.
	token, ok := s.store.State().Token(caller.Record.ID)
	if !ok || token.Kind != model.TokenTrigger || len(token.Environments) != 1 {
		return nil, &model.Error{Kind: model.KindDenied, Op: fsm.FireTrigger{}.Verb(), Target: "token " + caller.Record.ID,
			Detail: "this needs a trigger token: hoist token create --kind trigger"}
	}
	return token, nil
}
