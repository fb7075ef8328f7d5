package warnings

import (
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// OfControl reports a draft whose control users would only get once its flag is enabled, or get depending on a schedule.
func OfControl(env *fsm.Environment, plan *model.ExperimentPlan) problem.List {
	record, ok := env.Flag(plan.Flag)
	if !ok {
		return nil
	}
	f, control := record.Flag(), plan.Arms[0].Variant
	var warning problem.Problem
	switch schedule := HoldingSchedule(env, f.Key, !f.Enabled); {
	case f.Off == control, f.Enabled && schedule == "":
		return nil
	case f.Enabled:
		warning = problem.New(problem.OtherControl, "users do not get the control %s while schedule %s keeps flag %s disabled",
			control, schedule, f.Key)
	case schedule != "":
		warning = problem.New(problem.OtherControl, "flag %s is enabled only by schedule %s, so the experiment cannot start",
			f.Key, schedule).WithCommand("to keep serving the control regardless of the schedule", "hoist flag enable "+f.Key)
	case f.Off == "":
		warning = problem.New(problem.OtherControl, "flag %s is disabled and has no off variant, so users get the default in your code",
			f.Key).
			WithCommand("if that equals the control, make the control the off variant and start with --enable",
				"hoist flag set "+f.Key+" --off "+control)
	default:
		warning = problem.New(problem.OtherControl, "flag %s is disabled, so users get %s and not the control %s", f.Key, f.Off, control).
			WithRemedy("list " + f.Off + " first, and start the experiment with --enable")
	}
	return problem.List{warning.About(model.ObjectExperiment, plan.Key)}
}
