package restapi

import (
	"context"
	"errors"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// schedulePath is the REST path of schedules. Each kind has its own creation route, but all kinds share one stored format.

const schedulePath = configPath + "/schedules"

// scheduleAPI serves flag schedules.
type scheduleAPI struct{ ops operations.Schedules }

func (s scheduleAPI) routes() []rest.Route {
	put, read := auth.Permission{Verb: fsm.PutSchedule{}.Verb(), ByApply: true}, auth.Permission{Verb: fsm.VerbReadConfig}
	return []rest.Route{
		rest.On("POST "+schedulePath+"/one-time", put, s.createHandler("one-time")),
		rest.On("POST "+schedulePath+"/recurring", put, s.createHandler("recurring")),
		rest.On("POST "+schedulePath+"/window", put, s.createHandler("window")),
		rest.On("GET "+schedulePath, read, s.list),
		rest.On("GET "+schedulePath+"/{id}", read, s.get),
		rest.On("POST "+schedulePath+"/{id}/pause", auth.Permission{Verb: fsm.SwitchSchedule{}.Verb()}, s.actionHandler(s.ops.Pause)),
		rest.On("POST "+schedulePath+"/{id}/resume", auth.Permission{Verb: fsm.SwitchSchedule{Running: true}.Verb()},
			s.actionHandler(s.ops.Resume)),
		rest.On("DELETE "+schedulePath+"/{id}", auth.Permission{Verb: fsm.DropSchedule{}.Verb()}, s.actionHandler(s.ops.Delete)),
	}
}

// createHandler returns the handler that creates schedules of one kind. It rejects a body that describes another kind.
func (s scheduleAPI) createHandler(kind string) func(context.Context, *rest.Call) (*rest.Reply, error) {
	return func(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
		var in operations.ScheduleRequest
		if err := rest.DecodeBody(r.Body, &in); err != nil {
			return nil, err
		}
		if problems := checkScheduleKind(&in, kind); len(problems) > 0 {
			return nil, problems
		}
		scope := r.Scope
		if in.Environment != "" {
			scope = r.Caller.Scope(in.Environment)
		}
		done, err := s.ops.Create(ctx, newRequest(r), scope, &in)
		if err != nil {
			return nil, remapProblemFields(err)
		}
		return markCreated(scheduleReply(done), schedulePath+"/"+model.ScheduleID(done.GetReceipt().GetRevision(), 1)), nil
	}
}

// checkScheduleKind reports the fields that are missing or not allowed for a kind of schedule.
func checkScheduleKind(in *operations.ScheduleRequest, kind string) (problems evaluator.Problems) {
	need := func(field, text string, expected bool) {
		switch {
		case expected && text == "":
			problems = append(problems, operations.FieldProblem(field, "schedule.required", "is required for a "+kind+" schedule")...)
		case !expected && text != "":
			problems = append(problems, operations.FieldProblem(field, "schedule.kind", "is not allowed for a "+kind+" schedule")...)
		}
	}
	need("/flagId", in.Flag, true)
	switch kind {
	case "one-time":
		need("/startTime", in.Start, true)
		need("/endTime", in.End, false)
		need("/cron", in.Cron, false)
	case "window":
		need("/startTime", in.Start, true)
		need("/endTime", in.End, true)
		need("/cron", in.Cron, false)
	default:
		need("/cron", in.Cron, true)
	}
	return problems
}

// remapProblemFields rewrites problem paths from the fields of the fsm command to those of the REST body.
func remapProblemFields(err error) error {
	var known *model.Error
	if !errors.As(err, &known) || len(known.Problems) == 0 {
		return err
	}
	copied := *known
	copied.Problems = nil
	for _, p := range known.Problems {
		p.Field = strings.TrimPrefix(p.Field, "/schedule")
		if p.Field == "/flag" {
			p.Field = "/flagId"
		}
		copied.Problems = append(copied.Problems, p)
	}
	return &copied
}

func scheduleReply(done *hoistv1.ScheduleReceipt) *rest.Reply {
	receipt := done.GetReceipt()
	out := receiptOnly(receipt)
	if m := done.GetSchedule(); m != nil {
		at := receiptPosition(receipt)
		out.Value, out.Revision = scheduleBodyOf(m, &at), m.GetRevision()
	}
	return out
}

func (s scheduleAPI) list(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	env, err := source.FindEnvironment(r.State, r.Scope)
	if err != nil {
		return nil, err
	}
	q := r.HTTP.URL.Query()
	page, err := requestedPage(r)
	if err != nil {
		return nil, err
	}
	found, next, err := operations.ListSchedules(env, q.Get("flag"), q.Get("status"), page)
	if err != nil {
		return nil, err
	}
	out := rest.List[scheduleBody]{Position: rest.At(r.State), NextCursor: next}
	for _, m := range found {
		out.Items = append(out.Items, scheduleBodyOf(m, nil))
	}
	return &rest.Reply{Value: out}, nil
}

func (s scheduleAPI) get(_ context.Context, r *rest.Call) (*rest.Reply, error) {
	env, err := source.FindEnvironment(r.State, r.Scope)
	if err != nil {
		return nil, err
	}
	m, err := operations.GetSchedule(env, r.HTTP.PathValue("id"))
	if err != nil {
		return nil, err
	}
	return &rest.Reply{Value: scheduleBodyOf(m, new(rest.At(r.State))), Revision: m.GetRevision(), Volatile: true}, nil
}

// actionHandler returns the handler of an action on a schedule.
func (s scheduleAPI) actionHandler(action operations.ScheduleAction) func(context.Context, *rest.Call) (*rest.Reply, error) {
	return func(ctx context.Context, r *rest.Call) (*rest.Reply, error) {
		if err := r.OnlyReason(); err != nil {
			return nil, err
		}
		done, err := action(ctx, newRequest(r), r.Scope, r.HTTP.PathValue("id"))
		if err != nil {
			return nil, err
		}
		return scheduleReply(done), nil
	}
}

// REST bodies of schedules.
type (
	scheduleBody struct {
		ID string `json:"id"`
		// The schedule is `recurring` if it has `cron`, a `window` if it has `endTime` but no `cron`, and otherwise `one-time`.
		Kind string `json:"kind"`
		// Key of the flag or config that the schedule changes.
		FlagID      string `json:"flagId"`
		Environment string `json:"environment"`
		Action      string `json:"action"`
		Status      string `json:"status"`
		Name        string `json:"name,omitempty"`
		// ID of the rule whose result the schedule sets. If it is empty, the schedule sets what the flag serves when no rule matches.
		Rule string `json:"rule,omitempty"`
		// When the action runs. For a recurring schedule, it is the earliest time of a run.
		StartTime string `json:"startTime,omitempty"`
		// When the schedule ends. A one-time schedule has no end time.
		EndTime string `json:"endTime,omitempty"`
		// Cron expression with five fields. Only a recurring schedule has it.
		Cron     string `json:"cron,omitempty"`
		Timezone string `json:"timezone,omitempty"`
		NextRun  string `json:"nextRun,omitempty"`
		// Why the schedule's next run would be skipped if it were due now.
		Blocker string `json:"blocker,omitempty"`
		// The stop that holds the schedule.
		HeldBy string `json:"heldBy,omitempty"`
		// Set if the waiting schedule has lost its effect.
		Notice      string           `json:"notice,omitempty"`
		TargetValue *evaluator.Value `json:"targetValue,omitzero"`
		// Percentage of users that the action SET_PERCENTAGE sets: 0 to 100, with up to three decimals.
		TargetPercentage *float64 `json:"targetPercentage,omitzero"`
		// If true, a one-time schedule edits the flag's definition permanently. Otherwise it overrides what the flag serves, and leaves the
		// definition unchanged.
		Land           bool              `json:"land,omitzero"`
		Metadata       map[string]string `json:"metadata,omitempty"`
		CreatedBy      actorBody         `json:"createdBy"`
		ObjectRevision uint64            `json:"objectRevision"`
		Runs           []scheduleRun     `json:"runs"`
		*rest.Position                   // nil in a list
	}
	scheduleRun struct {
		At string `json:"at"`
		// When the run was due.
		Due      string `json:"due"`
		Revision uint64 `json:"revision"`
		// Number of consecutive runs that were skipped, starting with the run at `due`. It is 0 if the run took place.
		Skipped uint32 `json:"skipped"`
		Why     string `json:"why"`
	}
)

// scheduleBodyOf returns the REST body of a schedule. The kind is not stored; it follows from whether the schedule has a cron expression,
// an end time or neither.
func scheduleBodyOf(m *hoistv1.Schedule, at *rest.Position) scheduleBody {
	by := m.GetCreatedBy()
	out := scheduleBody{
		ID:          m.GetId(),
		Kind:        "one-time",
		FlagID:      m.GetFlag(),
		Environment: m.GetEnvironment(),
		Action:      m.GetAction(),
		Status:      m.GetStatus(),
		Name:        m.GetName(),
		Rule:        m.GetRule(),
		StartTime:   operations.TimestampText(m.GetStart()),

		EndTime:  operations.TimestampText(m.GetEnd()),
		Cron:     m.GetCron(),
		Timezone: m.GetTimezone(),
		NextRun:  operations.TimestampText(m.GetNext()),
		Land:     m.GetLand(),

		Metadata:       m.GetMetadata(),
		ObjectRevision: m.GetRevision(),
		Position:       at,
		Blocker:        m.GetBlocker(),
		Notice:         m.GetNotice(),
		HeldBy:         m.GetHold().GetReason(),
		CreatedBy:      actorBody{by.GetEmail(), by.GetId(), by.GetOwner(), by.GetTokenId(), by.GetKind()},
	}
	if m.GetCron() != "" {
		out.Kind = "recurring"
	} else if m.GetEnd() != nil {
		out.Kind = "window"
	}
	if v := m.GetTargetValue(); v != nil {
		if data, err := v.MarshalJSON(); err == nil { // it was encoded from a valid value
			value := decodeValue(data)
			out.TargetValue = &value
		}
	}
	if m.GetAction() == string(model.ActionPercentage) {
		out.TargetPercentage = &m.TargetPercentage
	}
	for _, run := range m.GetRuns() {
		out.Runs = append(out.Runs, scheduleRun{
			operations.TimestampText(run.GetAt()), operations.TimestampText(run.GetDue()),
			run.GetRevision(), uint32(run.GetSkipped()), run.GetWhy(),
		})
	}
	return out
}

// decodeValue decodes JSON into a value. It returns null for invalid input.
func decodeValue(record []byte) evaluator.Value {
	var v evaluator.Value
	if record != nil && v.UnmarshalJSON(record) != nil {
		return evaluator.Value{}
	}
	return v
}
