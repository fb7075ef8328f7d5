package fsm

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/fsm/replay/renames"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// This file chooses the split that an edit, a promotion or a schedule continues. See "Raises" in DESIGN.md.

// predecessorSplit returns the split whose users a new percentage of a default or rule must keep, or nil. That is the split that a schedule
// serves there, or else the stored split. Without either, it is the split of a schedule that is suspended, or that serves one variant.
func predecessorSplit(stored *evaluator.Flag, overrides []model.Override, rolloutTarget string) *evaluator.Split {
	x := activeSchedule(overrides, rolloutTarget)
	if x == nil {
		return splitAt(stored, rolloutTarget)
	}
	scheduled := scheduledServe(x).Split
	if scheduled != nil {
		scheduled.Salt = cmp.Or(scheduled.Salt, evaluator.DefaultSalt(x.Flag, x.Schedule.Rule)) // as the evaluator completes it
	}
	return cmp.Or(ifElse(x.Effect != nil, scheduled, nil), splitAt(stored, rolloutTarget), scheduled, x.Progress.Split)
}

// activeSchedule returns the schedule that is in effect on a default or rule, or else one that would be if it were not suspended, or nil.
func activeSchedule(overrides []model.Override, rolloutTarget string) (active *model.Override) {
	for i, x := range overrides {
		if isActiveSchedule(x) && x.Controls == rolloutTarget && (active == nil || x.Effect != nil) {
			active = &overrides[i]
		}
	}
	return active
}

// isActiveSchedule reports whether x is a schedule that sets the variants of a default or rule, unless it is suspended.
func isActiveSchedule(x model.Override) bool {
	return x.Schedule != nil && x.Progress.On && setsVariants(x.Schedule)
}

func setsVariants(s *model.Schedule) bool {
	return s.Declared() || s.Action == model.ActionPercentage || s.Action == model.ActionValue && s.Value == nil
}

// scheduledServe returns what an active schedule serves while it is not suspended. Its split is a private copy.
func scheduledServe(x *model.Override) evaluator.Serve {
	running := *x.Progress
	running.State = ""
	return x.Schedule.EffectAt(&running).Serve
}

// editPredecessor is predecessorSplit for a split that is written to the definition. That keeps the users of the stored split if its
// weights are unchanged, if it is a reduction, or if the schedule will end.
func editPredecessor(written *evaluator.Split, stored *evaluator.Flag, overrides []model.Override, rolloutTarget string) *evaluator.Split {
	own := splitAt(stored, rolloutTarget)
	if x := activeSchedule(overrides, rolloutTarget); x != nil && own != nil {
		variant := x.Schedule.Variant
		was, is := flagrule.WeightsOf(evaluator.Serve{Split: own}), flagrule.WeightsOf(evaluator.Serve{Split: written})
		if maps.Equal(was, is) || is[variant] < min(was[variant], flagrule.WeightsOf(scheduledServe(x))[variant]) || x.Schedule.End != "" {
			return own
		}
	}
	predecessor := predecessorSplit(stored, overrides, rolloutTarget)
	return ifElse(flagrule.CanContinue(written, predecessor), predecessor, own)
}

// inheritRanges returns f with the salts and ranges that it omits. old is the stored flag, which may be nil, and overrides are those from
// before the write.
func inheritRanges(stateVersion int, f, old *evaluator.Flag, overrides []model.Override) *evaluator.Flag {
	if stateVersion >= stateversion.ScheduledSplits {
		for _, x := range overrides {
			if written := splitAt(f, x.Controls); isActiveSchedule(x) && written != nil && old != nil {
				old = model.WithServe(old, x.Controls, evaluator.Serve{Split: editPredecessor(written, old, overrides, x.Controls)})
			}
		}
	}
	if stateVersion >= stateversion.RenamedVariants {
		old = renames.InRanges(old, f)
	}
	return f.WithRanges(old)
}

// withTargetSalts returns the source flag of a promotion in which each salt that hoist has derived is replaced by that of the split that it
// continues in the target. It returns source itself if no salt changes. l holds the rollouts of the source.
func (l *rolloutList) withTargetSalts(stateVersion int, source, target *evaluator.Flag, overrides []model.Override) *evaluator.Flag {
	for _, part := range servingTargets(source) {
		serve := *model.ServeAt(source, part)
		if serve.Split == nil || !l.isDerivedSalt(stateVersion, source.Key, part, serve.Split.Salt) {
			continue
		}
		split := *serve.Split
		split.Salt = ""
		if p := editPredecessor(&split, target, overrides, part); flagrule.CanContinue(&split, p) && p.Salt != serve.Split.Salt {
			split.Salt, serve.Split = p.Salt, &split
			source = model.WithServe(source, part, serve)
		}
	}
	return source
}

// isDerivedSalt reports whether hoist has derived the salt of a default or rule: for an edit, for a schedule or for a rollout.
func (l *rolloutList) isDerivedSalt(stateVersion int, flag, rolloutTarget, salt string) bool {
	return salt == defaultSaltOf(flag, rolloutTarget) || salt == flag || l.hasRolloutSalt(stateVersion, flag, salt)
}

// defaultSaltOf returns the salt that hoist derives for the split of a default or rule.
func defaultSaltOf(flag, rolloutTarget string) string {
	rule, isRule := strings.CutPrefix(rolloutTarget, model.TargetRule)
	return evaluator.DefaultSalt(flag, ifElse(isRule, rule, ""))
}

// servingTargets returns the rollout targets of a flag's default and rules. A config has none.
func servingTargets(f *evaluator.Flag) []string {
	return slices.DeleteFunc(rolloutTargets(f), func(part string) bool { return part == model.TargetEnabled || f.Default == nil })
}

// continuedSplit returns the predecessor for a schedule that takes effect now. It returns nil if the schedule sets no percentage, or asks
// for another bucketing.
func (d scheduleDraft) continuedSplit(t *itemEdit, s *model.Schedule) *evaluator.Split {
	if d.state.version < stateversion.ScheduledSplits {
		return nil
	}
	if t.before == nil || !s.Declared() && s.Action != model.ActionPercentage {
		return nil
	}
	predecessor := predecessorSplit(t.before.Flag(), t.oldOverrides, s.RolloutTarget())
	requested := &evaluator.Split{By: s.By, Hash: s.Hash}
	if d.state.version >= stateversion.FormerSplits {
		predecessor = d.before.inheritedBySchedule(s, predecessor)
		if predecessor != nil && s.Declared() && s.Salt == "" {
			requested.By, requested.Hash = cmp.Or(s.By, predecessor.By), cmp.Or(s.Hash, predecessor.Hash)
		}
	}
	switch {
	case s.Declared():
		requested.Salt = s.Salt
	case s.By+s.Hash == "" || s.Salt != s.Flag: // its bucketing comes from fillDefaults, and not from its author
		return predecessor
	}
	return ifElse(flagrule.CanContinue(requested, predecessor), predecessor, nil)
}
