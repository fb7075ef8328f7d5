package warnings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// This file names the plans that a write resumes, and the overdue steps that then run together.

// OfResumedPlans lists the plans that an unkill or an enable resumes.
func OfResumedPlans(plans []fsm.HeldPlan) problem.List {
	if len(plans) == 0 {
		return problem.List{problem.New(problem.Ignored, "no plan is resumed, because none is held by this stop alone")}
	}
	return problem.List{problem.New(problem.Resumed, "this resumes %s", planNames(plans))}
}

// overdueStep is a step of a resumed plan whose time has passed.
type overdueStep struct {
	due  string // as model.InstantLayout
	name string
}

// OfOverdueSteps names the steps of each flag that would run at once if some commands resumed their plans. A single overdue step needs no
// warning, because the effect shows it, and no time between steps is lost.
func OfOverdueSteps(state *fsm.State, env *fsm.Environment, commands []fsm.Command) (warnings problem.List) {
	var flags []string
	stepsByFlag, now := map[string][]overdueStep{}, model.Instant(changereview.CurrentTime(state).UnixMilli())
	add := func(flag string, step overdueStep) {
		if step.due > now {
			return
		}
		if stepsByFlag[flag] = append(stepsByFlag[flag], step); len(stepsByFlag[flag]) == 2 {
			flags = append(flags, flag)
		}
	}
	for _, c := range commands {
		if x := resumedSchedule(env, c); x != nil {
			for _, step := range stepsOfSchedule(x) {
				add(x.Flag, step)
			}
		}
		if held := resumedRequest(env, c); held != nil && held.Status == fsm.ChangeApproved && held.StartTime() != 0 {
			for _, flag := range state.FlagsOfPlan(env, held) {
				add(flag, overdueStep{model.Instant(held.StartTime()), fmt.Sprintf("request %q", held.Title)})
			}
		}
	}
	for _, flag := range flags {
		warnings = append(warnings, overdueWarning(flag, stepsByFlag[flag]))
	}
	return warnings.Limit(10, "%d more flags have several overdue steps")
}

// stepsOfSchedule returns the pending steps of a one-time schedule or a ramp, apart from the end of a window.
func stepsOfSchedule(x *model.Override) (steps []overdueStep) {
	s := x.Schedule
	for _, step := range x.PendingSteps() {
		name := "schedule " + s.PublicID()
		switch {
		case s.Cron != "", s.End != "" && step == model.StepEnd:
			continue
		case s.Declared():
			name = model.Percent(s.Levels[step].Weight).String()
		case s.Action == model.ActionPercentage:
			name = model.Percent(s.Weight).String()
		}
		steps = append(steps, overdueStep{x.StepTime(step), name})
	}
	return steps
}

// resumedSchedule returns the stopped schedule that a command resumes, or nil.
func resumedSchedule(env *fsm.Environment, c fsm.Command) *model.Override {
	if _, isSwitch := c.(fsm.SwitchSchedule); !isSwitch { // the schedule that replaces a stopped one stays stopped
		return nil
	}
	return env.ResumedSchedule(c)
}

// resumedRequest returns the held request that a command resumes, or nil.
func resumedRequest(env *fsm.Environment, c fsm.Command) *fsm.Change {
	resume, isResume := c.(fsm.ResumeChange)
	if !isResume {
		return nil
	}
	if held, exists := env.Change(resume.ID); exists && held.IsHeld() {
		return held
	}
	return nil
}

func overdueWarning(flag string, steps []overdueStep) problem.Problem {
	slices.SortStableFunc(steps, func(a, b overdueStep) int { return strings.Compare(a.due, b.due) })
	names := make([]string, len(steps))
	for i, step := range steps {
		due, _ := time.Parse(model.InstantLayout, step.due) // stored instants are valid
		names[i] = fmt.Sprintf("%s (due at %s)", step.name, problem.TimeText(due.UnixMilli()))
	}
	return problem.New(problem.OverdueSteps, "%d overdue steps of flag %s run at once, without the time between them: %s",
		len(steps), flag, strings.Join(names, ", ")).About(model.ObjectFlag, flag)
}
