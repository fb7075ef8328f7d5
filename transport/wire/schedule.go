package wire

import (
	"time"

	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// EncodeSchedule turns a schedule into a message. The state stores it as an override of its flag; x.Schedule must not be nil.
func EncodeSchedule(environment string, x model.Override) *hoistv1.Schedule {
	s := x.Schedule
	m := &hoistv1.Schedule{
		Id: s.PublicID(), Name: s.Name, Environment: environment, Flag: s.Flag, Rule: s.Rule,
		Action: string(s.Action), Start: parseInstant(s.Start),
		End: parseInstant(s.End), Cron: s.Cron, Timezone: s.Zone, Land: s.Permanent, Metadata: s.Metadata,
		Status: ScheduleStatus(x), Next: parseInstant(x.Next()),
		CreatedBy: EncodeActor(x.By), Revision: x.Revision, TargetPercentage: float64(s.Weight) / 1000,
	}
	switch {
	case s.Value != nil:
		m.TargetValue = EncodeValue(*s.Value)
	case s.TargetingKey != "":
		m.TargetValue = structpb.NewStringValue(s.TargetingKey)
	case s.Variant != "":
		m.TargetValue = structpb.NewStringValue(s.Variant)
	}
	if s.Declared() { // shown as its current level
		m.Action, m.Start = string(model.ActionPercentage), parseInstant(s.Levels[max(x.Progress.Reached-1, 0)].At)
		m.TargetPercentage = float64(s.Levels[max(x.Progress.Reached-1, 0)].Weight) / 1000
		for _, level := range s.Levels[x.Progress.Reached:] {
			m.LaterLevels = append(
				m.LaterLevels,
				&hoistv1.ScheduleLevel{At: parseInstant(level.At), Percentage: float64(level.Weight) / 1000},
			)
		}
	}
	m.Hold = EncodeHold(fsm.ScheduleHold(x))
	for _, run := range x.Progress.Runs {
		m.Runs = append(m.Runs, &hoistv1.ScheduleRun{
			Due:      parseInstant(run.At),
			At:       millis(run.Time),
			Revision: run.Revision,
			Skipped:  int32(run.Skipped),
			Why:      fsm.Reword(run.Why),
		})
	}
	return m
}

// EncodeHold returns the message of a hold, or nil if the plan needs no resume.
func EncodeHold(h *model.PlanHold) *hoistv1.Hold {
	if !h.AwaitsResume() {
		return nil
	}
	return &hoistv1.Hold{Reason: h.Reason, Revision: h.Stop, Due: millis(h.DueAt)}
}

// parseInstant parses a schedule time, and returns nil if it is empty or invalid.
func parseInstant(text string) *timestamppb.Timestamp {
	at, err := time.Parse(model.InstantLayout, text)
	if err != nil {
		return nil
	}
	return timestamppb.New(at)
}

// ScheduleStatus returns the status that the API reports for a schedule.
func ScheduleStatus(x model.Override) string {
	if fsm.ScheduleHold(x).AwaitsResume() {
		return string(model.ScheduleHeld)
	}
	return x.ScheduleStatus()
}
