package serving

import (
	"cmp"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/zone"
)

// step is one planned change of a flag: the next run of a schedule, or a write of a scheduled change request.
type step struct {
	at   int64 // unix ms
	zone string

	override int           // index of the schedule among the flag's overrides, unless command is set
	effect   *model.Effect // what the schedule serves from then on
	command  fsm.Command
}

// launchTime returns when the first planned step lets a user get the flag, in the step's time zone, or the zero time if none does. It
// assumes that every step succeeds, and that the flag's prerequisites stay as they are.
func (s *Summarizer) launchTime(definition *evaluator.Flag, overrides []model.Override) time.Time {
	steps := append(scheduleSteps(overrides), s.requestSteps(definition.Key)...)
	if len(steps) == 0 {
		return time.Time{}
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	overrides = slices.Clone(overrides)
	for i, next := range steps {
		startsRollout := false
		switch c := next.command.(type) {
		case fsm.PutFlag:
			definition = c.Flag
		case fsm.SetEnabled:
			switched := *definition
			switched.Enabled, definition = c.Enabled, &switched
		case fsm.StartRollout:
			startsRollout = true
		default:
			overrides[next.override].Effect = next.effect
		}
		if i+1 < len(steps) && steps[i+1].at == next.at {
			continue
		}
		if f := model.Effective(definition, overrides); !f.Archived && (startsRollout && f.Enabled || !s.audienceOf(f).isEmpty()) {
			return time.UnixMilli(next.at).In(s.location(next.zone))
		}
	}
	return time.Time{}
}

func (s *Summarizer) location(name string) *time.Location {
	if s.locations[name] == nil {
		location, err := zone.Load(name)
		if err != nil {
			location = time.UTC // the time is absolute, and the zone only chooses its day
		}
		s.locations[name] = location
	}
	return s.locations[name]
}

// scheduleSteps returns the remaining runs of the running schedules among a flag's overrides. Of a recurring one, it returns the next run.
func scheduleSteps(overrides []model.Override) (steps []step) {
	for i, x := range overrides {
		if x.Schedule == nil || x.Next() == "" {
			continue
		}
		instants := []string{x.Next()}
		if x.Schedule.Cron == "" {
			instants = x.Schedule.Instants()[x.Progress.Reached:]
		}
		for j, instant := range instants {
			at, err := time.Parse(time.RFC3339, instant)
			if err != nil {
				continue // stored times are valid
			}
			progress := model.Progress{On: instant != x.Schedule.End, Reached: x.Progress.Reached + j + 1}
			steps = append(steps, step{at: at.UnixMilli(), zone: x.Schedule.Zone, override: i, effect: x.Schedule.EffectAt(&progress)})
		}
	}
	return steps
}

// requestSteps returns the writes of scheduled change requests that can launch a flag.
func (s *Summarizer) requestSteps(key string) []step {
	if s.launches != nil {
		return s.launches[key]
	}
	s.launches = map[string][]step{}
	for _, c := range s.env.ScheduledChanges() {
		for _, command := range c.Commands() {
			var flag string
			switch command := command.(type) {
			case fsm.PutFlag:
				flag = command.Flag.Key
			case fsm.SetEnabled:
				flag = command.Key
			case fsm.StartRollout:
				flag = command.Plan.Flag
			default:
				continue
			}
			s.launches[flag] = append(s.launches[flag], step{at: c.NotBefore, zone: c.Zone, command: command})
		}
	}
	return s.launches[key]
}
