package operations

import (
	"fmt"
	"math"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
)

// ScheduleRequest creates a schedule. Times are RFC 3339. A time without an offset is local to the given time zone.
type ScheduleRequest struct {
	// Key of the flag or config that the schedule changes.
	Flag        string `json:"flagId,omitzero"`
	Environment string `json:"environment,omitzero"`
	Name        string `json:"name,omitzero"`
	// ID of the rule whose result the schedule sets. If it is empty, the schedule sets what the flag serves when no rule matches.
	Rule string `json:"rule,omitzero"`
	// Instead of `rule`: default or rule:ID. SET_PERCENTAGE needs one of the two fields if a rule of the flag has a percentage.
	Controls string `json:"controls,omitzero"`
	Action   string `json:"action,omitzero"`
	// The variant or config value that SET_VALUE or SET_PERCENTAGE serves. For REMOVE_TARGET, it is the key of the user to remove from the
	// flag's individually targeted users.
	Value *evaluator.Value `json:"targetValue,omitzero"`
	// Percentage of users that the action SET_PERCENTAGE sets: 0 to 100, with up to three decimals.
	Percentage *float64 `json:"targetPercentage,omitzero"`
	// When the action runs. For a recurring schedule, it is the earliest time of a run.
	Start string `json:"startTime,omitzero"`
	// When the schedule ends. A one-time schedule has no end time.
	End string `json:"endTime,omitzero"`
	// Cron expression with five fields. Only a recurring schedule has it.
	Cron string `json:"cron,omitzero"`
	// IANA time zone of `cron`, and of times that have no UTC offset.
	Zone string `json:"timezone,omitzero"`
	// If true, a one-time schedule edits the flag's definition permanently. Otherwise it overrides what the flag serves, and leaves the
	// definition unchanged.
	Permanent bool              `json:"land,omitzero"`
	Metadata  map[string]string `json:"metadata,omitzero"`
}

// buildSchedule converts a request to an model.Schedule, with absolute times and a variant instead of a value. Local times are resolved
// before the proposal, because servers with different time zone data must reach the same state.
func (s Schedules) buildSchedule(env *fsm.Environment, in *ScheduleRequest) (*model.Schedule, error) {
	if s.calendars == nil {
		return nil, &model.Error{Kind: apierror.KindUnimplemented, Detail: "this server cannot create schedules"}
	}
	out := &model.Schedule{
		Name:      in.Name,
		Flag:      in.Flag,
		Rule:      in.Rule,
		Action:    model.Action(in.Action),
		Cron:      in.Cron,
		Zone:      in.Zone,
		Permanent: in.Permanent,
		Metadata:  in.Metadata,
	}
	record, ok := env.Flag(in.Flag)
	if !ok {
		return nil, KeyNotFound("schedule", model.ObjectFlag, in.Flag, env)
	}
	if in.Action == "" {
		return nil, FieldProblem("/action", "schedule.action", "an action is required: ENABLE, DISABLE, SET_VALUE or SET_PERCENTAGE")
	}
	if err := setTarget(out, in, record.Flag()); err != nil {
		return nil, err
	}
	if err := setControls(out, in.Controls, record.Flag(), env.Overrides(in.Flag)); err != nil {
		return nil, err
	}
	if err := s.checkCalendar(in.Cron, in.Zone); err != nil {
		return nil, err
	}
	var err error
	out.Start, err = s.parseInstant("/startTime", in.Start, in.Zone)
	if err == nil {
		out.End, err = s.parseInstant("/endTime", in.End, in.Zone)
	}
	return out, err
}

// checkCalendar validates the time zone and then the cron expression, if they are set. It checks them separately, because an error of
// Calendars does not identify the invalid argument.
func (s Schedules) checkCalendar(cron, zone string) error {
	const validCron = "0 0 * * *"
	if zone != "" {
		if _, err := s.calendars.Next(validCron, zone, time.Now()); err != nil {
			return FieldProblem("/timezone", "schedule.calendar", err.Error())
		}
	}
	if cron != "" {
		if _, err := s.calendars.Next(cron, zone, time.Now()); err != nil {
			return FieldProblem("/cron", "schedule.calendar", err.Error())
		}
	}
	return nil
}

// setTarget sets what the schedule serves. fsm stores weights in thousandths of a percent, so a finer percentage is rejected instead of
// rounded.
func setTarget(out *model.Schedule, in *ScheduleRequest, f *evaluator.Flag) error {
	switch {
	case in.Percentage != nil && out.Action != model.ActionPercentage:
		return FieldProblem("/targetPercentage", "schedule.percentage", "is valid only with SET_PERCENTAGE")
	case in.Percentage == nil && out.Action == model.ActionPercentage:
		return FieldProblem("/targetPercentage", "schedule.percentage",
			"is required for SET_PERCENTAGE: 0 to 100, with up to three decimals")
	case in.Value != nil && (out.Action == model.ActionEnable || out.Action == model.ActionDisable):
		return FieldProblem("/targetValue", "schedule.value", "is valid only with SET_VALUE and SET_PERCENTAGE")
	}
	if in.Percentage != nil {
		weight := math.Round(*in.Percentage * 1000)
		if math.Abs(weight-*in.Percentage*1000) > 1e-6 || weight < 0 || weight > float64(model.All) {
			return FieldProblem("/targetPercentage", "schedule.percentage", "must be 0 to 100 with up to three decimals")
		}
		out.Weight = int(weight)
	}
	switch {
	case out.Action == model.ActionRemoveTarget:
		if in.Value == nil || in.Value.Kind() != evaluator.KindString {
			return FieldProblem("/targetValue", "schedule.value", "is required for REMOVE_TARGET: the targeting key, as a string")
		}
		out.TargetingKey, out.Permanent = in.Value.AsString(), true
		return checkTargeted("/targetValue", f, out.TargetingKey)
	case in.Value == nil:
	case KindOf(f) == evaluator.KindConfig:
		out.Value = in.Value
	default:
		out.Variant = findVariant(f, *in.Value)
		if out.Variant == "" {
			return FieldProblem("/targetValue", "schedule.variant", fmt.Sprintf("flag %q has no variant with this key or value", f.Key))
		}
	}
	return nil
}

// findVariant returns the key of the variant whose key, or else whose value, equals v. It returns "" if there is none.
func findVariant(f *evaluator.Flag, v evaluator.Value) string {
	for _, variant := range f.Variants {
		if v == evaluator.String(variant.Key) {
			return variant.Key
		}
	}
	text := string(v.AppendJSON(nil))
	for _, variant := range f.Variants {
		if variant.Value != nil && string(variant.Value.AppendJSON(nil)) == text {
			return variant.Key
		}
	}
	return ""
}

// parseInstant parses an optional time into the format of fsm. A time without an offset is local to zone.
func (s Schedules) parseInstant(field, text, zone string) (string, error) {
	if text == "" {
		return "", nil
	}
	at, err := parseTime(s.calendars, text, zone)
	if err != nil {
		return "", FieldProblem(field, "schedule.at",
			fmt.Sprintf("invalid time %q: expected a time such as 2026-12-24T18:00:00Z, or 2026-12-24T18:00 together with timezone", text))
	}
	return model.Instant(at.UnixMilli()), nil
}
