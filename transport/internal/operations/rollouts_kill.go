package operations

import (
	"context"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/priority"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/wire"
)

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
			problem.AddWarnings(receipt, stillScheduledWarnings(state, env)...)
		}
	}
	return out, nil
}

// keptOffWarnings names the rollouts and experiments that the KillRollouts at revision has left in effect, because they keep users off.
func keptOffWarnings(env *fsm.Environment, revision uint64) (warnings problem.List) {
	for _, r := range env.LiveRollouts() {
		if r.Phase.Live() && r.Created < revision && r.WaitsFor(model.ReasonManual) {
			warnings = append(warnings, pausedRetirementWarning(r))
		}
	}
	for _, x := range env.Experiments() {
		if x.State == model.ExperimentRunning {
			warning := problem.New(problem.KeptOff, "experiment %s keeps running, because a pause would serve %s to more users",
				x.Key, x.Flag)
			warnings = append(warnings,
				warning.About(model.ObjectExperiment, x.Key).WithCommand("to pause it", "hoist experiment pause "+x.Key))
		}
	}
	return warnings
}

// stillScheduledWarnings names the scheduled change requests and promotions that may release something after an emergency stop.
func stillScheduledWarnings(state *fsm.State, env *fsm.Environment) (warnings problem.List) {
	const maxNamed = 5
	for _, c := range env.ScheduledChanges() {
		onlyStops := c.Kind == fsm.ChangeEdit && priority.Of(state, fsm.Batch{Commands: c.Commands()}) == priority.Urgent
		if onlyStops || c.OnlyReducesExposure(env) || env.HoldingFreeze(c) != nil {
			continue
		}
		name := fmt.Sprintf("change request %q", c.Title)
		if c.Kind == fsm.ChangePromotion {
			name = "promotion " + c.ID
		}
		warning := problem.New(problem.Scheduled, "%s is still applied at %s", name, problem.TimeText(c.NotBefore))
		warnings = append(warnings, warning.About(model.ObjectChange, c.ID).WithTime(c.NotBefore).
			WithCommand("to keep it from running", "hoist env freeze --reason incident"))
	}
	return warnings.Limit(maxNamed, "%d more change requests and promotions are still scheduled")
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
	isEnd := func(e model.Event) bool {
		return e.Revision == revision && (e.Move == model.RolloutActionAbort || e.Move == model.RolloutActionDismiss)
	}
	for _, one := range env.Rollouts() {
		if slices.ContainsFunc(one.History(), isEnd) {
			ids = append(ids, one.ID)
		}
	}
	slices.Sort(ids)
	return ids
}
