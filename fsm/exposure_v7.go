package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
)

// This file has the comparison of weights that state versions up to 7 use for a reduction of exposure. It ignores salts, attributes and
// the users who continue with the next rule, and is kept only so that old logs replay.

// onlyFavorsSafeVariant reports whether the flag was only disabled, or its default and rules changed only as flagrule.FavorsSafeVariant
// allows.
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
			flagrule.FavorsSafeVariant(current, previous.Rules[i].Then, *now) {
			previous.Rules[i].Then = *now
		}
	}
	if previous.Default != nil && current.Default != nil && flagrule.FavorsSafeVariant(current, *previous.Default, *current.Default) {
		previous.Default = current.Default
	}
	return string(previous.Canonical()) == string(current.Canonical())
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
