package fsm

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file keeps a scheduled percentage from moving users to any variant but its own. See "Raises" in DESIGN.md.

// lastingServe returns what a default or rule serves apart from windows, rollouts, kills and the flag's switch. The flag must have it.
func lastingServe(f *evaluator.Flag, overrides []model.Override, rolloutTarget string) evaluator.Serve {
	if x := activeSchedule(overrides, rolloutTarget); x != nil && x.Schedule.End == "" {
		return scheduledServe(x)
	}
	return *model.ServeAt(f, rolloutTarget)
}

// inferBase gives a new percentage schedule the variant that its other users have now, and rejects a lasting raise if they have
// several. It leaves all other cases to fillDefaults.
func (d scheduleDraft) inferBase(t *itemEdit, s *model.Schedule) evaluator.Problems {
	if d.state.version < stateversion.ScheduledSplits {
		return nil
	}
	f := t.flagDefinition()
	stored := model.ServeAt(f, s.RolloutTarget())
	if s.Action != model.ActionPercentage || s.Base != "" || stored == nil {
		return nil
	}
	variant, served := cmp.Or(s.Variant, onVariant(f, stored)), lastingServe(f, t.overrides, s.RolloutTarget())
	if !hasVariant(f, variant) {
		return nil
	}
	others := flagrule.OtherServedVariants(served, variant)
	if len(others) == 0 {
		others = flagrule.OtherServedVariants(*stored, variant)
	}
	if len(others) == 1 || len(others) > 1 && s.Weight == int(model.All) {
		s.Base = others[0]
	}
	const field, code = "/schedule/targetValue", "schedule.split"
	nextRule := slices.IndexFunc(f.Rules, func(r evaluator.Rule) bool { return r.ID == s.Rule }) + 1
	switch {
	case s.Weight == int(model.All), !isLastingIncrease(s, variant, served):
	case len(others) > 1:
		return problem(field, code, textf("the split serves both %q and %q, but a scheduled percentage of %q has one other variant; "+
			"to keep their users, edit the split with --start-at instead", others[0], others[1], variant))
	case flagrule.WeightsOf(served)[""] > 0 && !flagrule.ServesOnlyFrom(f, nextRule, cmp.Or(s.Base, f.Off)):
		return problem(field, code, "the split passes users on to the next rule, which a scheduled percentage cannot do; "+
			"to keep their variants, edit the split with --start-at instead")
	}
	return nil
}

// isLastingIncrease reports whether a percentage schedule gives a variant to more users than a serve does, once and without an end.
func isLastingIncrease(s *model.Schedule, variant string, from evaluator.Serve) bool {
	return s.Cron == "" && s.End == "" && s.Weight > flagrule.WeightsOf(from)[variant]
}

// onlyRaises reports whether a percentage schedule that replaces a serve moves users only to its own variant.
func onlyRaises(s *model.Schedule, from evaluator.Serve) bool {
	isThird := func(variant string) bool { return variant != s.Base }
	return s.Weight == int(model.All) ||
		s.Weight >= flagrule.WeightsOf(from)[s.Variant] && !slices.ContainsFunc(flagrule.OtherServedVariants(from, s.Variant), isThird)
}

// plansRaise reports whether a new schedule gives a feature to more users, once.
func (d scheduleDraft) plansRaise(t *itemEdit, s *model.Schedule) bool {
	if d.state.version < stateversion.PlannedRaises {
		return false
	}
	if s.Action != model.ActionPercentage || flagrule.HasOffValue(t.flagDefinition(), s.Variant) {
		return false
	}
	served := lastingServe(t.flagDefinition(), t.overrides, s.RolloutTarget())
	return onlyRaises(s, served) && (isLastingIncrease(s, s.Variant, served) || d.isRaisingWindow(s, served))
}

// isRaisingWindow reports whether a percentage schedule gives its variant to more users than a serve does, once and until its end.
func (d scheduleDraft) isRaisingWindow(s *model.Schedule, from evaluator.Serve) bool {
	if d.state.version < stateversion.RaisingWindows {
		return false
	}
	return s.Cron == "" && s.End != "" && s.Weight > flagrule.WeightsOf(from)[s.Variant]
}

// isPendingRaise reports whether x is a schedule that was created as a raise, and has not run.
func isPendingRaise(x model.Override) bool {
	return x.Schedule != nil && x.Progress.IsRaise && x.Progress.Reached == 0
}

// isOvertakenRaise reports whether x is a pending raise that would take a variant from its users if it ran now.
func isOvertakenRaise(f *evaluator.Flag, overrides []model.Override, x model.Override) bool {
	if !isPendingRaise(x) || model.ServeAt(f, x.Controls) == nil {
		return false
	}
	served := slices.DeleteFunc(slices.Clone(overrides), func(other model.Override) bool { return other.Effect == nil })
	return !onlyRaises(x.Schedule, lastingServe(f, served, x.Controls))
}

// unmarkRaisesAfter follows a planned step of a default or rule. A later schedule that lowers its percentage may be meant to do that.
func (d scheduleDraft) unmarkRaisesAfter(t *itemEdit, rolloutTarget string, planned evaluator.Serve) {
	d.notePlannedStep(t, rolloutTarget, planned)
	for i, x := range t.overrides {
		if isPendingRaise(x) && x.Controls == rolloutTarget && !onlyRaises(x.Schedule, planned) {
			p := *x.Progress
			p.IsRaise, t.overrides = false, slices.Clone(t.overrides)
			t.overrides[i] = d.override(x.Schedule, p, x.By)
		}
	}
}

// unmarkRaisesAfterChange is unmarkRaisesAfter for the percentages that a due request or promotion has changed.
func (d scheduleDraft) unmarkRaisesAfterChange() {
	for _, t := range d.edits {
		for _, x := range t.overrides {
			if !isPendingRaise(x) && !awaitsVerdict(x) || x.Controls == model.TargetEnabled || !t.editsExistingFlag() {
				continue
			}
			was, is := model.ServeAt(t.before.Flag(), x.Controls), model.ServeAt(t.flagDefinition(), x.Controls)
			if was != nil && is != nil && !maps.Equal(flagrule.WeightsOf(*was), flagrule.WeightsOf(*is)) {
				d.unmarkRaisesAfter(t, x.Controls, *is)
			}
		}
	}
}
