package fsm

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// scheduleCutInVersion14 is scheduleCutBy before state version 15. A cut could move users only to the schedule's other variant or to off.
func scheduleCutInVersion14(f *evaluator.Flag, overrides []model.Override, target string) *model.Override {
	x, written := activeSchedule(overrides, target), model.ServeAt(f, target)
	if x == nil || x.Effect == nil || written == nil || flagrule.HasOffValue(f, x.Schedule.Variant) {
		return nil
	}
	was, is := flagrule.WeightsOf(x.Effect.Serve), flagrule.WeightsOf(*written)
	for variant, weight := range is {
		if weight > was[variant] && variant != x.Schedule.Base && !flagrule.HasOffValue(f, variant) {
			return nil
		}
	}
	return ifElse(is[x.Schedule.Variant] < was[x.Schedule.Variant], x, nil)
}

// isLoweredInVersion14 is isLoweredUnder before state version 15, which compared only the schedule's variant.
func isLoweredInVersion14(x model.Override, was, is *evaluator.Flag) bool {
	if !isActiveSchedule(x) || model.ServeAt(was, x.Controls) == nil {
		return false
	}
	if scheduleCutInVersion14(is, []model.Override{x}, x.Controls) == nil {
		return false
	}
	return scheduledWeightIn(is, x) < scheduledWeightIn(was, x)
}

// definitionUnderCutsInVersion14 is definitionUnderCuts in state version 14.
func definitionUnderCutsInVersion14(put PutFlag, stored *evaluator.Flag, overrides []model.Override) *evaluator.Flag {
	f := put.Flag
	for _, target := range strings.Fields(put.Cuts) {
		own, written := model.ServeAt(stored, target), model.ServeAt(put.Flag, target)
		if own == nil || written == nil {
			continue
		}
		var keepsOwn bool
		switch x := scheduleCutInVersion14(put.Flag, overrides, target); {
		case x == nil:
			keepsOwn = flagrule.IsMoreOff(put.Flag, *own, *written)
		case x.Schedule.Declared():
			keepsOwn = true
		default:
			keepsOwn = scheduledWeightIn(stored, *x) <= scheduledWeightIn(put.Flag, *x)
		}
		if keepsOwn {
			f = model.WithServe(f, target, *own)
		}
	}
	return f
}

// changesOverridesBeyondCuts reports whether the command has changed the flag's overrides in any other way than by cuts.
func (ie *itemEdit) changesOverridesBeyondCuts() bool {
	return !slices.EqualFunc(ie.oldOverrides, ie.overrides, func(was, is model.Override) bool {
		return was == is || ie.isCut && was.Schedule != nil && was.Schedule == is.Schedule && was.Progress.State == is.Progress.State &&
			was.Progress.Cut != is.Progress.Cut
	})
}
