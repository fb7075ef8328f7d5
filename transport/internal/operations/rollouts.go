package operations

import (
	"context"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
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
	return &model.Error{Kind: model.KindNotFound, Op: "get rollout", Target: id,
		Detail: "environment " + env.Key() + " has no such rollout; `hoist rollout list` lists them"}
}

// List returns the rollouts of an environment, without their plans and events.
func (rollouts Rollouts) List(caller auth.Caller, r *hoistv1.ListRolloutsRequest) (*hoistv1.ListRolloutsResponse, error) {
	state := rollouts.store.State()
	env, err := source.FindEnvironment(state, caller.Scope(r.GetEnvironment()))
	if err != nil {
		return nil, err
	}
	out := &hoistv1.ListRolloutsResponse{Position: rollouts.Position(state)}
	for _, one := range env.Rollouts() {
		if r.GetFlag() != "" && one.Flag != r.GetFlag() || r.GetLive() && !one.Phase.Live() {
			continue
		}
		m, err := encodeRollout(env, one, false)
		if err != nil {
			return nil, err
		}
		out.Rollouts = append(out.Rollouts, m)
	}
	return out, nil
}

// Move performs an operator action such as pause, promote or abort. fsm checks that the current phase permits it. The reason is also the
// default comment.
func (rollouts Rollouts) Move(ctx context.Context, req Request, r *hoistv1.MoveRolloutRequest) (*hoistv1.MoveRolloutResponse, error) {
	req.setDefaultComment(r.GetReason())
	scope := req.Caller.Scope(r.GetEnvironment())
	receipt, err := rollouts.write(ctx, req,
		fixedCommand(fsm.TransitionRollout{Scope: scope, ID: r.GetId(), Move: model.RolloutAction(r.GetMove()), Reason: r.GetReason()}))
	if err != nil {
		return nil, err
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

// KillAll ends all live rollouts of an environment and stops its schedules, in one log entry. The affected ones are read from the state
// afterwards, because one may have started or ended while the write was in flight.
func (rollouts Rollouts) KillAll(ctx context.Context, req Request, r *hoistv1.KillRolloutsRequest) (*hoistv1.KillRolloutsResponse, error) {
	kill := fsm.KillRollouts{Scope: req.Caller.Scope(r.GetEnvironment()), Reason: r.GetReason()}
	receipt, err := rollouts.write(ctx, req, fixedCommand(kill))
	if err != nil {
		return nil, err
	}
	state, revision := rollouts.store.State(), receipt.GetRevision()
	if receipt.GetDryRun() {
		encoded, err := fsm.EncodeCommand(fsm.KillRollouts{Scope: kill.Scope})
		if err != nil {
			return nil, err
		}
		proposal := &fsm.Proposal{RequestID: receipt.GetRequestId(), Actor: req.Caller.Actor, Command: encoded}
		if state, _, err = state.Simulate(proposal); err != nil {
			return nil, err
		}
		revision = state.Index()
	}
	out := &hoistv1.KillRolloutsResponse{Receipt: receipt}
	if env, ok := state.Environment(kill.Tenant, kill.Environment); ok {
		out.Ended = rolloutsEndedAt(env, revision)
		out.SuspendedSchedules = schedulesStoppedAt(env, revision, model.ScheduleSuspended)
		out.PausedSchedules = schedulesStoppedAt(env, revision, model.SchedulePaused)
		if !receipt.GetReplayed() {
			problem.AddWarnings(receipt, keptOffWarnings(env, revision)...)
		}
	}
	return out, nil
}

// keptOffWarnings names the rollouts and experiments that the KillRollouts at revision has left in effect, because they keep users off.
func keptOffWarnings(env *fsm.Environment, revision uint64) (warnings problem.List) {
	for _, r := range env.LiveRollouts() {
		if r.Phase.Live() && r.Created < revision && r.WaitsFor(model.ReasonManual) {
			warning := problem.New(problem.KeptOff, "rollout %s is paused instead of aborted, because it turns %s off", r.ID, r.Flag)
			warnings = append(warnings, warning.About(model.ObjectRollout, r.ID).WithCommand("to abort it", "hoist rollout abort "+r.ID))
		}
	}
	for _, x := range env.Experiments() {
		if x.State == model.ExperimentRunning {
			warning := problem.New(
				problem.KeptOff,
				"experiment %s keeps running, because a pause would serve %s to more users",
				x.Key,
				x.Flag,
			)
			warnings = append(
				warnings,
				warning.About(model.ObjectExperiment, x.Key).WithCommand("to pause it", "hoist experiment pause "+x.Key),
			)
		}
	}
	return warnings
}

// schedulesStoppedAt returns the sorted IDs of the schedules that the entry at revision put into a state.
func schedulesStoppedAt(env *fsm.Environment, revision uint64, state model.ScheduleState) (ids []string) {
	for _, x := range append(env.Scheduled(), fileSchedules(env)...) {
		if x.Revision == revision && x.Progress.State == state {
			ids = append(ids, wire.ScheduleID(x.Schedule))
		}
	}
	slices.Sort(ids)
	return ids
}

// rolloutsEndedAt returns the sorted IDs of the rollouts that the entry at revision ended.
func rolloutsEndedAt(env *fsm.Environment, revision uint64) (ids []string) {
	for _, one := range env.Rollouts() {
		if !one.Phase.Live() && slices.ContainsFunc(one.History(), func(e model.Event) bool { return e.Revision == revision }) {
			ids = append(ids, one.ID)
		}
	}
	slices.Sort(ids)
	return ids
}
