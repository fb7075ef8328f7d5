package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file has the comparison of weights that state versions up to 7 use for a reduction of exposure. It ignores salts, attributes and
// the users who continue with the next rule, and is kept only so that old logs replay.

// onlyFavorsSafeVariant reports whether the flag was only disabled, or its default and rules changed only as favorsSafeVariant allows.
//
// It copies each such change into the old flag. Any remaining difference is another kind of change.
func (ie *itemEdit) onlyFavorsSafeVariant() bool {
	if ie.kind != model.ObjectFlag || ie.before == nil || ie.after == nil {
		return false
	}
	previous, current := *ie.before.Flag(), ie.flagDefinition()
	if !current.Enabled {
		previous.Enabled = false
	}
	previous.Rules = slices.Clone(previous.Rules)
	for i := range previous.Rules {
		if now := model.ServeAt(current, model.TargetRule+previous.Rules[i].ID); now != nil &&
			favorsSafeVariant(current, previous.Rules[i].Then, *now) {
			previous.Rules[i].Then = *now
		}
	}
	if previous.Default != nil && current.Default != nil && favorsSafeVariant(current, *previous.Default, *current.Default) {
		previous.Default = current.Default
	}
	return string(previous.Canonical()) == string(current.Canonical())
}

// favorsSafeVariant reports whether only the safe variant gains weight in an edit. The safe variant is the off variant or, if neither
// side serves that, the variant with the largest weight. For example, a 50/50 split may become all off, but on may not grow.
func favorsSafeVariant(f *evaluator.Flag, previous, current evaluator.Serve) bool {
	before, after := weightsOf(previous), weightsOf(current)
	// The only variant whose weight may grow.
	safe := f.Off
	if _, served := before[safe]; !served && current.Variant != safe {
		safe = ""
		for _, key := range model.ServedBy(previous) {
			if key != "" && (safe == "" || before[key] > before[safe]) { // users who fall through to the next rule may get any variant
				safe = key
			}
		}
	}
	for key, weight := range after {
		if weight > before[key] && key != safe {
			return false
		}
	}
	return true
}

// onlyFavorSafeVariants reports whether each command kills or disables a flag, or only favors its safe variant.
func (e *Environment) onlyFavorSafeVariants(commands []Command) bool {
	return !slices.ContainsFunc(commands, func(c Command) bool {
		it, exists := e.item(model.ObjectFlag, c.target().Key)
		switch c := c.(type) {
		case Kill:
			return !exists
		case SetEnabled:
			return !exists || c.Enabled
		case PutFlag:
			return !exists ||
				!(&itemEdit{kind: model.ObjectFlag, before: it, after: it, flag: c.Flag.WithRanges(it.Flag())}).onlyFavorsSafeVariant()
		}
		return true
	})
}
