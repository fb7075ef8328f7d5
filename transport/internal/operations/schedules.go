package operations

import (
	"context"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

// Schedules holds the operations on flag schedules.
type Schedules struct {
	*writer
	calendars Calendars // nil: schedules cannot be created
}

// Create creates a schedule.
func (s Schedules) Create(ctx context.Context, req Request, scope model.Scope, in *ScheduleRequest) (*hoistv1.ScheduleReceipt, error) {
	// authorize before reading the environment
	if err := req.Caller.May(auth.Permission{Verb: fsm.PutSchedule{}.Verb()}, scope.Environment); err != nil {
		return nil, err
	}
	receipt, err := s.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		env, err := source.FindEnvironment(state, scope)
		if err != nil {
			return nil, err
		}
		schedule, err := s.buildSchedule(env, in)
		return fsm.PutSchedule{Scope: scope, Schedule: schedule}, err
	}))
	if err != nil {
		return nil, err
	}
	return s.scheduleAfter(scope, model.ScheduleID(receipt.GetRevision(), 1), receipt), nil
}

// Pause pauses a schedule. The flag keeps serving its current value.
func (s Schedules) Pause(ctx context.Context, req Request, scope model.Scope, id string) (*hoistv1.ScheduleReceipt, error) {
	return s.moveSchedule(ctx, req, scope, id, func(flag string) fsm.Command {
		return fsm.SwitchSchedule{Scope: scope, Flag: flag, ID: id}
	})
}

// Resume resumes a schedule. Only the most recent missed run is applied.
func (s Schedules) Resume(ctx context.Context, req Request, scope model.Scope, id string) (*hoistv1.ScheduleReceipt, error) {
	return s.moveSchedule(ctx, req, scope, id, func(flag string) fsm.Command {
		return fsm.SwitchSchedule{Scope: scope, Flag: flag, ID: id, Running: true}
	})
}

// Delete deletes a schedule, so that the flag serves its definition again.
func (s Schedules) Delete(ctx context.Context, req Request, scope model.Scope, id string) (*hoistv1.ScheduleReceipt, error) {
	return s.moveSchedule(ctx, req, scope, id, func(flag string) fsm.Command { return fsm.DropSchedule{Scope: scope, Flag: flag, ID: id} })
}

// ScheduleAction is the type of Pause, Resume and Delete.
type ScheduleAction func(ctx context.Context, req Request, scope model.Scope, id string) (*hoistv1.ScheduleReceipt, error)

// GetSchedule returns a schedule with what blocks it now.
func GetSchedule(env *fsm.Environment, id string) (*hoistv1.Schedule, error) {
	x, err := findSchedule(env, id)
	if err != nil {
		return nil, err
	}
	return currentSchedule(env, x), nil
}

// moveSchedule proposes the command of an action, which needs the key of the schedule's flag.
func (s Schedules) moveSchedule(
	ctx context.Context, req Request, scope model.Scope, id string, command func(flag string) fsm.Command,
) (*hoistv1.ScheduleReceipt, error) {
	receipt, err := s.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		env, err := source.FindEnvironment(state, scope)
		if err != nil {
			return nil, err
		}
		x, err := findSchedule(env, id)
		if err != nil {
			return nil, err
		}
		return command(x.Schedule.Flag), nil
	}))
	if err != nil {
		return nil, err
	}
	return s.scheduleAfter(scope, id, receipt), nil
}

// scheduleAfter returns the receipt with the schedule as of that write. The schedule is omitted if it was deleted, awaits approval, or that
// version is no longer in the state.
func (s Schedules) scheduleAfter(scope model.Scope, id string, receipt *hoistv1.Receipt) *hoistv1.ScheduleReceipt {
	out := &hoistv1.ScheduleReceipt{Receipt: receipt}
	_, env := s.writtenEnvironment(scope, receipt)
	if env == nil {
		return out
	}
	now, err := findSchedule(env, id)
	if err != nil {
		return out
	}
	_, then, _ := env.At(model.ObjectFlag, now.Flag, receipt.GetRevision())
	for _, x := range then {
		if x.Schedule != nil && x.Schedule.ID == id {
			out.Schedule = wire.EncodeSchedule(env.Key(), x)
		}
	}
	return out
}

// currentSchedule returns the message of a schedule with what blocks it now.
func currentSchedule(env *fsm.Environment, x model.Override) *hoistv1.Schedule {
	m := wire.EncodeSchedule(env.Key(), x)
	m.Blocker = env.ScheduleBlocker(x)
	return m
}

func findSchedule(env *fsm.Environment, id string) (model.Override, error) {
	for _, x := range env.Scheduled() {
		if x.Schedule.ID == id {
			return x, nil
		}
	}
	return model.Override{}, &model.Error{Kind: model.KindNotFound, Op: "find schedule", Target: id,
		Detail: env.Key() + " has no such schedule; `hoist flag schedule list` lists them"}
}

// ListSchedules returns the schedules of an environment that have a flag and a status. An empty filter matches all.
func ListSchedules(env *fsm.Environment, flag, status string) ([]*hoistv1.Schedule, error) {
	var out []*hoistv1.Schedule
	for _, x := range env.Scheduled() {
		if (flag == "" || x.Flag == flag) && (status == "" || strings.EqualFold(x.ScheduleStatus(), status)) {
			out = append(out, currentSchedule(env, x))
		}
	}
	return out, CheckOneOf("status", status, model.ScheduleStatuses...)
}
