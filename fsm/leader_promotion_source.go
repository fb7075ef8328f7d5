package fsm

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/pmap"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file limits a promotion to what its source serves. A promotion carries definitions, but a kill, a schedule, a rollout or an
// experiment may keep a definition from the source's users, who have then not tried it. Apply must never reach this file.

// overriddenInSource returns the nodes of the flags that do not serve their definitions in the source of a promotion.
func (o mergeOutcome) overriddenInSource() (nodes []string) {
	if o.source == nil {
		return nil
	}
	pmap.All(o.source.overrides, func(key string, overrides []model.Override, _ uint64) bool {
		if slices.ContainsFunc(overrides, limitsPromotion) {
			nodes = append(nodes, nodeName(model.ObjectFlag, key))
		}
		return true
	})
	return nodes
}

// limitsPromotion reports whether an override of the source may keep a feature from users who get it from the definition.
func limitsPromotion(x model.Override) bool {
	switch {
	case x.Owner == model.OwnerKill:
		return true
	case x.Effect == nil: // a schedule that waits
		return false
	case x.Schedule != nil && x.Schedule.Cron != "": // the result of a promotion must not depend on the time of day
		return false
	case x.Effect.Enabled != nil:
		return !*x.Effect.Enabled
	}
	return x.Effect.Value == nil // a config has no feature to keep from users
}

// sourceOverrides returns the overrides of an item in the source that limit a promotion.
func (o mergeOutcome) sourceOverrides(node string) []model.Override {
	key, isFlag := flagKey(node)
	if o.source == nil || !isFlag {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(o.source.Overrides(key)), func(x model.Override) bool { return !limitsPromotion(x) })
}

// gainBeyondSource compares a merged flag with what it would serve under the overrides that it and its prerequisites have in the source.
func (o mergeOutcome) gainBeyondSource(key string, used []string, now, merged recordDefinitions) string {
	at := slices.IndexFunc(used, func(node string) bool { return len(o.sourceOverrides(node)) > 0 })
	if at < 0 {
		return ""
	}
	variants := exposure.Unchosen(merged, key, now, overriddenDefinitions{merged, o.sourceOverrides})
	if len(variants) == 0 {
		return ""
	}
	return fmt.Sprintf("would serve %q to more users than in %s, where %s; promote it when that has ended, or use --force",
		variants[0], o.source.key, describeOverride(o.sourceOverrides(used[at])))
}

// describeOverride names the kill among some overrides of a flag, or else the first.
func describeOverride(overrides []model.Override) string {
	const maxReasonBytes = 200
	x := overrides[max(0, slices.IndexFunc(overrides, ownedBy(model.OwnerKill)))]
	switch {
	case x.Owner == model.OwnerKill:
		return fmt.Sprintf("flag %s is killed (%q)", x.Flag, truncateText(x.Reason, maxReasonBytes))
	case x.Schedule != nil:
		return fmt.Sprintf("schedule %s overrides flag %s", x.Schedule.PublicID(), x.Flag)
	}
	return fmt.Sprintf("%s overrides flag %s", nodeText(x.Owner), x.Flag)
}

// overriddenDefinitions implements [exposure.Definitions] for the definitions of one environment under the overrides of another.
type overriddenDefinitions struct {
	recordDefinitions
	overridesOf func(node string) []model.Override
}

func (d overriddenDefinitions) Flag(key string) *evaluator.Flag {
	f := d.recordDefinitions.Flag(key)
	if f == nil {
		return nil
	}
	for _, x := range d.overridesOf(nodeName(model.ObjectFlag, key)) {
		if x.Owner == model.OwnerKill || x.Effect.Enabled != nil {
			return nil
		}
		if defined := model.ServeAt(f.WithRanges(nil), x.Controls); defined != nil {
			f = model.WithServe(f, x.Controls, withPercentagesOf(x.Effect.Serve, *defined))
		}
	}
	return f
}

// withPercentagesOf returns a serve with the percentages of an override. It keeps the bucketing of the definition, because each environment
// assigns its own users, and only the percentages can be compared.
func withPercentagesOf(override, defined evaluator.Serve) evaluator.Serve {
	if override.Split == nil {
		return override
	}
	split := evaluator.Split{Missing: defined.Variant}
	if defined.Split != nil {
		split = *defined.Split
	}
	split.Weights, split.Ranges = override.Split.Weights, evaluator.Reallocate(split.Ranges, override.Split.Weights)
	return evaluator.Serve{Split: &split}
}
