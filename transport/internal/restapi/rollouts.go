package restapi

import (
	"cmp"
	"context"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

const rolloutPath = "/api/v1/rollouts"

// rolloutAPI serves rollouts.
type rolloutAPI struct{ ops operations.Rollouts }

func (a rolloutAPI) routes() []rest.Route {
	read := auth.Permission{Verb: fsm.VerbReadConfig}
	return []rest.Route{
		rest.On("POST "+rolloutPath, auth.Permission{Verb: fsm.StartRollout{}.Verb(), ByApply: true}, a.create),
		rest.On("POST "+rolloutPath+"/from-template", auth.Permission{Verb: fsm.StartRollout{}.Verb()}, a.createFromTemplate),
		rest.On("GET "+rolloutPath, read, a.list),
		rest.On("GET "+rolloutPath+"/{id}", read, a.get),
		rest.On("POST "+rolloutPath+"/{id}/{move}",
			auth.Permission{Verb: fsm.TransitionRollout{Action: model.RolloutActionAbort}.Verb()}, a.act),
		rest.On("GET /api/v1/metric-sources", auth.Permission{Verb: fsm.VerbReadTenant},
			func(context.Context, *rest.Call) (*rest.Reply, error) {
				return replyProto(a.ops.MetricSources(), &rest.Reply{})
			}),
	}
}

// create returns 201 with the rollout, 200 with it if the plan is already running, or 200 without one if the candidate is served.
func (a rolloutAPI) create(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	opts, err := startOptions(r)
	if err != nil {
		return nil, err
	}
	out, err := a.ops.Start(ctx, newRequest(r), &hoistv1.StartRolloutRequest{
		Environment: r.HTTP.URL.Query().Get("environment"),
		Plan:        string(r.Body),
		Supersede:   opts.Supersede,
		Enable:      opts.Enable,
	})
	if err != nil {
		return nil, operations.AsInvalid(err)
	}
	return startReply(out)
}

// createFromTemplate is like create, with the plan of a template.
func (a rolloutAPI) createFromTemplate(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	opts, err := startOptions(r)
	if err != nil {
		return nil, err
	}
	var in operations.TemplateStart
	if err := rest.DecodeObject(r.Body, &in); err != nil {
		return nil, err
	}
	out, err := a.ops.StartFromTemplate(ctx, newRequest(r), r.Scope, in, opts)
	if err != nil {
		return nil, err
	}
	return startReply(out)
}

func startOptions(r *rest.Call) (opts operations.StartOptions, err error) {
	opts.Supersede, err = rest.Bool(r.HTTP, "supersede")
	if err == nil {
		opts.Enable, err = rest.Bool(r.HTTP, "enable")
	}
	return opts, err
}

func startReply(out *hoistv1.StartRolloutResponse) (*rest.Reply, error) {
	receipt, location := out.GetReceipt(), ""
	if receipt.GetChangeId() != "" {
		return receiptWithWarnings(receipt, out.GetWarnings()), nil
	}
	if id := out.GetRollout().GetId(); id != "" {
		location = rolloutPath + "/" + id
	}
	reply := &rest.Reply{Receipt: receipt}
	if receipt.GetChanged() {
		markCreated(reply, location)
	}
	return replyProto(out, reply)
}

func (a rolloutAPI) list(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	live, err := rest.Bool(r.HTTP, "live")
	if err != nil {
		return nil, err
	}
	page, err := requestedPage(r)
	if err != nil {
		return nil, err
	}
	q := r.HTTP.URL.Query()
	return replyMessage(a.ops.List(r.Caller, &hoistv1.ListRolloutsRequest{
		Environment: q.Get("environment"), Flag: q.Get("flag"), Live: live, Limit: page.Limit, Cursor: page.Cursor,
	}))
}

func (a rolloutAPI) get(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	m, err := a.ops.Get(r.Scope, r.HTTP.PathValue("id"))
	if err != nil {
		return nil, err
	}
	return replyProto(m, &rest.Reply{Revision: m.GetRevision(), Volatile: true})
}

// rolloutActionRequest is the body of an action on a rollout.
type rolloutActionRequest struct {
	Reason string `json:"reason,omitempty"`
	// If true, the action `promote` skips all remaining steps instead of only the current step.
	Full bool `json:"full,omitzero"`
	// For the action `abort`: the percentage that keeps the new variant, as a split of the flag. It is below 100, and at most the served
	// percentage.
	To *float64 `json:"to,omitzero"`
}

// act performs an action. The body can have a reason, and for promote `"full": true`.
func (a rolloutAPI) act(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	move := r.HTTP.PathValue("move")
	if !slices.Contains([]string{"pause", "resume", "promote", "skip", "approve", "abort", "dismiss", "retry"}, move) {
		return nil, &model.Error{
			Kind:   model.KindNotFound,
			Detail: "unknown action; use pause, resume, promote, skip, approve, abort, dismiss or retry",
		}
	}
	var in rolloutActionRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	if in.Full && move == "promote" {
		move = string(model.RolloutActionPromoteFull)
	}
	if in.To != nil && move == "abort" {
		move = operations.MovePartialAbort
	}
	out, err := a.ops.Transition(ctx, newRequest(r), &hoistv1.MoveRolloutRequest{
		Environment: r.HTTP.URL.Query().Get("environment"),
		Id:          r.HTTP.PathValue("id"),
		Move:        move,
		Reason:      in.Reason,
		To:          *cmp.Or(in.To, new(0.0)),
	})
	if err != nil {
		return nil, err
	}
	if out.GetReceipt().GetChangeId() != "" {
		return receiptOnly(out.GetReceipt()), nil
	}
	return replyProto(out, &rest.Reply{Revision: out.GetReceipt().GetObjectRevision(), Receipt: out.GetReceipt()})
}
