package warnings

import (
	"maps"
	"reflect"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/routetarget"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// flagEdit is one flag before and after a write.
type flagEdit struct {
	key           string
	before, after *fsm.Environment
	old, written  *evaluator.Flag // nil if the flag does not exist; they are shared, and must not be modified
}

// newFlagEdit takes the definitions from the effect of the write, which decodes each of them once.
func newFlagEdit(write *fsm.WriteEffect, before, after *fsm.Environment, key string) flagEdit {
	definitionIn := func(env *fsm.Environment, view *fsm.EnvironmentView) *evaluator.Flag {
		record, exists := env.Flag(key)
		if !exists {
			return nil
		}
		if f := view.Flag(key).Definition; f != nil {
			return f
		}
		return record.Flag() // the history has already lost it
	}
	return flagEdit{key, before, after, definitionIn(before, write.Before), definitionIn(after, write.After)}
}

// targetingWarning reports that a write has enabled a flag for no users, or that the flag's targets and rules make no difference. It
// reports the latter when an edit of the rules causes it and when the flag is enabled, now or by a new schedule, but not when
// a pilot ends with a new default.
func targetingWarning(edit flagEdit) problem.List {
	before, after, key := edit.before, edit.after, edit.key
	decidesResult := func(x model.Override) bool { return x.Controls != model.TargetEnabled }
	if edit.written == nil || slices.ContainsFunc(after.Overrides(key), decidesResult) {
		return nil
	}
	f := edit.written.WithoutDisabledRules()
	variant, isUniform := uniformVariant(f)
	if !isUniform || f.Archived || len(f.Variants) < 2 {
		return nil
	}
	old, enables := &evaluator.Flag{}, false
	if edit.old != nil {
		old = edit.old.WithoutDisabledRules()
		enables = f.Enabled && !old.Enabled
	}
	plansEnable := !f.Enabled && countEnables(after, key) > countEnables(before, key)
	_, wasUniform := uniformVariant(old)
	editsRules := !(wasUniform && len(old.Rules) > 0) && !reflect.DeepEqual(old.Rules, f.Rules)
	var warning problem.Problem
	switch {
	case enables && variant == f.Off:
		warning = problem.New(problem.ServesNobody, "flag %s is enabled, but all users still get its off variant %s", key, variant).
			WithRemedy("add a target or a rule, start a rollout, or change the default")
	case len(f.Rules) > 0 && (enables || plansEnable || editsRules):
		warning = problem.New(problem.NoDifference,
			"the targets and rules of flag %s make no difference, because its default also serves %s", key, variant)
		warning.IsInformational = isInformationalUniform(variant == f.Off, plansEnable)
		if command := "hoist flag set " + key; f.Off != "" && f.Off != variant {
			if !f.Enabled && countEnables(after, key) == 0 {
				command += " --enabled"
			}
			warning = warning.WithCommand("to serve "+variant+" only to their users", command+" --default "+f.Off)
		}
	default:
		return nil
	}
	return problem.List{warning.About(model.ObjectFlag, key)}
}

// lostLaunchWarning reports that a write has made the off variant the default of a disabled flag, while a schedule waits to release the
// earlier default by enabling the flag. startTime is when the write takes effect, in unix ms, or 0 for now.
func lostLaunchWarning(edit flagEdit, startTime int64) problem.List {
	after, key, old, f := edit.after, edit.key, edit.old, edit.written
	if old == nil || f == nil || countEnables(after, key) == 0 {
		return nil
	}
	defaultsToOff := func(f *evaluator.Flag) bool { return f.Off != "" && f.Default != nil && f.Default.Variant == f.Off }
	if old.Enabled || defaultsToOff(old) || !defaultsToOff(f) {
		return nil
	}
	precedesWrite := func(instant string) bool { return instant != "" && instant <= model.Instant(startTime) }
	for _, x := range after.Overrides(key) {
		if x.Schedule == nil || x.Schedule.Action != model.ActionEnable || x.ScheduleStatus() != "waiting" {
			continue
		}
		switch id, off := x.Schedule.PublicID(), f.Off; {
		case !precedesWrite(x.Next()):
			return problem.List{scheduleWarning(x.Schedule,
				"schedule %s will no longer release flag %s: it only enables the flag, whose default is now %s", id, key, off)}
		case x.Schedule.Cron != "" || !precedesWrite(x.Schedule.End):
			return problem.List{scheduleWarning(x.Schedule,
				"schedule %s releases flag %s before this request starts, so the request will fail or return users to %s", id, key, off).
				WithRemedy("delete the schedule, or start earlier")}
		}
	}
	return nil
}

// countEnables returns the number of schedules that enable a flag.
func countEnables(env *fsm.Environment, key string) (n int) {
	for _, x := range env.Overrides(key) {
		if x.Schedule != nil && x.Schedule.Action == model.ActionEnable {
			n++
		}
	}
	return n
}

// uniformVariant returns the variant that the default and all rules of a flag serve, if they serve only one.
func uniformVariant(f *evaluator.Flag) (variant string, ok bool) {
	if f.Default == nil {
		return "", false
	}
	served := routetarget.Weights(f.Default)
	for i := range f.Rules {
		maps.Copy(served, routetarget.Weights(&f.Rules[i].Then))
	}
	delete(served, "") // these users continue with the next rule
	if len(served) != 1 {
		return "", false
	}
	return slices.Collect(maps.Keys(served))[0], true
}
