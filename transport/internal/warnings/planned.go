package warnings

import (
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file reports how a write and the planned changes of its flags affect each other.

// maxOverridingChecks limits the flags of one write whose timelines are searched for a change that overrides it.
const maxOverridingChecks = 20

// overridingWarning names the first schedule, request or promotion that will override what a write has set in a flag.
func overridingWarning(state *fsm.State, before, after *fsm.Environment, key string, switches bool) problem.List {
	record, existed := before.Flag(key)
	if !existed {
		return nil
	}
	o, ok := effect.FindOverriding(state, after, record.Flag(), switches)
	if !ok {
		return nil
	}
	written, _ := after.Flag(key)
	action, purpose, at := "changes the "+strings.Replace(o.Part, model.TargetRule, "rule ", 1)+" of", "to prevent that", o.At.UnixMilli()
	enables := o.Part == model.TargetEnabled && !written.Flag().Enabled
	if enables {
		action = "enables"
	} else if o.Part == model.TargetEnabled {
		action = "disables"
	}
	if o.Request != nil {
		if enables { // a kill needs no approval
			purpose += ", kill the flag or cancel the request"
		}
		noun := "change"
		if o.Request.Kind == fsm.ChangePromotion {
			noun = "promotion"
		}
		warning := problem.New(problem.Scheduled, "%s %s flag %s at %s", changereview.Name(o.Request), action, key, problem.TimeText(at))
		return problem.List{warning.About(model.ObjectChange, o.Request.ID).WithTime(at).
			WithCommand(purpose, "hoist "+noun+" cancel "+o.Request.ID)}
	}
	if o.Schedule.Declared() { // it controls its part from the start, which hidingScheduleWarnings reports
		return nil
	}
	if enables {
		purpose += ", kill the flag or pause the schedule"
	}
	warning := scheduleWarning(o.Schedule, "schedule %s %s flag %s at %s", o.Schedule.ID, action, key, problem.TimeText(at))
	return problem.List{warning.WithTime(at).WithCommand(purpose, "hoist flag schedule pause "+o.Schedule.ID)}
}
