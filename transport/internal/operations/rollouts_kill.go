package operations

import (
	"context"
	"slices"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/warnings"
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
	state, _ = warnings.AfterHolds(ctx, state, kill.Scope, warnings.UrgentEffectWait) // the receipt has a warning if it is incomplete
	out := &hoistv1.KillRolloutsResponse{Receipt: receipt}
	if env, ok := state.Environment(kill.Tenant, kill.Environment); ok {
		out.Ended = warnings.RolloutsEndedAt(env, revision)
		out.SuspendedSchedules = schedulesStoppedAt(env, revision, model.ScheduleSuspended)
		out.PausedSchedules = schedulesStoppedAt(env, revision, model.SchedulePaused)
		if !receipt.GetReplayed() {
			problem.AddWarnings(receipt, warnings.KeptOff(env, revision)...)
			problem.AddWarnings(receipt, warnings.StillScheduled(state, env)...)
		}
	}
	return out, nil
}

// schedulesStoppedAt returns the sorted IDs of the schedules that the entry at revision put into a state.
func schedulesStoppedAt(env *fsm.Environment, revision uint64, state model.ScheduleState) (ids []string) {
	for _, x := range append(env.Scheduled(), env.DeclaredSchedulesOf("")...) {
		if hold := fsm.ScheduleHold(x); hold != nil && hold.Stop == revision && x.Progress.State == state {
			ids = append(ids, x.Schedule.PublicID())
		}
	}
	slices.Sort(ids)
	return ids
}
