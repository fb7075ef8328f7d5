package priority

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

// takesFeatureAway reports whether the due run of a schedule serves off to more users, or ends a target or a window that has not kept users
// off.
func takesFeatureAway(state *fsm.State, c fsm.AdvanceSchedule) bool {
	env, ok := state.Environment(c.Tenant, c.Environment)
	if !ok {
		return false
	}
	record, exists := env.Flag(c.Flag)
	overrides := env.Overrides(c.Flag)
	at := slices.IndexFunc(overrides, func(x model.Override) bool {
		return x.Schedule != nil && x.Schedule.ID == c.ID && x.Schedule.Rule == c.Rule
	})
	if !exists || at < 0 {
		return false
	}
	run, next := overrides[at], model.Progress{On: true}
	if run.Schedule.Action == model.ActionRemoveTarget {
		return fsm.TargetedVariant(record.Flag(), run.Schedule.TargetingKey) != record.Flag().Off
	}
	if s := run.Schedule; s.Cron == "" {
		next.Reached = max(run.Progress.Reached+1, s.Reached(time.Now().UnixMilli()))
		next.Reached = min(next.Reached, len(s.Instants()))
		next.On = s.End == "" || next.Reached < 2
	} else if s.End != "" {
		next.On = !run.HasOnlyEndLeft() && model.Instant(time.Now().UnixMilli()) < s.End
	}
	endsWindow := run.Progress.On && !next.On
	run.Effect = run.Schedule.EffectAt(&next)
	before := offWeight(record.Flag(), overrides, run.Controls)
	after := offWeight(record.Flag(), append(slices.Delete(slices.Clone(overrides), at, at+1), run), run.Controls)
	return after > before || endsWindow && after == before
}

// endsTrial reports whether an expiry removes keys from a segment, or a target that does not get the off variant.
func endsTrial(state *fsm.State, c fsm.ExpireKeys) bool {
	env, ok := state.Environment(c.Tenant, c.Environment)
	target := fsm.TargetOf(c)
	if !ok || target.Object != model.ObjectFlag {
		return ok
	}
	record, exists := env.Flag(target.Key)
	if !exists {
		return false
	}
	flag, dates := record.Flag(), env.PendingEndDates(c.Node)
	for _, variant := range enddate.Of(flag).Listings(dates.Due(max(dates.First(), time.Now().UnixMilli()))) {
		if variant != flag.Off {
			return true
		}
	}
	return false
}

// offWeight returns the weight of the users who get the off variant from a part of a flag, as if the flag were not killed.
func offWeight(declared *evaluator.Flag, overrides []model.Override, part string) (weight int) {
	isKill := func(x model.Override) bool { return x.Owner == model.OwnerKill }
	f := model.Effective(declared, slices.DeleteFunc(slices.Clone(overrides), isKill))
	serve := model.ServeAt(f, part)
	switch {
	case f.Kind == evaluator.KindConfig:
	case !f.Enabled, serve != nil && serve.Split == nil && serve.Variant == f.Off:
		return int(model.All)
	case serve != nil && serve.Split != nil:
		for _, w := range serve.Split.Weights {
			if w.Variant == f.Off {
				weight += w.Weight
			}
		}
	}
	return weight
}

// postponesSchedule reports whether a command only moves levels of a file-defined schedule to later times.
func postponesSchedule(state *fsm.State, c fsm.PutSchedule) bool {
	env, ok := state.Environment(c.Tenant, c.Environment)
	if !ok || c.Schedule == nil || !c.Schedule.Declared() {
		return false
	}
	isNoEarlier := func(is, was model.Level) bool { return is.Weight == was.Weight && is.At >= was.At }
	return slices.ContainsFunc(env.Overrides(c.Schedule.Flag), func(x model.Override) bool {
		if x.Schedule == nil || x.Progress.State != "" { // a replacement resumes a stopped schedule
			return false
		}
		unmoved := *c.Schedule
		unmoved.Levels = x.Schedule.Levels
		return unmoved.Equal(x.Schedule) && slices.EqualFunc(c.Schedule.Levels, x.Schedule.Levels, isNoEarlier)
	})
}
