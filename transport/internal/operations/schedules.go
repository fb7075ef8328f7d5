package operations

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/schedules/origin"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/problem"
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
	return s.Replace(ctx, req, scope, nil, []*ScheduleRequest{in})
}

// Replace atomically deletes the schedules with the given IDs, and creates schedules of one flag. The receipt has the first new schedule.
func (s Schedules) Replace(
	ctx context.Context, req Request, scope model.Scope, ids []string, created []*ScheduleRequest,
) (*hoistv1.ScheduleReceipt, error) {
	// authorize before reading the environment
	if err := req.Caller.May(auth.Permission{Verb: fsm.PutSchedule{}.Verb()}, scope.Environment); err != nil {
		return nil, err
	}
	receipt, err := s.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		env, err := source.FindEnvironment(state, scope)
		if err != nil {
			return nil, err
		}
		commands, err := scheduleCommands(env, ids, dropCommandIn(scope))
		if err != nil {
			return nil, err
		}
		for _, in := range created {
			if in.Flag != created[0].Flag { // the IDs of one revision are unique only within a flag
				return nil, FieldProblem("/schedules", "schedule.flag", "the schedules of one write must belong to the same flag")
			}
			schedule, err := s.buildSchedule(env, in)
			if err != nil {
				return nil, err
			}
			commands = append(commands, fsm.PutSchedule{Scope: scope, Schedule: schedule})
		}
		return asOneCommand(scope, commands), nil
	}))
	if err != nil {
		return nil, err
	}
	return s.scheduleAfter(scope, model.ScheduleID(receipt.GetRevision(), 1), receipt), nil
}

// Pause pauses schedules. The flag keeps serving its current value.
func (s Schedules) Pause(ctx context.Context, req Request, scope model.Scope, ids ...string) (*hoistv1.ScheduleReceipt, error) {
	return s.moveSchedule(ctx, req, scope, ids, func(x *model.Schedule) fsm.Command {
		return fsm.SwitchSchedule{Scope: scope, Flag: x.Flag, Rule: fileRule(x), ID: x.ID}
	})
}

// Resume resumes schedules, of which only the most recent missed run is applied, and plans of other kinds.
func (s Schedules) Resume(ctx context.Context, req Request, scope model.Scope, ids ...string) (*hoistv1.ScheduleReceipt, error) {
	if env, exists := s.store.State().Environment(scope.Tenant, scope.Environment); exists && len(ids) == 1 {
		if _, isRequest := env.Change(ids[0]); isRequest {
			return s.resumeRequest(ctx, req, scope, ids[0])
		}
		if _, isRollout := env.Rollout(ids[0]); isRollout {
			return s.resumeRollout(ctx, req, scope, ids[0])
		}
	}
	return s.resumeTogether(ctx, req, scope, ids)
}

// Delete deletes schedules, so that the flag serves its definition again.
func (s Schedules) Delete(ctx context.Context, req Request, scope model.Scope, ids ...string) (*hoistv1.ScheduleReceipt, error) {
	return s.moveSchedule(ctx, req, scope, ids, dropCommandIn(scope))
}

func dropCommandIn(scope model.Scope) func(*model.Schedule) fsm.Command {
	return func(x *model.Schedule) fsm.Command {
		return fsm.DropSchedule{Scope: scope, Flag: x.Flag, Rule: fileRule(x), ID: x.ID}
	}
}

// scheduleCommands returns a command for each of the stored schedules with the given IDs.
func scheduleCommands(env *fsm.Environment, ids []string, command func(*model.Schedule) fsm.Command) (commands []fsm.Command, _ error) {
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		x, err := findSchedule(env, id)
		if err != nil {
			return nil, err
		}
		commands = append(commands, command(x.Schedule))
	}
	return commands, nil
}

// asOneCommand returns a single command unchanged, and several as a batch.
func asOneCommand(scope model.Scope, commands []fsm.Command) fsm.Command {
	if len(commands) == 1 {
		return commands[0]
	}
	return fsm.Batch{Scope: scope, Commands: commands}
}

// fileRule returns the rule by which commands identify a file-defined schedule, and "" for any other.
func fileRule(s *model.Schedule) string {
	if s.Declared() {
		return s.Rule
	}
	return ""
}

