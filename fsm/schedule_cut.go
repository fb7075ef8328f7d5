package fsm

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// A cut is an edit that serves less than an active schedule. It replaces the schedule's effect, which would otherwise hide it.

// cutSchedules stores the cuts of a PutFlag in the schedules of its flag, and returns the definition to store.
func (d scheduleDraft) cutSchedules(put PutFlag) *evaluator.Flag {
	t := d.editOf(model.ObjectFlag, put.Flag.Key)
	if t.after == nil {
		return put.Flag
	}
	stored, overrides := t.flagDefinition(), t.overrides
	for _, target := range strings.Fields(put.Cuts) {
		x := scheduleCutBy(put.Flag, overrides, target)
		if x == nil {
			continue
		}
		p := *x.Progress
		p.Cut = new(continueScheduled(put.Flag, predecessorSplit(stored, overrides, target), x))
		list := slices.Clone(t.overrides)
		list[slices.IndexFunc(list, ownedBy(x.Owner))] = d.override(x.Schedule, p, x.By)
		t.setOverrides(put, d.proposal.Comment, list)
		t.isCut = true
	}
	return definitionUnderCuts(put, stored, overrides, d.reduceOnly)
}

// scheduleCutBy returns the schedule in effect on a default or rule if a definition gives the schedule's variant to fewer users, and moves
// them only to the schedule's other variant or to off. Otherwise it returns nil.
func scheduleCutBy(f *evaluator.Flag, overrides []model.Override, target string) *model.Override {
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

// continueScheduled returns what a definition serves where it cuts a schedule, with the bucketing of the schedule. predecessor may be nil.
func continueScheduled(f *evaluator.Flag, predecessor *evaluator.Split, x *model.Override) evaluator.Serve {
	serve := *model.ServeAt(f, x.Controls)
	serve.Label = model.OwnerSchedule
	if serve.Split == nil {
		return serve
	}
	split := evaluator.Split{By: serve.Split.By, Hash: serve.Split.Hash, Salt: defaultSaltOf(f.Key, x.Controls), Missing: f.Off}
	if predecessor != nil {
		split = *predecessor
	}
	split.Weights, split.Ranges = serve.Split.Weights, evaluator.Reallocate(split.Ranges, serve.Split.Weights)
	if split.Missing == x.Schedule.Variant { // callers without a key lose a feature with any cut
		split.Missing = ifElse(x.Schedule.Base != "", x.Schedule.Base, f.Off)
	}
	serve.Split = &split
	return serve
}

// definitionUnderCuts returns the definition of a PutFlag without the cuts that only their schedules store. The definition keeps the base
// of a schedule from flag files, and an emergency change does not raise what is served after a schedule.
func definitionUnderCuts(put PutFlag, stored *evaluator.Flag, overrides []model.Override, isEmergency bool) *evaluator.Flag {
	f := put.Flag
	for _, target := range strings.Fields(put.Cuts) {
		x, own := scheduleCutBy(put.Flag, overrides, target), model.ServeAt(stored, target)
		if x == nil || own == nil {
			continue
		}
		variant := x.Schedule.Variant
		if x.Schedule.Declared() ||
			isEmergency && flagrule.WeightsOf(*model.ServeAt(f, target))[variant] >= flagrule.WeightsOf(*own)[variant] {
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
