package restapi

import (
	"context"
	"slices"

	"github.com/go-json-experiment/json/jsontext"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// REST paths of experiments and metrics.

const experimentPath = "/api/v1/experiments"

// experimentAPI serves experiments.
type experimentAPI struct{ ops operations.Experiments }

func (a experimentAPI) routes() []rest.Route {
	experiments := resource[experimentPlanBody, experimentBody]{
		path: experimentPath, putVerb: fsm.PutExperiment{}.Verb(), deleteVerb: fsm.DeleteExperiment{}.Verb(),
		key:  func(p *experimentPlanBody) *string { return &p.Key },
		list: a.listBodies, get: a.getBody,
		put: func(ctx context.Context, req operations.Request, scope model.Scope, in *experimentPlanBody) (*rest.Reply, error) {
			receipt, err := a.ops.Put(ctx, req, scope, in.plan())
			return a.replyExperiment(scope, in.Key, receipt, err)
		},
		remove: func(ctx context.Context, req operations.Request, r *rest.Call) (*hoistv1.Receipt, error) {
			return a.ops.Delete(ctx, req, r.Scope, r.Key)
		},
	}
	return append(experiments.routes(), experiments.createRoute(),
		// The route requires only the permission to pause, which is the weakest. fsm checks the permission for the actual action.
		rest.On("POST "+experimentPath+"/{key}/{move}",
			auth.Permission{Verb: fsm.TransitionExperiment{Action: model.ExperimentPause}.Verb()}, a.act))
}

// experimentPlanBody is the definition of an experiment.
type experimentPlanBody struct {
	model.ExperimentPlan
	// Whether the experiment pauses when a metric in `guardrails` is significantly worse than in the control. Default: true.
	PauseOnGuardrail *bool `json:"pauseOnGuardrail,omitzero"`
}

func experimentPlanBodyOf(p model.ExperimentPlan) experimentPlanBody {
	body := experimentPlanBody{ExperimentPlan: p}
	if len(p.Guardrails) > 0 {
		body.PauseOnGuardrail = &p.PauseOnGuardrail
	}
	return body
}

func (b *experimentPlanBody) plan() *model.ExperimentPlan {
	p := b.ExperimentPlan
	p.PauseOnGuardrail = len(p.Guardrails) > 0
	if b.PauseOnGuardrail != nil {
		p.PauseOnGuardrail = *b.PauseOnGuardrail
	}
	return &p
}

// experimentBody is an experiment. Times are RFC 3339 in UTC, and are omitted until they occur.
type experimentBody struct {
	experimentPlanBody
	Environment string                `json:"environment"`
	State       model.ExperimentState `json:"state"`
	Winner      string                `json:"winner,omitempty"` // Variant that all users get after completion.
	// Reason that was given for the last action on the experiment, such as a pause.
	Reason    string    `json:"reason,omitempty"`
	CreatedBy actorBody `json:"createdBy"`
	CreatedAt string    `json:"createdAt"`
	StartedAt string    `json:"startedAt,omitempty"`
	// When the experiment entered its current `state`.
	Since string `json:"since"`
	// Revision of the last edit of the experiment or action on it. Newly reported events do not change it.
	ObjectRevision uint64 `json:"objectRevision"`
	// Actions, such as `pause`, that the experiment's current state permits.
	Moves []string `json:"moves"`
	// The statistical results. They are absent if the server does not analyze experiments.
	Results        jsontext.Value `json:"results,omitempty"`
	*rest.Position                // nil in a list
}

func (a experimentAPI) body(state *fsm.State, env *fsm.Environment, x *model.Experiment, at *rest.Position) (experimentBody, error) {
	out := experimentBody{
		experimentPlanBody: experimentPlanBodyOf(x.ExperimentPlan),
		Environment:        env.Key(),
		State:              x.State,
		Winner:             x.Winner,
		Reason:             x.Why,
		CreatedBy:          actorBodyOf(x.By),
		CreatedAt:          operations.TimeText(x.CreatedAt),
		StartedAt:          operations.TimeText(x.StartedAt),
		Since:              operations.TimeText(x.Since),

		ObjectRevision: x.Revision,
		Moves:          x.State.Allowed(),
		Position:       at,
	}
	var err error
	if results := a.ops.Results(state, env, x, at != nil); results != nil { // lists omit the history
		out.Results, err = protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(results)
	}
	return out, err
}

// experimentActionRequest is the body of an action on an experiment.
type experimentActionRequest struct {
	// For the action `ship`, which ends the experiment: the variant that all users then get.
	Variant string `json:"variant,omitempty"`
	Reason  string `json:"reason,omitempty"`
	// If true, the action `start` also enables a disabled flag, in the same write. The flag's `off` variant is then the control.
	Enable bool `json:"enable,omitzero"`
}

// act performs an action. promote and rollback are aliases of ship and keep.
func (a experimentAPI) act(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
	move := r.HTTP.PathValue("move")
	if other, ok := map[string]string{"promote": "ship", "rollback": "keep"}[move]; ok {
		move = other
	}
	if !slices.Contains([]string{"start", "pause", "resume", "ship", "keep", "archive"}, move) {
		return nil, &model.Error{Kind: model.KindNotFound, Detail: "unknown action; use start, pause, resume, ship, keep or archive"}
	}
	var in experimentActionRequest
	if err := rest.DecodeBody(r.Body, &in); err != nil {
		return nil, err
	}
	receipt, err := a.ops.Transition(ctx, newRequest(r), fsm.TransitionExperiment{
		Scope: r.Scope, Key: r.Key, Action: model.ExperimentAction(move), Variant: in.Variant, Reason: in.Reason,
	}, in.Enable)
	return a.replyExperiment(r.Scope, r.Key, receipt, err)
}

func (a experimentAPI) listBodies(r *rest.Call, env *fsm.Environment) (rest.List[experimentBody], error) {
	q := r.HTTP.URL.Query()
	found, err := operations.ListExperiments(env, q.Get("flag"), q.Get("state"))
	if err != nil {
		return rest.List[experimentBody]{}, err
	}
	return listPage(r, found, func(x *model.Experiment) operations.ListKey { return operations.ListKey{Created: x.Created, ID: x.Key} },
		func(x *model.Experiment) (experimentBody, error) { return a.body(r.State, env, x, nil) })
}

func (a experimentAPI) getBody(r *rest.Call, env *fsm.Environment, at *rest.Position) (*rest.Reply, error) {
	x, err := operations.FindExperiment(env, r.Key)
	if err != nil {
		return nil, err
	}
	body, err := a.body(r.State, env, x, at)
	return &rest.Reply{Value: body, Revision: x.Revision, Volatile: true}, err
}

// replyExperiment returns the experiment as of the receipt's write, or only the position if the experiment has changed since.
func (a experimentAPI) replyExperiment(scope model.Scope, key string, receipt *hoistv1.Receipt, err error) (*rest.Reply, error) {
	if err != nil {
		return nil, err
	}
	out := receiptOnly(receipt)
	if state, env, x := a.ops.After(scope, key, receipt); x != nil {
		out.Value, err = a.body(state, env, x, new(receiptPosition(receipt)))
	}
	return out, err
}