// ScheduleAction is the type of Pause, Resume and Delete. It needs at least one ID, and changes all of the schedules atomically.
type ScheduleAction func(ctx context.Context, req Request, scope model.Scope, ids ...string) (*hoistv1.ScheduleReceipt, error)

// GetSchedule returns a schedule with its author and with what blocks it now.
func GetSchedule(env *fsm.Environment, id string) (*hoistv1.Schedule, error) {
	x, err := findSchedule(env, id)
	if err != nil {
		return nil, err
	}
	return currentSchedule(env, x), nil
}

// moveSchedule proposes the command of an action, which needs the stored schedule.
func (s Schedules) moveSchedule(
	ctx context.Context, req Request, scope model.Scope, ids []string, command func(*model.Schedule) fsm.Command,
) (*hoistv1.ScheduleReceipt, error) {
	builder := computedCommand(func(state *fsm.State) (fsm.Command, error) {
		env, err := source.FindEnvironment(state, scope)
		if err != nil {
			return nil, err
		}
		commands, err := scheduleCommands(env, ids, command)
		return asOneCommand(scope, commands), err
	})
	builder.isMitigation = isMitigation(command(&model.Schedule{}))
	receipt, err := s.write(ctx, req, builder)
	if err != nil {
		return nil, err
	}
	return s.scheduleAfter(scope, ids[0], receipt), nil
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
	for _, x := range append(env.EndDateSchedules(now.Flag), then...) {
		if x.Owner == now.Owner {
			out.Schedule = wire.EncodeSchedule(env.Key(), x)
		}
	}
	return out
}

// currentSchedule returns the message of a schedule with what blocks it now.
func currentSchedule(env *fsm.Environment, x model.Override) *hoistv1.Schedule {
	m := wire.EncodeSchedule(env.Key(), x)
	m.CreatedBy = wire.EncodeActor(origin.Author(env, x))
	m.PassesFreezes = !env.RunsSchedule(x) || env.IsEndOrReduction(x) // a schedule that does not run describes an end date
	m.Blocker, m.Notice = env.ScheduleOutlook(x)
	switch t := env.ScheduleTime(x, 0); {
	case m.GetNext() == nil, !env.RunsSchedule(x):
	case t.Freeze == nil:
		m.Next = timestamppb.New(time.UnixMilli(t.At))
	case m.GetNotice() == "" && m.GetNext().AsTime().Before(time.Now()):
		m.Notice = "it is overdue, and waits for the end of the freeze"
	}
	return m
}

// listedSchedules returns the schedules of a flag, or of all flags: those of the API, those of flag files, and the end dates.
func listedSchedules(env *fsm.Environment, flag string) []model.Override {
	return slices.Concat(env.ScheduledOf(flag), env.DeclaredSchedulesOf(flag), env.EndDateSchedules(flag))
}

func findSchedule(env *fsm.Environment, id string) (model.Override, error) {
	for _, x := range listedSchedules(env, "") {
		if x.Schedule.PublicID() == id {
			return x, nil
		}
	}
	advice := "`hoist flag schedule list` lists them"
	if _, isRequest := env.Change(id); isRequest {
		advice = "that is a change request or promotion; `hoist change get` shows it, and `hoist change cancel` cancels it"
	} else if _, isRollout := env.Rollout(id); isRollout {
		advice = "that is a rollout; `hoist rollout status` shows it, and `hoist rollout abort` ends it"
	}
	return model.Override{}, problem.WithAdvice(problem.Lookup("schedule", id, &model.Error{Kind: model.KindNotFound, Op: "find schedule",
		Detail: env.Key() + " has no such schedule"}), advice)
}

// ListSchedules returns a page of the schedules of an environment that have a flag and a status, and the cursor of the next page. An empty
// filter matches all. Pages are sorted by ID.
func ListSchedules(env *fsm.Environment, flag, status string, page Page) (out []*hoistv1.Schedule, next string, err error) {
	if err := CheckOneOf("status", status, model.ScheduleStatuses...); err != nil {
		return nil, "", err
	}
	found := slices.DeleteFunc(listedSchedules(env, flag), func(x model.Override) bool {
		return status != "" && !strings.EqualFold(wire.ScheduleStatus(x), status)
	})
	found, next, err = PageOf(found, page, func(x model.Override) ListKey { return ListKey{ID: x.Schedule.PublicID()} })
	for _, x := range found {
		out = append(out, currentSchedule(env, x))
	}
	return out, next, err
}
