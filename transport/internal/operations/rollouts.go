package operations

import (
	"context"
	"slices"
	"strconv"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// Rollouts holds the operations on rollouts, freezes and error budgets.
type Rollouts struct {
	*writer
	ledger Ledger // nil: rollout history is limited to what the state holds
}

// Get returns one rollout from the current state.
func (rollouts Rollouts) Get(scope model.Scope, id string) (*hoistv1.Rollout, error) {
	state := rollouts.store.State()
	env, err := source.FindEnvironment(state, scope)
	if err != nil {
		return nil, err
	}
	r, ok := env.Rollout(id)
	if !ok {
		return nil, rolloutNotFound(env, id)
	}
	m, err := encodeRollout(env, r, true)
	if err != nil {
		return nil, err
	}
	m.Receivers = wire.EncodeReceivers(state, r.Plan())
	remaining := effect.RemainingUsers(env, r, false)
	m.Outcome, m.KillCommand, m.EditCommand = sentence.Outcome(r, remaining.Text), remaining.KillCommand, remaining.EditCommand
	m.RemainingWeight = sentence.PercentOfWeight(effect.RemainingWeight(env, r))
	if record, ok := env.Flag(r.Flag); ok && r.Phase == model.PhaseCompleted && !r.Plan().Target.ServedBy(record.Flag(), r.Controls) {
		m.Summary = "The rollout completed, but a later write has changed what " + r.Flag + " serves."
	}
	return m, nil
}

// rolloutAfter returns the rollout for the response to a write. Rollouts advance on their own, so it returns the current state even for a
// replayed write, or nil if the rollout has since been dropped.
func (rollouts Rollouts) rolloutAfter(scope model.Scope, id string, receipt *hoistv1.Receipt) (*hoistv1.Rollout, error) {
	m, err := rollouts.Get(scope, id)
	if e := apierror.From(err); err != nil && receipt.GetReplayed() && e != nil && e.Kind == model.KindNotFound {
		return nil, nil
	}
	return m, err
}

func rolloutNotFound(env *fsm.Environment, id string) error {
	return problem.WithAdvice(problem.Lookup(model.ObjectRollout, id, &model.Error{Kind: model.KindNotFound, Op: "get rollout",
		Detail: "environment " + env.Key() + " has no such rollout"}), "`hoist rollout list` lists them")
}

// List returns the rollouts of an environment, without their plans and events.
func (rollouts Rollouts) List(caller auth.Caller, r *hoistv1.ListRolloutsRequest) (*hoistv1.ListRolloutsResponse, error) {
	state := rollouts.store.State()
	env, err := source.FindEnvironment(state, caller.Scope(r.GetEnvironment()))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ListRolloutsResponse{Position: rollouts.Position(state)}
	found := slices.DeleteFunc(env.Rollouts(), func(one *model.Rollout) bool {
		return r.GetFlag() != "" && one.Flag != r.GetFlag() || r.GetLive() && !one.Phase.Live()
	})
	found, out.NextCursor, err = PageOf(found, Page{r.GetLimit(), r.GetCursor()},
		func(one *model.Rollout) ListKey { return ListKey{one.Created, one.ID} })
	if err != nil {
		return nil, err
	}
	for _, one := range found {
		m, err := encodeListedRollout(env, one)
		if err != nil {
			return nil, err
		}
		out.Rollouts = append(out.Rollouts, m)
	}
	return out, nil
}

func encodeListedRollout(env *fsm.Environment, r *model.Rollout) (*hoistv1.Rollout, error) {
	m, err := encodeRollout(env, r, false)
	if err != nil {
		return nil, err
	}
	m.RemainingWeight = sentence.PercentOfWeight(effect.RemainingWeight(env, r))
	return m, nil
}

// replacementOf returns the ID of the rollout that has taken the place of a stopped one, or "".
func replacementOf(env *fsm.Environment, stopped *model.Rollout) string {
	if stopped.Phase != model.PhaseAborted && stopped.Phase != model.PhaseRolledBack {
		return ""
	}
	for _, r := range env.Rollouts() {
		if r.Flag != stopped.Flag || r.Controls != stopped.Controls {
			continue
		}
		if r.Phase.Live() || r.Phase == model.PhaseCompleted && r.Revision > stopped.Revision {
			return r.ID
		}
	}
	return ""
}

// MovePartialAbort is an abort with a percentage.
const MovePartialAbort = "abort-to"

// Transition performs an operator action such as pause, promote or abort. fsm checks that the current phase permits it. The reason is also
// the
// default comment.
func (rollouts Rollouts) Transition(ctx context.Context, req Request, r *hoistv1.MoveRolloutRequest) (*hoistv1.MoveRolloutResponse, error) {
	req.setDefaultComment(r.GetReason())
	scope := req.Caller.Scope(r.GetEnvironment())
	c := fsm.TransitionRollout{Scope: scope, ID: r.GetId(), Action: model.RolloutAction(r.GetMove()), Reason: r.GetReason()}
	if r.GetMove() == MovePartialAbort || r.GetTo() != 0 {
		c.To = new(model.Percent)
		if err := c.To.UnmarshalJSON(strconv.AppendFloat(nil, r.GetTo(), 'f', -1, 64)); err != nil {
			return nil, FieldProblem("/to", "rollout.to", err.Error())
		}
	}
	if r.GetMove() == MovePartialAbort {
		c.Action = model.RolloutActionAbort
	}
	receipt, err := rollouts.write(ctx, req, fixedCommand(c))
	if err != nil {
		return nil, err
	}
	if model.RolloutAction(r.GetMove()) == model.RolloutActionRetry {
		problem.AddWarnings(receipt, rollouts.uncheckedWarnings(ctx, scope, r.GetId())...)
	}
	if receipt.GetChangeId() != "" {
		return &hoistv1.MoveRolloutResponse{Receipt: receipt}, nil
	}
	m, err := rollouts.rolloutAfter(scope, r.GetId(), receipt)
	return &hoistv1.MoveRolloutResponse{Rollout: m, Receipt: receipt}, err
}

// MetricSources returns the names of the server's metric sources. URLs and credentials stay in the server's file.
func (rollouts Rollouts) MetricSources() *hoistv1.ListMetricSourcesResponse {
	out := &hoistv1.ListMetricSourcesResponse{}
	if p, ok := rollouts.plans.(sourcePlans); ok {
		out.Names = p.MetricSources()
	}
	return out
}
