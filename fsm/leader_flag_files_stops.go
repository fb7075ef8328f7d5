package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/exposure"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file asks [exposure.Taken] what the edits in the history of a flag have taken away. Apply must never reach it.

// isStop reports whether an edit of a flag takes a feature from some user. The cut of a disabled flag counts too, because it is served
// after the next enable.
func (h itemHistory) isStop(before, after []byte) bool {
	was, is, ok := h.decodeEdit(before, after)
	if !ok {
		return false
	}
	if !was.Enabled && !is.Enabled {
		was.Enabled, is.Enabled = true, true
	}
	return h.takes(was, is)
}

// isRetreat reports whether an edit of a flag is a stop that gives nothing, so that it may replace writes which its author has not seen.
// A move between two variants that are not off is no retreat, because it gives one of them.
func (h itemHistory) isRetreat(before, after []byte) bool {
	if !h.isStop(before, after) {
		return false
	}
	// A new value of a variant, for example, moves no user, but changes what users get.
	isOtherEdit := func(d merge.Difference) bool { return !merge.IsTargeting(d.Path) && !isDescriptive(d) }
	if slices.ContainsFunc(h.differences(before, after), isOtherEdit) {
		return false
	}
	was, is, _ := h.decodeEdit(before, after)
	return !h.gives(was, is)
}

// gives reports whether an edit of a flag gives a feature to some user, now or after an enable.
func (h itemHistory) gives(before, after *evaluator.Flag) bool {
	if h.takes(after, before) { // an edit gives what its reverse takes
		return true
	}
	// A disable may hide a raise, which the next enable would serve.
	return h.takes(withAllEnabled(after), withAllEnabled(before))
}

// decodeEdit returns a flag before and after an edit. ok is false for a segment, a config, a creation and a deletion.
func (h itemHistory) decodeEdit(before, after []byte) (was, is *evaluator.Flag, ok bool) {
	if h.kind != model.ObjectFlag || before == nil || after == nil {
		return nil, nil, false
	}
	was, is = mustDecodeFlag(before), mustDecodeFlag(h.normalize(after, before))
	return was, is, was.Default != nil && is.Default != nil
}

func (h itemHistory) takes(before, after *evaluator.Flag) bool {
	return len(exposure.Taken(isolatedFlag{before, h.stored}, isolatedFlag{after, h.stored}, before.Key)) > 0
}

// withAllEnabled returns a copy of a flag in which the flag and all of its rules are enabled.
func withAllEnabled(f *evaluator.Flag) *evaluator.Flag {
	enabled := *f
	enabled.Enabled, enabled.Rules = true, slices.Clone(f.Rules)
	for i := range enabled.Rules {
		enabled.Rules[i].Disabled = false
	}
	return &enabled
}

// isolatedFlag implements [exposure.Definitions] for one version of a flag. What its segments and prerequisites were at that time is
// unknown, so any user may be in a segment, and may get any variant of another flag.
type isolatedFlag struct {
	flag   *evaluator.Flag
	stored *definitions // has the variants of the other flags
}

func (iso isolatedFlag) SegmentRules(string) []evaluator.SegmentRule { return nil }

func (iso isolatedFlag) Flag(key string) *evaluator.Flag {
	if key == iso.flag.Key {
		return ifElse(iso.flag.Archived, nil, iso.flag.WithoutDisabledRules())
	}
	it, exists := iso.stored.item(model.ObjectFlag, key)
	if !exists {
		return nil
	}
	other := it.Flag()
	other.Enabled, other.Prerequisites, other.Rules, other.Default = true, nil, nil, &evaluator.Serve{}
	for _, v := range other.Variants { // an attribute that no other rule tests selects the variant
		selects := evaluator.Clause{
			Attribute: "variant of " + key,
			Operator:  evaluator.OpIn,
			Values:    []evaluator.Value{evaluator.String(v.Key)},
		}
		other.Rules = append(other.Rules, evaluator.Rule{ID: v.Key, If: []evaluator.Clause{selects}, Then: evaluator.Serve{Variant: v.Key}})
	}
	return other
}
