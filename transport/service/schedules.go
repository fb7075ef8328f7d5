package service

import (
	"context"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// scheduleService implements hoist.v1.ScheduleService.
type scheduleService struct {
	handler
	ops operations.Schedules
}

// Create creates one schedule, or several atomically.
func (s scheduleService) Create(ctx context.Context, r *hoistv1.CreateScheduleRequest) (*hoistv1.ScheduleReceipt, error) {
	req, err := s.request(ctx, r)
	if err != nil {
		return nil, err
	}
	messages := r.GetSchedules()
	if len(messages) == 0 {
		messages = []*hoistv1.Schedule{r.GetSchedule()}
	} else if r.GetSchedule() != nil {
		return nil, operations.FieldProblem("/schedules", "schedule.list", "set either schedule or schedules")
	}
	scope, created := req.Caller.Scope(messages[0].GetEnvironment()), make([]*operations.ScheduleRequest, len(messages))
	for i, m := range messages {
		if req.Caller.Scope(m.GetEnvironment()) != scope {
			return nil, operations.FieldProblem("/schedules", "schedule.list", "the schedules of one write must have the same environment")
		}
		if created[i], err = decodeScheduleRequest(m); err != nil {
			return nil, err
		}
	}
	return s.ops.Replace(ctx, req, scope, r.GetReplaces(), created)
}

func decodeScheduleRequest(m *hoistv1.Schedule) (*operations.ScheduleRequest, error) {
	in := operations.ScheduleRequest{
		Name:      m.GetName(),
		Flag:      m.GetFlag(),
		Rule:      m.GetRule(),
		Controls:  m.GetControls(),
		Action:    m.GetAction(),
		Start:     operations.TimestampText(m.GetStart()),
		End:       operations.TimestampText(m.GetEnd()),
		Cron:      m.GetCron(),
		Zone:      m.GetTimezone(),
		Permanent: m.GetLand(),
		Metadata:  m.GetMetadata(),
	}
	if v := m.GetTargetValue(); v != nil {
		data, err := protojson.Marshal(v)
		if err != nil {
			return nil, err
		}
		in.Value = new(evaluator.Value)
		if in.Value.UnmarshalJSON(data) != nil {
			return nil, &model.Error{Kind: model.KindMalformed, Op: "read", Target: "targetValue", Detail: "is not a valid flag value"}
		}
	}
	if in.Action == string(model.ActionPercentage) {
		in.Percentage = &m.TargetPercentage
	}
	return &in, nil
}

func (s scheduleService) List(ctx context.Context, r *hoistv1.ListSchedulesRequest) (*hoistv1.ListSchedulesResponse, error) {
	state, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	held, err := state.AfterHolds(ctx, model.Scope{Tenant: env.Tenant(), Environment: env.Key()})
	if err != nil {
		return nil, err
	}
	env, _ = held.Environment(env.Tenant(), env.Key())
	found, _, err := operations.ListSchedules(env, r.GetFlag(), r.GetStatus(), operations.Page{})
	planned := operations.ListPlannedWrites(held, env, r.GetFlag(), r.GetStatus())
	return &hoistv1.ListSchedulesResponse{Schedules: found, PlannedWrites: planned, Position: s.position(state)}, err
}

func (s scheduleService) Get(ctx context.Context, r *hoistv1.GetScheduleRequest) (*hoistv1.Schedule, error) {
	_, env, err := s.readEnvironment(ctx, r.GetEnvironment(), r.GetRead())
	if err != nil {
		return nil, err
	}
	return operations.GetSchedule(env, r.GetId())
}

// Pause pauses a schedule. The flag keeps serving its current value.
func (s scheduleService) Pause(ctx context.Context, r *hoistv1.ScheduleRequest) (*hoistv1.ScheduleReceipt, error) {
	return s.move(ctx, r, s.ops.Pause)
}

// Resume resumes a plan of any kind.
func (s scheduleService) Resume(ctx context.Context, r *hoistv1.ScheduleRequest) (*hoistv1.ScheduleReceipt, error) {
	return s.move(ctx, r, s.ops.Resume)
}

// Delete deletes a schedule, so that the flag serves its definition again.
func (s scheduleService) Delete(ctx context.Context, r *hoistv1.ScheduleRequest) (*hoistv1.ScheduleReceipt, error) {
	return s.move(ctx, r, s.ops.Delete)
}

func (s scheduleService) move(
	ctx context.Context, r *hoistv1.ScheduleRequest, action operations.ScheduleAction,
) (*hoistv1.ScheduleReceipt, error) {
	req, scope, err := s.scopedRequest(ctx, r)
	if err != nil {
		return nil, err
	}
	switch {
	case len(r.GetIds()) == 0:
		return action(ctx, req, scope, r.GetId())
	case r.GetId() != "":
		return nil, operations.FieldProblem("/ids", "schedule.list", "set either id or ids")
	}
	return action(ctx, req, scope, r.GetIds()...)
}
